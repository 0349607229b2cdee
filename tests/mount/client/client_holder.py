"""Keep files open, locked and unsaved for lib_client.sh.

hold PREFIX SIGNALS   open the files, create SIGNALS.ready, wait for SIGNALS.go, print the outcomes
probe PREFIX          exit 0 if both locks are taken, 1 if both are free
"""
import errno
import fcntl
import os
import sys
import time

LOCKS = (fcntl.flock, fcntl.lockf)


def outcome(action):
    try:
        action()
    except OSError as error:
        return errno.errorcode[error.errno]
    return "ok"


def append_and_close(fd):
    try:
        os.write(fd, b"second\n")
        os.fsync(fd)
    finally:
        os.close(fd)


def read(fd):
    assert os.pread(fd, 100, 0) == b"unchanged\n"


def hold(prefix, signals):
    for name in ("read", "locked", "unsaved"):
        with open(f"{prefix}.{name}", "w") as file:
            file.write("unchanged\n")
    reader = os.open(f"{prefix}.read", os.O_RDONLY)
    locked = os.open(f"{prefix}.locked", os.O_RDWR | os.O_APPEND)
    for lock in LOCKS:
        lock(locked, fcntl.LOCK_EX)
    unsaved = os.open(f"{prefix}.unsaved", os.O_WRONLY | os.O_TRUNC)
    os.write(unsaved, b"x" * 3000000 + b"\nfirst\n")  # some chunks are sent, and the rest is not
    open(f"{signals}.ready", "w").close()
    while not os.path.exists(f"{signals}.go"):
        time.sleep(0.05)
    print(f"read={outcome(lambda: read(reader))}",
          f"locked={outcome(lambda: append_and_close(locked))}",
          f"unsaved={outcome(lambda: append_and_close(unsaved))}")


def probe(prefix):
    fd = os.open(f"{prefix}.locked", os.O_RDWR)
    found = {outcome(lambda: lock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)) for lock in LOCKS}
    sys.exit(0 if found == {"EAGAIN"} else 1 if found == {"ok"} else 2)


{"hold": hold, "probe": probe}[sys.argv[1]](*sys.argv[2:])
