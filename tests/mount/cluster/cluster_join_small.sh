#!/bin/bash
# A node whose disk cannot hold the cluster's data says so while it joins, and goes on when it can.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

mkdir "$T/d2"
mount -t tmpfs -o size=96M small "$T/d2" 2>/dev/null || skip "no small disk can be mounted here"
CL_OPTIONS=segment=4M
cl_form 1
cl_stop 1
cl_start 1
vs_expect 0 healthy cl_admin 1 health # it waits for the election
head -c 40M /dev/urandom >"$T/m1/large"
head -c 66M /dev/zero >"$T/d2/veristore.other"
cl_join 2 &
joiner=$!
vs_wait 60 grep -qs 'No space\|no space' "$T/start2.err" || fail "the mount command says nothing"
vs_expect 3 'disk is full' cl_admin 2 health
rm "$T/d2/veristore.other"
wait $joiner || fail "the join does not go on"
cmp "$T/m1/large" "$T/m2/large" || fail "the new node has other data"
cl_await_health "$T/d2" healthy
