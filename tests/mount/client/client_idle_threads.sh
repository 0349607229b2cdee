#!/bin/bash
# A mount starts threads for requests that block, and ends them when it is idle again.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

IDLE_THREADS=26 # apart from the readers
WRITERS=24
readers=$(getconf _NPROCESSORS_ONLN)
idle_max=$((IDLE_THREADS + (readers < 8 ? readers : 8) - 2))
busy_min=$((idle_max + WRITERS / 2))

threads()
{
	awk '/^Threads:/ {print $2}' "/proc/$(cat "$T/client.pid")/status"
}

is_small()
{
	[ "$(threads)" -le $idle_max ]
}

has_grown()
{
	[ "$(threads)" -ge $busy_min ]
}

cl_form 1
client_start client 1 timeout=120
vs_wait 60 is_small || fail "an idle mount has $(threads) threads"

python3 - "$T/client" "$(cl_pid 1)" $WRITERS <<'PY' &
import concurrent.futures, os, signal, sys
folder, member, count = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
files = [os.open(f"{folder}/{n}", os.O_WRONLY | os.O_CREAT) for n in range(count)]
for fd in files:
    os.write(fd, b"new\n")
os.kill(member, signal.SIGSTOP)
list(concurrent.futures.ThreadPoolExecutor(count).map(os.fsync, files))
PY
writer=$!
vs_wait 60 has_grown
grown=$(threads)
cl_go 1
[ "$grown" -ge $busy_min ] || fail "$WRITERS requests wait in $grown threads"
wait $writer || fail "a write has failed"
vs_wait 60 is_small || fail "$(threads) threads remain"
[ "$(cat "$T"/client/[0-9]* | grep -c new)" = $WRITERS ] || fail "a write is missing"
