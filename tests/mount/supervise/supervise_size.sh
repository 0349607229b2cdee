#!/bin/bash
# V23: a new worker does not assume that the kernel has the size of a file that grew on another mount.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

cl_form 1
client_start a 1 supervise
client_field a supervisor_pid >"$T/a.pid"
python3 - "$T" <<'END' &
import ctypes, fcntl, mmap, os, pathlib, sys, time
os.chdir(sys.argv[1])
libc = ctypes.CDLL(None)  # the module mmap calls fstat
libc.mmap.restype = ctypes.c_void_p
files = []
for mode, added in ("ab", 3000), ("wb", 8000):
    pathlib.Path("m1", mode).write_bytes(b"n" * 5000)
    fd = os.open(f"a/{mode}", os.O_RDWR)
    protection = mmap.PROT_READ | mmap.PROT_WRITE
    pages = libc.mmap(None, ctypes.c_size_t(8192), protection, mmap.MAP_SHARED, fd, ctypes.c_long(0))
    ctypes.string_at(pages, 5000)
    os.open(f"a/{mode}", os.O_RDONLY)
    with open(f"m1/{mode}", mode) as file:
        file.write(b"n" * added)
    files.append((mode, fd, pages))
os.mkdir("grown")
while not os.path.exists("restarted"):
    time.sleep(0.05)
for name, fd, pages in files:
    fcntl.flock(fd, fcntl.LOCK_EX)
    ctypes.memset(pages + 6000, ord("s"), 1)
    os.fsync(fd)
    assert pathlib.Path("m1", name).read_bytes() == b"n" * 6000 + b"s" + b"n" * 1999, name
END
writer=$!
vs_wait 30 test -d "$T/grown" || fail "the files do not grow"
vs_expect 0 restarted client_admin a restart
touch "$T/restarted"
wait $writer || fail "a store is lost"
