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

# /proc/PID/fd shows neither a file that is only mapped, nor any after the main thread has ended.
hold_unlisted() # MOUNTPOINT mapped|threaded
{
	echo data >"$1/$2"
	python3 -c '
import ctypes, fcntl, mmap, os, signal, sys, threading
fd = os.open(sys.argv[1], os.O_RDONLY)
fcntl.flock(fd, fcntl.LOCK_EX)
threading.Thread(target=signal.pause).start()
if sys.argv[1].endswith("mapped"):
    mapping = mmap.mmap(fd, 0, prot=mmap.PROT_READ)
    os.closerange(fd, 1000)
os.mkdir(sys.argv[2])
signal.pause() if sys.argv[1].endswith("mapped") else ctypes.CDLL(None).pthread_exit(0)' "$1/$2" "$T/$2.held" &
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
hold_unlisted "$T/c" threaded
[ "$(id -u)" != 0 ] || hold_unlisted "$T/c" mapped # only root can follow the links in map_files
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
for name in "${!holder[@]}"; do
	[ "$name" = single ] || vs_expect 0 "killed process ${holder[$name]}," cat "$T/c.err"
done
! vs_gone $bystander || fail "a program without a lock was killed"
client_holds m1 client.data old
flock -n "$T/m1/client.lock" true || fail "the lock outlives its mount"
if [ "$(id -u)" = 0 ]; then
	client_start forced 1
	hold "$T/forced" forced
	! umount -f "$T/forced" 2>/dev/null || fail "a busy mount was unmounted"
	was_killed forced "$(cat "$T/forced.pid")"
	client_holds m1 forced.data old
fi
vs_mount
[ "$(cat "$MNT/single.data")" = old ] || fail "a half-written file was committed"
