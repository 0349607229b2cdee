#!/bin/bash
# Programs on members and clients take turns at a lock, although each asks again at once.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_client.sh
. "$SRC/tests/mount/lib_client.sh"

cl_form 3
client_start a 1
client_start b 2 supervise
touch "$T/m1/lock"
for call in flock lockf; do
	python3 - "$call" "$T"/{a,a,b,m1,m3}/lock <<'END' || fail "$call is not fair"
import fcntl, multiprocessing, os, sys
lock, paths = getattr(fcntl, sys.argv[1]), sys.argv[2:]
context = multiprocessing.get_context("fork")
turns, start = context.Array("i", len(paths), lock=False), context.Barrier(len(paths))
def contend(n):
    fd = os.open(paths[n], os.O_WRONLY)
    start.wait()
    while sum(turns) < 40 * len(paths):
        lock(fd, fcntl.LOCK_EX)
        turns[n] += 1
        lock(fd, fcntl.LOCK_UN)
with context.Pool(len(paths)) as pool:
    pool.map(contend, range(len(paths)), 1)
print(list(turns))
assert min(turns) >= 20
END
done

# Two programs that convert their shared flock both get their turn.
timeout 60 python3 - "$T"/{a,b}/lock <<'END' || fail "conversions wait for each other"
import fcntl, multiprocessing, sys
context = multiprocessing.get_context("fork")
both = context.Barrier(2)
def convert(path):
    with open(path) as f:
        fcntl.flock(f, fcntl.LOCK_SH)
        both.wait()
        fcntl.flock(f, fcntl.LOCK_EX)
with context.Pool(2) as pool:
    pool.map(convert, sys.argv[1:], 1)
END

# status names the holder of a lock that is awaited.
names_holder() # MOUNT TEXT
{
	veristore-admin -s "$T/$1" status | grep -q "waiting .* at inode $(stat -c %i "$T/m1/lock") for $2"
}

flock -F "$T/a/lock" sh -c ": >'$T/held'; exec sleep 600" &
holder=$!
vs_wait 60 test -e "$T/held" || fail "no lock"
waiters=()
for mount in a b m1; do
	flock "$T/$mount/lock" true &
	waiters+=($!)
done
vs_wait 60 names_holder a "process $holder on this mount" || fail "a names no holder"
for mount in b m1; do
	vs_wait 60 names_holder $mount "process $holder on client $(client_field a session)" ||
		fail "$mount names no holder"
done
kill $holder
for waiter in "${waiters[@]}"; do
	wait "$waiter" || fail "a waiter does not get the lock"
done
! names_holder b "" || fail "b still waits"
