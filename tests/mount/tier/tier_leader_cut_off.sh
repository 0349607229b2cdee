#!/bin/bash
# A cluster takes more data than its disks hold when only its leader cannot reach the bucket.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_bucket.sh
. "$SRC/tests/mount/lib_bucket.sh"

vs_unshare
bucket_start
for id in 1 2 3; do
	mkdir "$T/d$id"
	mount -t tmpfs -o size=48M small "$T/d$id" 2>/dev/null || skip "no small disk can be mounted here"
	bucket_proxy 900$id
done
CL_COUNT=3 CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
for id in 1 2 3; do
	cl_start $id "$(bucket_tier 900$id),segment=1M,chunk=64K,timeout=10"
done
vs_wait 60 cl_admin 1 tier flush >"$T/out" 2>&1 || fail "no tier: $(cat "$T/out")"
leader=$(cl_leader)
writer=$((leader % 3 + 1))
bucket_rules "900$leader" '* / drop'

head -c 80M /dev/urandom >"$T/large"
vs_expect 0 '' cp "$T/large" "$T/m$writer/large"
cmp "$T/large" "$T/m$((writer % 3 + 1))/large" || fail "the file differs"
[ "$(cl_leader)" != "$leader" ] || fail "node $leader still leads"
vs_expect 3 "tier's bucket" cl_admin "$leader" health
