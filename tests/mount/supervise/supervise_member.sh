#!/bin/bash
# Open files and locks on a supervised member.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need python3

cl_form 3 supervise,commit=1h
python3 "$SRC/tests/mount/supervise/supervise_cases.py" "$T/m1" "$T/m2" || fail "a case failed"
python3 "$SRC/tests/mount/supervise/supervise_cases.py" "$T/m1" "$T/m2" a_fresh_file_keeps_its_attributes || fail "a change is lost"
python3 "$SRC/tests/mount/supervise/supervise_cases.py" "$T/m1" "$T/m2" an_absent_creator_repeats_nothing || fail "after an absence"
cl_stop 1 2 3
vs_expect 0 "" veristore-admin fsck "$T/d1"
