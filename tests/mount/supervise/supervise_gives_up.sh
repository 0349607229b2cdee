#!/bin/bash
# A supervisor that gives up aborts the connection, even as the first process of a container, whose
# end kills the watchdog.  A copy of its /dev/fuse stands for that of a dead worker's blocked thread.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need python3
unshare --pid --fork true 2>/dev/null || skip "needs root, for a PID namespace"

unshare --pid --fork --kill-child veristore "$DATA" "$MNT" -f -o supervise >"$T/daemon.err" 2>&1 </dev/null &
vs_wait 120 mountpoint -q "$MNT" || fail "the daemon does not start"
mv "$DATA/super" "$T/super"
python3 - $! <<'END' || fail "the connection outlives the supervisor"
import ctypes
import os
import pathlib
import select
import signal
import sys
import time

PIDFD_GETFD = 438


def children(pid):
    tasks = pathlib.Path(f"/proc/{pid}/task").iterdir()
    return [int(child) for task in tasks for child in (task / "children").read_text().split()]


def name_of(pid):
    return pathlib.Path(f"/proc/{pid}/comm").read_text().strip()


supervisor, = children(sys.argv[1])
while len(names := {name_of(pid): pid for pid in children(supervisor)}) < 2:  # the watchdog gets its name at exec
    time.sleep(0.02)
worker = names["veristore"]
number, = (int(fd.name) for fd in pathlib.Path(f"/proc/{supervisor}/fd").iterdir() if os.readlink(fd) == "/dev/fuse")
pidfd = os.pidfd_open(supervisor)
device = ctypes.CDLL(None).syscall(PIDFD_GETFD, pidfd, number, 0)
assert device >= 0
os.kill(worker, signal.SIGKILL)
assert select.select([pidfd], [], [], 120)[0], "the supervisor goes on"
events = select.poll()
events.register(device, 0)
assert events.poll(0) == [(device, select.POLLERR)]
END
vs_expect 0 "5 failures in a row" grep VS1013 "$T/daemon.err"
