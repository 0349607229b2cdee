#!/bin/bash
# An entry of .recovered does not age while the bucket does not return it, even if nobody asks for it.
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
bucket_proxy 9001
vs_mount "$(bucket_tier 9001),segment=1M,chunk=64K,recovered=6,commit=1"
mkdir "$MNT/project"
vs_expect 0 '' vs_admin snapshot create empty
head -c 100K /dev/urandom | tee "$T/notes" >"$MNT/project/notes"
vs_expect 0 '' vs_admin tier evict /
bucket_rules 9001 '* / stall'
vs_expect 0 restored vs_admin snapshot restore empty project
sleep 11 # nothing may happen, for longer than the expiry needs
bucket_rules 9001
cmp "$T/notes" "$MNT"/.recovered/*/project/notes || fail "the outage has counted as age"
vs_wait 60 grep -q VS2010 "$DATA/veristore.log" || fail "the entry does not expire afterwards"

# The bucket answers, but lacks the packs for a while.
head -c 100K /dev/urandom | tee "$T/notes" >"$MNT/project/notes"
vs_expect 0 '' vs_admin tier evict /
vs_remount recovered=6,commit=1
packs=$(echo "$BUCKET"/files/*/packs)
mv "$packs" "$BUCKET/away"
vs_expect 1 'Input/output error' cat "$MNT/project/notes"
vs_expect 0 restored vs_admin snapshot restore empty project
sleep 9
mkdir -p "$packs"
mv "$BUCKET"/away/* "$packs"
vs_wait 20 cmp -s "$T/notes" "$MNT"/.recovered/*/project/notes || fail "an entry has aged without its pack"
