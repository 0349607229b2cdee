#!/bin/bash
# E50: a member that is put back from before a detach fetches the data that it had evicted, and is
# not healthy before it has.
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

has_no_tier()
{
	cl_admin 1 tier status | grep -q 'no tier'
}

bucket_start
cl_form 3 "$(bucket_tier 9000),tier-grace=1,tier-backup=0,segment=4M"
head -c 3M /dev/urandom | tee "$T/file" >"$T/m1/file"
vs_wait 60 cl_admin 1 tier flush >/dev/null 2>&1 || fail "no tier is attached"
vs_wait 60 cmp -s "$T/file" "$T/m3/file" || fail "node 3 lacks the file"
vs_expect 0 'evicted 3' cl_admin 3 tier evict /
CL_OPTIONS=tier-grace=1,tier-backup=0,segment=4M
cl_stop 3
cp -a "$T/d3" "$T/old"
cl_start 3
cl_await_health "$T/d1" healthy
vs_expect 0 detached cl_admin 1 tier detach
vs_wait 120 has_no_tier || fail "the tier stays"

cl_stop 3
rm -r "$T/d3"
mv "$T/old" "$T/d3"
cl_start 3
cl_await_health "$T/d3" healthy
cl_kill 3
vs_expect 0 '' veristore-admin fsck "$T/d3"
