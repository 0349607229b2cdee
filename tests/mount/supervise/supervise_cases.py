"""What programs see when the worker of a supervised mount is killed or restarted (V18, V19, V20).

usage: supervise_cases.py MOUNT OTHER [CASE...]     OTHER is another mount of the same files, or MOUNT again
"""
import concurrent.futures
import contextlib
import ctypes
import errno
import fcntl
import glob
import itertools
import json
import mmap
import multiprocessing
import os
import signal
import sqlite3
import subprocess
import sys
import threading
import time

from kernel_version import HAS_COHERENT_DIRECT_IO
from send_file import send
from slow_calls import await_page_wait, begin_request, delayed, injected

MOUNT, OTHER = sys.argv[1:3]
ROUNDS = int(os.environ.get("VS_ROUNDS", 4))
BIG = os.urandom(3_000_001)
# A child of this process would close its descriptors, which commits their files.
helpers = None


def until(condition):
    end = time.monotonic() + max(120, int(os.environ.get("VS_WAIT_SECONDS", 0)))
    while not condition():
        assert time.monotonic() < end, "it did not happen"
        time.sleep(0.02)


def admin(*args):
    return subprocess.run(["veristore-admin", "-s", MOUNT, "--timeout", "120", *args], capture_output=True, text=True)


def status():
    return json.loads(helpers.apply(admin, ("status", "--json")).stdout or "{}")


def crash(pid=None):
    pid = pid or status()["pid"]
    os.kill(pid, signal.SIGKILL)
    until(lambda: status().get("pid", pid) != pid)
    os.statvfs(MOUNT)


@contextlib.contextmanager
def no_worker():
    before = status()
    os.kill(before["supervisor_pid"], signal.SIGSTOP)
    os.kill(before["pid"], signal.SIGKILL)
    try:
        yield before.get("session")  # of a client
    finally:
        os.kill(before["supervisor_pid"], signal.SIGCONT)
    os.statvfs(MOUNT)


def restart():
    result = helpers.apply(admin, ("restart",))
    assert result.returncode == 0, result.stderr


def put(name, data):
    with open(name, "wb") as f:
        f.write(data)


def get(name):
    with open(name, "rb") as f:
        return f.read()


def open_to_lose(name, flags, data):
    """A descriptor whose data the next crash loses.  A client has a copy of a new version, unless that was resized."""
    fd = os.open(name, flags | os.O_TRUNC * IS_CLIENT)
    os.write(fd, data)
    if IS_CLIENT:
        os.ftruncate(fd, len(data))
    return fd


def other(name):
    return os.path.join(OTHER, os.path.relpath(name, MOUNT))


def fails(call, *args, code=errno.EIO):
    try:
        call(*args)
    except OSError as e:
        assert e.errno == code, e
    else:
        raise AssertionError(f"{call} succeeded")


def lock(path, byte, how=fcntl.LOCK_NB):
    with open(path, "r+b") as f:
        try:
            if byte is None:
                fcntl.flock(f, fcntl.LOCK_EX | how)
            else:
                fcntl.lockf(f, fcntl.LOCK_EX | how, 1, byte)
        except BlockingIOError:
            return False
    return True


def is_free(name, byte=None):
    return helpers.apply(lock, (other(name), byte))


def saved_state_stays():
    for name in "read", "removed", "synced", "locked", "mapped":
        put(name, BIG)
    os.mkdir("dir")
    put("dir/entry", b"")
    directory, reader, removed = (os.open(name, os.O_RDONLY) for name in ("dir", "read", "removed"))
    synced, locked, mapped = (os.open(name, os.O_RDWR) for name in ("synced", "locked", "mapped"))
    new = os.open("new", os.O_RDWR | os.O_CREAT)
    os.unlink("removed")
    fcntl.flock(new, fcntl.LOCK_EX)
    fcntl.lockf(locked, fcntl.LOCK_EX, 10, 10)
    waiter = helpers.apply_async(lock, (os.path.abspath("locked"), 10, 0))
    pages = mmap.mmap(mapped, len(BIG))
    assert os.read(reader, 10) == BIG[:10]
    if OTHER != MOUNT:
        put(other("next"), b"another version")
        os.rename(other("next"), other("read"))
    for n, event in enumerate((crash, restart, crash)):
        os.write(synced, b"s")
        os.fsync(synced)
        assert pages[n] == BIG[n]
        event()
        pages[n] = ord("m")
        pages.flush()
        assert not is_free("locked", 19) and is_free("locked", 20) and not waiter.ready()
    assert not is_free("new")
    assert os.listdir(directory) == ["entry"]
    assert os.read(reader, len(BIG)) == BIG[10:] and os.read(removed, len(BIG)) == BIG
    pages.close()
    for fd in directory, reader, removed, synced, locked, mapped, new:
        os.close(fd)
    assert waiter.get(120) and is_free("new")
    assert get(other("synced")) == b"sss" + BIG[3:] and get(other("mapped")) == b"mmm" + BIG[3:]


def a_lock_still_moves_its_reader():
    """V23.  sendfile asks for no size."""
    for event in crash, restart:
        put(other("file"), BIG[:70000])
        with open("file", "rb", buffering=0) as file:
            assert file.read() == BIG[:70000]
            event()
            put(other("file"), BIG[-90000:])
            with open("lock", "a") as lock_file, open(os.memfd_create("copy"), "w+b") as copy:
                fcntl.flock(lock_file, fcntl.LOCK_EX)
                assert os.sendfile(copy.fileno(), file.fileno(), 89997, 99) == 3


def a_mapping_that_has_given_way_still_reads():
    """The other mount keeps the file until it closes its descriptor."""
    for event in crash, restart:
        put(other("file"), b"old")
        with open("file", "r+b") as file, mmap.mmap(file.fileno(), 0) as pages, \
                open(other("file"), "r+b") as other_file, open("lock", "a") as lock_file:
            assert pages[:] == b"old"
            with mmap.mmap(other_file.fileno(), 0) as other_pages:
                other_pages[:] = b"new"
            event()
            fcntl.flock(lock_file, fcntl.LOCK_EX)
            assert os.write(lock_file.fileno(), pages) == 3  # a page fault that fails is EFAULT here
            assert pages[:] == b"new"


def a_chmod_before_a_crash_spares_unnoticed_stores():
    """The page is read before it becomes writable, so no worker knows of the mapping."""
    libc = ctypes.CDLL(None)
    libc.mmap.restype = ctypes.c_void_p
    put(other("file"), b"old")
    with open("file", "r+b") as file:
        page = ctypes.c_void_p(libc.mmap(None, 4096, mmap.PROT_READ, mmap.MAP_SHARED, file.fileno(), ctypes.c_long(0)))
        assert ctypes.string_at(page, 3) == b"old"
        assert libc.mprotect(page, 4096, mmap.PROT_READ | mmap.PROT_WRITE) == 0
        ctypes.memmove(page, b"new", 3)
        os.chmod(other("file"), 0o600)
        crash()
        os.fsync(file.fileno())
        assert libc.munmap(page, 4096) == 0
    assert get(other("file")) == b"new"


def open_unsaved():
    flags = {"replaced": os.O_TRUNC, "appended": os.O_APPEND, "updated": 0,
             "created": os.O_CREAT, "exclusive": os.O_CREAT | os.O_EXCL}
    for name in "replaced", "appended", "updated":
        put(name, b"old")
    fds = {name: os.open(name, os.O_RDWR | how) for name, how in flags.items()}
    fds["temporary"] = os.open(".", os.O_RDWR | os.O_TMPFILE)
    for fd in fds.values():
        os.write(fd, b"unsaved")
    return fds


def open_appended(name, flags=os.O_APPEND):
    """It holds b"old".  A cluster stores a descriptor's first append at once, so that one is behind it."""
    put(name, b"ol")
    fd = os.open(name, os.O_RDWR | flags)
    fcntl.fcntl(fd, fcntl.F_SETFL, os.O_APPEND)
    os.write(fd, b"d")
    os.fsync(fd)
    return fd


def crash_fails_unsaved():
    flags = {"replaced": os.O_RDWR | os.O_TRUNC,
             "created": os.O_WRONLY | os.O_CREAT, "exclusive": os.O_WRONLY | os.O_CREAT | os.O_EXCL}
    put("replaced", b"old")
    fds = {name: open_to_lose(name, how, b"unsaved") for name, how in flags.items()}
    fds["appended"] = open_appended("appended")
    os.write(fds["appended"], b"unsaved")
    os.write(fds["replaced"], BIG)
    crash()
    restart()
    assert helpers.apply(admin, ("sync",)).returncode != 0
    if not MAPS_APPENDERS:  # then the append is repeated
        os.close(fds.pop("appended"))
        assert get("appended") == get(other("appended")) == b"oldunsaved"
    existing = [name for name in ("replaced", "appended") if name in fds]
    for name in existing:
        assert get(name) == get(other(name)) == b"old", name
    for name in "created", "exclusive":
        fails(os.open, other(name), os.O_CREAT | os.O_EXCL, code=errno.EEXIST)
        fails(get, name)
        fails(os.rename, name, "published")
    with open("appended", "r+b") as f:
        if MAPS_APPENDERS:
            fails(os.fsync, f)
        os.fsync(f)
    put("replaced", b"edited")
    for fd in map(fds.get, existing):
        fails(os.pread, fd, 1, os.fstat(fd).st_size)  # not the end of the file
        fails(os.pread, fd, 1, 0)  # nor what another reader has cached
    for fd in fds.values():
        fails(os.ftruncate, fd, 1)
        fails(os.write, fd, b"more")
        fails(os.fsync, fd)
        fails(os.close, fd)
    assert get(other("replaced")) == b"edited"
    until(lambda: not os.path.exists("created"))
    os.unlink("exclusive")


def crash_keeps_a_truncation():
    """A shell does not report the close of `: >file`."""
    for data in b"", b"new":
        put("file", BIG)
        fd = os.open("file", os.O_WRONLY | os.O_TRUNC)
        crash()
        crash()
        assert OTHER == MOUNT or get(other("file")) == BIG
        os.write(fd, data)
        os.close(fd)
        assert get("file") == get(other("file")) == data


def crash_keeps_a_temporary_file():
    fd = os.open("file", os.O_RDWR | os.O_CREAT | os.O_EXCL)
    os.unlink("file")
    os.write(fd, b"text")
    crash()
    assert os.pread(fd, 9, 0) == b"text"
    os.close(fd)


def a_lost_file_can_be_created_again():
    """Its name goes with the release, which the kernel sends after close has returned."""
    for turn in range(ROUNDS):
        names = [f"{turn}.{n}" for n in range(30)]
        fds = [open_to_lose(name, os.O_WRONLY | os.O_CREAT, b"lost") for name in names]
        crash()
        for name, fd in zip(names, fds):
            fails(os.close, fd)
            os.close(os.open(name, os.O_WRONLY | os.O_CREAT | os.O_TRUNC))
        assert all(get(other(name)) == b"" for name in names)


def a_lost_file_goes_after_a_failed_truncation():
    fd = open_to_lose("file", os.O_WRONLY | os.O_CREAT, b"lost")
    crash()
    fails(os.truncate, "file", 2)
    fails(os.close, fd)
    until(lambda: not os.path.exists("file"))


def crash_keeps_writes_in_place():
    """The writes to the last file exceed the parent's memory."""
    flags = {"updated": os.O_RDWR, "redirected": os.O_WRONLY | os.O_TRUNC, "created": os.O_RDWR | os.O_CREAT,
             "exclusive": os.O_RDWR | os.O_CREAT | os.O_EXCL, "cut": os.O_RDWR, "large": os.O_WRONLY}
    for name in "updated", "redirected", "cut", "large":
        put(name, b"old")
    fds = {name: os.open(name, how) for name, how in flags.items()}
    os.close(os.dup(fds["redirected"]))
    os.pwrite(fds["cut"], BIG, 0)
    os.ftruncate(fds["cut"], 1)
    contents = {name: BIG * 6 if name == "large" else BIG[:10_000] for name in fds}
    for name, fd in fds.items():
        os.write(fd, contents[name])
    for byte in b"1", b"2":
        for fd in fds.values():
            os.pwrite(fd, byte, 0)
            os.utime(fd, (5, 5))
        if byte == b"1":
            crash()
            restart()
        crash()
        for name, content in contents.items():
            assert get(name) == byte + content[1:], name
    for name, fd in fds.items():
        os.close(fd)
        assert get(other(name)) == b"2" + contents[name][1:] and os.stat(other(name)).st_mtime == 5, name


def crash_repeats_no_stored_write():
    put("file", BIG)
    fd = os.open("file", os.O_RDWR)
    os.pwrite(fd, b"first", 4094)
    os.lseek(fd, 0, os.SEEK_HOLE)  # stores it
    os.pwrite(fd, b"!", 0)
    with open(other("file"), "r+b") as f:
        os.pwrite(f.fileno(), b"later", 4094)
    crash()
    os.close(fd)
    assert get(other("file")) == b"!" + BIG[1:4094] + b"later" + BIG[4099:]


def crash_keeps_appends():
    put("log", b"old")
    fd = os.open("log", os.O_WRONLY | os.O_APPEND)
    os.write(fd, BIG)
    assert get("log") == b"old" + BIG
    for byte in b"1", b"2":
        os.write(fd, byte)
        crash()
    os.close(fd)
    assert get(other("log")) == b"old" + BIG + b"12"


def watch_sizes(path):
    sizes = set()
    put(path + ".watched", b"")
    while not os.path.exists(path + ".end"):
        sizes.add(os.stat(path).st_size)
    return sizes


def repeated_appends_stay_whole():
    """V21: they take several steps, and another mount could append between any two."""
    if OTHER == MOUNT:  # the writer's own kernel shows a write while it is under way
        return
    record = BIG[:100_003]
    put("log", b"")
    sizes = helpers.apply_async(watch_sizes, (other(os.path.abspath("log")),))
    until(lambda: os.path.exists("log.watched"))
    fd = os.open("log", os.O_WRONLY | os.O_APPEND)
    for _ in range(150):
        os.write(fd, record)
    crash()
    os.close(fd)
    put("log.end", b"")
    assert {size % len(record) for size in sizes.get(120)} <= {0}
    assert get(other("log")) == record * 150


def a_killed_worker_fails_no_later_call():
    """Its threads can still take requests.  They run only when this process waits."""
    put("log", b"")
    fd = os.open("log", os.O_WRONLY | os.O_APPEND)
    processors = os.sched_getaffinity(0)
    for size in (100, 60_000) * ROUNDS:
        pid = status()["pid"]
        os.sched_setaffinity(0, [min(processors)])
        for thread in map(int, os.listdir(f"/proc/{pid}/task")):
            with contextlib.suppress(ProcessLookupError):
                os.sched_setaffinity(thread, [min(processors)])
                os.sched_setscheduler(thread, os.SCHED_BATCH, os.sched_param(0))
        os.write(fd, b"+")
        time.sleep(0.05)
        os.kill(pid, signal.SIGKILL)
        assert os.write(fd, BIG[:size]) == size
        os.sched_setaffinity(0, processors)
        until(lambda: status().get("pid", pid) != pid)
    os.close(fd)
    assert get(other("log")) == (b"+" + BIG[:100] + b"+" + BIG[:60_000]) * ROUNDS


def a_worker_that_has_answered_has_started():
    """So killing it at once is no failed start, of which five in a row end the mount."""
    parent = status()["supervisor_pid"]

    def workers():
        found = set()
        for pid in get(f"/proc/{parent}/task/{parent}/children").decode().split():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if get(f"/proc/{pid}/comm") != b"sh\n":
                    found.add(int(pid))
        return found

    killed = set()
    for _ in range(5 * ROUNDS):
        until(lambda: workers() - killed)
        (pid,) = workers() - killed
        os.statvfs(MOUNT)
        os.kill(pid, signal.SIGKILL)
        killed.add(pid)
    os.statvfs(MOUNT)


def count_in_mapping(path):
    with open(path, "r+b") as f, mmap.mmap(f.fileno(), 0) as pages:
        counter, count = memoryview(pages).cast("Q"), 0
        while not os.path.exists(path + ".end"):
            for count in range(count + 1, count + 50):
                counter[0] += 1
                assert not ctypes.CDLL(None).sync_file_range(f.fileno(), ctypes.c_int64(0), ctypes.c_int64(0), 7)
        counter.release()
    assert get(path)[:8] == count.to_bytes(8, sys.byteorder)


def count_in_many_pages(path):
    os.truncate(path, 4 << 20)
    with open(path, "r+b") as f, mmap.mmap(f.fileno(), 0) as pages:
        count = 0
        while not os.path.exists(path + ".end"):
            count += 1
            pages[:] = b"%8d" % count * (len(pages) // 8)
            pages.flush()
    assert get(other(path)) == b"%8d" % count * (4 << 17)


def count_in_log(path):
    with open(path, "ab", 0) as f:
        count = 0
        while not os.path.exists(path + ".end"):
            for count in range(count + 1, count + 50):
                assert f.write(b"%9d" % count) == 9
    assert get(path)[4096:] == b"".join(b"%9d" % n for n in range(1, count + 1))


def write_beside_mapping(path, flags):
    """Stores and writes share a page.  A write may fail at a crash, but nothing that has returned is lost."""
    with open(path, "r+b") as f, mmap.mmap(f.fileno(), 0) as pages:
        fd, count, written = os.open(path, flags), 0, {}
        while not os.path.exists(path + ".end"):
            count += 1
            pages[:8] = b"%8d" % count
            at = os.stat(path).st_size if flags & os.O_APPEND else 8 + count % 100 * 8
            written.pop(at, None)
            try:
                os.pwrite(fd, b"%8d" % count, at)
                written[at] = b"%8d" % count
            except OSError as e:
                assert e.errno == errno.EIO, e
            assert pages[:8] == b"%8d" % count
    os.close(fd)
    content = get(other(path))
    assert content[:8] == b"%8d" % count
    assert written and all(content[at:at + 8] == value for at, value in written.items())


def busy_writer_goes_on(count, size=4096):
    put("file", bytes(size))
    writer = multiprocessing.get_context("fork").Process(target=count, args=("file",))
    writer.start()
    for _ in range(ROUNDS):
        time.sleep(0.1)
        crash()
    put("file.end", b"")
    writer.join(120)
    assert writer.exitcode == 0, writer.exitcode


def busy_mapping_goes_on():
    busy_writer_goes_on(count_in_mapping)


def large_write_backs_go_on():
    busy_writer_goes_on(count_in_many_pages)


def busy_log_goes_on():
    busy_writer_goes_on(count_in_log)


def writes_beside_a_mapping_go_on():
    for flags in os.O_RDWR, os.O_WRONLY, os.O_WRONLY | os.O_APPEND:
        busy_writer_goes_on(lambda path, flags=flags: write_beside_mapping(os.path.abspath(path), flags), 1000)
        os.unlink("file.end")


def a_write_that_has_not_begun_is_repeated():
    """On a client, it waits for the rest of its block."""
    put(other("file"), BIG)
    fds = [os.open("file", flags) for flags in (os.O_WRONLY, os.O_RDWR)]
    for n, fd in enumerate(fds, 1):
        pid = status()["pid"]
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            with other_paused():
                write = begin_request(pool, os.pwrite, fd, b"new", n * 1_000_000)
                os.kill(pid, signal.SIGKILL)
            assert write.result(120) == 3
    for fd in fds:
        os.close(fd)
    assert get(other("file")) == BIG[:1_000_000] + b"new" + BIG[1_000_003:2_000_000] + b"new" + BIG[2_000_003:]


def crash_in_a_write_beside_stores():
    """Returns whether the write has failed.  Many dirty pages come before its own."""
    size, page = 2 << 20, mmap.PAGESIZE
    put("file", bytes(size))
    with open("file", "r+b") as f, mmap.mmap(f.fileno(), 0) as pages, concurrent.futures.ThreadPoolExecutor(1) as pool:
        pid = status()["pid"]
        pages[:] = b"s" * size
        os.pwrite(f.fileno(), b"s", size - 1)  # so that the next needs the member only for its commit
        pages.madvise(mmap.MADV_DONTNEED)
        with other_paused():
            write = begin_request(pool, os.pwritev, f.fileno(), [b"s"], size - 1, os.RWF_DSYNC)
            os.kill(pid, signal.SIGKILL)
        error = write.exception(120)
        assert not error or error.errno == errno.EIO, error
        assert pages[-page:] == b"s" * page
    assert get(other("file")) == b"s" * size
    return bool(error)


def an_interrupted_write_costs_no_store():
    """V31, on a client that writes through the page cache.  A write that has not begun is repeated instead."""
    assert any(crash_in_a_write_beside_stores() for _ in range(20))


def crash_keeps_changes_that_are_no_writes():
    put("source", BIG)
    source = os.open("source", os.O_RDONLY)
    punch_hole = 3
    changes = {
        "allocated": (lambda fd: os.posix_fallocate(fd, 0, 20_000), BIG[:10_000] + bytes(10_000)),
        "punched": (lambda fd: ctypes.CDLL(None).fallocate(fd, punch_hole, ctypes.c_int64(10), ctypes.c_int64(9000)),
                    BIG[:10] + bytes(9000) + BIG[9010:10_000]),
        "copied": (lambda fd: os.copy_file_range(source, fd, 8192, 0, 8192), BIG[:8192] * 2),
        "resized": (lambda fd: os.ftruncate(fd, 5000), BIG[:5000]),
    }
    fds = {}
    for name, (change, _) in changes.items():
        put(name, b"old")
        fds[name] = [os.open(name, os.O_RDWR)]
        if OTHER == MOUNT:  # in a cluster, a new file is a replacement
            fds[name].append(os.open(name + ".new", os.O_RDWR | os.O_CREAT))
        for fd in fds[name]:
            os.write(fd, BIG[:10_000])
            change(fd)
    crash()
    for name, (_, content) in changes.items():
        for fd in fds[name]:
            assert os.pread(fd, len(BIG), 0) == content, name
            os.close(fd)
    os.close(source)


@contextlib.contextmanager
def bucket_down():
    put(os.environ["VS_BUCKET_RULES"], b"* / drop\n")
    try:
        yield
    finally:
        put(os.environ["VS_BUCKET_RULES"], b"")


def evicted_files_keep_their_writes():
    offsets = {"updated": 5000, "extended": len(BIG) + 5000, "appended": len(BIG)}
    for event in crash, restart:
        for name in offsets:
            put(name, BIG)
        until(lambda: helpers.apply(admin, ("tier", "evict", "/")).returncode == 0)
        fds = {name: os.open(name, os.O_WRONLY) for name in offsets}
        for name, fd in fds.items():
            os.pwrite(fd, b"new", offsets[name])
        with bucket_down():
            event()
            for fd in fds.values():
                os.close(fd)
        for name, at in offsets.items():
            assert get(name) == BIG.ljust(at, b"\0")[:at] + b"new" + BIG[at + 3:], name


def is_serving():
    try:
        os.statvfs(MOUNT)
    except OSError as e:
        assert e.errno == errno.EIO, e
        return False
    return True


def a_waiting_lock_outlasts_a_slow_resume():
    """The bucket holds up the next worker for timeout=, after which new calls fail."""
    for name in "evicted", "also evicted", "lock":
        put(name, BIG)
    holder, *writers = (os.open(name, os.O_WRONLY) for name in ("lock", "evicted", "also evicted"))
    fcntl.flock(holder, fcntl.LOCK_EX)
    for fd in writers:
        os.pwrite(fd, b"new", 5000)
    until(lambda: helpers.apply(admin, ("tier", "evict", "/")).returncode == 0)
    waiter = helpers.apply_async(lock, (os.path.abspath("lock"), None, 0))
    time.sleep(1)  # so that the request is likely to be read
    with bucket_down():
        pid = status()["pid"]
        os.kill(pid, signal.SIGKILL)
        until(lambda: status().get("pid", pid) != pid)  # a worker answers that while it resumes
        until(is_serving)
    os.close(holder)
    assert waiter.get(120)
    for fd in writers:
        fails(os.close, fd)


def store_until(path, byte, end):
    with open(path, "r+b") as f, mmap.mmap(f.fileno(), 0) as pages:
        pages[byte] = 1
        pages.flush()
        until(lambda: os.path.exists(end))


def a_waiting_fault_outlasts_many_kills():
    put("file", bytes(2))
    first, second = (multiprocessing.get_context("fork").Process(target=store_until, args=(path, n, other("end")))
                     for n, path in enumerate([other("file"), "file"]))
    first.start()
    until(lambda: get(other("file"))[0])
    second.start()
    for _ in range(16):
        crash()
    put("end", b"")
    for writer in first, second:
        writer.join(120)
        assert writer.exitcode == 0, writer.exitcode
    assert get("file") == b"\1\1"


def crash_fails_readers_of_unsaved():
    old = bytes(len(BIG))
    for name in "replaced", "removed":
        put(name, old)
    pinned = os.open("replaced", os.O_RDONLY)
    assert os.read(pinned, 5) == old[:5]
    put(other("replaced"), old)
    flags = {"replaced": os.O_TRUNC, "removed": os.O_TRUNC, "created": os.O_CREAT}
    copy, writers, readers = os.open("copy", os.O_WRONLY | os.O_CREAT), [], []
    for name, how in flags.items():
        writers.append(open_to_lose(name, os.O_WRONLY | how, BIG[:200_000]))
        readers.append(os.open(name, os.O_RDONLY))
        assert os.read(readers[-1], 5) == BIG[:5]
    os.unlink("removed")
    crash()
    for fd in writers:
        fails(os.close, fd)
    for event in restart, crash:
        event()
        assert get("replaced") == old
        for fd in readers:
            fails(os.pread, fd, 5, 300_000)
            fails(os.pread, fd, 5, len(old))
            fails(os.lseek, fd, 5, os.SEEK_DATA)
        fails(os.copy_file_range, readers[0], copy, 5)
        try:  # it sends no request for a page that get has read, which is of the present version
            assert os.sendfile(copy, readers[0], 150_000, 5) == 5 and not get("copy").strip(b"\0")
        except OSError as e:
            assert e.errno == errno.EIO, e
    for fd in readers:
        fails(os.close, fd)
    fails(os.pread, pinned, 5, 300_000)  # a file has one kernel inode, so it may have seen the lost pages
    if OTHER == MOUNT:
        os.close(pinned)  # which sends no FLUSH
    else:
        fails(os.close, pinned)
    os.close(copy)


def new_files_without_unsaved_data_stay():
    temporary = os.open(".", os.O_RDWR | os.O_TMPFILE)
    exclusive, removed = (os.open(name, os.O_RDWR | os.O_CREAT | os.O_EXCL) for name in ("exclusive", "removed"))
    os.unlink("removed")
    os.write(temporary, BIG)
    os.fsync(temporary)
    os.utime(exclusive, (5, 5))
    crash()
    crash()
    assert os.fstat(exclusive).st_mtime == 5
    os.link(f"/proc/self/fd/{temporary}", "linked", src_dir_fd=temporary)  # selects linkat
    for fd in temporary, exclusive, removed:
        os.write(fd, b"more")
        os.close(fd)
    assert get(other("linked")) == BIG + b"more" and get(other("exclusive")) == b"more"


def a_fresh_file_keeps_its_attributes():
    for n in range(ROUNDS):
        pid = status()["pid"]
        put(f"before{n}", b"")  # so that the next create can wait in memory
        fd = os.open(str(n), os.O_WRONLY | os.O_CREAT, 0o644)
        os.fchown(fd, 4001, 4001)
        os.fchmod(fd, 0o600)
        crash(pid)
        os.write(fd, b"secret")
        os.close(fd)
        stored = os.stat(other(str(n)))
        assert (stored.st_uid, stored.st_mode & 0o777) == (4001, 0o600), stored


def a_fresh_lock_file_stays():
    for n, flags in enumerate([os.O_EXCL, 0] * 2):
        pid, name = status()["pid"], f"lock{n}"
        fd = os.open(name, os.O_WRONLY | os.O_CREAT | flags)
        if not flags:
            fcntl.flock(fd, fcntl.LOCK_EX)
        crash(pid)
        fails(os.open, other(name), os.O_WRONLY | os.O_CREAT | os.O_EXCL, code=errno.EEXIST)
        assert flags or not is_free(name)
        os.close(fd)


def attributes_of_new_files_stay():
    """In a cluster, those of each second file are queued (V37)."""
    for n, event in enumerate((crash, crash, lambda pid: restart())):
        pid, fds = status()["pid"], {}
        for name in f"first{n}", f"second{n}":
            fds[name] = os.open(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL)
            os.utime(fds[name], (5, 6))
            os.fchmod(fds[name], 0o604)
        event(pid)
        for name, fd in fds.items():
            for seen in os.stat(other(name)), os.fstat(fd):
                assert (seen.st_mode, seen.st_mtime) == (0o100604, 6), (name, seen)
            os.write(fd, b"data")
            os.close(fd)
            assert get(other(name)) == b"data" and os.stat(other(name)).st_mode == 0o100604


def idle_database_stays():
    db = sqlite3.connect("db", isolation_level=None)
    db.executescript("pragma journal_mode=wal; pragma synchronous=full; create table t(k)")
    for n in range(2):
        db.execute("insert into t values(?)", (n,))
        crash()
        crash()
    assert db.execute("select k from t").fetchall() == [(0,), (1,)]
    db.close()


def unsynced_log_stays():
    """The index in shared memory lists its frames, in whose place the log had those of another table."""
    db = sqlite3.connect("db", isolation_level=None)
    db.executescript("""pragma journal_mode=wal; create table t(k); create table u(k); insert into t values(1);
        pragma wal_checkpoint; insert into u values(2); pragma wal_checkpoint;
        pragma synchronous=normal; insert into t values(3)""")
    crash()
    with contextlib.closing(sqlite3.connect("db")) as newcomer:
        assert newcomer.execute("select k from t").fetchall() == [(1,), (3,)]
    db.close()


def written_back_stores_stay():
    put("mapped", BIG)
    with open("mapped", "r+b") as f, mmap.mmap(f.fileno(), 0) as pages:
        pages[0] = ord("m")
        write_and_wait = 7
        assert not ctypes.CDLL(None).sync_file_range(f.fileno(), ctypes.c_int64(0), ctypes.c_int64(0), write_and_wait)
        os.pwrite(f.fileno(), b"w", 1)  # waits for the page's write-back
        crash()
        assert pages[:2] == b"mw"
    assert get(other("mapped")) == b"mw" + BIG[2:]


def a_loss_admits_no_newcomer():
    appender = open_appended("file", os.O_APPEND if MAPS_APPENDERS else 0)
    fds = os.open("file", os.O_RDWR), appender
    os.write(fds[1], b"lost")
    crash()
    fails(get, "file")
    for fd in fds:
        fails(os.close, fd)
    until(lambda: not status()["open_files"])
    assert get("file") == b"old"


def restart_keeps_unsaved():
    fds = open_unsaved()
    put("mapped", BIG)
    with open("mapped", "r+b") as f, mmap.mmap(f.fileno(), 0) as pages:
        for n, data in enumerate((BIG, b"end")):
            pages[n] = ord("m")
            with open("mapped", "r+b") as direct:
                os.pwrite(direct.fileno(), b"w", len(BIG) - 1)
            pages[n] = ord("M")
            restart()
            for fd in fds.values():
                os.write(fd, data)
        pages.flush()
    assert get("mapped") == b"MM" + BIG[2:-1] + b"w"
    restart()
    whole = b"unsaved" + BIG + b"end"
    assert os.pread(fds["temporary"], 2 * len(BIG), 0) == whole
    for name, fd in fds.items():
        os.close(fd)
        assert name == "temporary" or get(other(name)) == b"old" * (name == "appended") + whole, name


def restart_commits_no_replacement():
    put("file", b"old")
    fd = os.open("file", os.O_WRONLY | os.O_TRUNC)
    os.write(fd, BIG)
    restart()
    crash()
    fails(os.close, fd)
    assert get(other("file")) == b"old"


def a_creator_stays_the_owner():
    """V16, although another mount opens or replaces the new files between two workers."""
    flags = {"created": 0, "exclusive": os.O_EXCL, "replaced": 0}
    fds = {name: os.open(name, os.O_RDWR | os.O_CREAT | how) for name, how in flags.items()}
    for name, fd in fds.items():
        os.write(fd, b"first ")
        os.stat(other(name))
    with no_worker():
        appenders = {name: os.open(other(name), os.O_WRONLY | os.O_APPEND) for name in ("created", "exclusive")}
        put(other("replaced"), b"a later version")
    for name, fd in appenders.items():
        os.write(fd, b"second")
        os.close(fd)
        os.close(fds[name])
        assert get(other(name)) == b"first second", name
    fails(os.close, fds["replaced"])
    assert get(other("replaced")) == b"a later version"


def a_seek_finds_the_present_end():
    """The kernel ignores the size in a reply if a notification has come since its request."""
    files = {}
    for how in os.O_WRONLY, os.O_RDWR:
        for size in 10, 10_000:
            put(name := f"{how}.{size}", BIG[:100])
            files[name] = os.open(name, how), size
    with concurrent.futures.ThreadPoolExecutor(len(files)) as threads:
        for name, (_, size) in files.items():
            os.truncate(other(name), size)
        with no_worker():
            ends = {name: threads.submit(os.lseek, fd, 0, os.SEEK_END) for name, (fd, _) in files.items()}
    for name, (fd, size) in files.items():
        assert ends[name].result() == size, name
        os.close(fd)


def claim(path, n):
    try:
        os.rename(f"{path}/{n}", f"{path}/{n + 1}")
    except OSError as e:
        assert e.errno in (errno.ENOENT, errno.EIO), e
        return False
    return True


def claim_in_turn(path):
    """Returns the names that it has won."""
    won = set()
    while not os.path.exists(path + "/../end"):
        n = int(os.listdir(path)[0])
        won.update(k for k in range(n, n + 10) if claim(path, k))
    return won


def a_rename_has_one_winner():
    """The worker may change between the two lookups of a rename."""
    won = {os.path.abspath(str(n)): set() for n in range(5)}
    for path in won:
        os.mkdir(path)
        put(path + "/0", b"")
    rivals = helpers.map_async(claim_in_turn, won, 1)
    for _ in range(2 * ROUNDS):
        time.sleep(0.1)
        with no_worker():
            for path, names in won.items():
                n = int(os.listdir(other(path))[0])
                if claim(other(path), n):
                    names.add(n)
    put("end", b"")
    for ours, theirs in zip(won.values(), rivals.get(120)):
        assert ours and not ours & theirs, ours & theirs


def an_absent_creator_repeats_nothing():
    fd, idle = (os.open(name, os.O_RDWR | os.O_CREAT) for name in ("new", "idle"))
    os.write(fd, b"old")
    os.rename(other("idle"), other("moved"))
    path = other("new")
    log = os.open(path, os.O_WRONLY | os.O_APPEND)

    def appends():
        with contextlib.suppress(OSError):  # each waits for the owner until timeout=
            return os.write(log, b"synced")

    with no_worker():
        until(appends)
        os.fsync(log)
    os.close(log)
    fails(os.close, fd)
    assert get(path) == b"synced"
    os.write(idle, b"kept")  # nobody has taken this file
    os.close(idle)
    assert get(other("moved")) == b"kept"


def lost_lock_stops_changes():
    put("lock", b"")
    fd = os.open("lock", os.O_RDWR)
    fcntl.flock(fd, fcntl.LOCK_EX)
    with no_worker() as session:
        helpers.apply(subprocess.check_output, (["veristore-admin", "-s", OTHER, "client", "evict", session],))
        assert is_free("lock")
    for event in crash, restart:
        fails(os.mkdir, "change")
        event()
    fails(os.mkdir, "change")
    fails(os.close, fd)
    until(lambda: not status()["open_files"])
    os.mkdir("change")


def append_records(path):
    """Returns the records that were acknowledged, and the number of errors."""
    done, errors = [], 0
    while not os.path.exists(path + ".end"):
        record = b"%08d-%08d" % (os.getpid(), len(done) + errors)
        try:
            with open(path, "ab", 0) as f:
                fcntl.flock(f, fcntl.LOCK_EX)
                f.write(record.ljust(31) + b"\n")
            done.append(record)
        except OSError as e:
            assert e.errno == errno.EIO, e
            errors += 1
    return done, errors


def read_records(path, sees_losses):
    while not os.path.exists(path + ".end"):
        try:
            get(path)
        except OSError as e:
            assert e.errno == errno.EIO and sees_losses, e
        assert "log" in os.listdir(os.path.dirname(path))


def under_load(event):
    put("log", b"")
    path = os.path.abspath("log")
    writers = helpers.map_async(append_records, [path, path, other("log")], 1)
    # Only a single node shows appended bytes before it stores them.
    readers = helpers.starmap_async(read_records, [(path, event is crash and OTHER == MOUNT)] * 2, 1)
    for _ in range(ROUNDS):
        size = os.stat("log").st_size
        until(lambda: os.stat("log").st_size > size + 320)
        event()
    put("log.end", b"")
    readers.get(120)
    results = writers.get(120)
    records = get("log").split()
    assert records
    malformed = [r for r in records if len(r) != 17]
    assert not malformed, malformed
    assert len(set(records)) == len(records), "a record is there twice"
    assert all(set(done) <= set(records) for done, _ in results)
    return sum(errors for _, errors in results)


def is_in_state(thread, state):
    return b"\nState:\t" + state in get(f"/proc/{thread}/status")


@contextlib.contextmanager
def other_paused():
    command = ["veristore-admin", "-s", OTHER, "status", "--json"]
    pid = json.loads(helpers.apply(subprocess.check_output, (command,)))["pid"]
    os.kill(pid, signal.SIGSTOP)
    try:
        until(lambda: all(is_in_state(thread, b"T") for thread in os.listdir(f"/proc/{pid}/task")))
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def uncached_page():
    """A page of twos.  While OTHER is paused, the kernel has to wait for it in the middle of a write."""
    put(os.path.join(OTHER, "source"), b"2" * mmap.PAGESIZE)
    with open(os.path.join(OTHER, "source"), "rb") as f:
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ)


def follow(path):
    with open(path, "rb", 0) as f:
        size = len(f.read())
        put(path + ".read", b"")
        while os.fstat(f.fileno()).st_size == size:
            pass
        # Before Linux 6.6 the write is cached, so the kernel ends each read at the old size until it
        # returns (fuse_perform_write).  Zeros are wrong there too.
        while not (data := f.read(100)) and not HAS_COHERENT_DIRECT_IO:
            pass
        return data


def write_slowly(path, commits):
    with open(path, "wb", 0) as f, uncached_page() as page:
        f.write(b"1")
        if commits:
            os.fsync(f)  # or a reader's close flushes, which on Linux 6.1 and 6.12 waits for the next write
        os.kill(os.getpid(), signal.SIGSTOP)
        f.write(page)


def a_read_overtakes_a_direct_write():
    """The reader either waits at the end, or has gone when the write arrives."""
    for n in range(5 * ROUNDS):
        path = os.path.abspath(str(n))
        writer = multiprocessing.get_context("fork").Process(target=write_slowly, args=(path, not n % 4))
        writer.start()
        until(lambda pid=writer.pid: is_in_state(pid, b"T"))
        with other_paused():
            os.kill(writer.pid, signal.SIGCONT)
            until(lambda pid=writer.pid: is_in_state(pid, b"D"))
            if n % 4:
                follower = helpers.apply_async(follow, (path,))
                until(lambda path=path: os.path.exists(path + ".read"))
            else:
                assert helpers.apply_async(get, (path,)).get(120) == b"1"
                until(lambda: status()["open_files"] == 1)
        writer.join(120)
        assert writer.exitcode == 0
        assert not n % 4 or follower.get(120) == b"2" * 100, follower.get()
        assert get(path) == b"1" + b"2" * mmap.PAGESIZE


def begin_waiting(pool, function, *arguments):
    """The future of that call, once it waits for a page or a lock.  The pool has one thread."""
    thread = pool.submit(threading.get_native_id).result()
    call = pool.submit(function, *arguments)
    until(lambda: is_in_state(thread, b"D"))
    return call


def an_append_that_crosses_an_emptying_is_whole():
    """That append holds the inode's lock, so the kernel ends the truncation after it.  The worker changes meanwhile."""
    for event, is_early, old in itertools.product((crash, restart), (True, False), (b"", b"old")):
        put("log", old)
        log = os.open("log", os.O_WRONLY | os.O_APPEND)
        with uncached_page() as page, concurrent.futures.ThreadPoolExecutor(1) as writer:
            with concurrent.futures.ThreadPoolExecutor(1) as opener:
                with other_paused():
                    append = begin_waiting(writer, os.write, log, page)
                    emptying = begin_waiting(opener, os.open, "log", os.O_WRONLY | os.O_TRUNC)
                    if is_early:
                        event()
                assert append.result() == len(page)
                crossing = page[:]
                os.close(emptying.result())
        if not is_early:
            event()
        os.write(log, b"later")
        os.close(log)
        assert get("log") in (b"later", crossing + b"later"), (event, is_early, old, get("log")[:20])


def a_write_after_a_restart_costs_no_store():
    put("file", bytes(100))
    with open("file", "r+b", 0) as f, mmap.mmap(f.fileno(), 0) as pages:
        pages[0] = 1
        restart()
        os.pwrite(f.fileno(), b"end", 3 * mmap.PAGESIZE + 1)
        pages[1] = 2
        crash()
        pages.flush()
    assert get("file")[:2] == bytes([1, 2])


def a_page_that_was_read_again_keeps_its_stores():
    """The write keeps its last page locked, so its drop ends late.  The first page is read before the next restart."""
    page = mmap.PAGESIZE
    put("file", bytes(2 * page))
    with open("file", "r+b", 0) as f, mmap.mmap(f.fileno(), 0) as pages:
        pages.madvise(mmap.MADV_RANDOM)
        restart()
        os.pwrite(f.fileno(), b"w" * (page + 1), 0)
        assert pages[0] == ord("w")
        restart()
        assert pages[page] == ord("w")
        pages[0] = ord("s")
        pages.flush()
    restart()
    with open("file", "rb", 0) as f:
        os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        assert f.read(2) == b"sw"


def slow_notifications():
    """The worker sends each from a new thread, which first closes its descriptors."""
    return delayed(status()["pid"], "close_range")


def sendfile_gets_a_whole_version():
    """The worker ends in the READ that moves the reader to that version."""
    for replace_worker, size in itertools.product((crash, restart), (300001, 200000, 90001)):
        put(other("file"), b"o" * 200000)
        with open("file", "rb", 0) as file, concurrent.futures.ThreadPoolExecutor() as pool:
            assert file.read() == b"o" * 200000
            put(other("file"), b"n" * size)
            assert get("file") == b"n" * size  # this lookup drops the first page of the old version
            with slow_notifications():
                sent = pool.submit(send, file, 1 << 20)
                await_page_wait(sent)
                time.sleep(0.2)
                replace_worker()
            data = sent.result()
            assert data == b"n" * size, (replace_worker.__name__, size, len(data), data.count(b"n"))


def a_slow_drop_loses_no_store_silently():
    """A new worker does not know whether a READ has overtaken the first write."""
    put("file", bytes(100))
    fd = os.open("file", os.O_RDWR)
    pages = mmap.mmap(fd, 0)
    assert pages[0] == 0
    restart()
    with slow_notifications():
        os.pwrite(fd, b"w", 0)
        pages[0] = ord("s")
        try:
            pages.flush()
        except OSError as e:
            assert e.errno == errno.EIO, e
        else:
            assert pages[0] == ord("s")
            pages.madvise(mmap.MADV_DONTNEED)
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
            assert os.pread(fd, 1, 0) == b"s"
    for close in pages.close, lambda: os.close(fd):
        with contextlib.suppress(OSError):
            close()


def a_worker_without_threads_is_replaced():
    """A thread that kept its descriptors while it waited for a page would keep the next worker out."""
    put("file", bytes(100))
    pid = status()["pid"]
    with open("file", "rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as pages:
        writer = os.open("file", os.O_WRONLY)
        assert pages[0] == 0
        with injected(pid, "clone,clone3", "error=EAGAIN"):
            os.write(writer, b"w")
        assert pages[0] == ord("w")
        os.close(writer)
    # Before Linux 6.6 the write goes through the page, so nothing has to be dropped.
    assert (status()["pid"] != pid) == HAS_COHERENT_DIRECT_IO


def a_read_overtakes_a_write():
    """The kernel has copied the first page of the write."""
    page = mmap.PAGESIZE
    for flags, afterwards in itertools.product((os.O_RDWR, os.O_WRONLY | os.O_APPEND), (status, restart, crash)):
        put("file", b"0" * 100)
        old, fd = get("file"), os.open("file", flags)
        os.lseek(fd, 0, os.SEEK_END)
        with uncached_page() as second, open("file", "rb") as reader, \
                mmap.mmap(reader.fileno(), 0, access=mmap.ACCESS_COPY) as first, \
                concurrent.futures.ThreadPoolExecutor() as pool:
            behind_end = ctypes.addressof(ctypes.c_char.from_buffer(first)) + len(old)
            assert first[:] == old  # the kernel would send a write to an uncached page by itself
            with other_paused():
                write = pool.submit(os.writev, fd, [b"1" * (page - len(old)), second])
                until(lambda at=behind_end: ctypes.string_at(at, 1) == b"1")
                crash()
                if flags != os.O_RDWR:  # the pages of a file that may be mapped stay
                    until(lambda at=behind_end: ctypes.string_at(at, 1) == b"\0")
                afterwards()
            assert write.result(120) == 2 * page - len(old)
            assert reader.read() == old.ljust(page, b"1") + b"2" * page
        os.close(fd)


def a_writer_from_after_a_loss_is_seen():
    """It bypasses the pages, which Linux 6.1 does not drop by itself."""
    put("file", b"old")
    lost = [os.open("file", flags) for flags in (os.O_WRONLY | os.O_TRUNC, os.O_RDONLY)]
    os.write(lost[0], b"lost")
    crash()
    writer = os.open("file", os.O_WRONLY)
    for fd in lost:
        fails(os.close, fd)
    content = b"old"
    for new in b"one", b"two", b"end":
        until(lambda: status()["open_files"] == 1)
        assert get("file") == content
        until(lambda: status()["open_files"] == 1)
        os.pwrite(writer, new, 0)
        content = new
        restart()
    os.close(writer)
    assert get("file") == content


def open_after_a_loss(count, flags, spans_crash):
    """(name, content, descriptor) of so many files whose replacement is lost, all opened at once."""
    olds = {f"{flags}.{spans_crash}.{n}": b"old" if n % 2 else b"older and longer" for n in range(count)}
    for n, (name, old) in enumerate(olds.items()):
        put(name, old)
        os.chmod(name, 0o2644 if n < 2 else 0o644)
    lost = [os.open(name, os.O_WRONLY | os.O_TRUNC) for name in olds]
    for fd in lost:
        os.write(fd, b"lost")
    with concurrent.futures.ThreadPoolExecutor(len(olds)) as pool:
        with no_worker():
            if spans_crash:
                fds = pool.map(os.open, olds, itertools.repeat(flags))
                time.sleep(0.05)
        fds = list(fds if spans_crash else pool.map(os.open, olds, itertools.repeat(flags)))
    for fd in lost:
        fails(os.close, fd)
    return zip(olds, olds.values(), fds)


def a_reader_after_a_loss_gets_the_old_size():
    """The kernel does not ask for the size before sendfile (V30)."""
    for spans_crash in False, True:
        for name, old, fd in open_after_a_loss(80, os.O_RDONLY, spans_crash):
            with open(fd, "rb") as file:
                assert send(file, 100) == old, name


def an_append_after_a_loss_lands_at_the_end():
    """The kernel places it, and has had the size of the lost version."""
    for spans_crash, flag in itertools.product((False, True), (0, os.O_APPEND)):
        for name, old, log in open_after_a_loss(4, os.O_WRONLY | flag, spans_crash):
            os.pwritev(log, [b"new"], 0, 0 if flag else os.RWF_APPEND)
            os.close(log)
            assert get(name) == old + b"new", (name, get(name))


def crash_while_resizing(resize, flags=0):
    """Call resize(descriptor, 1), (descriptor, 2), ... on several files of 5,000 bytes.  A crash is likely to come
    between such a change and its reply.  Returns (name, earlier appender, last number, whether it failed)."""
    def run(name):
        log, fd = os.open(name, os.O_WRONLY | os.O_APPEND | os.O_CREAT | flags), os.open(name, os.O_WRONLY)
        os.write(log, b"o" * 5000)
        os.fsync(log)
        ready.wait()
        time.sleep(0.01 * int(name[-1]))  # or all would be in the same request
        try:
            for n in itertools.count(1):
                resize(fd, n)
                if n > 2:
                    busy.add(name)
                if crashed.is_set():
                    return name, log, n, False
        except OSError as error:
            assert error.errno == errno.EIO, error
            return name, log, n, True
        finally:
            os.close(fd)

    names = [f"{resize.__name__}.{flags}.{n}" for n in range(8)]
    ready, crashed, busy, pid = threading.Barrier(len(names) + 1), threading.Event(), set(), status()["pid"]
    with concurrent.futures.ThreadPoolExecutor(len(names)) as pool:
        results = pool.map(run, names)
        until(lambda: ready.n_waiting == len(names))
        with delayed(pid, "writev", seconds=0.04):
            ready.wait()
            until(lambda: len(busy) == len(names))
            os.kill(pid, signal.SIGKILL)
            crashed.set()
        return list(results)


def a_resize_outlasts_a_crash():
    """Its caller holds the inode's lock, so a single node can repeat it."""
    def shorten(fd, n):
        os.ftruncate(fd, 5000 - n)

    def allocate(fd, n):
        os.posix_fallocate(fd, 0, 5000 + n)

    for resize, content in (shorten, lambda n: b"o" * (5000 - n)), (allocate, lambda n: b"o" * 5000 + bytes(n)):
        for name, log, n, has_failed in crash_while_resizing(resize):
            os.write(log, b"new")
            os.close(log)
            assert get(name) == content(n) + b"new" and not has_failed, (name, n, has_failed, get(name)[4990:])


def an_append_after_a_failed_copy_overwrites_nothing():
    """The kernel has not seen the file grow, also after another crash.  A refusal makes the daemon tell it (V30)."""
    def copy(fd, n):
        os.copy_file_range(source.fileno(), fd, 10, 0, 4990 + 10 * n)

    def appends(log):
        try:
            return os.write(log, b"new")
        except OSError as error:
            assert error.errno == errno.EIO, error
            return False

    put("source", b"c" * 10)
    with open("source", "rb") as source:
        for flags in 0, os.O_DIRECT:
            logs = crash_while_resizing(copy, flags)
            assert any(has_failed for *_, has_failed in logs), "the crash has met no copy"
            crash()
            for name, log, n, has_failed in logs:
                if not flags:
                    until(lambda log=log: appends(log))
                elif not appends(log):  # the kernel would truncate the file through this descriptor, so it has ended
                    fails(os.close, log)
                    log = os.open(name, os.O_WRONLY | os.O_APPEND)
                    os.write(log, b"new")
                os.close(log)
                data = get(name)
                assert data in (b"o" * 5000 + b"c" * 10 * m + b"new" for m in (n, n - has_failed)), data[4990:]


def a_crash_clears_no_set_id_bit():
    """The daemon corrects a size with a chown.  The second crash is likely to come before the reply to one."""
    def open_late(name):
        time.sleep(0.01 * int(name))
        os.close(os.open(name, os.O_RDONLY))

    names = [str(n) for n in range(40)]
    for _ in range(3):
        for name in names:
            put(name, b"old")
            os.chmod(name, 0o6755)
        lost = [os.open(name, os.O_WRONLY | os.O_TRUNC) for name in names]
        for fd in lost:
            os.write(fd, b"lost")
        crash()
        pid = status()["pid"]
        with concurrent.futures.ThreadPoolExecutor(len(names)) as pool, delayed(pid, "writev", seconds=0.04):
            opens = pool.map(open_late, names)
            next(opens)
            os.kill(pid, signal.SIGKILL)
        list(opens)
        for fd in lost:
            fails(os.close, fd)
        assert {os.stat(name).st_mode & 0o7777 for name in names} == {0o6755}


def a_crash_during_a_refresh_clears_no_set_id_bit():
    """After a loss, the next worker corrects the size with a chown.  It is killed before its reply to that."""
    def is_in_chown(thread):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            arguments = [int(word, 16) & 0xffffffff for word in get(f"{thread}/syscall").split()[3:6]]
            return arguments == [0xffffffff, 0xffffffff, at_empty_path]
        return False

    def find_worker_in_chown():
        for pid in get(f"/proc/{supervisor}/task/{supervisor}/children").decode().split():
            if any(map(is_in_chown, glob.glob(f"/proc/{pid}/task/*"))):
                found.append(int(pid))
        return found

    at_empty_path, found = 0x1000, []
    put("file", b"old")
    os.chmod("file", 0o6755)
    before = status()
    supervisor = before["supervisor_pid"]
    with delayed(supervisor, "writev", seconds=0.5):  # and the workers that it starts
        lost = os.open("file", os.O_WRONLY | os.O_TRUNC)
        os.write(lost, b"lost")
        os.kill(before["pid"], signal.SIGKILL)
        until(find_worker_in_chown)
        os.statvfs(MOUNT)  # the worker has then read the chown, whose reply follows several notifications
        os.kill(found[0], signal.SIGKILL)
    until(lambda: status().get("pid", found[0]) != found[0])
    fails(os.close, lost)
    assert get("file") == b"old"
    assert os.stat("file").st_mode & 0o7777 == 0o6755


def a_log_can_be_emptied_after_a_loss():
    """Its new appenders bypass the pages, and the kernel still places their lines."""
    def append():
        lines.append(b"%d %s\n" % (len(lines), b"-" * (len(lines) * 37 % 100)))
        os.write(log, lines[-1])

    def append_until(done):
        while not done.is_set():
            append()

    put("log", b"old")
    lost = [os.open("log", flags) for flags in (os.O_WRONLY | os.O_TRUNC, os.O_RDONLY)]
    os.write(lost[0], b"lost")
    crash()
    log = os.open("log", os.O_WRONLY | os.O_APPEND)
    for fd in lost:
        fails(os.close, fd)
    os.write(log, b"new")
    for n in range(50 * ROUNDS):
        lines, done = [], threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            appender = pool.submit(append_until, done)
            try:
                time.sleep(0.001)
                put("log", b"")
            finally:
                done.set()
            appender.result()
        append()
        data = get("log")
        assert data and data == b"".join(lines[-data.count(b"\n"):]), (n, data[:200])
    os.close(log)


def removed_file_keeps_closed_writes():
    """As a shell passes a here-document."""
    writer, reader = os.open("text", os.O_WRONLY | os.O_CREAT | os.O_EXCL), os.open("text", os.O_RDONLY)
    os.unlink("text")
    os.write(writer, b"closed")
    os.close(writer)
    crash()
    assert os.read(reader, 100) == b"closed"
    os.close(reader)


def references_stay():
    """A working directory and a bind mount have no handle.  O_PATH stands for the latter."""
    top = os.getcwd()
    for replace_worker in crash, restart:
        old, new, file = (f"{top}/{replace_worker.__name__}.{name}" for name in ("old", "new", "file"))
        os.mkdir(old)
        os.chdir(old)
        put(file, b"kept")
        path = os.open(file, os.O_PATH)
        replace_worker()
        put(other(file) + ".next", b"next")
        os.rename(other(file) + ".next", other(file))
        os.rename(other(old), other(new))
        until(lambda: os.readlink("/proc/self/cwd") == new)
        time.sleep(0 if OTHER == MOUNT else 13)  # beyond a cluster's grace period
        assert get(f"/proc/self/fd/{path}") == b"kept"
        os.close(path)


def removed_directory_stays():
    os.mkdir("gone", 0o750)
    fd = os.open("gone", os.O_RDONLY)
    os.rmdir("gone")
    for event, mode in (restart, 0o700), (crash, 0o711):
        os.fchmod(fd, mode)
        event()
        os.utime(fd)  # so that the kernel asks
        assert (os.fstat(fd).st_nlink, os.fstat(fd).st_mode & 0o777) == (0, mode)
        assert os.listdir(fd) == []
    os.close(fd)


def commit_until(name, end):
    """The other descriptors widen the moment in which only some know of a change."""
    fds = [os.open(name, os.O_RDWR) for _ in range(400)]
    with mmap.mmap(fds[0], 0) as pages:
        while not os.path.exists(end):
            pages[:8] = stored = os.urandom(8)
            pages.flush()
    for fd in fds:
        os.close(fd)
    return stored


def a_crash_around_a_commit_is_no_loss():
    names = [os.path.abspath(str(n)) for n in range(3)]
    for name in names:
        put(name, bytes(4096))
    writers = [helpers.apply_async(commit_until, (name, os.path.abspath("end"))) for name in names]
    until(lambda: all(any(get(name)) for name in names))
    for _ in range(10 * ROUNDS):
        crash()
        assert not status()["worker_lost_files"]
    put("end", b"")
    for name, writer in zip(names, writers):
        assert writer.get(120) == get(other(name))[:8]


def append_equal_lines(path):
    """Returns the numbers of writes that have succeeded and failed.  A shell would not report a failed close."""
    done = failed = 0
    while not os.path.exists(path + ".end"):
        fd = os.open(path, os.O_WRONLY | os.O_APPEND)
        try:
            done += os.write(fd, b"line\n") == 5
        except OSError as e:
            assert e.errno == errno.EIO, e
            failed += 1
            with contextlib.suppress(OSError):
                os.close(fd)
        else:
            os.close(fd)
    return done, failed


def a_commit_under_way_happens_once():
    """The file does not show whether it has happened, because another mount appends the same bytes."""
    put("log", b"")
    path = os.path.abspath("log")
    writers = helpers.map_async(append_equal_lines, [path, other(path)], 1)
    for _ in range(3 * ROUNDS):
        size = os.stat("log").st_size
        until(lambda size=size: writers.ready() or os.stat("log").st_size > size + 100)
        crash()
    put("log.end", b"")
    done, failed = map(sum, zip(*writers.get(120)))
    assert done <= get(path).count(b"line\n") <= done + failed, (done, failed, len(get(path)) / 5)


def crashes_under_load():
    under_load(crash)


def restarts_under_load():
    assert under_load(restart) == 0


CASES = (saved_state_stays, crash_fails_unsaved, restart_keeps_unsaved, restart_commits_no_replacement,
         crash_fails_readers_of_unsaved, new_files_without_unsaved_data_stay, idle_database_stays,
         crash_repeats_no_stored_write, crash_keeps_appends, repeated_appends_stay_whole,
         a_killed_worker_fails_no_later_call, a_worker_that_has_answered_has_started, busy_mapping_goes_on,
         crash_keeps_writes_in_place, unsynced_log_stays, written_back_stores_stay, a_loss_admits_no_newcomer,
         removed_file_keeps_closed_writes, references_stay, removed_directory_stays, crashes_under_load,
         restarts_under_load, a_fresh_lock_file_stays, large_write_backs_go_on, a_crash_around_a_commit_is_no_loss,
         crash_keeps_a_truncation, crash_keeps_a_temporary_file, a_lost_file_can_be_created_again,
         writes_beside_a_mapping_go_on, crash_keeps_changes_that_are_no_writes, a_commit_under_way_happens_once,
         a_lock_still_moves_its_reader,

         a_mapping_that_has_given_way_still_reads, a_chmod_before_a_crash_spares_unnoticed_stores,
         a_lost_file_goes_after_a_failed_truncation, attributes_of_new_files_stay)

with multiprocessing.get_context("fork").Pool(6) as helpers:
    IS_CLIENT = "session" in status()
    MAPS_APPENDERS = HAS_COHERENT_DIRECT_IO or not IS_CLIENT  # see docs/consistency.md
    for case in [globals()[name] for name in sys.argv[3:]] or CASES:
        print(case.__name__, flush=True)
        os.mkdir(os.path.join(MOUNT, case.__name__))
        os.chdir(os.path.join(MOUNT, case.__name__))
        case()
        until(lambda: not status()["open_files"])
