#!/bin/bash
# `umount -f` ends the connection between an open and its reply.  The daemon stops in order.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need python3 strace
[ "$(id -u)" = 0 ] || skip "needs root, for umount -f"

vs_mount_fg
daemon=$!
echo content >"$MNT/file"
python3 - "$daemon" "$MNT" <<'END' || fail "the open has not failed"
import concurrent.futures
import ctypes
import errno
import os
import sys

from slow_calls import begin_request, delayed

MNT_FORCE = 1
pid, mount = sys.argv[1:]
os.stat(f"{mount}/file")
with concurrent.futures.ThreadPoolExecutor(1) as pool, delayed(pid, "writev", seconds=600):
    call = begin_request(pool, os.open, f"{mount}/file", os.O_RDONLY)
    ctypes.CDLL(None).umount2(mount.encode(), MNT_FORCE)
    assert call.exception().errno in (errno.ECONNABORTED, errno.ENOTCONN)
END
wait $daemon || fail "the daemon exits with $?: $(cat "$T/daemon.err")"
