#!/bin/bash
# A member that was killed after a detach treats tier= as one that was stopped.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
TIER=$(bucket_tier 9000)
cl_form 1 "$TIER"
vs_wait 60 cl_admin 1 tier backup >/dev/null 2>&1 || fail "no tier is attached"
vs_expect 0 detached cl_admin 1 tier detach
vs_wait 60 test ! -e "$T/d1/veristore.tier" || fail "the member keeps the tier's address"
cl_kill 1
cl_start 1 "$TIER"
touch "$T/m1/file" || fail "the member does not serve"
vs_expect 3 'no effect after a detach' cl_admin 1 status
