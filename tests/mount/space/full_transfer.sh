#!/bin/bash
# P7: health names the disk of a member that its snapshot transfer does not fit, and a delete cures it.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

[ "$(id -u)" = 0 ] || skip "only root can mount a small disk"
mkdir "$T/d3"
mount -t tmpfs -o size=48M none "$T/d3" || skip "cannot mount a tmpfs"
cl_form 3 segment=1M,chunk=64K
cl_stop 3
cl_await_health "$T/d1" unreachable
head -c 64M /dev/urandom >"$T/m1/large" || fail "two members cannot write"
# A restart ends the retention of the log for node 3.
for id in 1 2; do
	cl_stop $id
	cl_start $id
	vs_wait 60 cl_admin $id snapshot >/dev/null 2>&1 || fail "no checkpoint"
done
veristore "$T/d3" --no-mount -f -o "$CL_OPTIONS,node=3,cluster=$CL_MEMBERS" >"$T/log3" 2>&1 &
vs_wait 120 grep -q 'cannot store the snapshot' "$T/log3" || fail "no failed transfer: $(cat "$T/log3")"
cl_await_health "$T/d1" 'cannot write: its disk is full'
rm "$T/m1/large"
cl_await_health "$T/d1" healthy
kill $!
wait $!
