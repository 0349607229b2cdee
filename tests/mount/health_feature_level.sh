#!/bin/bash
# Status names the feature level that keeps scheduled metadata backups from being made.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
cl_form 1 "$(bucket_tier 9000),feature-level=2,tier-backup=2,segment=4M"
cl_await_health "$T/d1" healthy
vs_expect 0 'need feature level 3' cl_admin 1 status
