#!/bin/bash
# A client's new worker dials the member of the last one first, since an earlier address may be silent.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

cl_form 3
client_start c 1 supervise
echo text >"$T/c/file"
cl_stop 1
echo more >"$T/c/other"
cl_start 1
member=$(client_field c member)
[[ $member == [23] ]] || fail "the client uses member $member"
vs_expect 0 '' client_admin c restart
client_holds c file text
client_is c member "$member" || fail "the new worker uses member $(client_field c member)"
client_field c supervisor_pid >"$T/c.pid"
client_stop c
