#!/bin/bash
# Short runs of the comparison with ext4, the claim idioms and application tests through client
# mounts.  tests/README.md has the full runs.
# test-suite: long
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
[ "$(id -u)" = 0 ] || skip "needs root"
chmod 755 "$T"
export VS_CLIENT=1 VS_BIN TMPDIR=$T
unset CMOCKA_MESSAGE_OUTPUT

claim()
{
	local idiom
	for idiom in exclusive_create rename_of_a_file fcntl_lock; do
		VS_CLAIMS=40 VS_CASE=$idiom/3 "$VS_BIN/tests/crash/test_mount_claims" || return
	done
}

# The claims mostly wait, so the others run beside them.
claim >"$T/claims.err" 2>&1 &
VS_SEEDS=2 VS_CASE='test_*_node*' vs_expect 0 '2 test(s) run' "$VS_BIN/tests/crash/test_mount_posix"
VS_CASE='a_removal_after_a_move*' vs_expect 0 '1 test(s) run' "$VS_BIN/tests/crash/test_mount_recovered"
vs_expect 0 '' bash "$SRC/tests/mount/cluster/cluster_apps.sh"
wait $! && [ "$(grep -c ' OK ' "$T/claims.err")" = 3 ] || fail "a claim idiom fails"
