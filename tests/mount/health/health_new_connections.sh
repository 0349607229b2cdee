#!/bin/bash
# Only new connections find that the packs are gone, as after a move to an incomplete server.
# test-suite: long
# test-schedule: slow
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_bucket.sh
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
bucket_proxy 9001
# A short retention makes the checks of the bucket frequent.
vs_mount "$(bucket_tier 9001),segment=1M,chunk=64K,timeout=2,recovered=32s"
head -c 100K /dev/urandom >"$MNT/file"
vs_expect 0 '' vs_admin tier backup
cl_await_health "$DATA" healthy
bucket_rules 9001 "NEW /packs/ 404"
cl_await_health "$DATA" degraded
bucket_rules 9001
cl_await_health "$DATA" healthy
