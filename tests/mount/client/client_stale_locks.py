"""The programs of client_stale_locks.sh.  Each descriptor stands for a process."""
import concurrent.futures
import ctypes
import errno
import fcntl
import mmap
import os
import signal
import struct
import sys
import time

libc = ctypes.CDLL(None)  # the module mmap calls fstat
libc.mmap.restype = ctypes.c_void_p


def request(fd, command, kind):
    return struct.unpack("hhqqi4x", fcntl.fcntl(fd, command, struct.pack("hhqqi4x", kind, 0, 128, 1, 0)))[0]


def error_of(fd, kind, command=fcntl.F_OFD_SETLK):
    try:
        request(fd, command, kind)
    except OSError as error:
        return error.errno
    return 0


def join(path):
    fd = os.open(path, os.O_RDWR)
    request(fd, fcntl.F_OFD_SETLK, fcntl.F_RDLCK)
    return fd


def store(fd):
    ctypes.memset(libc.mmap(None, ctypes.c_size_t(4096), mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0)), 1, 1)


def start_storing(fd):
    child = os.fork()
    if not child:
        store(fd)
        os._exit(0)
    return child


def status_of(child):
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


def rebuild(fd):
    assert request(fd, fcntl.F_OFD_GETLK, fcntl.F_WRLCK) == fcntl.F_UNLCK
    request(fd, fcntl.F_OFD_SETLK, fcntl.F_WRLCK)
    request(fd, fcntl.F_OFD_SETLK, fcntl.F_RDLCK)
    assert status_of(start_storing(fd)) == 0
    os.fsync(fd)


os.chdir(sys.argv[1])
standby, newcomer, late = join("m1/held"), os.open("b/held", os.O_RDWR), os.open("b/awaited", os.O_RDWR)
assert request(newcomer, fcntl.F_OFD_GETLK, fcntl.F_WRLCK) == fcntl.F_RDLCK
ready, tell = os.pipe()
winner = os.fork()
if not winner:
    for name in "held", "awaited":
        store(join(f"{sys.argv[2]}/{name}"))
    os.write(tell, b"x")
    signal.pause()
try:
    os.close(tell)
    assert os.read(ready, 1)
    faulting = start_storing(standby)
    assert error_of(late, fcntl.F_WRLCK) == errno.EAGAIN
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(error_of, late, fcntl.F_RDLCK, fcntl.F_OFD_SETLKW)
        os.mkdir("stored")
        while not os.path.exists("lost"):
            time.sleep(0.05)
        assert waiting.result() == errno.ESTALE, "a waiter goes on without the stores"
    assert status_of(faulting) == -signal.SIGBUS, "a holder goes on without the stores"
finally:
    os.kill(winner, signal.SIGKILL)
    status_of(winner)

assert request(newcomer, fcntl.F_OFD_GETLK, fcntl.F_WRLCK) == fcntl.F_WRLCK
for fd in standby, newcomer:
    assert error_of(fd, fcntl.F_RDLCK) == errno.ESTALE
assert error_of(newcomer, fcntl.F_WRLCK) == errno.EAGAIN
request(standby, fcntl.F_OFD_SETLK, fcntl.F_UNLCK)
assert error_of(newcomer, fcntl.F_RDLCK) == errno.ESTALE
rebuild(newcomer)
rebuild(late)
