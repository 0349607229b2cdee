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
