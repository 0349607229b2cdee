#!/bin/bash
# Files stay open, locked and unsaved while the client's member is stopped, killed, paused and
# removed.
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

has_left() # ID
{
	client_is a has_majority 1 && ! client_is a member "$1"
}

# fail_over COMMAND...: it gets the id of the client's member, which is left in $member.
fail_over()
{
	member=$(client_field a member)
	"$@" "$member" >"$T/fault.err" 2>&1 || fail "$* failed"
	echo "$*" >>"$T/a/journal" || fail "a write failed after $*"
	vs_wait 60 has_left "$member" || fail "the client stays with node $member after $*"
	is_locked b a || fail "a lock was lost after $*"
}

remove() # ID
{
	cl_admin $(($1 % 3 + 1)) member remove "$1"
}

CL_NO_MOUNT=1
cl_form 3
client_start a 1 timeout=120
client_start b 2 timeout=120
session=$(client_field a session)
holder_start a

fail_over cl_stop
cl_start "$member"
cl_voters "$member" 3
fail_over cl_kill
cl_start "$member"
cl_voters "$member" 3
fail_over cl_pause
cl_go "$member"
for id in 1 2 3; do
	vs_wait 60 cl_admin $id health >/dev/null || fail "node $id is not healthy after the pause"
done
fail_over remove

# Without a majority the client waits.
member=$(client_field a member)
cl_kill "$member"
client_reports a no-member
touch "$T/a.go"
cl_start "$member"

holder_finish a
client_holds . a.held 'read=ok locked=ok unsaved=ok'
holder_saved b a
client_holds b a.locked $'unchanged\nsecond'
client_holds b journal $'cl_stop\ncl_kill\ncl_pause\nremove'
client_is a session "$session" && client_is a sessions_lost 0 || fail "the session changed"
client_stop a
client_stop b
