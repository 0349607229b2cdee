#!/bin/bash
# A member that stops during its rebuild is not called damaged, and catches up after a start.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

has_stopped_early()
{
	! veristore-admin fsck "$T/d3" >/dev/null 2>&1
}

# Whether the stop comes before the node has caught up is a race.
stop_in_rebuild()
{
	cl_start 3 timeout=3
	vs_wait 60 cl_admin 3 health >/dev/null 2>&1 || fail "$(cl_admin 3 health)"
	vs_expect 0 '' cl_admin 3 rebuild
	kill -STOP "$(cl_pid 1)" "$(cl_pid 2)"
	cl_admin 3 --timeout 60 kv get name >/dev/null 2>&1
	cl_stop 3
	kill -CONT "$(cl_pid 1)" "$(cl_pid 2)"
	has_stopped_early
}

cl_form 3 timeout=3
head -c 8M /dev/urandom >"$T/m1/file"
vs_expect 0 '' cl_admin 1 kv put name value
cl_stop 3
vs_wait 180 stop_in_rebuild || fail "the node always catches up first"
for command in "-s $T/d3 backup $T/backup" "fsck $T/d3" "force-new-cluster $T/d3 --yes"; do
	# shellcheck disable=SC2086
	vs_expect 3 'start it in its cluster' veristore-admin $command
	! grep -e damaged -e repair "$T/out" || fail "$command reports damage"
done
cl_start 3 timeout=3
vs_wait 60 cmp -s "$T/m1/file" "$T/m3/file" || fail "the node does not catch up"
