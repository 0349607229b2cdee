#!/bin/bash
# A rebuild does not discard the last copy of a pack that the bucket is known to have lost.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

unset "${!AWS_@}"
export HOME=$T no_proxy='*'
vs_mount "s3=$CL_IP:9000,segment=8M"
mkdir "$MNT/bucket"
eval "$(vs_admin key create tier --env)"
cl_form 3 "tier=s3://bucket/files,tier-endpoint=http://$CL_IP:9000"
head -c 3M /dev/urandom | tee "$T/expected" >"$T/m1/file"
vs_wait 60 cl_admin 1 tier backup >"$T/out" 2>&1 || fail "no backup: $(cat "$T/out")"
for id in 1 2; do
	vs_expect 0 evicted cl_admin $id tier evict /
done
rm "$MNT"/bucket/files/*/packs/* || fail "there is no pack"
vs_wait 120 eval 'cl_admin 3 health --json | grep -q tier-damaged' || fail "the loss goes unseen"
vs_expect 0 '' cl_admin 3 rebuild
cl_stop 3
vs_wait 60 cmp -s "$T/expected" "$T/m2/file" || fail "the file is lost"
