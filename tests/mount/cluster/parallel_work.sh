#!/bin/bash
# Programs on two members and a client work on the same files at once, while the daemons are asked
# for their status and take a snapshot.  `make test-races` runs this under the thread sanitizer.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

# A daemon has no standard error.  It goes on after a report, so that one run shows every race.
export TSAN_OPTIONS=log_path=$T/race:second_deadlock_stack=1
finish()
{
	local status=$?
	if compgen -G "$T/race.*" >/dev/null; then
		cat "$T"/race.*
		status=1
	fi
	(exit $status)
	vs_cleanup
}
trap finish EXIT

cl_form 3 timeout=120,commit=1
client_start client 1 timeout=120,commit=1
python3 "$SRC/tests/mount/cluster/parallel_work.py" "$T"/{m1,m2,client} >"$T/work.err" 2>&1 &
work=$!
vs_expect 0 '' cl_admin 3 --timeout 120 snapshot create beside
until vs_gone $work; do
	vs_expect 0 '' cl_admin 1 --timeout 120 status --json
	vs_expect 0 '' client_admin client status --json
	sleep 0.2
done
wait $work || fail "a program has failed"
client_stop client
cl_stop 1 2 3
