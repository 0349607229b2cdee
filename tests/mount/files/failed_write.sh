#!/bin/bash
# V31: a write that fails costs no store that a mapping has made to the same page.
# P1: if a write-back fails, so does the close of the mapped descriptor, whoever has caused it.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_small_disks.sh"
need python3
[ -f "$VS_BIN/old_kernel.so" ] || fail "old_kernel.so was not built"

check() # MOUNT OTHER_MOUNT TMPFS
{
	mountpoint -q "$3" && python3 - "$1" "$2" <<'END'
import contextlib, ctypes, errno, mmap, os, pathlib, sys, time
mount, other = map(pathlib.Path, sys.argv[1:])
size = 2 << 20
libc = ctypes.CDLL(None)  # the module mmap keeps a descriptor open
fd = os.open(mount / "mapped", os.O_RDWR | os.O_CREAT)
os.posix_fallocate(fd, 0, size)
os.ftruncate(fd, 2 * size)
os.fsync(fd)
libc.mmap.restype = ctypes.c_void_p
holes = {name: os.open(mount / name, os.O_RDWR | os.O_CREAT) for name in ("written", "read", "sought")}
for hole in holes.values():
    os.ftruncate(hole, size)
    os.fsync(hole)
with open(mount / "filler", "wb", 0) as filler:
    for length in 1 << 20, 1 << 16:
        try:
            while True:
                filler.write(bytes(length))
        except OSError as e:
            assert e.errno == errno.ENOSPC, e
# The write needs space behind the allocated part.  Many dirty pages come before its first one.
with mmap.mmap(fd, size) as pages:
    pages[:] = b"s" * size
    try:
        os.pwrite(fd, b"s" * (size // 4), size - 100)
    except OSError as e:
        assert e.errno == errno.ENOSPC, e
    else:
        raise AssertionError("the disk is not full")
    assert os.pread(fd, 100, size - 200) == b"s" * 100
    pages.flush()
os.close(fd)
assert (other / "mapped").read_bytes()[:size] == b"s" * size

# These stores need space.  The kernel gives the error of their write-back to the next call that looks for one.
addresses = [libc.mmap(None, size, mmap.PROT_WRITE, mmap.MAP_SHARED, hole, ctypes.c_long(0)) for hole in holes.values()]
for address in addresses:
    ctypes.memset(address, ord("s"), size)
writer = os.open(mount / "written", os.O_WRONLY)
with contextlib.suppress(OSError):
    os.write(writer, b"s" * size)
with contextlib.suppress(OSError):
    os.close(writer)
with contextlib.suppress(OSError):
    (mount / "read").read_bytes()
# In a cluster some space can return meanwhile.  The seek then causes a write-back, which may fail.
skips_stores = os.lseek(holes["sought"], 0, os.SEEK_HOLE) < size
assert not skips_stores or mount != other
for name in "mapped", "filler":
    (mount / name).unlink()
deadline = time.monotonic() + 120
while os.statvfs(mount).f_bavail * os.statvfs(mount).f_frsize < 8 * size:
    assert time.monotonic() < deadline, "no space although the files are gone"
    time.sleep(0.1)
for (name, hole), address in zip(holes.items(), addresses):
    assert libc.munmap(ctypes.c_void_p(address), size) == 0
    try:
        os.close(hole)
    except OSError as e:
        assert e.errno == errno.ENOSPC, e
    else:
        assert (other / name).read_bytes() == b"s" * size, name
        assert name != "sought" or not skips_stores
    (mount / name).unlink()
END
}

# In a cluster, only Linux 6.1 writes through the page cache.
LD_PRELOAD=$VS_BIN/old_kernel.so on_small_disks 160M 8M check

# Under a long lease and with ample space, the write begins without asking the paused member.
umount -l "$T/d1"
cl_form 1 lease=10s
LD_PRELOAD=$VS_BIN/old_kernel.so client_start c 1 supervise,commit=1h,lease=10s
python3 "$SRC/tests/mount/supervise/supervise_cases.py" "$T/c" "$T/m1" an_interrupted_write_costs_no_store ||
	fail "a store is lost in a worker's crash"
client_field c supervisor_pid >"$T/c.pid"
client_stop c
