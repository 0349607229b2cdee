#!/bin/bash
# The bucket serves the established connections only, so a restart would lose it.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_bucket.sh
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
bucket_proxy 9001
# A short retention makes the checks of the bucket frequent.
vs_mount "$(bucket_tier 9001),segment=1M,chunk=64K,supervise,timeout=2,recovered=32s"
head -c 100K /dev/urandom >"$MNT/file"
vs_expect 0 '' vs_admin tier backup
cl_await_health "$DATA" healthy
for fault in '404:refused the request' 503:failed 'stall:is unreachable'; do
	bucket_rules 9001 "NEW / ${fault%:*}"
	cl_await_health "$DATA" "no new connection to the tier's bucket succeeds: the server ${fault#*:}"
	vs_expect 3 'no new connection to the tier' vs_admin restart
done
grep -q 'no new connection' "$DATA/veristore.log" || fail "it is not logged"
bucket_rules 9001
cl_await_health "$DATA" healthy
vs_expect 0 restarted vs_admin restart
