#!/bin/bash
# Removing files frees a full bucket although each pack keeps live data, which every member
# then has (E49).
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_bucket.sh
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
bucket_proxy 9001
cl_form 3 "$(bucket_tier 9001),tier-grace=2,tier-backup=0,timeout=4"
mkdir "$T/files"
for name in {10..69}; do
	head -c 300K /dev/urandom >"$T/files/$name"
done
cp "$T"/files/* "$T/m1"
for id in 1 2 3; do
	vs_wait 60 cl_admin $id tier evict / >"$T/out" 2>&1 || fail "not evicted: $(cat "$T/out")"
done
leader=$(cl_leader)
old_packs=("$BUCKET"/files/*/packs/*)

has_no_old_pack()
{
	local pack
	for pack in "${old_packs[@]}"; do
		[ ! -e "$pack" ] || return 1
	done
}

bucket_rules 9001 'PUT /packs/ QuotaExceeded'
rm "$T"/{files,m1}/?[0369]
head -c 300K /dev/urandom | tee "$T/files/new" >"$T/m2/new"
vs_wait 120 has_no_old_pack || fail "the bucket stays full"
! grep 'because it can reach the bucket' "$T/d$leader/veristore.log" || fail "a full bucket moves the leader"
for id in 1 2 3; do
	vs_expect 0 '"tier_remote_bytes": 0' cl_admin $id tier status --json
	diff -r "$T/files" "$T/m$id" || fail "node $id has other files"
done

bucket_rules 9001
vs_wait 60 cl_admin 3 tier evict / >"$T/out" 2>&1 || fail "not uploaded again: $(cat "$T/out")"
vs_expect 0 '' cl_admin 3 scrub
cl_await_health "$T/d3" healthy
