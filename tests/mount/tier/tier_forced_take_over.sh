#!/bin/bash
# After a rollback and a forced take-over, health is good only once a restore gives the new state.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
bucket_proxy 9001
vs_mount "$(bucket_tier 9001),segment=1M,chunk=64K"
vs_expect 0 '' vs_admin tier backup
vs_unmount
cp -a "$DATA" "$T/copy"
vs_mount
echo discarded >"$MNT/file"
vs_expect 0 '' vs_admin tier backup
vs_unmount

DATA=$T/copy
vs_mount
bucket_rules 9001 'PUT /backups/ stall'
vs_expect 0 'taken over' vs_admin tier take-over --force
vs_admin status --json >"$T/status"
grep -q 'may bring back' "$T/status" || fail "the other copy's backup is not reported: $(cat "$T/status")"
bucket_rules 9001
vs_wait 120 vs_admin health || fail "no new backup follows"
