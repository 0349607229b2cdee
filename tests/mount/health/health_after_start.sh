#!/bin/bash
# Health takes no member for running before its first report, and warns of a start without a vote.
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"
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

# The same if the majority arrives while the removal waits.
cl_stop 1 2
cl_start 1
cl_admin 1 member remove 2 >"$T/removal" 2>&1 &
sleep 1
cl_start 2
! wait $! && grep -q 'is unreachable' "$T/removal" || fail "removal: $(cat "$T/removal")"
echo text >"$T/m1/file" || fail "the majority is gone"

# A restart that would cost the majority a vote is refused.
cl_stop 1
cl_start 1 supervise
echo text >"$T/m1/file" || fail "two members cannot write"
chmod -R go-rwx "$T/d1"
vs_expect 3 'looks like a copy' cl_admin 1 restart
