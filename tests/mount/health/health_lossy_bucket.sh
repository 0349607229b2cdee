#!/bin/bash
# An idle node finds that only small transfers to or from the bucket succeed.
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
vs_mount "$(bucket_tier 9001),segment=1M,chunk=64K,timeout=2"
head -c 100K /dev/urandom >"$MNT/file"
head -c 20K /dev/urandom | split -b 1K - "$MNT/inline"
vs_expect 0 '' vs_admin tier backup
cl_await_health "$DATA" healthy

# A store of small files has no packs, and a versioned bucket gets no test upload to read back.
bucket_rules 9001 'GET /metadata/ lossy'
cl_await_health "$DATA" 'cannot read'
bucket_rules 9001

for fault in 'PUT /packs/:only very small ones' 'GET /packs/:cannot read' 'GET /owners/:cannot be read back'; do
	bucket_rules 9001 "${fault%:*} lossy"
	vs_remount timeout=2 # so that the checks are due
	cl_await_health "$DATA" "${fault#*:}"
	bucket_rules 9001
	cl_await_health "$DATA" healthy
done
