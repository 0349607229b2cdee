#!/bin/bash
# Writes to evicted files outlast a crash and a restart of the worker while the bucket is down.
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_bucket.sh
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
bucket_proxy 9001
options=$(bucket_tier 9001),segment=4M,tier-backup=0,commit=1h,supervise
for kind in single member; do
	DATA=$T/$kind
	rm -rf "$BUCKET/files"
	[ $kind = single ] || options+=,node=1,cluster=1@$(cl_addr 1)
	vs_mount "$options"
	VS_BUCKET_RULES=$T/rules9001 python3 "$SRC/tests/mount/supervise/supervise_cases.py" "$MNT" "$MNT" evicted_files_keep_their_writes ||
		fail "$kind: a write is lost"
	vs_unmount
done
vs_mount "$options,timeout=3"
VS_BUCKET_RULES=$T/rules9001 python3 "$SRC/tests/mount/supervise/supervise_cases.py" "$MNT" "$MNT" a_waiting_lock_outlasts_a_slow_resume ||
	fail "a call that was under way has failed"
vs_unmount
