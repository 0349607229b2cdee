#!/bin/bash
# More locked ranges on one file than a transaction can change, and than a cluster stores.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

cl_form 1
client_start a 1
touch "$T/m1/file"
cat >"$T/locks.py" <<'END'
import errno, fcntl, os, struct, sys
mine, other = (os.open(mount + "/file", os.O_RDWR) for mount in sys.argv[1:3])
count = int(sys.argv[3])

def is_locked(start, length):
    query = struct.pack("hhqqi", fcntl.F_WRLCK, 0, start, length, 0)
    return struct.unpack("hhqqi", fcntl.fcntl(other, fcntl.F_GETLK, query))[0] != fcntl.F_UNLCK

def expect_no_locks_available(start, length):
    try:
        fcntl.lockf(mine, fcntl.LOCK_EX, length, start)
    except OSError as e:
        assert e.errno == errno.ENOLCK, e
    else:
        assert False, "the lock was granted"

for n in range(count):
    fcntl.lockf(mine, fcntl.LOCK_EX, 2, 4 * n)
if count == 4096:
    expect_no_locks_available(4 * count, 1)
    fcntl.lockf(mine, fcntl.LOCK_SH, 2, 4)  # adds no range

half = 2 * count
fcntl.lockf(mine, fcntl.LOCK_UN, half, 1)
assert is_locked(0, 1) and not is_locked(1, half) and is_locked(half + 1, 1), "after the unlock"

expect_no_locks_available(0, 0)
assert not is_locked(1, half) and is_locked(4 * count - 4, 1), "after the refusal"

os.close(os.dup(mine))
assert not is_locked(0, 0), "after the close"
END
vs_expect 0 '' python3 "$T/locks.py" "$T/a" "$T/m1" 1600
vs_expect 0 '' python3 "$T/locks.py" "$T/m1" "$T/a" 4096
