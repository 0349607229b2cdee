#!/bin/bash
# Ordinary writers on a supervised client notice only a pause when its worker is killed (V20).
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

cl_form 1
client_start c 1 supervise,commit=1
python3 "$SRC/tests/mount/supervise/supervise_writers.py" "$T/c" "$T/m1" || fail "a writer has noticed a kill"
client_field c supervisor_pid >"$T/c.pid"
client_stop c
cl_stop 1
vs_expect 0 "" veristore-admin fsck "$T/d1"
