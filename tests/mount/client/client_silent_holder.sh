#!/bin/bash
# Calls that wait for a silent mount keep no other call waiting, and succeed when it is back (P6).
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_client.sh
. "$SRC/tests/mount/lib_client.sh"

run() # CASE HOLDER PID OTHER
{
	python3 "$SRC/tests/mount/client/client_silent_holder.py" "$1" "$T/$2" "$3" "$T/$4" || fail "$1 fails on $4"
}

cl_form 3 timeout=60
leader=$(cl_leader)
follower=$((leader % 3 + 1))
client_start a $follower timeout=60
client_start b $follower supervise,timeout=60
for case in delegations moves ancestors claims truncations; do
	run $case a "$(client_field a pid)" b
done
run owners a "$(client_field a pid)" "m$follower"
client_field b supervisor_pid >"$T/b.pid"
client_stop a
client_stop b
leader=$(cl_leader)
run election "m$leader" "$(cl_pid "$leader")" "m$((leader % 3 + 1))"
