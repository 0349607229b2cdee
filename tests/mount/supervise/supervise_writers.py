"""Kills the worker of MOUNT under writers that tolerate no error, and compares their files through OTHER.

usage: supervise_writers.py MOUNT OTHER
"""
import contextlib
import ctypes
import json
import multiprocessing
import os
import pathlib
import random
import signal
import sqlite3
import subprocess
import sys
import time

MOUNT, OTHER = map(pathlib.Path, sys.argv[1:3])
KILLS = int(os.environ.get("VS_ROUNDS", 40))
AT_FDCWD, RENAME_EXCHANGE = -100, 2
processes = multiprocessing.get_context("fork")


def content(n):
    return random.Random(n).randbytes((0, 100, 5000, 40_000, 300_000)[n % 5])


def save(name, flags, data, syncs):
    fd = os.open(name, os.O_WRONLY | flags)
    for at in range(0, len(data), 16_000):
        assert os.write(fd, data[at:at + 16_000]) == len(data[at:at + 16_000])
    if syncs:
        os.fsync(fd)
    os.close(fd)


def publish(n, seen):
    save("new", os.O_CREAT | (os.O_EXCL, os.O_TRUNC, 0)[n % 3], content(n), n % 2)
    os.rename("new", str(n))
    assert (seen / str(n)).read_bytes() == content(n)
    if n:
        os.unlink(str(n - 1))
    assert os.listdir(seen) == [str(n)]


def replace(n, seen):
    save("file", os.O_CREAT | os.O_TRUNC, content(n), n % 2)
    assert (seen / "file").read_bytes() == content(n)


def change_names(n, seen):
    """Each of these calls fails, or undoes itself, if it happens twice."""
    os.mkdir("dir")
    os.symlink(str(n), "dir/a")
    os.mkfifo("b")
    os.link("b", "dir/c")
    assert not ctypes.CDLL(None).renameat2(AT_FDCWD, b"dir/a", AT_FDCWD, b"b", RENAME_EXCHANGE)
    assert os.readlink(seen / "b") == str(n) and os.stat(seen / "dir/a").st_nlink == 2
    for name in "dir/a", "b", "dir/c":
        os.unlink(name)
    os.rmdir("dir")
    assert os.listdir(seen) == []


def change_attributes(n, seen):
    fd = os.open("file", os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    os.write(fd, b"x" * 9000)
    os.fchmod(fd, 0o600 + n % 64)
    os.utime(fd, (n, n))
    os.close(fd)
    stored = os.stat(seen / "file")
    assert (stored.st_mode & 0o777, stored.st_mtime) == (0o600 + n % 64, n), stored
    os.truncate("file", n % 3 * 3000)
    assert (seen / "file").read_bytes() == b"x" * (n % 3 * 3000)


def append(n, seen):
    """The first write of each descriptor commits at once."""
    fd = os.open("log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    for part in b"%d" % n, b"\n":
        assert os.write(fd, part) == len(part)
    os.close(fd)
    assert (seen / "log").read_text().split() == [str(k) for k in range(n + 1)]


def insert(n, seen):
    with contextlib.closing(sqlite3.connect("db", isolation_level=None)) as db:
        assert db.execute("pragma journal_mode").fetchall() == [("delete",)]
        db.execute("create table if not exists t(n integer primary key, padding)")
        db.execute("insert into t values(?, randomblob(3000))", (n,))
    with contextlib.closing(sqlite3.connect(seen / "db", timeout=120)) as db:
        assert db.execute("select count(*) from t").fetchall() == [(n + 1,)]
        assert db.execute("pragma integrity_check").fetchall() == [("ok",)]


def write_rounds(one_round, rounds, end):
    os.mkdir(MOUNT / one_round.__name__)
    os.chdir(MOUNT / one_round.__name__)
    while not end.is_set():
        one_round(rounds.value, OTHER / one_round.__name__)
        rounds.value += 1


def status():
    command = ["veristore-admin", "-s", MOUNT, "--timeout", "120", "status", "--json"]
    return json.loads(subprocess.run(command, capture_output=True).stdout or "{}")


def until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert all(writer.is_alive() for writer in writers), "a writer has failed"
        assert time.monotonic() < deadline, "it did not happen"
        time.sleep(0.02)


def kill_worker():
    pid = status()["pid"]
    os.kill(pid, signal.SIGKILL)
    until(lambda: status().get("pid", pid) != pid)


def a_saved_replacement_survives():
    """The committer has shown other mounts a part of it."""
    pid = status()["pid"]
    (MOUNT / "slow").write_bytes(b"old")
    fd = os.open(MOUNT / "slow", os.O_WRONLY | os.O_TRUNC)
    os.write(fd, content(3))
    until(lambda: (OTHER / "slow").read_bytes() == content(3))
    os.write(fd, b"more")
    os.kill(pid, signal.SIGKILL)  # a child process would commit the file
    os.statvfs(MOUNT)
    assert (OTHER / "slow").read_bytes() in (b"old", content(3), content(3) + b"more")
    os.write(fd, b"end")
    os.close(fd)
    assert (OTHER / "slow").read_bytes() == content(3) + b"moreend"


stop = processes.Event()
counts = {job: processes.Value("q") for job in (publish, replace, change_names, change_attributes, append, insert)}
writers = [processes.Process(target=write_rounds, args=(job, counts[job], stop), daemon=True) for job in counts]
for process in writers:
    process.start()
for _ in range(KILLS):
    before = {count: count.value for count in counts.values()}
    until(lambda before=before: all(count.value > value for count, value in before.items()))
    kill_worker()
stop.set()
for process in writers:
    process.join(120)
    assert process.exitcode == 0
writers.clear()
print({job.__name__: count.value for job, count in counts.items()})
assert status()["worker_crashes"] == KILLS
a_saved_replacement_survives()
