#!/bin/bash
# Members that refuse new data, but still store the log, count towards the majority after a removal.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

is_reported_down()
{
	cl_admin 1 status --json | grep -q node-unreachable
}

mkdir "$T/d3"
mount -t tmpfs -o size=96M small "$T/d3" 2>/dev/null || skip "no small disk can be mounted here"
CL_OPTIONS=segment=4M,cache=32M,dirty=32M
cl_form 3

# A member whose disk another program has filled is one that the others do without.
vs_expect 1 'No space left' dd if=/dev/zero of="$T/d3/other" bs=1M
vs_wait 60 dd if=/dev/urandom of="$T/m1/large" bs=1M count=2 status=none || fail "two members cannot write"
cl_await_health "$T/d1" 'cannot write: its disk is full'
vs_expect 3 'node 3 cannot write to its disk' cl_admin 1 member remove 2
cl_stop 3
cl_start 3
vs_wait 60 eval '! is_reported_down' || fail "node 3 does not return"
vs_expect 3 'node 3 cannot write to its disk' cl_admin 1 member remove 2
rm "$T/d3/other" "$T/m1/large"
cl_await_health "$T/d1" healthy

head -c 700000 /dev/urandom >"$T/one"
for n in $(seq 200); do
	cp "$T/one" "$T/m1/$n" 2>"$T/cp.err" || break
done
grep -q 'No space left' "$T/cp.err" || fail "the cluster is not full"
cl_await_health "$T/d1" 'the disk of node 3 is full'
cl_stop 2
vs_wait 60 is_reported_down || fail "node 2 is not missed"
vs_expect 0 'was not checked for last copies' cl_admin 1 member remove 2
rm "$T/m1/1" || fail "the remaining members cannot commit"
