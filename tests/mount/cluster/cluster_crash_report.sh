#!/bin/bash
# A fault in any thread of a member or a client reaches the handler that logs a backtrace.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

FAULTS=$((1 << $(kill -l SEGV) - 1 | 1 << $(kill -l BUS) - 1 | 1 << $(kill -l ILL) - 1))

# The C library blocks all signals for a moment while it starts or ends a thread.
handles_faults() # PID
{
	local mask count=0
	while read -r _ mask; do
		((!(16#$mask & FAULTS))) || return 1
		count=$((count + 1))
	done < <(grep -h ^SigBlk /proc/"$1"/task/*/status)
	((count > 1))
}

cl_form 2
client_start a 1
echo text >"$T/a/file" || fail "cannot write"
vs_wait 10 handles_faults "$(cl_pid 1)" || fail "a thread of the member blocks faults"
vs_wait 10 handles_faults "$(cat "$T/a.pid")" || fail "a thread of the client blocks faults"
