#!/bin/bash
# Health takes no member for running before its first report, and warns of a start without a vote.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

cl_form 3
cl_await_health "$T/d1" healthy

chmod -R go-rwx "$T/d1"
vs_expect 3 'looks like a copy' cl_admin 1 health
cl_await_health "$T/d2" 'node 1 need attention'
cl_stop 1
cl_start 1
cl_await_health "$T/d1" healthy

cl_stop 3 1
cl_start 1
cl_leader >/dev/null
vs_expect 3 'node 3' cl_admin 1 health
cl_stop 1
cl_start 1
echo text >"$T/m1/file" || fail "two members cannot write"
vs_expect 3 'node 3 is unreachable' cl_admin 1 member remove 2
