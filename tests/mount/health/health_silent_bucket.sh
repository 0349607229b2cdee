#!/bin/bash
# Right after a start, health is good if the bucket answers, and not while it is silent.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_bucket.sh
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
bucket_proxy 9001
vs_mount "$(bucket_tier 9001),segment=1M,chunk=64K"
head -c 100K /dev/urandom >"$MNT/file"
vs_expect 0 '' vs_admin tier backup
for options in '' ro; do
	vs_unmount
	vs_mount "$options"
	vs_admin health >"$T/out" 2>&1
	! grep bucket "$T/out" || fail "'$options': a working bucket is reported"
	vs_unmount
	bucket_rules 9001 '* / stall'
	vs_mount "timeout=600,$options"
	vs_admin health >"$T/out" 2>&1 && fail "'$options': healthy with a silent bucket"
	grep -q 'has not been checked since the start' "$T/out" || fail "$(cat "$T/out")"
	bucket_rules 9001
	vs_wait 60 eval '! vs_admin health 2>&1 | grep -q bucket' || fail "'$options': it stays reported"
done
