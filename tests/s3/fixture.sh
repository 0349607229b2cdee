#!/bin/bash
# Writes the tier's compatibility fixture to $OUTPUT: a store with evicted files, its bucket and
# the checksums of its files.  single.sh opens every archive in tests/fixtures/tier.
# With ENCRYPTED=1 the tier has a key, which is in the archive.
OUTPUT=$(realpath "${OUTPUT:?usage: OUTPUT=FILE.tar.zst fixture.sh}")
. "$(dirname "$0")/lib.sh"
s3_start
set -e

key=${ENCRYPTED:+key}
[ -z "$key" ] || cp "$SRC/tests/fixtures/encrypted/test.key" "$T/key"
vs_mount "$(tier_options fixture),segment=1M,chunk=64K${key:+,tier-key=$T/key}"
seq -f %01023g 3000 >"$MNT/large"
seq -f %0511g 20 >"$MNT/small"
seq -f %0255g 900 >"$MNT/removed"
vs_admin snapshot create early
rm "$MNT/removed"
vs_admin tier evict /
truncate -s 5000 "$MNT/small"
echo appended >>"$MNT/small"
(cd "$MNT" && md5sum large small .snapshots/early/removed) >"$T/sums"
vs_admin tier evict /
vs_admin tier backup
vs_unmount
s3 copy s3:bucket "$T/bucket"
tar -c -C "$T" --numeric-owner --sort=name --exclude=veristore.log data bucket sums ${key:+"$key"} |
	zstd -qf -15 --long -o "$OUTPUT"
