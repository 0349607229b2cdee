"""Writers and open readers on two mounts must see what ext4 shows: client_writers.py A B [CASE...]."""
import concurrent.futures
import ctypes
import errno
import fcntl
import mmap
import os
import pathlib
import socket
import sys
import time

libc = ctypes.CDLL(None)  # the module mmap calls fstat, and keeps a descriptor open
libc.mmap.restype = ctypes.c_void_p
SLOWNESS = 10 if os.environ.get("VS_GUEST") else 1
CASES = []


def case(function):
    CASES.append(function)
    return function


def wait_until(condition):
    end = time.monotonic() + 30 * SLOWNESS
    while not condition():
        assert time.monotonic() < end, "timed out"
        time.sleep(0.01)


def send(fd, size):
    """sendfile does not make the kernel ask for the size, and leaves the pages themselves in the socket."""
    ours, theirs = socket.socketpair()
    with ours, theirs:
        os.sendfile(theirs.fileno(), fd, 0, size)
        theirs.close()
        return ours.makefile("rb").read()


@case
def an_earlier_write_does_not_undo_a_synced_one(a, b):
    for flags in os.O_RDWR, os.O_WRONLY:
        b.write_text("state=none")
        service, later = os.open(a, flags), os.open(b, flags)
        os.pwrite(service, b"busy", 6)
        os.pwrite(later, b"done", 6)
        os.fsync(later)
        os.close(later)
        os.close(service)
        assert a.read_text() == "state=done"


@case
def output_of_a_job_does_not_overwrite_an_append(a, b):
    job = os.open(a, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    os.close(os.dup(job))  # as a shell does
    os.write(job, b"started,")
    os.write(job, b"running,")
    with b.open("ab") as log:
        log.write(b"note,")
    os.close(job)
    assert b.read_text() == "started,running,note,"


@case
def writers_take_turns_without_a_lock(a, b):
    a.write_text("0")
    fds = [os.open(path, os.O_RDWR) for path in (a, b)]
    for n, fd in enumerate(fds * 10):
        assert int(os.pread(fd, 9, 0)) == n
        os.pwrite(fd, b"%d" % (n + 1), 0)
    for fd in fds:
        os.close(fd)
    assert a.read_text() == "20"


@case
def a_lock_file_protects_a_counter_that_stays_open(a, b):
    for in_place in False, True:
        b.write_bytes(b"count 00" + bytes(8000))
        workers = [(path, os.open(path, os.O_RDONLY), os.open(path, os.O_WRONLY),
                    os.open(f"{path}.lock", os.O_RDWR | os.O_CREAT)) for path in (a, b)]
        for n, (path, reader, writer, lock) in enumerate(workers * 10):
            fcntl.flock(lock, fcntl.LOCK_EX)
            assert int(os.pread(reader, 2, 6)) == n, (in_place, n)
            text = b"count %02d" % (n + 1) + bytes(8000)
            assert (os.pwrite(writer, text, 0) if in_place else path.write_bytes(text)) == len(text)
            fcntl.flock(lock, fcntl.LOCK_UN)
        for _, *fds in workers:
            for fd in fds:
                os.close(fd)


@case
def mappings_of_cached_pages_fill_their_own_halves(a, b):
    half = 1 << 16
    a.write_bytes(bytes(2 * half))
    maps = []
    for path in a, b:
        fd = os.open(path, os.O_RDWR)
        maps.append(libc.mmap(None, ctypes.c_size_t(2 * half), mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED,
                              fd, ctypes.c_long(0)))
        os.close(fd)
        assert ctypes.string_at(maps[-1], 2 * half) == bytes(2 * half)
    for n, pages in enumerate(maps):
        ctypes.memset(pages + n * half, ord("x") + n, half)
    for pages in maps:
        libc.munmap(ctypes.c_void_p(pages), ctypes.c_size_t(2 * half))
    assert a.read_bytes() == b.read_bytes() == b"x" * half + b"y" * half


@case
def open_readers_follow_every_change(a, b):
    """They make no call that would ask the daemon."""
    b.write_bytes(b"o" * 20000)
    with a.open("rb") as file, mmap.mmap(file.fileno(), 100, prot=mmap.PROT_READ) as page:
        for data in b"longer" * 9000, b"short" * 100, b"equal" * 100, b"long" * 5000:
            assert send(file.fileno(), 99999)
            b.write_bytes(data)
            wait_until(lambda: page[:] == data[:100])
            wait_until(lambda: send(file.fileno(), 99999) == data)


@case
def a_follower_of_a_log_survives_copytruncate_beside_a_pager(a, b):
    b.write_bytes(b"old\n" * 5000)
    with a.open("rb", 0) as pager, a.open("rb", 0) as tail:
        assert pager.read(10) and len(tail.read()) == 20000
        os.truncate(b, 0)
        wait_until(lambda: os.fstat(tail.fileno()).st_size == 0)
        tail.seek(0)
        for n in range(5):
            with b.open("ab") as log:
                log.write(b"new %d\n" % n)
            wait_until(lambda: os.fstat(tail.fileno()).st_size > tail.tell())
            assert tail.read() == b"new %d\n" % n


@case
def a_watch_outlasts_a_truncation_elsewhere(a, b):
    in_close_write = 8
    a.write_bytes(b"old\n" * 5000)
    with a.open("rb") as shipper, open(libc.inotify_init1(os.O_NONBLOCK), "rb", 0) as events:
        shipper.read(10)
        assert libc.inotify_add_watch(events.fileno(), bytes(a), in_close_write) > 0
        b.write_bytes(b"")
        with a.open("ab") as log:
            log.write(b"line\n")
        wait_until(lambda: events.read(4096))


@case
def a_shorter_version_clears_no_page_in_a_socket(a, b):
    """The kernel zeroes the rest of the new last page in place, unless that has been dropped."""
    def read():
        while not done:
            try:
                assert set(os.pread(fd, 99999, 0)) <= set(b"ls")
            except OSError as error:
                assert error.errno == errno.ESTALE, error

    b.write_bytes(b"l" * 30000)
    fd, done = os.open(a, os.O_RDONLY), False
    with concurrent.futures.ThreadPoolExecutor() as pool:
        reader = pool.submit(read)
        try:
            for n in range(40 // SLOWNESS):
                b.write_bytes(b"l" * 30000)
                assert a.read_bytes() == b"l" * 30000
                ours, theirs = socket.socketpair()
                with ours, theirs:
                    assert os.sendfile(theirs.fileno(), fd, 0, 30000) == 30000
                    b.write_bytes(b"s" * (5000 + n))
                    assert a.read_bytes() == b"s" * (5000 + n)
                    assert ours.recv(30000, socket.MSG_WAITALL) == b"l" * 30000, n
        finally:
            done = True
        reader.result()
    os.close(fd)


@case
def many_opens_wait_for_one_refresh(a, b):
    """They are more than the mount has threads."""
    b.write_bytes(b"o" * 50000)
    with a.open("rb") as keeper, concurrent.futures.ThreadPoolExecutor(100) as pool:
        for n in range(max(5 // SLOWNESS, 1)):
            assert os.pread(keeper.fileno(), 50000, 0)
            b.write_bytes(data := bytes([n + 1]) * (40000 + n))
            assert set(pool.map(pathlib.Path.read_bytes, [a] * 100)) == {data}


@case
def pages_of_a_reader_are_no_lock(a, b):
    """Whoever has them holds the lock for mappings, which excludes fcntl locks until it gives way."""
    b.write_bytes(b"1234")
    holder, other = os.open(b, os.O_RDWR), os.open(a, os.O_RDWR)
    fcntl.lockf(holder, fcntl.LOCK_EX, 1)
    with mmap.mmap(other, 0) as pages:
        assert pages[:] == b"1234"
        assert libc.lockf(holder, os.F_TEST, ctypes.c_long(2)) == 0
    with mmap.mmap(holder, 0) as pages, concurrent.futures.ThreadPoolExecutor() as pool:
        waiter = pool.submit(fcntl.lockf, other, fcntl.LOCK_EX, 1)
        time.sleep(0.2)
        assert pages[:] == b"1234"
        fcntl.lockf(holder, fcntl.LOCK_UN, 1)
        waiter.result(30 * SLOWNESS)
    os.close(holder)
    os.close(other)


@case
def a_truncation_keeps_the_later_lines_of_busy_appenders(a, b):
    def append(path):
        with path.open("ab", 0) as log:
            while not done:
                log.write(b"line\n")
                time.sleep(0.005)
            log.write(b"last\n")

    a.write_bytes(b"")
    done = False
    with concurrent.futures.ThreadPoolExecutor() as pool, a.open("r+b", 0) as rotator:
        appenders = [pool.submit(append, path) for path in (a, b)]
        try:
            for _ in range(3):
                wait_until(lambda: len(os.pread(rotator.fileno(), 99999, 0)) > 100)
                rotator.truncate(0)
        finally:
            done = True
        for appender in appenders:
            appender.result()
    lines = b.read_bytes().split()
    assert set(lines) <= {b"line", b"last"} and lines.count(b"last") == 2, lines


@case
def a_truncating_open_waits_for_a_busy_owner(a, b):
    """An owner that has the file again each time it is asked is not silent, so there is no EBUSY."""
    def replace(path):
        for _ in range(25):
            with path.open("wb", 0) as file:
                file.write(b"whole")

    a.write_bytes(b"")
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        list(pool.map(replace, (a, b) * 3))
    assert a.read_bytes() == b.read_bytes() == b"whole"


names = sys.argv[3:]
for function in [globals()[name] for name in names] or CASES:
    print(time.strftime("%T"), function.__name__, flush=True)
    function(*(pathlib.Path(top, function.__name__) for top in sys.argv[1:3]))
