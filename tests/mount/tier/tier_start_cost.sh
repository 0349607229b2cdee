#!/bin/bash
# The checks after a start download no pack, however recently it was uploaded.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

unset "${!AWS_@}"
export HOME=$T no_proxy='*'
vs_mount "s3=$CL_IP:9000,segment=8M"
mkdir "$MNT/bucket"
eval "$(vs_admin key create tier --user "$UID" --env)"
options="tier=s3://bucket/files,tier-endpoint=http://$CL_IP:9000,segment=8M,tier-backup=0"
cl_form 1 "$options"
head -c 2M /dev/urandom >"$T/m1/file"
vs_wait 60 cl_admin 1 tier flush >"$T/out" 2>&1 || fail "not uploaded: $(cat "$T/out")"
cl_stop 1

# Health waits for the first checks.
cl_start 1 "$options"
vs_wait 60 cl_admin 1 health >"$T/out" 2>&1 || fail "not healthy: $(cat "$T/out")"
bytes=$(cl_number 1 tier_downloaded_bytes)
((bytes > 0 && bytes < 100000)) || fail "the start has downloaded $bytes bytes"
