#!/bin/bash
# Upgraded members find an altered pack while a member of the last release leads.
# test-suite: long
# test-schedule: slow
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"
. "$SRC/tests/mount/lib_release.sh"

bucket_start
TIER=$(bucket_tier 9000),segment=1M,chunk=64K
as_released cl_form 3 "$TIER"
head -c 300K /dev/urandom >"$T/m1/file"
for i in 1 2 3; do
	vs_wait 60 as_released cl_admin $i tier evict / >/dev/null 2>&1 || fail "node $i does not evict"
done
vs_wait 60 as_released cl_admin 3 transfer-leader 3 >/dev/null 2>&1 || fail "node 3 does not lead"
for i in 1 2; do
	cl_stop $i
	cl_start $i "$TIER"
	vs_wait 60 cl_admin $i tier flush >/dev/null 2>&1 || fail "node $i does not catch up"
done

find "$BUCKET" -type f -path '*/packs/*' | while read -r file; do
	printf XXXX | dd of="$file" bs=1 seek=40 conv=notrunc,fsync status=none
done
for i in 1 2; do
	vs_wait 90 eval "cl_admin $i health | grep -q 'packs in the tier'" || fail "$(cl_admin $i health)"
done
[ "$(cl_number 1 leader)" = 3 ] || fail "an upgraded member has taken the lead"
