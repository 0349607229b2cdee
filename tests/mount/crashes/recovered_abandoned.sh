#!/bin/bash
# A tree in .recovered expires although it has an abandoned file, whose mount may never return.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
need python3

cl_form 1 recovered=1,commit=1
client_start a 1
mkdir "$T/m1/tree"
vs_expect 0 '' cl_admin 1 snapshot create empty
python3 -c 'import os, sys, time; os.open(sys.argv[1], os.O_CREAT | os.O_EXCL); time.sleep(600)' "$T/a/tree/lock" &
holder=$!
vs_wait 60 test -e "$T/m1/tree/lock" || fail "the lock file does not show"
vs_expect 0 evicted cl_admin 1 client evict "$(client_field a session)"
kill $holder
vs_wait 60 eval "cl_admin 1 status | grep -q tree/lock" || fail "the file is not abandoned"

vs_expect 0 .recovered cl_admin 1 snapshot restore empty tree
vs_wait 60 eval "[ -z \"\$(ls '$T/m1/.recovered')\" ]" || fail "it stays: $(find "$T/m1/.recovered")"
! cl_admin 1 status | grep 'abandoned  ' || fail "status still lists it"
