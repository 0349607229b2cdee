#!/bin/bash
# Queued changes on real mounts: they outlast a worker, others wait for them, and their loss is an error.
# test-suite: long, ci
# test-schedule: slow
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_client.sh
. "$SRC/tests/mount/lib_client.sh"

run() # CASE CLIENT
{
	python3 "$SRC/tests/mount/client/client_queue.py" "$1" "$T/$2" "$T/m1" "$T" || fail "$1 fails on $2"
}

cl_form 1 timeout=120
for durability in close fsync; do
	client_start $durability 1 supervise,timeout=120,durability=$durability
	run changes_outlast_their_worker $durability
	run others_see_each_change $durability
	client_field $durability supervisor_pid >"$T/$durability.pid"
	client_stop $durability
done

client_start a 1 timeout=120
run a_stalled_holder_delays_only_its_directory a
run a_lost_create_stops_changes_until_its_close a
grep -q VS2013 "$T/a.err" || fail "the log does not report the lost queue"
client_stop a
