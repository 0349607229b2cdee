"""full_accepted.py MOUNT OTHER_MOUNT TMPFS: see full_accepted.sh."""
import errno
import mmap
import os
import random
import sqlite3
import sys
import time

mount, other, disk = sys.argv[1:]
assert os.path.ismount(disk)
rng = random.Random(1)
SIZE = 16 << 20


def fill(directory):
    fd = os.open(f"{directory}/filler", os.O_WRONLY | os.O_CREAT)
    os.lseek(fd, 0, os.SEEK_END)
    for length in 1 << 20, 1 << 16:
        try:
            while True:
                os.write(fd, bytes(length))
        except OSError as e:
            assert e.errno == errno.ENOSPC, e
    os.close(fd)


def await_space():
    deadline = time.monotonic() + 120
    while os.statvfs(mount).f_bavail * os.statvfs(mount).f_frsize < 2 * SIZE:
        assert time.monotonic() < deadline, "no space although the files are gone"
        time.sleep(0.1)


def free(directory):
    os.unlink(f"{directory}/filler")
    await_space()


def remove_all():
    for name in os.listdir(mount):
        os.unlink(f"{mount}/{name}")
    await_space()


def overwrite(fd, content, count):
    """Stops after some refusals."""
    refused = 0
    for _ in range(count):
        data = rng.randbytes(rng.choice((100, 4096, 20000)))
        at = rng.randrange(len(content) - len(data))
        try:
            done = os.pwrite(fd, data, at)
            content[at:at + done] = data[:done]
        except OSError as e:
            assert e.errno == errno.ENOSPC, e
            refused += 1
        if refused == 5:
            return


def check_overwrites(filled, flags, before, after):
    print("overwrites", filled, oct(flags), before, after, flush=True)
    path = f"{mount}/file"
    content = bytearray(rng.randbytes(SIZE))
    if flags and os.path.exists(path):  # a refused write would end a replacement, and keep the old content
        os.unlink(path)
    fd = os.open(path, os.O_RDWR | os.O_CREAT | flags)
    assert os.write(fd, content) == SIZE
    if not flags:
        os.fsync(fd)
    overwrite(fd, content, before)
    fill(filled)
    time.sleep(1)  # how long a mount may rely on its last measurement
    overwrite(fd, content, after)
    os.close(fd)
    with open(f"{other}/file", "rb") as f:
        assert f.read() == content
    free(filled)


def check_database():
    print("database", flush=True)
    db = sqlite3.connect(f"{mount}/db", isolation_level=None)
    db.executescript("pragma journal_mode=wal; pragma synchronous=normal; drop table if exists t; create table t(n, b)")
    for _ in range(600):
        db.execute("insert into t values (null, randomblob(20000))")
    db.execute("pragma wal_checkpoint(restart)")  # the log is now overwritten instead of extended
    fill(other)
    committed, refused = dict.fromkeys(range(1, 601)), 0
    for n in range(3000):
        row = rng.randrange(1, 601)
        try:
            db.execute("update t set n = ?, b = randomblob(20000) where rowid = ?", (n, row))
            committed[row] = n
        except sqlite3.OperationalError as e:
            assert "full" in str(e), e
            refused += 1
        if refused == 5:
            break
    db.close()
    free(other)
    db = sqlite3.connect(f"{other}/db")
    assert dict(db.execute("select rowid, n from t")) == committed
    assert db.execute("pragma integrity_check").fetchall() == [("ok",)]
    db.close()


def check_many_files():
    """The free space falls by whole segments, while each file has bytes in memory."""
    print("many files", flush=True)
    fds = []
    try:
        for n in range(1000):
            fds.append(os.open(f"{mount}/many{n}", os.O_WRONLY | os.O_CREAT))
            os.write(fds[-1], bytes(1_000_000))
            if len(fds) == 8:
                fd = fds.pop(0)
                try:
                    os.close(fd)
                except OSError as e:
                    raise AssertionError("the close of accepted bytes has failed") from e
    except OSError as e:
        assert e.errno == errno.ENOSPC, e
    for fd in fds:
        os.close(fd)
    remove_all()


def check_sparse_files(count, length):
    """No chunk is full, so all bytes wait in memory, and their records fill the segments badly."""
    print("sparse files", count, flush=True)
    fds = [os.open(f"{mount}/sparse{n}", os.O_WRONLY | os.O_CREAT) for n in range(count)]
    try:
        for n in range(10000):
            os.pwrite(fds[n % count], bytes(length), n // count * 2 * length)
    except OSError as e:
        assert e.errno == errno.ENOSPC, e
    for fd in fds:
        os.close(fd)
    remove_all()


def check_failed_msync():
    print("msync", flush=True)
    size = 1 << 19
    for n in range(20):
        with open(f"{mount}/mapped{n}", "wb") as f:
            f.write(bytes(size))
    for n in range(20):
        if n % 5 == 0:  # cleaning may still free what earlier cases have deleted
            fill(other)
        name = f"mapped{n}"
        fd = os.open(f"{mount}/{name}", os.O_RDWR)
        errors = []
        with mmap.mmap(fd, size) as m:
            m[:] = b"x" * size
            for call in m.flush, lambda: os.close(fd):
                try:
                    call()
                except OSError as e:
                    errors.append(e.errno)
        if errors:
            break
    assert errors == [errno.ENOSPC] * 2, errors
    deadline = time.monotonic() + 30
    while open(f"{mount}/{name}", "rb").read() != open(f"{other}/{name}", "rb").read():
        assert time.monotonic() < deadline, "the mount shows bytes that were never stored"
        time.sleep(0.1)
    remove_all()


check_many_files()
check_sparse_files(1, 1 << 19)
check_sparse_files(20, 1 << 17)
if mount != other:
    check_failed_msync()
check_database()
for filled in other, disk:
    check_overwrites(filled, 0, 1, 3000)
    check_overwrites(filled, os.O_TRUNC, 1, 3000)
    check_overwrites(filled, 0, 100, 0)
remove_all()
