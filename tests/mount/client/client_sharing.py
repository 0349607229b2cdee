"""Programs that share files between two mounts: client_sharing.py A B [PID CASE...]."""
import concurrent.futures
import contextlib
import ctypes
import errno
import fcntl
import itertools
import mmap
import os
import random
import signal
import struct
import subprocess
import sys
import threading
import time
import traceback

import statx
from send_file import send
from slow_calls import await_page_wait, delayed

A, B = sys.argv[1:3]
libc = ctypes.CDLL(None)  # the module mmap calls fstat, and keeps a descriptor open
libc.mmap.restype = ctypes.c_void_p
SLOWNESS = 10 if os.environ.get("VS_GUEST") else 1


def put(path, data):
    with open(path, "wb") as file:
        file.write(data)


@contextlib.contextmanager
def repeated(*steps):
    """Each step runs again and again in a thread of its own.  The end of the block raises its error."""
    def repeat(step):
        while not done.is_set():
            step()

    done = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(len(steps)) as pool:
        work = [pool.submit(repeat, step) for step in steps]
        try:
            yield
        finally:
            done.set()
        for each in work:
            each.result()


def get(path):
    with open(path, "rb") as file:
        return file.read()


def runs(data):
    return [(bytes([byte]), len(list(same))) for byte, same in itertools.groupby(data)]


def wait_until(condition):
    end = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < end, "timed out"
        time.sleep(0.05)


def spawn(function, *arguments):
    pid = os.fork()
    if pid:
        return pid
    try:
        os._exit(function(*arguments) or 0)
    except Exception:
        traceback.print_exc()
        os._exit(255)


def join(pid):
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


def records_under_a_lock_all_stay(a, b):
    for first, second in (os.O_CREAT | os.O_EXCL, 0), (os.O_TRUNC, 0), (os.O_TRUNC, os.O_TRUNC):
        early = os.open(a, os.O_RDWR | first)
        for fd, record in (os.open(b, os.O_RDWR | second), b"one "), (early, b"two"):
            fcntl.lockf(fd, fcntl.LOCK_EX)
            os.lseek(fd, 0, os.SEEK_END)
            os.write(fd, record)
            os.close(fd)
        assert get(b) == b"one two", get(b)


def a_mapping_is_complete_after_munmap(a, b):
    size = ctypes.c_size_t(1 << 19)
    for n in range(1, 6):
        fd = os.open(f"{a}{n}", os.O_RDWR | os.O_CREAT | os.O_TRUNC)
        os.ftruncate(fd, size.value)
        pages = ctypes.c_void_p(libc.mmap(None, size, mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0)))
        os.close(fd)
        ctypes.memset(pages, n, size.value)
        libc.munmap(pages, size)
        assert get(f"{b}{n}") == bytes([n]) * size.value


def scattered_stores_all_show_after_munmap(a, b):
    """V27: before Linux 6.16, munmap returns while its write-backs are still queued, one for each page here."""
    size, step = ctypes.c_size_t(1 << 23), 8192
    put(a, bytes(size.value))
    for n in 1, 2, 3:
        fd = os.open(a, os.O_RDWR)
        pages = libc.mmap(None, size, mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
        os.close(fd)
        reader = os.open(b, os.O_RDONLY)
        view = memoryview((ctypes.c_char * size.value).from_address(pages)).cast("B")
        view[::step] = bytes([n]) * (size.value // step)
        libc.munmap(ctypes.c_void_p(pages), size)
        os.fstat(reader)
        assert os.pread(reader, 1, size.value - step) == bytes([n]), n
        assert set(os.pread(reader, size.value, 0)[::step]) == {n}, n
        os.close(reader)


def a_lock_file_shows_unmapped_stores_to_a_mapping(a, b):
    """V23, whether the other mount begins to map the file before or after the open here."""
    def map_page(path, flags, protection):
        fd = os.open(path, flags)
        page = libc.mmap(None, ctypes.c_size_t(4096), protection, mmap.MAP_SHARED, fd, ctypes.c_long(0))
        os.close(fd)
        return ctypes.c_void_p(page)

    for name in "before", "after":
        put(a + name, bytes(4096))
        # The mappings that are left keep the kernel from releasing the file, as a late RELEASE does.
        writers = [map_page(a + name, os.O_RDWR, mmap.PROT_WRITE) for _ in range(4)]
        if name == "before":
            ctypes.memset(writers[0], 9, 1)
        reader = map_page(b + name, os.O_RDONLY, mmap.PROT_READ)
        ctypes.string_at(reader, 1)
        for n in 1, 2, 3:
            ctypes.memset(writers[n], n, 1)
            libc.munmap(writers[n], ctypes.c_size_t(4096))
            with open(b + ".lock", "a") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX)
                assert ctypes.string_at(reader, 1) == bytes([n]), (name, n)


def an_older_descriptor_sees_unmapped_stores(a, b):
    size = ctypes.c_size_t(4096)
    put(a, bytes(4096))
    fd = os.open(a, os.O_RDWR)
    # The mappings that are left keep the kernel from releasing the file, as a late RELEASE does.
    maps = [ctypes.c_void_p(libc.mmap(None, size, mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0)))
            for _ in range(9)]
    os.close(fd)
    ctypes.memset(maps[0], 9, 1)
    for n in range(1, 9):
        with open(b, "rb" if n & 1 else "r+b", buffering=0) as reader:
            os.fstat(reader.fileno())
            ctypes.memset(maps[n], n, 1)
            libc.munmap(maps[n], size)
            if n & 2:
                fcntl.flock(reader, fcntl.LOCK_SH)
            else:
                os.fstat(reader.fileno())
            assert reader.read(1) == bytes([n]), n


def writable_mappings_that_only_read_share_a_file(a, b):
    put(a, b"x" * 65536)
    maps = [mmap.mmap(os.open(path, os.O_RDWR), 0) for path in (a, b)]
    for pages in maps * 2:
        assert pages[:] == b"x" * 65536


def a_mapping_that_has_given_way_can_store(a, b):
    put(a, b"x" * 65536)
    first, second = [mmap.mmap(os.open(path, os.O_RDWR), 0) for path in (a, b)]
    assert first[:] == second[:]
    first[:1] = b"y"
    first.flush()
    assert get(b)[:2] == b"yx"


def read_ahead_excludes_no_writer(a, b):
    put(a, b"x" * 65536)
    reader = os.open(a, os.O_RDWR)
    fcntl.lockf(reader, fcntl.LOCK_SH, 1)
    os.posix_fadvise(reader, 0, 0, os.POSIX_FADV_WILLNEED)
    time.sleep(0.5)
    os.rename(b, b := b + ".moved")
    os.open(a := a + ".moved", os.O_RDWR)
    with open(b, "ab") as file:
        file.write(b"more")
    assert os.stat(a).st_size == 65540


def read_ahead_fails_no_buffered_write(a, b):
    put(a, b"x" * 65536)
    reader, writer = os.open(a, os.O_RDWR), os.open(b, os.O_WRONLY)
    os.write(writer, b"y")
    os.posix_fadvise(reader, 0, 0, os.POSIX_FADV_WILLNEED)
    time.sleep(0.5)
    assert os.lseek(writer, 0, os.SEEK_HOLE) == 65536  # stores the write
    os.close(writer)
    assert get(a)[:2] == b"yx"


def read_ahead_holds_up_no_owner(a, b):
    for n in range(60):
        put(a, b"x" * 65536)
        log, reader = os.open(a, os.O_WRONLY | os.O_APPEND), os.open(a, os.O_RDWR)
        advice = threading.Timer(n / 40000, os.posix_fadvise, (reader, 0, 0, os.POSIX_FADV_WILLNEED))
        advice.start()
        owner = os.open(b, os.O_RDWR | os.O_TRUNC | os.O_APPEND)
        advice.join()
        os.write(log, b"one ")
        os.close(log)
        os.write(owner, b"two")
        os.close(owner)
        os.close(reader)
        assert get(b) == b"one two", get(b)[:9]


def read_ahead_keeps_no_old_size(a, b):
    put(a, b"-" * 4096)
    fd = os.open(a, os.O_RDWR)
    os.truncate(b, 9000)
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_WILLNEED)
    time.sleep(0.5)
    fcntl.lockf(fd, fcntl.LOCK_EX)
    pages = libc.mmap(None, ctypes.c_size_t(9000), mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
    ctypes.memset(pages, 1, 9000)
    os.fsync(fd)
    assert get(b) == bytes([1]) * 9000


def fstat_gives_the_size_during_a_waiting_read_ahead(a, b):
    put(a, b"-" * 4096)
    reader, fd, other = os.open(a, os.O_RDONLY), os.open(a, os.O_RDWR), os.open(b, os.O_RDWR)
    fcntl.lockf(other, fcntl.LOCK_EX)
    os.ftruncate(other, 9000)
    os.fsync(other)
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_WILLNEED)
    unlock = threading.Timer(0.5, os.close, (other,))
    unlock.start()
    assert os.fstat(fd).st_size == 9000
    unlock.join()
    pages = libc.mmap(None, ctypes.c_size_t(9000), mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
    ctypes.memset(pages, 1, 9000)
    os.fsync(fd)
    assert get(b) == bytes([1]) * 9000
    os.close(reader)


def fstat_gives_the_size_during_a_waiting_store(a, b):
    for size in 200, 9000:
        put(f"{a}{size}", b"-" * 100)
        reader, fd = os.open(f"{a}{size}", os.O_RDONLY), os.open(f"{a}{size}", os.O_RDWR)
        pages = libc.mmap(None, ctypes.c_size_t(size), mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
        other = os.open(f"{b}{size}", os.O_RDWR)
        fcntl.lockf(other, fcntl.LOCK_EX)
        os.ftruncate(other, size)
        os.fsync(other)
        threads = [threading.Thread(target=ctypes.memset, args=(pages, 1, 1)), threading.Timer(1, os.close, (other,))]
        for thread in threads:
            thread.start()
        time.sleep(0.5)
        assert os.fstat(fd).st_size == size
        for thread in threads:
            thread.join()
        ctypes.memset(pages, 1, size)
        os.fsync(fd)
        assert get(f"{b}{size}") == bytes([1]) * size
        os.close(reader)


def a_lock_gives_the_size_to_a_written_mapping(a, b):
    """V23, by a lock on the file or on another."""
    for size, suffix in itertools.product((200, 9000), ("", ".lock")):
        name = f"{size}{len(suffix)}"
        put(a + name, b"-" * 100)
        fd, lock = os.open(a + name, os.O_RDWR), os.open(a + name + suffix, os.O_RDWR | os.O_CREAT)
        pages = libc.mmap(None, ctypes.c_size_t(size), mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
        os.truncate(b + name, size)
        ctypes.memset(pages, 1, 1)
        os.fsync(fd)
        fcntl.lockf(lock, fcntl.LOCK_EX)
        ctypes.memset(pages, 1, size)
        os.fsync(fd)
        assert get(b + name) == bytes([1]) * size, name


def a_lock_file_gives_a_longer_version_to_a_mapping(a, b):
    """V23: although a reader of the same kernel inode is part-way, and another process has locked."""
    for size, is_cached in itertools.product((5009, 30000), (False, True)):
        name = f"{size}{is_cached}"
        put(b + name, b"o" * 5000)
        reader, fd = os.open(a + name, os.O_RDONLY), os.open(a + name, os.O_RDWR)
        pages = libc.mmap(None, ctypes.c_size_t(size), mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
        assert os.read(reader, 10) == b"o" * 10
        if not is_cached:
            os.posix_fadvise(reader, 0, 0, os.POSIX_FADV_DONTNEED)
        with lock_file(b):
            put(b + name, b"n" * size)
        with subprocess.Popen(["flock", a + ".lock", "sh", "-c", "echo; cat"],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
            assert holder.stdout.readline() == b"\n"
            assert ctypes.string_at(pages + 4096, size - 4096) == b"n" * (size - 4096), name
            ctypes.memset(pages + 1, ord("s"), size - 1)
            os.fsync(fd)
        assert get(b + name) == b"n" + b"s" * (size - 1), name


def stores_after_an_overwrite_are_right_or_reported(a, b):
    """V12, without a lock."""
    for size, reads_again in itertools.product((5000, 5009), (False, True)):
        name = f"{size}{reads_again}"
        put(b + name, b"o" * 5000)
        reader, fd = os.open(a + name, os.O_RDONLY), os.open(a + name, os.O_RDWR)
        pages = libc.mmap(None, ctypes.c_size_t(size), mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
        os.posix_fadvise(reader, 0, 0, os.POSIX_FADV_RANDOM)
        assert os.read(reader, 10) == b"o" * 10
        put(b + name, b"n" * size)
        if reads_again:
            assert set(os.read(reader, 4500)) <= set(b"on")
        ctypes.memset(pages + size - 1, ord("s"), 1)
        last = b"s"
        try:
            os.fsync(fd)
        except OSError as error:
            assert error.errno == errno.EIO, error
            last = b"n"
        assert get(b + name) == b"n" * (size - 1) + last, (name, get(b + name)[-12:])


def a_readers_page_keeps_stores_behind_the_old_end(a, b):
    """V23: a mapping shares the pages that a reader fills while the refresh is late."""
    put(b, b"o" * 5000)
    reader, fd = os.open(a, os.O_RDONLY), os.open(a, os.O_RDWR)
    pages = map_without_fstat(fd, 5009)
    with delayed(sys.argv[3], "fchownat", seconds=60):
        put(b, b"n" * 5009)
        assert os.read(reader, 4500) == b"n" * 4500
        pages[5008] = ord("s")
        os.fsync(fd)
    assert get(b) == b"n" * 5008 + b"s", get(b)[-12:]


def store_beside_a_writer(a, b, sizes, between):
    """The fault waits while the other mount gives the file these sizes."""
    put(b, b"o" * 100)
    fd, other = os.open(a, os.O_RDWR), os.open(b, os.O_RDWR)
    pages, mapped = map_without_fstat(fd, sizes[-1]), map_without_fstat(other, 100)
    fcntl.lockf(other, fcntl.LOCK_EX)
    mapped[:] = b"n" * 100
    os.fsync(other)  # that mount does not give way now
    with concurrent.futures.ThreadPoolExecutor() as pool:
        store = pool.submit(ctypes.memset, ctypes.addressof(pages) + sizes[-1] - 1, ord("s"), 1)
        for size in sizes:
            time.sleep(0.2 * SLOWNESS)
            pool.submit(between, fd)
            time.sleep(0.2 * SLOWNESS)
            if size < 100:
                os.ftruncate(other, size)
            else:
                os.pwrite(other, b"n" * size, 0)
            os.fsync(other)
        fcntl.lockf(other, fcntl.LOCK_UN)
        store.result()
    with lock_file(a):
        os.fsync(fd)
    assert get(b) == b"n" * (sizes[-1] - 1) + b"s", (a, get(b).count(0), get(b)[-12:])


def an_earlier_size_cuts_no_store(a, b):
    """V23: the kernel clears the page behind a new size only once the fault has let go of it."""
    for n, between in enumerate([lambda _: None, os.fstat] * 2):
        store_beside_a_writer(f"{a}{n}", f"{b}{n}", (200, 300, 400), between)
    status = join(spawn(store_beside_a_writer, a, b, (50, 400), lambda _: None))
    assert status in (0, -signal.SIGBUS), status


def a_fault_outlasts_a_truncation(a, b):
    """V28: the refresh for an earlier change waits for the page, whose READ waits for the lower size."""
    for n, earlier in enumerate((50, 100, 200) * 2):
        store_beside_a_writer(f"{a}{n}", f"{b}{n}", (earlier, 40), lambda _: None)


def a_read_shows_its_bytes_to_a_mapping(a, b):
    """V23: the kernel learns nothing from a read that bypasses its pages."""
    for size, first in itertools.product((6000, 7000, 20000), ("read", "load", "store")):
        name, is_cached = f"{size}{first}", first == "load"
        put(b + name, b"o" * 6000)
        fd = os.open(a + name, os.O_RDWR)
        protection = mmap.PROT_READ if is_cached else mmap.PROT_WRITE
        pages = libc.mmap(None, ctypes.c_size_t(size), protection, mmap.MAP_SHARED, fd, ctypes.c_long(0))
        if is_cached:
            assert ctypes.string_at(pages, 6000) == b"o" * 6000
        with open(b + name, "r+b") as file:
            file.write(b"n" * size)
        if first == "store":
            ctypes.memset(pages, ord("n"), 1)
        wait_until(lambda: os.pread(fd, 99999, 0) == b"n" * size)  # reads are only close-to-open
        assert ctypes.string_at(pages, size) == b"n" * size, name
        if not is_cached:
            ctypes.memset(pages + size - 1, ord("s"), 1)
            os.fsync(fd)
            assert get(b + name) == b"n" * (size - 1) + b"s", name


def a_fault_gives_the_size_of_its_page(a, b, sizes=(200, 4096, 9000)):
    """V23, without a lock or fstat.  The kernel sends no request for a page behind its size."""
    for n, (size, loads) in enumerate(itertools.product(sizes, (False, True) * 5)):
        put(f"{b}{n}", b"o" * 100)
        fd, reader = os.open(f"{a}{n}", os.O_RDWR), os.open(f"{a}{n}", os.O_RDONLY)
        pages = map_without_fstat(fd, size + 2)
        with open(f"{b}{n}", "ab") as file:
            file.write(b"o" * (size - 100))
        tell(a)
        if loads:
            assert map_without_fstat(reader, size)[0] == ord("o")
        pages[150] = ord("s")
        if size > 4096:
            wait_until(lambda: statx.size(fd, statx.DONT_SYNC) == size)
        pages[size - 1] = ord("e")
        if n % 10 > 1:
            os.pwrite(fd, b"ww", size)
            pages[size + 1] = ord("s")
        os.fsync(fd)
        data = get(f"{b}{n}")
        assert data == b"o" * 150 + b"s" + b"o" * (size - 152) + (b"ews" if n % 10 > 1 else b"e"), (n, runs(data))


def a_fault_needs_no_refresh_for_its_page(a, b):
    with delayed(sys.argv[3], "fchownat", seconds=0.1):
        a_fault_gives_the_size_of_its_page(a, b, (200, 4096))


def a_larger_size_shows_no_older_page(a, b):
    """V23: the daemon raises the size, so the kernel does not notice the change itself."""
    calls = os.fstat, lambda fd: os.pread(fd, 9999, 0), lambda fd: fcntl.flock(fd, fcntl.LOCK_SH)
    for n, (call, flags, has_stored) in enumerate(itertools.product(calls, (os.O_RDONLY, os.O_RDWR), (False, True))):
        put(f"{b}{n}", b"o" * 5000)
        fd = os.open(f"{a}{n}", os.O_RDWR)
        reader = fd if flags == os.O_RDWR else os.open(f"{a}{n}", flags)
        pages = libc.mmap(None, ctypes.c_size_t(6000), mmap.PROT_READ, mmap.MAP_SHARED, reader, ctypes.c_long(0))
        libc.madvise(ctypes.c_void_p(pages), ctypes.c_size_t(6000), mmap.MADV_RANDOM)
        assert ctypes.string_at(pages + 4999, 1) == b"o"
        with open(f"{b}{n}", "ab") as file:
            file.write(b"n" * 1000)
        tell(a)
        if has_stored:
            map_without_fstat(fd, 1)[0] = ord("s")
            os.fsync(fd)
        call(fd)
        assert ctypes.string_at(pages + 4999, 1001) == b"o" + b"n" * 1000, n


def a_new_mapping_hides_no_append_from_readers(a, b):
    """The last page can be older than the mapping, whatever raises the size."""
    def read():
        start = max(os.fstat(reader).st_size - 500, 0)
        data = os.pread(reader, 9999, start)
        assert b"\0" not in data, (start, data.index(0), len(data))

    def append():
        try:
            os.write(writer, b"o" * 100)
            os.fsync(writer)
            synced.append(100)
        except OSError as error:
            assert error.errno == errno.EBUSY, error  # the mapping has not given way in time

    put(b, b"o" * 200000)
    reader, writer, synced = os.open(a, os.O_RDONLY), os.open(b, os.O_WRONLY | os.O_APPEND), []
    with repeated(read, read, read, append):
        for _ in range(300 // SLOWNESS):
            fd = os.open(a, os.O_RDWR)
            pages = map_without_fstat(fd, 1)
            libc.madvise(pages, ctypes.c_size_t(1), mmap.MADV_RANDOM)
            ctypes.memmove(ctypes.create_string_buffer(1), pages, 1)
            os.stat(a)
            libc.munmap(pages, ctypes.c_size_t(1))
            os.close(fd)
            time.sleep(0.005)
    data = get(b)
    assert synced and len(data) >= 200000 + sum(synced) and set(data) == set(b"o"), (len(synced), len(data))


def a_direct_read_into_a_new_page_is_kept(a, b):
    """V23: the kernel would drop the page that it has pinned for the read, if a reply gave it the size."""
    put(b, b"s" * 200)
    source = os.open(a, os.O_RDWR | os.O_DIRECT)
    for n in range(10):
        put(f"{b}{n}", b"o" * 100)
        fd = os.open(f"{a}{n}", os.O_RDWR)
        pages = map_without_fstat(fd, 200)
        os.truncate(f"{b}{n}", 200)
        tell(a)
        assert os.preadv(source, [pages], 0) == 200
        os.fsync(fd)
        assert get(f"{b}{n}") == b"s" * 200, n


def stores_behind_an_old_size_are_kept(a, b):
    """V23, for a daemon that cannot reach its inodes."""
    for has_stored in False, True:
        name = str(has_stored)
        put(b + name, b"-" * 100)
        fd = os.open(a + name, os.O_RDWR)
        pages = map_without_fstat(fd, 200)
        os.truncate(b + name, 200)
        if has_stored:
            pages[0] = 1
            os.fsync(fd)
        with lock_file(a):
            ctypes.memset(pages, 1, 200)
            os.fsync(fd)
            assert get(b + name) == bytes([1]) * 200, name


def call_at(start, function, *arguments):
    start.wait()
    return function(*arguments)


def stores_to_a_new_end_outlast_other_calls(a, b):
    """V23: another thread's call neither keeps the size from the kernel nor raises it with an old byte."""
    def lock(fd):
        fcntl.flock(fd, fcntl.LOCK_SH)

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        for n in range(200 // SLOWNESS):
            own, other, flags = [(lock, os.fstat, os.O_RDWR), (os.fstat, lock, os.O_RDWR),
                                 (os.fstat, os.fstat, os.O_RDONLY)][n % 3]
            put(f"{b}{n}", b"o" * 5000)
            fd, second = os.open(f"{a}{n}", os.O_RDWR), os.open(f"{a}{n}", flags)
            pages = libc.mmap(None, ctypes.c_size_t(8192), mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
            with open(f"{b}{n}", "ab") as file:
                file.write(b"g" * 9)
            start = threading.Barrier(2)
            work = pool.submit(call_at, start, other, second)
            call_at(start, own, fd)
            ctypes.memset(pages + 5000, ord("n"), 9)
            work.result()
            libc.munmap(ctypes.c_void_p(pages), ctypes.c_size_t(8192))
            os.close(second)
            os.close(fd)
            assert get(f"{b}{n}")[4999:] == b"o" + b"n" * 9, n


def a_seek_finds_the_new_end_beside_other_calls(a, b):
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        for n in range(200 // SLOWNESS):
            put(f"{b}{n}", b"o" * 5000)
            fd, second = os.open(f"{a}{n}", os.O_RDWR), os.open(f"{a}{n}", os.O_RDWR if n % 2 else os.O_RDONLY)
            with open(f"{b}{n}", "ab") as file:
                file.write(b"g" * 9)
            start = threading.Barrier(2)
            work = pool.submit(call_at, start, *((fcntl.flock, second, fcntl.LOCK_SH) if n % 3 else (os.fstat, second)))
            assert call_at(start, os.lseek, fd, 0, os.SEEK_END) == 5009, n
            work.result()
            os.close(second)
            os.close(fd)


def read_ahead_does_not_inherit_a_mapping(a, b):
    put(a, b"x" * 65536)
    with open(a, "r+b") as file, mmap.mmap(file.fileno(), 0) as pages:
        pages[:1] = b"y"
        os.posix_fadvise(os.open(a, os.O_RDWR), 0, 0, os.POSIX_FADV_WILLNEED)
        assert pages[:2] == b"yx"
    with open(b, "ab") as file:
        file.write(b"more")
    assert get(a) == b"y" + b"x" * 65535 + b"more"


def a_shorter_version_ends_without_zeros(a, b):
    for n in range(40 // SLOWNESS):
        put(b, b"")
        os.truncate(b, 32 << 20)
        with open(a, "rb", buffering=0) as file:
            file.read(8192)
            file.read(8192)
            put(b, b"n" * (n * 1024 + 1024))
            os.close(os.open(a, os.O_RDONLY))
            if n % 4 == 3:
                assert os.pread(file.fileno(), 9, 0) == b"n" * 9
                assert os.pread(file.fileno(), 9, 32 << 20) == b""
            data = send(file, 16 << 20) if n % 4 == 1 else os.pread(file.fileno(), 16 << 20, 0)
            assert data == get(b), (n, len(data))


def a_slow_drop_mixes_no_versions(a, b):
    """Each new thread of the daemon starts late, as on a busy machine."""
    for new in b"n" * 40000, b"n" * 300000:
        put(b, b"o" * 100000)
        with open(a, "rb", buffering=0) as file:
            assert file.read() == b"o" * 100000
            put(b, new)
            assert get(a) == new
            with delayed(sys.argv[3], "set_robust_list"):
                data = send(file, 1 << 20)
            assert data == new, (len(data), data.count(b"n"))


def an_overwrite_during_a_read_adds_no_zeros(a, b):
    """The daemon gets each request late, so its notification overtakes the READ that lowers the size."""
    for old, new, newest in (200000, 90001, 80001), (3000, 200, 100):
        put(b, b"o" * old)
        with open(a, "rb", buffering=0) as file, concurrent.futures.ThreadPoolExecutor() as pool:
            assert file.read() == b"o" * old
            put(b, b"n" * new)
            os.close(os.open(a, os.O_RDONLY))  # reads are close-to-open
            with delayed(sys.argv[3], "read", "exit", "/dev/fuse"):
                read = pool.submit(os.pread, file.fileno(), 1 << 20, 0)
                await_page_wait(read)
                put(b, b"m" * newest)
                time.sleep(1)
            data = read.result()
            assert data in (b"n" * new, b"m" * newest), runs(data)


def sendfile_follows_each_change_of_size(a, b):
    put(b, b"0" * 1000)
    with open(a, "rb", buffering=0) as file:
        assert file.read() == b"0" * 1000
        sizes = 60000, 2000, 3000, 2500, 9000, 400000, 150000, 131072, 300001, 8192, 1000
        for n, (is_cached, size) in enumerate(itertools.product((True, False), sizes), 1):
            new = bytes([n]) * size
            put(b, new)
            assert get(a) == new
            if not is_cached:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            data = send(file, 1 << 20)
            assert data == new, (size, is_cached, len(data), data.count(0))


def a_truncation_beside_several_readers_adds_no_zeros(a, b):
    """V28: a local truncation, or a short READ, makes the kernel ignore the size in other READs."""
    def read():
        offset = random.randrange(size)
        data = os.pread(file.fileno(), 65536, offset)
        # As on ext4, the kernel may zero the rest of the last page during the copy.
        kept, behind = data[:max(end - offset, 0)], data[max(end + -end % mmap.PAGESIZE - offset, 0):]
        assert b"\0" not in kept + behind and len(data) >= min(65536, end - offset), (offset, end, len(data))
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    size = 400000
    for n in range(60 // SLOWNESS):
        end = random.randrange(size // 4) if n % 3 else 0
        put(f"{b}{n}", b"o" * size)
        with open(f"{a}{n}", "rb") as file, repeated(*[read] * 4):
            if end:
                os.truncate(f"{(a, b)[n % 2]}{n}", end)
            else:
                put(f"{a}{n}", b"")
            time.sleep(0.01)


def a_log_that_is_cut_shows_no_zeros(a, b):
    """It grows again before the daemon has seen the lower size in the kernel.

    Or an earlier append waits for the page of a READ, and then restores the old size, mostly after O_TRUNC.
    """
    def read():
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        try:
            data = os.pread(file.fileno(), 1 << 20, 0)
        except OSError as error:  # a write has the inode's lock and waits for this read's page (docs/limits.md)
            assert error.errno == errno.ESTALE and a != b, error  # never on a single node
            return
        assert bytes(mmap.PAGESIZE) not in data, data.index(0)  # ext4 too can show those of a last page

    put(b, b"")  # a reader that opens after a writer may bypass the page cache
    with open(a, "rb") as file, open(a, "ab", 0) as log, repeated(lambda: log.write(b"line\n"), read, read):
        for path in [a, b, None] * (20 // SLOWNESS) + [None] * (100 // SLOWNESS):
            os.write(log.fileno(), b"x" * 100000)
            os.fsync(log.fileno())
            if path:
                os.truncate(path, 4096)
            else:
                os.close(os.open(a, os.O_WRONLY | os.O_TRUNC))


def a_log_that_is_emptied_has_only_later_lines(a, b):
    """As with `: >log`.  The kernel places appends by a size that it sets to 0 only after the reply."""
    def append():
        n = next(numbers)
        os.write(fd, b"%d %s\n" % (n, b"-" * (n * 37 % 100)))

    numbers = itertools.count()
    fd = os.open(a, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    for n in range(200 // SLOWNESS):
        with repeated(append):
            time.sleep(0.001)
            os.close(os.open((a, b)[n % 2], os.O_WRONLY | os.O_TRUNC))
        append()
        os.fsync(fd)
        data, end = get(b), next(numbers)
        lines = [b"%d %s\n" % (n, b"-" * (n * 37 % 100)) for n in range(end - data.count(b"\n"), end)]
        assert data and data == b"".join(lines), (n, len(data), data.count(0), data[:200])


def a_stat_misplaces_no_append_to_an_emptied_log(a, _):
    """An append can come between the kernel's two steps.  A reply must not give it that size again after the second."""
    def append():
        n, is_late = next(numbers), is_empty
        os.write(fd, b"%d %s\n" % (n, b"-" * (n * 37 % 100)))
        if is_late:
            ends[n] = os.lseek(fd, 0, os.SEEK_CUR)
        if len(ends) > 2:
            has_appended.set()

    numbers = itertools.count()
    fd = os.open(a, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    for n in range(600 // SLOWNESS):
        ends, is_empty, has_appended, end, late = {}, False, threading.Event(), 0, 0
        with repeated(append, *[lambda: os.stat(a)] * 2, lambda: os.listdir(os.path.dirname(a))):
            time.sleep(0.001)
            with open(a, "wb") as opener:
                if n % 4 == 0:
                    opener.close()
                is_empty = True
                assert has_appended.wait(120)
        lines, count = get(a).splitlines(True), next(numbers)
        assert lines == [b"%d %s\n" % (n, b"-" * (n * 37 % 100)) for n in range(count - len(lines), count)], lines[:9]
        for line in lines:
            end += len(line)
            number = int(line.split()[0])
            # The offset need not count the appends that overlapped the open (docs/limits.md).
            late += len(line) if number in ends else 0
            assert late <= ends.pop(number, end) <= end, line
        assert not ends


def a_direct_append_to_an_emptied_file_is_whole(a, _):
    """The kernel sends its parts at once, so their offsets say nothing about the truncation."""
    data = mmap.mmap(-1, (2 << 20) + mmap.PAGESIZE)
    data.write(random.randbytes(len(data)))
    for n in range(60 // SLOWNESS):
        put(a, b"o" * (n % 3 << 20))
        fd = os.open(a, os.O_WRONLY | os.O_APPEND | os.O_DIRECT)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            idle = pool.submit(os.open, a, os.O_WRONLY | os.O_TRUNC).result()
        assert os.write(fd, data) == len(data)
        os.close(fd)
        os.close(idle)
        assert get(a) == data[:], (n, os.stat(a).st_size)


def an_emptied_log_can_be_freed(a, _):
    """The daemon has opened it.  A single node keeps a replaced file for as long as the kernel does."""
    def count_files():
        space = os.statvfs(a)
        return space.f_files - space.f_ffree

    with open(a, "ab"):
        put(a, b"")
    count = count_files()
    put(a + ".new", b"")
    assert count_files() == count + 1
    os.rename(a + ".new", a)
    wait_until(lambda: count_files() == count)


def emptying_a_log_hides_no_acl(a, _):
    """The daemon is the first to pass the mount's root since that has got an ACL, and Linux 6.1 keeps the answer."""
    def may_list(uid):
        os.setuid(uid)
        return os.access(".", os.R_OK, dir_fd=root)

    root = os.open(os.path.dirname(a), os.O_RDONLY)
    owner, user, group, mask, others = 1, 2, 4, 16, 32
    entries = (owner, 7, -1), (user, 0, 1002), (group, 7, -1), (mask, 7, -1), (others, 7, -1)
    acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
    with open(a, "ab") as log:
        os.chown(root, 1001, -1)
        os.setxattr(root, "system.posix_acl_access", acl)
        put(f"/proc/self/fd/{log.fileno()}", b"")
    assert [join(spawn(may_list, uid)) for uid in (1002, 1003)] == [False, True]


def emptying_a_log_reports_no_other_change(a, _):
    in_modify, in_attrib, in_open, in_isdir = 2, 4, 0x20, 0x40000000
    with open(a, "ab"), open(libc.inotify_init1(os.O_NONBLOCK), "rb", 0) as events:
        assert libc.inotify_add_watch(events.fileno(), os.path.dirname(a).encode(), in_open) > 0
        put(a, b"")
        assert not memoryview(events.read(4096)).cast("I")[1] & in_isdir
    for mode in 0o666, 0o4666, 0o2777:
        with open(f"{a}{mode}", "ab", 0) as log, open(libc.inotify_init1(os.O_NONBLOCK), "rb", 0) as events:
            log.write(b"line")
            os.chmod(log.name, mode)
            assert libc.inotify_add_watch(events.fileno(), log.name.encode(), in_modify | in_attrib) > 0
            put(log.name, b"")
            masks = list(memoryview(events.read(4096)).cast("I")[1::4])
            assert masks == [in_modify] and os.stat(log.name).st_mode & 0o7777 == mode, (oct(mode), masks)


def an_append_after_a_truncation_uncovers_no_zeros(a, b):
    """Its reply, which comes after a short READ here, raises the kernel's size above the old end."""
    put(b, b"o" * 100000)
    with open(a, "rb", 0) as file, open(a, "ab", 0) as log, concurrent.futures.ThreadPoolExecutor() as pool:
        truncate_and_tell(a, b, 5000)
        with delayed(sys.argv[3], "writev", "exit", "/dev/fuse"):
            append = pool.submit(log.write, b"line")
            time.sleep(0.3)
            for _ in range(2):  # the kernel drops the pages of the first, when it lowers the size
                assert send(file, 1 << 20).removesuffix(b"line") == b"o" * 5000
            append.result()
        data = send(file, 1 << 20)
        assert data == b"o" * 5000 + b"line", (len(data), data.count(0))


def a_file_that_shrinks_and_grows_shows_no_zeros(a, b):
    """A notification that raises the size must not land after the next truncation."""
    def read():
        start = random.randrange(size)
        data = os.pread(file.fileno(), 65536, start)
        assert b"\0" not in data, (path, is_removed, start + data.index(0), data.count(0), start + len(data))

    size, end = 60 * mmap.PAGESIZE, 2 * mmap.PAGESIZE
    for path, is_removed in (a, False), (b, False), (b, True):
        put(b, b"o" * size)
        with open(a, "rb") as file, open(path, "r+b", 0) as writer, repeated(*[read] * 8):
            if is_removed:
                os.unlink(b)
            for _ in range(100 // SLOWNESS):
                writer.truncate(end)
                os.pwrite(writer.fileno(), b"o" * (size - end), end)
                if path == b:
                    os.fsync(writer.fileno())


def a_reader_can_map_the_size_of_a_growing_log(a, b):
    """As ripgrep does.  The kernel ignores the size in a reply while a write is under way."""
    def append():
        os.write(log.fileno(), b"x" * 3001)
        time.sleep(0.001)

    put(b, b"x")
    with open(a, "a+b", 0) as log, repeated(append):
        for _ in range(100 // SLOWNESS):
            with open(a, "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as pages:
                assert pages[-1:] == b"x"


def a_truncating_open_cuts_no_append(a, b):
    def append():
        os.write(log.fileno(), b"<" + b"x" * 2999 + b">")

    with open(a, "a+b", 0) as log:
        for n in range(60 // SLOWNESS):
            with repeated(append):
                time.sleep(0.003)
                os.close(os.open(a, os.O_WRONLY | os.O_TRUNC))
            os.fsync(log.fileno())
            data = get(b)
            assert data == (b"<" + b"x" * 2999 + b">") * (len(data) // 3001), (n, len(data), data[:1])


def other_calls_commit_no_half_append(a, b):
    """These calls commit without the inode's lock."""
    def append():
        os.write(log.fileno(), b"x" * 3001)

    def lock():
        fcntl.flock(reader, fcntl.LOCK_SH)

    def copy():
        os.copy_file_range(reader.fileno(), target.fileno(), 1 << 17, 0, 0)

    def rename():
        os.stat(a)
        os.rename(f"{a}.link", f"{a}.moved")
        os.rename(f"{a}.moved", f"{a}.link")

    put(b, b"")
    os.link(b, f"{b}.link")
    for call in lock, copy, rename:
        put(b, b"x" * 3001 * 50)
        with open(a, "a+b", 0) as log, open(a, "rb", 0) as reader, open(f"{a}.copy", "wb") as target:
            for _ in range(30 // SLOWNESS):
                with repeated(append, call):
                    time.sleep(0.003)
                    size = os.stat(b).st_size
                assert size % 3001 == 0, (call.__name__, size)


def tell(a):
    """Reads are close-to-open.  A change through `a` updates its daemon, but not the size in its kernel."""
    os.mkdir(f"{a}.told")
    os.rmdir(f"{a}.told")


def truncate_and_tell(a, b, size):
    os.truncate(b, size)
    tell(a)


def write_after_a_truncation(a, b, overlap, write):
    """The write has the page in which the file now ends, while overlap(fd) makes the kernel zero its rest."""
    page = b"w" * mmap.PAGESIZE
    for n in range(100 // SLOWNESS):
        put(b, b"o" * 3 * len(page))
        with open(a, "r+b", 0) as file, concurrent.futures.ThreadPoolExecutor() as pool:
            os.truncate(b, 98)
            other = pool.submit(overlap, file.fileno())
            time.sleep(n % 50 * 30e-6)
            assert write(file.fileno(), page) == len(page)
            other.result()
        assert get(b) == page, (n, get(b).count(0))


def read_ahead_erases_no_write(a, b):
    write_after_a_truncation(a, b, lambda fd: os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_WILLNEED),
                             lambda fd, page: libc.write(fd, page, len(page)))  # os.write would repeat after EINTR


def a_stat_erases_no_write(a, b):
    write_after_a_truncation(a, b, os.fstat, os.write)


def cached_size(fd):
    return statx.size(fd, statx.DONT_SYNC)


def write_while_many_pages_are_dropped(a, b, rounds, learn_size, after_first_write=lambda: None):
    """The kernel zeroes the last page only after it has dropped those behind it."""
    for _ in range(rounds):
        put(b, b"o" * 98)
        os.truncate(b, (256 << 20) // SLOWNESS)
        with open(a, "r+b", 0) as file, concurrent.futures.ThreadPoolExecutor() as pool:
            while file.read(1 << 20):
                pass
            os.truncate(b, 98)
            end = file.seek(98)
            size = pool.submit(learn_size, file.fileno())
            while not size.done() and cached_size(file.fileno()) > end:
                pass
            while not size.done() and end < mmap.PAGESIZE:
                end += file.write(b"w")
                if end == 99:
                    after_first_write()
            assert 98 <= size.result() <= end
        assert get(b) == b"o" * 98 + b"w" * (end - 98), get(b).count(0)


def dropping_many_pages_erases_no_write(a, b):
    write_while_many_pages_are_dropped(a, b, 10 // SLOWNESS, lambda _: os.stat(a).st_size)


def a_slow_daemon_erases_no_write(a, b):
    """Its thread is too late for the inode's lock."""
    ways = [lambda _: os.stat(a).st_size, lambda fd: os.fstat(fd).st_size, lambda fd: len(os.pread(fd, 9999, 0))]
    with delayed(sys.argv[3], "fchownat"):
        for learn_size in ways:
            write_while_many_pages_are_dropped(a, b, 3, learn_size)


def a_read_without_the_lock_erases_no_write(a, b):
    """The daemon is stopped after one write, so that the next waits in its page until that is zeroed.

    The stop comes at the right moment in about one round of four.
    """
    def pause():
        os.kill(int(sys.argv[3]), signal.SIGSTOP)
        threading.Timer(0.3 * SLOWNESS, os.kill, [int(sys.argv[3]), signal.SIGCONT]).start()

    with delayed(sys.argv[3], "fchownat", seconds=60):
        write_while_many_pages_are_dropped(a, b, max(5, 20 // SLOWNESS), lambda fd: len(os.pread(fd, 9999, 0)), pause)


def a_stat_without_the_lock_lowers_no_size(a, b):
    put(b, b"o" * 1000)
    with open(a, "r+b", 0) as file, delayed(sys.argv[3], "fchownat", seconds=60):
        os.truncate(b, 98)
        assert os.stat(a).st_size == 98
        assert cached_size(file.fileno()) == 1000


def a_fault_waits_for_the_refresh_of_other_files(a, b):
    """V23: as in LMDB, the mutex is in one mapping and the data in another.  The daemon's refresh is late."""
    def map_page(path, flags):
        fd = os.open(path, flags)
        return libc.mmap(None, ctypes.c_size_t(1), mmap.PROT_READ, mmap.MAP_SHARED, fd, ctypes.c_long(0))

    for suffix in "", ".mutex":
        put(b + suffix, b"0")
    data, mutex = map_page(a, os.O_RDONLY), map_page(a + ".mutex", os.O_RDWR)
    assert ctypes.string_at(data, 1) == b"0"
    with delayed(sys.argv[3], "fchownat", seconds=2):
        for suffix in "", ".mutex":
            with open(b + suffix, "r+b") as file:
                file.write(b"1")
        assert ctypes.string_at(mutex, 1) == b"1"
        assert ctypes.string_at(data, 1) == b"1"


def many_truncated_files_keep_their_writes(a, b):
    """More requests want to lower a size than may wait in the threads of the mount."""
    def learn_size(n):
        start.wait()
        fd = files[n].fileno()
        size = os.lseek(fd, 0, os.SEEK_END) if n % 2 else os.fstat(fd).st_size
        assert 5000 <= size <= 5100, (n, size)

    def write(n):
        start.wait()
        for offset in range(5000, 5100, 10):
            assert os.pwrite(files[n].fileno(), b"w" * 10, offset) == 10

    numbers = range(200 // SLOWNESS)
    start = threading.Barrier(2 * len(numbers))
    for _ in range(3):
        with contextlib.ExitStack() as stack:
            for n in numbers:
                put(f"{b}{n}", b"o" * 65536)
            files = [stack.enter_context(open(f"{a}{n}", "r+b", 0)) for n in numbers]
            for n in numbers:
                files[n].read()
                os.truncate(f"{b}{n}", 5000)
            pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(start.parties))
            for call in [pool.submit(step, n) for n in numbers for step in (learn_size, write)]:
                call.result()
        for n in numbers:
            assert get(f"{b}{n}") == b"o" * 5000 + b"w" * 100, n


def a_write_of_zeros_after_a_seek_succeeds(a, b):
    put(b, b"o" * 30000)
    with open(a, "r+b", 0) as file:
        os.truncate(b, 98)
        assert file.seek(0, os.SEEK_END) == 98
        with open(b, "ab") as log:
            log.write(b"o" * 5000)
        file.seek(5098)
        for end in range(5298, 6000, 200):
            assert libc.write(file.fileno(), bytes(200), 200) == 200, end
            assert file.seek(0, os.SEEK_END) == end


def a_write_of_zeros_after_a_truncation_succeeds(a, b):
    for learn_size in os.fstat, lambda fd: os.lseek(fd, 0, os.SEEK_END), lambda fd: os.pread(fd, 200, 0):
        put(b, b"")
        with open(a, "r+b", 0) as file:
            file.write(b"o" * 1000)
            os.fsync(file.fileno())
            os.truncate(b, 98)
            learn_size(file.fileno())
            file.seek(98)
            assert libc.write(file.fileno(), bytes(200), 200) == 200
        assert get(b) == b"o" * 98 + bytes(200)


def read_ahead_removes_no_capability(a, b):
    """The daemon lowers the kernel's size by a chown."""
    net_raw = bytes([1, 0, 0, 2, 0, 0x20]) + bytes(14)
    put(b, b"o" * 1000)
    with open(a, "r+b", 0) as file:
        os.truncate(b, 98)
        os.setxattr(b, "security.capability", net_raw)
        tell(a)
        assert (data := send(file, 1000)) == b"o" * 98, (len(data), set(data))
    assert os.getxattr(b, "security.capability") == net_raw


def earlier_stores_do_not_outlast_a_truncating_open(a, _):
    """The kernel discards them only after the reply, and another open writes them back."""
    size = 32 * mmap.PAGESIZE
    put(a, bytes(size))
    fd = os.open(a, os.O_RDWR)
    with mmap.mmap(fd, 0) as pages, repeated(*[lambda: os.close(os.open(a, os.O_RDONLY))] * 3):
        for n in range(100 // SLOWNESS):
            pages[::mmap.PAGESIZE] = b"s" * 32
            put(a, b"")
            assert os.fstat(fd).st_size == 0, n
            os.ftruncate(fd, size)


def later_stores_outlast_a_truncating_open(a, b):
    put(a, b"old" * 50000)
    reader = os.open(a, os.O_RDONLY)
    os.read(reader, 1)
    older = os.open(a, os.O_RDWR)
    put(b, b"new" * 50000)
    later = os.open(a, os.O_RDWR)
    pages = map_without_fstat(older, 8192)
    os.open(f"/proc/self/fd/{older}", os.O_WRONLY | os.O_TRUNC)
    os.ftruncate(later, 8192)
    pages[5000] = 1
    os.fsync(older)
    assert get(b) == bytes(5000) + b"\1" + bytes(3191)


def sendfile_behind_a_new_end_sends_nothing(a, b):
    put(b, b"o" * 1000000)
    with open(a, "rb", buffering=0) as file:
        for size in 600000, 409600, 100000, 1:
            os.fstat(file.fileno())  # so that the truncation causes a notification
            truncate_and_tell(a, b, size)
            for offset in size + 90000, size + 4096, size:
                assert not (data := send(file, 65536, offset)), (size, offset, set(data))


def sendfile_gets_a_page_that_read_ahead_skips(a, b):
    """Such a page is left by failed read-ahead, and before Linux 6.6 by a write to a part of it."""
    put(b, b"o" * 1000000)
    with open(a, "rb", buffering=0) as file:
        truncate_and_tell(a, b, 10000)
        assert send(file, 4096) == b"o" * 4096
        assert not (data := send(file, 4096, 12288)), set(data)
    put(b, b"o" * 10000)
    with open(a, "r+b", buffering=0) as file:
        file.write(b"w")
        os.fsync(file.fileno())
        truncate_and_tell(a, b, 100)
        assert send(file, 65536) == b"w" + b"o" * 99


def an_open_reader_follows_each_overwrite(a, b):
    put(b, b"0" * 3000)
    fd = os.open(a, os.O_RDONLY)
    assert os.read(fd, 9) == b"0" * 9
    for content in b"1" * 3000, b"2" * 10, b"3" * 9000:
        put(b, content)
        wait_until(lambda: os.pread(fd, 9999, 0) == content)  # reads are only close-to-open


def a_new_mapping_has_one_version(a, b):
    for n in range(10):
        put(f"{b}{n}", b"o" * 60000)
        fd = os.open(f"{a}{n}", os.O_RDONLY)
        for content in b"n", b"e", b"w":
            with mmap.mmap(fd, 0, prot=mmap.PROT_READ) as pages:
                assert len(set(pages[:])) == 1
            put(f"{b}{n}", content * 60000)


def an_open_without_a_lookup_gets_the_new_version(a, b):
    put(b, b"old")
    fd = os.open(a, os.O_RDONLY)
    assert os.read(fd, 9) == b"old"
    put(b, b"new one")
    copy = os.memfd_create("copy")
    os.sendfile(copy, os.open(f"/proc/self/fd/{fd}", os.O_RDONLY), 0, 99)  # it does not ask for the size
    assert os.pread(copy, 99, 0) == b"new one"


def a_lock_of_another_process_moves_a_new_reader(a, b):
    def add(path, fd):
        put(path, b"%d" % (int(os.read(fd, 9)) + 1))

    put(b, b"0")
    for _ in range(6):
        for path, fd in [(path, os.open(path, os.O_RDONLY)) for path in (a, b)]:
            with open(path + ".lock", "a") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX)
                assert join(spawn(add, path, fd)) == 0
            os.close(fd)
    assert get(a) == b"12", get(a)


def a_lock_through_another_descriptor_moves_a_reader(a, b):
    put(b, b"count 0")
    readers = [(path, os.open(path, os.O_RDONLY)) for path in (a, b)]
    for expected, (path, fd) in enumerate(readers * 4):
        with open(path) as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            assert int(os.pread(fd, 9, 6)) == expected, expected
            put(path, b"count %d" % (expected + 1))


@contextlib.contextmanager
def lock_file(path):
    with open(path + ".lock", "a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def a_lock_file_gives_the_size_with_the_bytes(a, b):
    for size_of in lambda fd: os.fstat(fd).st_size, lambda fd: os.lseek(fd, 0, os.SEEK_END):
        put(b, b"o" * 20000)
        fd = os.open(a, os.O_RDONLY)
        for data in b"longer" * 5000, b"shorter" * 1000, b"short", b"long" * 9000:
            with lock_file(b):
                put(b, data)
            with lock_file(a):
                assert (size := size_of(fd)) == len(data), (size, data[:7])
                assert os.pread(fd, 99999, 0) == data, data[:7]
        os.close(fd)


def a_lock_file_moves_a_new_mapping(a, b):
    put(b, b"o" * 20000)
    fd = os.open(a, os.O_RDONLY)
    put(b, b"n" * 30000)
    with lock_file(a):
        pages = libc.mmap(None, ctypes.c_size_t(30000), mmap.PROT_READ, mmap.MAP_SHARED, fd, ctypes.c_long(0))
        assert ctypes.string_at(pages + 9000, 21000) == b"n" * 21000
        libc.munmap(ctypes.c_void_p(pages), ctypes.c_size_t(30000))
    for data in b"e" * 50000, b"w" * 9000:
        put(b, data)
        with lock_file(a):
            size = ctypes.c_size_t(len(data))
            pages = libc.mmap(None, size, mmap.PROT_READ, mmap.MAP_SHARED, fd, ctypes.c_long(0))
            assert ctypes.string_at(pages, len(data)) == data
            libc.munmap(ctypes.c_void_p(pages), size)


def a_lock_file_moves_sendfile(a, b):
    put(b, b"o" * 20000)
    for n, data in enumerate([b"longer" * 5000, b"short", b"long" * 9000, b"shorter" * 1000] * 2):
        other = subprocess.Popen(["sh", "-c", 'read -r go; flock "$0" true', a + ".lock"], stdin=subprocess.PIPE)
        fd = os.open(a, os.O_RDONLY)
        os.read(fd, 99999)
        put(b, data)
        if n > 3:  # another program's lock comes first
            other.communicate()
        with lock_file(a), open(os.memfd_create("copy"), "w+b") as copy:
            assert os.sendfile(copy.fileno(), fd, len(data) - 3, 99999) == 3, n
            assert os.pread(copy.fileno(), 9, 0) == data[-3:], n
        other.communicate()
        os.close(fd)


def workers_under_a_lock_file_each_read_a_header(a, b):
    def work(path):
        fd = os.open(path, os.O_RDONLY)
        for _ in range(10):
            with lock_file(path):
                header = os.pread(fd, 8, 6)
                put(path, b"count %08d" % (int(header) + 1) + bytes(1 << 18))

    put(b, b"count %08d" % 0 + bytes(1 << 18))
    assert list(map(join, [spawn(work, path) for path in (a, a, b, b)])) == [0] * 4
    assert int(get(a)[6:14]) == 40, get(a)[:14]


def an_attribute_spares_an_unnoticed_mapping(a, b):
    for own_change in os.fstat, lambda fd: os.ftruncate(fd, 4000):
        put(b := b + "x", b"o" * 4096)
        reader, fd = os.open(a := a + "x", os.O_RDONLY), os.open(a, os.O_RDWR)
        own_change(fd)
        pages = mmap.mmap(fd, 0)
        os.read(reader, 9)  # so that the mapping sends no request
        pages[:3] = b"new"
        os.setxattr(b, "user.tag", b"set")
        os.mkdir(a + ".after")
        pages.flush()
        assert get(b)[:3] == b"new"


def each_job_is_claimed_once(a, b):
    jobs = 60
    arrived = mmap.mmap(-1, 2 * jobs)

    def claim(path, me):
        claimed = 0
        for n in range(jobs):
            arrived[2 * n + me] = 1
            while not arrived[2 * n + 1 - me]:
                time.sleep(0.0002)
            time.sleep(me * (n % 30) / 10000)
            try:
                os.rename(f"{path}{n}", f"{path}{n}.running")
                claimed += 1
            except FileNotFoundError:
                pass
        return claimed

    for n in range(jobs):
        put(f"{a}{n}", b"")
    assert sum(map(join, [spawn(claim, a, 0), spawn(claim, b, 1)])) == jobs


def a_removed_file_is_still_shared(a, b):
    writer = os.open(a, os.O_WRONLY | os.O_CREAT)
    other = os.open(b, os.O_RDWR)
    os.unlink(a)
    os.write(writer, b"line")
    os.close(writer)
    assert os.fstat(other).st_size == 4


def an_idle_reader_does_not_hold_back_a_writer(a, b):
    put(a, b"old")
    os.open(a, os.O_RDONLY)
    writer = os.open(a, os.O_WRONLY)
    put(b, b"longer")
    assert os.fstat(writer).st_size == 6


def a_mapping_under_a_lock_has_the_present_size(a, b):
    put(a, b"-")
    fd = os.open(a, os.O_RDWR)
    os.truncate(b, 100)
    fcntl.lockf(fd, fcntl.LOCK_EX)
    ctypes.memset(libc.mmap(None, ctypes.c_size_t(100), mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0)), 1, 100)
    os.fsync(fd)
    assert get(b) == bytes([1]) * 100


def a_writer_beside_a_reader_finds_the_new_end(a, b):
    for n in range(150):
        put(a, b"x" * 65536)
        reader = os.open(a, os.O_RDONLY)
        os.read(reader, 4096)
        writer = os.open(a, os.O_WRONLY)
        os.truncate(b, 0)
        assert os.lseek(writer, 0, os.SEEK_END) == 0, n
        os.close(reader)
        os.close(writer)


def a_writer_beside_a_reader_gets_the_new_size(a, b):
    """With the old one it would leave a hole.  An fstat does not say which descriptor asks."""
    for content in b"", b"short", b"n" * 2000000:
        put(a, b"x" * 1000000)
        with open(a, "rb", 0) as reader, open(os.open(a, os.O_WRONLY), "wb", 0) as writer:
            reader.read(4096)
            put(b, content)
            os.pwrite(writer.fileno(), b"line", os.fstat(writer.fileno()).st_size)
        assert get(b) == content + b"line", len(get(b))


def a_renamed_directory_can_be_entered(a, b):
    os.mkdir(f"{a}0")
    for n in range(1, 30):
        os.stat(f"{a}{n - 1}")
        os.rename(f"{b}{n - 1}", f"{b}{n}")
        os.chdir(f"{a}{n}")
        os.stat(f"{a}{n}")
        assert os.getcwd() == f"{a}{n}"


def a_working_directory_follows_renames_on_both_mounts(a, b):
    def is_at(path):
        try:
            return os.getcwd() == path
        except FileNotFoundError:
            return False

    a, b = os.path.abspath(a), os.path.abspath(b)
    os.mkdir(a)
    os.chdir(a)
    for _ in range(100 // SLOWNESS):
        os.rename(b, b + ".moved")
        os.rename(a + ".moved", a)
        wait_until(lambda: is_at(a))


def a_lock_gives_the_size_after_a_truncation_here(a, b):
    put(a, bytes(99999))
    fd = os.open(a, os.O_RDWR)
    os.fstat(fd)
    writer = os.open(a, os.O_WRONLY | os.O_TRUNC)  # without an fstat, which would show the new size
    os.write(writer, b"short")
    os.close(writer)
    os.truncate(b, 20000)
    fcntl.lockf(fd, fcntl.LOCK_EX)
    pages = libc.mmap(None, ctypes.c_size_t(20000), mmap.PROT_READ, mmap.MAP_SHARED, fd, ctypes.c_long(0))
    assert ctypes.string_at(pages, 20000) == b"short".ljust(20000, b"\0")


def a_creator_that_truncates_and_appends_is_an_owner(a, b):
    for flag in os.O_TRUNC, os.O_EXCL:
        fd = os.open(f"{a}{flag}", os.O_WRONLY | os.O_CREAT | os.O_APPEND | flag)
        os.write(fd, b"first line")
        os.truncate(f"{b}{flag}", 5)
        os.close(fd)
        assert get(f"{b}{flag}") == b"first"


def lock_in_a_ring(paths, is_closed=True):
    """Each process locks its byte and then the next.  In an open ring, the last one ends instead, but late."""
    count = len(paths)
    locked = mmap.mmap(-1, count)

    def lock_both(first):
        signal.alarm(120)
        fd = os.open(paths[first], os.O_RDWR)
        fcntl.lockf(fd, fcntl.LOCK_EX, 1, first)
        locked[first] = 1
        wait_until(lambda: all(locked[:]))
        if not is_closed and first == count - 1:
            time.sleep(1)
            return 0
        try:
            fcntl.lockf(fd, fcntl.LOCK_EX, 1, (first + 1) % count)
        except OSError as error:
            return error.errno
        return 0

    put(paths[0], b"")
    return sorted(map(join, [spawn(lock_both, n) for n in range(count)]))


def a_deadlock_is_refused(a, b):
    for paths in [a, a], [a, b], [a, b, b, a, b]:
        assert lock_in_a_ring(paths) == [0] * (len(paths) - 1) + [errno.EDEADLK], paths
    assert lock_in_a_ring([a, b, a, b], is_closed=False) == [0] * 4


def a_deadlock_is_refused_to_the_latest_request(a, b):
    """The first reader that converts its lock must get it, although others come and try the same."""
    def convert(path):
        fd = os.open(path, os.O_RDWR)
        fcntl.lockf(fd, fcntl.LOCK_SH)
        has_read[0] = 1
        try:
            fcntl.lockf(fd, fcntl.LOCK_EX)
        except OSError as error:
            return error.errno
        return 0

    def read_until_told(path):
        fcntl.lockf(os.open(path, os.O_RDWR), fcntl.LOCK_SH)
        has_read[0] = 1
        wait_until(lambda: is_told[0])

    def start(function, path):
        has_read[0] = 0
        child = spawn(lambda: signal.alarm(120) or function(path))
        wait_until(lambda: has_read[0])
        return child

    put(a, b"")
    for here, there in (a, b), (b, a):
        has_read, is_told = mmap.mmap(-1, 1), mmap.mmap(-1, 1)
        readers = [start(read_until_told, path) for path in (here, there)]
        first = start(convert, here)
        time.sleep(SLOWNESS)  # nothing shows that its request has reached the daemon
        assert [join(start(convert, path)) for path in (there, here, there)] == [errno.EDEADLK] * 3
        is_told[0] = 1
        assert [join(child) for child in readers + [first]] == [0] * 3


def readers_that_convert_their_locks_all_finish(a, b):
    def count(path):
        signal.alarm(60 * SLOWNESS)
        fd, left = os.open(path, os.O_RDWR), 20
        while left:
            fcntl.lockf(fd, fcntl.LOCK_SH)
            seen = int(os.pread(fd, 9, 0))
            try:
                fcntl.lockf(fd, fcntl.LOCK_EX)
                os.pwrite(fd, b"%9d" % (seen + 1), 0)
                left -= 1
            except OSError as error:
                assert error.errno == errno.EDEADLK, error
            fcntl.lockf(fd, fcntl.LOCK_UN)

    put(a, b"%9d" % 0)
    assert [join(child) for child in [spawn(count, path) for path in (a, b) * 4]] == [0] * 8
    assert int(get(b)) == 160


def mappings_share_their_pages_across_names(a, b):
    for change in os.rename, os.link:
        put(b, bytes(8192))
        first = os.open(a, os.O_RDWR)
        change(b, b + change.__name__)
        second = os.open(a + change.__name__, os.O_RDWR)
        mappings = [mmap.mmap(fd, 0) for fd in (first, second)]
        for pages in mappings * 3:
            pages[0] += 1
            pages.flush()
        assert get(b + change.__name__)[0] == 6


def a_renamed_file_works_through_o_path_and_truncate(a, b):
    put(b, bytes(8192))
    pages = mmap.mmap(os.open(a, os.O_RDWR), 0)
    os.rename(b, b + "1")
    os.stat(a + "1")  # ends the rename's alias, which cannot be opened
    path = os.open(a + "1", os.O_PATH)
    assert os.fstat(path).st_size == 8192 and get(f"/proc/self/fd/{path}") == bytes(8192)
    pages[0] = 1
    os.rename(b + "1", b + "2")
    os.truncate(a + "2", 2)
    pages.flush()
    assert get(b + "2") == bytes([1, 0])


def an_older_writer_spares_a_mapping(a, b):
    for change, result in (lambda fd: os.pwrite(fd, b"W", 3), b"SS-W--"), (lambda fd: os.ftruncate(fd, 4), b"SS--"):
        put(a := a + "x", b"old" * 9999)
        reader, writer = os.open(a, os.O_RDONLY), os.open(a, os.O_WRONLY)
        os.read(reader, 1)
        put(b := b + "x", b"------")
        pages = mmap.mmap(os.open(a, os.O_RDWR), 0)
        pages[:2] = b"SS"
        change(writer)
        os.fsync(writer)
        assert pages[:len(result)] == result
        pages.flush()
        assert get(b) == result, get(b)


def map_without_fstat(fd, size):
    prot = mmap.PROT_READ | (mmap.PROT_WRITE if fcntl.fcntl(fd, fcntl.F_GETFL) & os.O_RDWR else 0)
    return (ctypes.c_ubyte * size).from_address(
        libc.mmap(None, ctypes.c_size_t(size), prot, mmap.MAP_SHARED, fd, ctypes.c_long(0)))


def mapped_stores_outlast_the_member(a, b):
    put(a, b"-" * 8192)
    reader = os.open(a, os.O_RDONLY)
    fd = os.open(a, os.O_RDWR)
    os.pread(reader, 100, 0)  # so that the mapping sends no request
    pages = mmap.mmap(fd, 0)
    pages[:6] = b"stored"
    os.kill(int(sys.argv[3]), signal.SIGKILL)
    os.mkdir(a + ".after")
    pages.flush()
    assert get(b)[:6] == b"stored"


def unmapped_stores_show_during_a_failover(a, b):
    size = ctypes.c_size_t(4096)
    put(a, bytes(4096))
    fd = os.open(a, os.O_RDWR)
    pages = ctypes.c_void_p(libc.mmap(None, size, mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0)))
    os.close(fd)
    ctypes.memset(pages, 1, 1)
    os.kill(int(sys.argv[3]), signal.SIGSTOP)
    try:
        libc.munmap(pages, size)
        assert get(b)[0] == 1
    finally:
        os.kill(int(sys.argv[3]), signal.SIGCONT)


def a_repeated_lock_shows_commits_to_other_files(a, b):
    """V23: such a lock needs no transaction, and the writer does not take it."""
    def write():
        for number in range(1, 41):
            time.sleep(0.02)
            fd = os.open(b, os.O_WRONLY)
            os.write(fd, bytes([number]))
            os.close(fd)
            committed[0] = number

    for unlocks in True, False:
        put(a, b"\0")
        committed, lock = mmap.mmap(-1, 1), os.open(a + ".lock", os.O_RDWR | os.O_CREAT)
        writer = spawn(write)
        with open(a, "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as pages:
            end = time.monotonic() + 60 * SLOWNESS
            while (expected := committed[0]) < 40 and time.monotonic() < end:
                fcntl.lockf(lock, fcntl.LOCK_EX)
                assert pages[0] >= expected, (unlocks, pages[0], expected)
                if unlocks:
                    fcntl.lockf(lock, fcntl.LOCK_UN)
        assert join(writer) == 0
        os.close(lock)


def a_copy_in_place_shows_no_zeros(a, b):
    """What another mount can read is what a crash or a snapshot would keep."""
    def copy():
        source, target = os.open(a + ".source", os.O_RDONLY), os.open(a, os.O_WRONLY)
        for round in range(100 // SLOWNESS):
            if round % 2:
                put(a, b"o" * 100)  # these bytes are in the file's record
            assert os.copy_file_range(source, target, size, 0, 0) == size
        done[0] = 1

    size, done = 16384, mmap.mmap(-1, 1)
    put(a, b"o" * size)
    put(a + ".source", b"n" * size)
    copier, end = spawn(copy), time.monotonic() + 60 * SLOWNESS
    while not done[0] and time.monotonic() < end:
        assert b"\0" not in get(b)
    assert join(copier) == 0 and get(b) == b"n" * size


def a_copy_ends_with_a_shortened_source(a, b):
    """V7.  The copy may get either size if the truncation has not returned, but no zeros."""
    def copy_beside_truncation(size, flags, offset, delay):
        put(a + ".source", b"n" * size)
        put(a, b"o" * 16384)
        source, target = os.open(a + ".source", os.O_RDWR), os.open(a, os.O_WRONLY | flags)
        truncation = threading.Thread(target=os.truncate, args=(b + ".source", 4096))
        truncation.start()
        truncation.join(delay)
        is_short = not truncation.is_alive()
        count = os.copy_file_range(source, target, size - offset, offset, 0)
        truncation.join()
        os.close(source)
        os.close(target)
        assert count == 4096 - offset or not is_short, count
        assert get(b) == (b"n" * count).ljust(0 if flags else 16384, b"o"), (size, flags, offset, delay, count)

    for way in itertools.product((16384, 3 << 19), (0, os.O_TRUNC), (0, 1)):
        for delay in [None] + [n / 4000 for n in range(0, 10, SLOWNESS)]:
            copy_beside_truncation(*way, delay)


def beside_an_absent_mapping(a, b, call):
    """The mount that maps the file, without a store, is silent for as long as in a failover."""
    daemon = int(sys.argv[3])
    put(a, bytes(4096))
    fd = os.open(b, os.O_RDWR)
    with mmap.mmap(os.open(a, os.O_RDWR), 0) as pages:
        assert pages[0] == 0
        os.kill(daemon, signal.SIGSTOP)
        resumption = threading.Timer(3, os.kill, [daemon, signal.SIGCONT])
        resumption.start()
        try:
            wait_until(lambda: b"State:\tT" in get(f"/proc/{daemon}/status"))
            call(fd)
        finally:
            resumption.join()


def a_write_waits_for_an_absent_mapping(a, b):
    beside_an_absent_mapping(a, b, lambda fd: (os.write(fd, b"x"), os.fsync(fd)))
    assert get(a)[:1] == b"x"


def a_lock_waits_for_an_absent_mapping(a, b):
    beside_an_absent_mapping(a, b, lambda fd: fcntl.lockf(fd, fcntl.LOCK_EX | fcntl.LOCK_NB))


def a_slow_mapping_gives_no_old_bytes(a, b):
    """The mount that maps the file answers, but takes longer than timeout= on this one to commit the stores."""
    def lock(path):
        with open(path, "ab") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
        return reader

    def call_fstat():
        os.fstat(reader)
        return reader

    size = ctypes.c_size_t(4096)
    put(a, bytes(size.value))
    put(a + ".lock", b"")
    fd, reader = os.open(a, os.O_RDWR), os.open(b, os.O_RDONLY)
    # The last one keeps the kernel from releasing the file, as a late RELEASE does.
    pages = [libc.mmap(None, size, mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0)) for _ in range(5)]
    os.close(fd)
    ways = [(call_fstat, True), (lambda: os.open(b, os.O_RDONLY), True),
            (lambda: lock(b + ".lock"), False), (lambda: fcntl.flock(reader, fcntl.LOCK_SH) or reader, False)]
    for n, (catch_up, may_refuse) in enumerate(ways):
        ctypes.memset(pages[n], n + 1, 1)
        libc.munmap(ctypes.c_void_p(pages[n]), size)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            with delayed(sys.argv[3], "write", path="/dev/fuse", seconds=60):  # the marker of backlog.h
                call = pool.submit(catch_up)
                concurrent.futures.wait([call], 12)  # more than timeout= and a failover
            try:
                assert os.pread(call.result(), 1, 0) == bytes([n + 1]), n
            except OSError as error:
                assert may_refuse and error.errno == errno.EBUSY, (n, error)
        assert get(b)[0] == n + 1


def a_truncating_open_waits_through_a_failover(a, b):
    """An owner that is silent for less than that gets no error.  One that stays silent is passed over."""
    daemon = int(sys.argv[3])
    for silence, outcome in (4, 0), (25, errno.EIO):
        put(a, b"old")
        fd = os.open(a, os.O_WRONLY)
        os.write(fd, b"owner")
        wake = threading.Timer(silence, os.kill, [daemon, signal.SIGCONT])
        os.kill(daemon, signal.SIGSTOP)
        wake.start()
        put(b, b"new")
        assert not outcome or wake.is_alive()
        wake.cancel()
        os.kill(daemon, signal.SIGCONT)
        assert (ctypes.CDLL(None, use_errno=True).fsync(fd) and ctypes.get_errno()) == outcome, silence
        with contextlib.suppress(OSError):
            os.close(fd)
        assert get(a) == b"new"


def a_seek_finds_the_end_of_an_owner(a, b):
    """The kernel would answer it from the attributes of a lookup or a stat, which it caches for an old file."""
    put(a, b"old")
    time.sleep(1.5)
    with open(a, "r+b", 0) as owner:
        for size in 10, 20:
            os.pwrite(owner.fileno(), b"n" * size, 0)
            for _ in range(10):  # brings the lease into use
                os.stat(b)
            fd = os.open(b, os.O_WRONLY)
            if size == 20:
                os.stat(b)
            assert os.lseek(fd, 0, os.SEEK_END) == size, size
            os.close(fd)
            time.sleep(1.5)


def a_seek_finds_the_end_of_a_shorter_version(a, b):
    """The kernel ignores the reply if a recall of the lease, or the reply to a stat, overtakes it."""
    for n, steps in enumerate([[]] * 2 + [[lambda: os.stat(b)]] * 10):
        put(a, b"o" * 100)
        with open(a, "wb", 0) as owner:
            owner.write(b"new")
            time.sleep(0 if steps else 1.5)
            for _ in range(10):  # brings the lease into use
                os.stat(b)
            fd = os.open(b, os.O_WRONLY)
            with repeated(*steps) if steps else contextlib.nullcontext():
                end = os.lseek(fd, 0, os.SEEK_END)
            assert end == 3, (n, end)
            os.close(fd)


def a_signal_hides_no_deadlock(a, _):
    """Otherwise two processes that get signals faster than their member answers would try for ever."""
    def wait_for_second_byte():
        other = os.open(a, os.O_RDWR)
        fcntl.lockf(other, fcntl.LOCK_EX, 1, 0)
        locked[0] = 1
        fcntl.lockf(other, fcntl.LOCK_EX, 1, 1)

    locked, member = mmap.mmap(-1, 1), int(sys.argv[3])
    fd = os.open(a, os.O_RDWR | os.O_CREAT)
    fcntl.lockf(fd, fcntl.LOCK_EX, 1, 1)
    waiter = spawn(wait_for_second_byte)
    wait_until(lambda: locked[0])
    time.sleep(SLOWNESS)
    signal.signal(signal.SIGALRM, lambda *_: None)
    os.kill(member, signal.SIGSTOP)
    threading.Timer(0.3, os.kill, [member, signal.SIGCONT]).start()
    time.sleep(0.05)
    signal.setitimer(signal.ITIMER_REAL, 0.1)
    assert ctypes.CDLL(None, use_errno=True).lockf(fd, os.F_LOCK, ctypes.c_long(1)) == -1  # Python would try again
    assert ctypes.get_errno() == errno.EDEADLK, ctypes.get_errno()
    os.close(fd)
    assert join(waiter) == 0


CASES = [globals()[name] for name in sys.argv[4:]] or [
    records_under_a_lock_all_stay, a_mapping_is_complete_after_munmap, writable_mappings_that_only_read_share_a_file,
    read_ahead_excludes_no_writer, read_ahead_does_not_inherit_a_mapping, a_mapping_that_has_given_way_can_store,
    read_ahead_fails_no_buffered_write, each_job_is_claimed_once, a_deadlock_is_refused,
    a_deadlock_is_refused_to_the_latest_request, readers_that_convert_their_locks_all_finish,
    a_seek_finds_the_end_of_an_owner, a_seek_finds_the_end_of_a_shorter_version, an_earlier_size_cuts_no_store,
    a_fault_outlasts_a_truncation,
    a_removed_file_is_still_shared, an_idle_reader_does_not_hold_back_a_writer,
    a_mapping_under_a_lock_has_the_present_size, a_renamed_directory_can_be_entered,
    mappings_share_their_pages_across_names, an_attribute_spares_an_unnoticed_mapping,
    a_renamed_file_works_through_o_path_and_truncate, a_new_mapping_has_one_version,
    an_open_without_a_lookup_gets_the_new_version, a_lock_of_another_process_moves_a_new_reader,
    an_open_reader_follows_each_overwrite, an_older_descriptor_sees_unmapped_stores,
    a_shorter_version_ends_without_zeros, a_working_directory_follows_renames_on_both_mounts,
    a_lock_gives_the_size_after_a_truncation_here, a_creator_that_truncates_and_appends_is_an_owner,
    an_older_writer_spares_a_mapping, read_ahead_holds_up_no_owner, read_ahead_keeps_no_old_size,
    a_writer_beside_a_reader_finds_the_new_end, a_writer_beside_a_reader_gets_the_new_size,
    fstat_gives_the_size_during_a_waiting_read_ahead, fstat_gives_the_size_during_a_waiting_store,
    a_lock_gives_the_size_to_a_written_mapping, a_lock_file_gives_a_longer_version_to_a_mapping,
    stores_after_an_overwrite_are_right_or_reported, a_read_shows_its_bytes_to_a_mapping,
    stores_to_a_new_end_outlast_other_calls, a_seek_finds_the_new_end_beside_other_calls,
    a_fault_gives_the_size_of_its_page, a_direct_read_into_a_new_page_is_kept, a_larger_size_shows_no_older_page,
    a_new_mapping_hides_no_append_from_readers, a_lock_through_another_descriptor_moves_a_reader,
    scattered_stores_all_show_after_munmap, a_lock_file_shows_unmapped_stores_to_a_mapping,
    a_repeated_lock_shows_commits_to_other_files, a_copy_in_place_shows_no_zeros, a_copy_ends_with_a_shortened_source,
    a_truncation_beside_several_readers_adds_no_zeros, a_log_that_is_cut_shows_no_zeros,
    a_file_that_shrinks_and_grows_shows_no_zeros, earlier_stores_do_not_outlast_a_truncating_open,
    later_stores_outlast_a_truncating_open, a_log_that_is_emptied_has_only_later_lines, read_ahead_erases_no_write,
    a_truncating_open_cuts_no_append, other_calls_commit_no_half_append, a_reader_can_map_the_size_of_a_growing_log,
    a_stat_erases_no_write, dropping_many_pages_erases_no_write, a_write_of_zeros_after_a_truncation_succeeds,
    read_ahead_removes_no_capability, a_lock_file_gives_the_size_with_the_bytes, a_lock_file_moves_a_new_mapping,
    a_lock_file_moves_sendfile, workers_under_a_lock_file_each_read_a_header, sendfile_follows_each_change_of_size,
    sendfile_behind_a_new_end_sends_nothing, sendfile_gets_a_page_that_read_ahead_skips]
failed = []
for case in CASES:
    print(time.strftime("%T"), case.__name__, flush=True)  # shows where a killed run was
    if status := join(spawn(case, f"{A}/{case.__name__}", f"{B}/{case.__name__}")):
        failed.append(f"{case.__name__} ({signal.strsignal(-status) if status < 0 else status})")
sys.exit(f"failed: {' '.join(failed)}" if failed else 0)
