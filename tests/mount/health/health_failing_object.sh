#!/bin/bash
# An object that the server can neither send whole nor list is reported as such, and not as an outage.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

names_object()
{
	[[ $(vs_admin health 2>&1) = *"$object"* ]]
}

bucket_start
bucket_proxy 9001
vs_mount "$(bucket_tier 9001),segment=1M,chunk=64K"
head -c 100K /dev/urandom >"$MNT/file"
vs_expect 0 '' vs_admin tier evict /
vs_expect 0 '' vs_admin tier backup
for folder in packs metadata; do
	objects=("$BUCKET"/files/*/"$folder"/*)
	object=${objects[0]##*/}
	bucket_rules 9001 "GET $object large"
	vs_admin scrub >"$T/out" 2>&1 && fail "the scrub passes"
	vs_expect 3 bucket vs_admin health
	vs_wait 60 names_object || fail "health does not name it: $(vs_admin health)"
	bucket_rules 9001
	vs_wait 60 vs_admin health >"$T/out" 2>&1 || fail "it stays reported: $(cat "$T/out")"
done

# The server lists a part of the backup, but does not find it.
bucket_rules 9001 "GET $object NoSuchKey"
vs_wait 90 grep -q 'objects of metadata backup .* are missing' "$DATA/veristore.log" || fail "the listing is trusted"
vs_wait 60 vs_admin health >"$T/out" 2>&1 || fail "no new backup: $(cat "$T/out")"
vs_expect 0 '' vs_admin scrub
