#!/bin/bash
# No program outlives its lock in a stop: it could go on through the next mount, as if it still had the lock.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

declare -A holder

# The lock belongs to a descriptor whose taker has gone.  The replacement is half written.
hold() # MOUNTPOINT NAME
{
	printf old >"$1/$2.data"
	(flock 9 && exec python3 -c '
import os, signal, sys
signal.signal(signal.SIGTERM, signal.SIG_IGN)
os.write(os.open(sys.argv[1], os.O_WRONLY | os.O_TRUNC), b"half")
os.mkdir(sys.argv[2])
signal.pause()' "$1/$2.data" "$T/$2.held") 9>"$1/$2.lock" &
	holder[$2]=$!
	vs_wait 60 test -e "$T/$2.held" || fail "$2 does not get its lock"
}

was_killed() # NAME DAEMON
{
	vs_wait 60 vs_gone "$2" || fail "the daemon of $1 does not stop"
	vs_wait 60 vs_gone "${holder[$1]}" || fail "$1 has outlived its lock"
}

vs_mount
cl_form 1
client_start c 1 supervise
client_start idle 1 exclusive
hold "$MNT" single
hold "$T/c" client
touch "$T/c/other"
sleep 600 7<"$T/c/other" &
bystander=$!
single=$(vs_pid) supervisor=$(client_field c supervisor_pid)
kill -TERM "$single" "$supervisor" "$(cat "$T/idle.pid")"

client_await_end idle
! grep "the stop waits" "$T/idle.err" || fail "the mount waits for its own lock"

was_killed single "$single"
was_killed client "$supervisor"
vs_expect 0 "the stop waits for process" cat "$T/c.err"
vs_expect 0 "killed process ${holder[client]}," cat "$T/c.err"
! vs_gone $bystander || fail "a program without a lock was killed"
client_holds m1 client.data old
flock -n "$T/m1/client.lock" true || fail "the lock outlives its mount"
vs_mount
[ "$(cat "$MNT/single.data")" = old ] || fail "a half-written file was committed"
