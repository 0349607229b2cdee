#!/bin/bash
# A follower names a full bucket and its remedy, in health and in commands that wait for the leader.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_bucket.sh
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
bucket_proxy 9001
cl_form 3 "$(bucket_tier 9001),tier-grace=2,timeout=4"
follower=$(($(cl_leader) % 3 + 1))
vs_expect 0 '' cl_admin $follower key create old --user "$UID"
vs_wait 60 cl_admin $follower tier backup >"$T/out" 2>&1 || fail "no backup: $(cat "$T/out")"

bucket_rules 9001 'PUT / QuotaExceeded'
cl_await_health "$T/d$follower" 'the bucket is full'
cl_admin $follower status >"$T/out" || true
grep -q 'to do .*quota' "$T/out" || fail "no remedy: $(cat "$T/out")"
vs_expect 3 'the bucket is full' cl_admin $follower tier backup
vs_expect 0 'would admit this key' cl_admin $follower key delete old

bucket_rules 9001
vs_expect 0 '' cl_admin $follower tier backup
cl_await_health "$T/d$follower" healthy
