#!/bin/bash
# Uploads go on while the deletion of a pack gets no answer.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_bucket.sh
. "$SRC/tests/mount/lib_bucket.sh"

upload() # NAME
{
	head -c 300K /dev/urandom >"$MNT/$1"
	vs_expect 0 '' timeout 60 veristore-admin -s "$DATA" tier flush
}

bucket_start
bucket_proxy 9001
vs_mount "$(bucket_tier 9001),tier-grace=1,tier-backup=0,timeout=600"
upload old
packs=("$BUCKET"/files/*/packs/*)
bucket_rules 9001 "DELETE ${packs[0]##*/} stall"
rm "$MNT/old"
for name in {1..6}; do
	sleep 1 # the grace period
	upload "$name"
done
[ -e "${packs[0]}" ] || fail "the deletion was not stalled"
bucket_rules 9001
vs_wait 60 test ! -e "${packs[0]}" || fail "the pack is not deleted"
cl_await_health "$DATA" healthy
vs_unmount
