#!/bin/bash
# A member that cannot reach the bucket makes space for the writers of another member.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

need ip
vs_unshare --net
unset "${!AWS_@}"
export HOME=$T no_proxy='*'
vs_expect 0 '' ip address add 192.0.2.1/32 dev lo
vs_mount "s3=0.0.0.0:9000,s3-insecure-plaintext,segment=8M"
mkdir "$MNT/bucket"
eval "$(vs_admin key create tier --user "$UID" --env)"
for id in 1 2 3; do
	mkdir -p "$T/d$id"
	mount -t tmpfs -o size=48M small "$T/d$id" 2>/dev/null || skip "no small disk can be mounted here"
done
cl_form 3 "tier=s3://bucket/files,tier-endpoint=http://$CL_IP:9000,segment=1M,chunk=64K,timeout=10"
vs_wait 60 cl_admin 1 tier flush >"$T/out" 2>&1 || fail "no tier: $(cat "$T/out")"
cl_stop 3
cl_start 3 timeout=10,tier=s3://bucket/files,tier-endpoint=http://192.0.2.1:9000
vs_expect 0 '' ls "$T/m3"
vs_expect 0 '' ip address delete 192.0.2.1/32 dev lo

head -c 80M /dev/urandom >"$T/large"
vs_expect 0 '' cp "$T/large" "$T/m2/large"
cmp "$T/large" "$T/m1/large" || fail "the file differs"
vs_expect 3 "tier's bucket" cl_admin 3 health
