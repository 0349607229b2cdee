"""volume_full.py DIR OTHER: what must work in the empty volume DIR of 8 MiB, which OTHER shows too."""
import errno
import mmap
import os
import sys

HERE, THERE = sys.argv[1:]


def write(path, flags, data, piece=8192):
    fd = os.open(path, os.O_WRONLY | flags)
    try:
        while data:
            data = data[os.write(fd, data[:piece]):]
        os.fsync(fd)
    finally:
        os.close(fd)


def read(path):
    with open(path, "rb") as f:
        return f.read()


def is_refused(call, *args):
    try:
        call(*args)
    except OSError as e:
        assert e.errno == errno.EDQUOT, e
        return True
    return False


def free_blocks():
    return os.statvfs(THERE).f_bfree * os.statvfs(THERE).f_frsize // 4096


def fill():
    for piece in 1 << 20, 4096:
        assert is_refused(write, THERE + "/runaway", os.O_CREAT | os.O_APPEND, bytes(9 << 20), piece)
    assert free_blocks() == 0


def sync():
    fd = os.open(".", os.O_RDONLY)
    os.fsync(fd)
    os.close(fd)


os.chdir(HERE)
text, new_text = os.urandom(100000), os.urandom(100000)
for name in "text", "cut", "old":
    write(name, os.O_CREAT, text)
wal = os.open("wal", os.O_WRONLY | os.O_CREAT)
os.posix_fallocate(wal, 0, 1 << 20)
os.fsync(wal)
write("sparse", os.O_CREAT, b"x")
os.truncate("sparse", 1 << 20)
fill()

# What adds no block needs no room.
for page in range(20):
    assert os.pwrite(wal, text[:5000], page * 5000) == 5000
    os.fdatasync(wal)
os.close(wal)
write("old", 0, new_text)
write("text", os.O_TRUNC, new_text)
os.setxattr("text", "user.note", text[:3000])
os.link("text", "link")
os.rename("link", "a much longer name")
os.truncate("cut", 99000)
sync()
assert read(THERE + "/text") == read(THERE + "/old") == new_text and read(THERE + "/cut") == text[:99000]

# What adds one is refused with the right error, by every later call too, and loses nothing.
assert is_refused(os.mkdir, "directory") and is_refused(write, "new", os.O_CREAT, b"")
fd = os.open("text", os.O_WRONLY | os.O_TRUNC)
assert is_refused(os.write, fd, bytes(300000))
assert is_refused(os.write, fd, b"x") and is_refused(os.fsync, fd) and is_refused(os.close, fd)
assert read(THERE + "/text") == new_text
fd = os.open("sparse", os.O_RDWR)
with mmap.mmap(fd, 0) as mapping:
    mapping[500000] = 1
    assert is_refused(mapping.flush)
is_refused(os.close, fd)
is_refused(write, "sparse", 0, b"y")  # it may report that loss once more, but not as EIO

# A removal frees its blocks at once, for all mounts.
os.unlink("old")
sync()
assert free_blocks() == 25
write(THERE + "/again", os.O_CREAT, text)

# A file without a name stops at the size of the volume.
os.unlink(THERE + "/runaway")
log = os.open("log", os.O_WRONLY | os.O_CREAT | os.O_SYNC)
os.unlink("log")
assert [is_refused(os.write, log, bytes(1 << 20)) for _ in range(10)] == [False] * 8 + [True] * 2
os.close(log)
fill()
