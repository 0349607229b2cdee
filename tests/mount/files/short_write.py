"""short_write.py MOUNT TMPFS: see short_write.sh."""
import errno
import itertools
import os
import sys
import time

mount, disk = sys.argv[1:]
assert os.path.ismount(disk)


def fill_disk():
    with open(f"{disk}/filler", "wb", buffering=0) as f:
        try:
            while True:
                f.write(bytes(1 << 20))
        except OSError as e:
            assert e.errno == errno.ENOSPC, e


def write_more(fd, content, length):
    """Whether all was written."""
    data = os.urandom(length)
    try:
        count = os.write(fd, data)
    except OSError as e:
        assert e.errno == errno.ENOSPC, e
        count = 0
    content += data[:count]
    assert os.fstat(fd).st_size == len(content), (count, os.fstat(fd).st_size, len(content))
    return count == length


def write_when_possible(fd, content, length):
    deadline = time.monotonic() + 60
    while not write_more(fd, content, length):
        assert time.monotonic() < deadline, "no space although the filler is gone"
        time.sleep(0.1)


path = f"{mount}/file"

# Shells ignore the result of close, so it is the write that has to fail.
print("lines", flush=True)
content = bytearray()
fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
write_when_possible(fd, content, 1000)
os.close(fd)
fill_disk()
for _ in range(300):
    fd = os.open(path, os.O_WRONLY | os.O_APPEND)
    write_more(fd, content, 1000)
    os.close(fd)
os.unlink(f"{disk}/filler")
with open(path, "rb") as f:
    assert f.read() == content

for sync, length in (0, 3_000_001), (os.O_DSYNC, 700_001):
    for flags in os.O_APPEND, os.O_APPEND | os.O_TRUNC, os.O_TRUNC, 0:
        print("flags", oct(flags | sync), flush=True)
        os.truncate(path, 0)
        fd = os.open(path, os.O_WRONLY | flags | sync)
        content = bytearray()
        write_when_possible(fd, content, length)
        if flags & os.O_TRUNC:
            os.fsync(fd)  # a replacement that is not committed ends at its first failed write
        fill_disk()
        while write_more(fd, content, length):
            pass
        os.unlink(f"{disk}/filler")
        write_when_possible(fd, content, length)
        os.close(fd)
        with open(path, "rb") as f:
            assert f.read() == content

source = os.urandom(2_500_000)
with open(f"{mount}/source", "wb") as f:
    f.write(source)
source_fd = os.open(f.name, os.O_RDONLY)
calls = {"write": lambda fd, at: os.pwrite(fd, source, at),
         "copy": lambda fd, at: os.copy_file_range(source_fd, fd, len(source), 0, at)}
for call, sync in ("write", 0), ("write", os.O_DSYNC), ("copy", 0):
    print("overwrite", call, oct(sync), flush=True)
    fd = os.open(path, os.O_RDWR | os.O_TRUNC | sync)
    content = bytearray()
    write_when_possible(fd, content, 10 << 20)
    os.fsync(fd)
    fill_disk()
    refused = 0
    for n in itertools.takewhile(lambda _: refused < 6, itertools.count()):
        at = n * 331 % 1700 * 4096 + n % 2
        try:
            count = calls[call](fd, at)
        except OSError as e:
            assert e.errno == errno.ENOSPC, e
            count = 0
        refused += count < len(source) or n > 100
        content[at:at + count] = source[:count]
    os.unlink(f"{disk}/filler")
    write_when_possible(fd, content, 3_000_001)
    os.close(fd)
    with open(path, "rb") as f:
        assert f.read() == content
