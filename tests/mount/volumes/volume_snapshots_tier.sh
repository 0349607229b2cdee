#!/bin/bash
# The tier keeps the data that only a volume's snapshot has.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
vs_mount "$(bucket_tier 9000),recovered=0"
vs_expect 0 '' vs_admin volume create a --size 16M
head -c 2M /dev/urandom >"$T/large"
cp "$T/large" "$MNT/a/"
vs_expect 0 '' vs_admin snapshot create monday --volume a
vs_expect 0 '' vs_admin tier flush
vs_expect 0 '' vs_admin tier evict /a
rm "$MNT/a/large"
vs_expect 0 '' vs_admin gc
vs_expect 0 '' vs_admin volume create b --size 16M --from a@monday
cmp "$T/large" "$MNT/a/.snapshots/monday/large" || fail "the snapshot differs"
cmp "$T/large" "$MNT/b/large" || fail "the clone differs"
vs_unmount
vs_expect 0 '' veristore-admin fsck "$DATA"
