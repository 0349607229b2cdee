#!/bin/bash
# A bucket that refuses the credentials is an outage for a supervised mount, also for its next worker.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
vs_mount "$(bucket_tier 9000),supervise,segment=4M"
echo local >"$MNT/file"
vs_wait 60 vs_admin tier backup >"$T/out" 2>&1 || fail "no backup: $(cat "$T/out")"
vs_expect 0 '' veristore-admin -s "$T/data" key delete tier
vs_expect 0 '' vs_admin restart
vs_expect 0 local cat "$MNT/file"
vs_expect 3 "tier's bucket" vs_admin health
vs_unmount
