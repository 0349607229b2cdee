#!/bin/bash
# No rebuild or removal discards the last copy of a pack that the bucket has altered.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

unset "${!AWS_@}"
export HOME=$T no_proxy='*'
vs_mount "s3=$CL_IP:9000,segment=8M"
mkdir "$MNT/bucket"
eval "$(vs_admin key create tier --user "$UID" --env)"
cl_form 3 "tier=s3://bucket/files,tier-endpoint=http://$CL_IP:9000,segment=1M,chunk=64K"

leave_last_copy() # NAME: on node 3, and unnoticed
{
	local id pack

	printf '%s\n' "$MNT"/bucket/files/*/packs/* >"$T/before"
	head -c 3M /dev/urandom | tee "$T/$1" >"$T/m1/$1"
	vs_wait 60 cl_admin 1 tier backup >"$T/out" 2>&1 || fail "no upload: $(cat "$T/out")"
	for id in 1 2; do
		vs_expect 0 evicted cl_admin $id tier evict "/$1"
	done
	vs_wait 60 cmp -s "$T/$1" "$T/m3/$1" || fail "node 3 lacks $1"
	for pack in "$MNT"/bucket/files/*/packs/*; do
		grep -qxF "$pack" "$T/before" ||
			dd if=/dev/zero of="$pack" bs=100 seek=90 count=1 conv=notrunc status=none
	done
}

leave_last_copy rebuilt
vs_expect 0 '' cl_admin 3 rebuild
vs_wait 60 cl_admin 3 health >"$T/out" 2>&1 || fail "not rebuilt: $(cat "$T/out")"
cmp "$T/rebuilt" "$T/m2/rebuilt" || fail "the rebuild has lost the file"

leave_last_copy removed
vs_expect 0 '' cl_admin 1 member remove 3
vs_wait 60 cmp -s "$T/removed" "$T/m2/removed" || fail "the removal has lost the file"
