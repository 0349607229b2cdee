#!/bin/bash
# V34: SQLite and LMDB trust their shared memory while any process has a lock on it.  After the
# mount that maps it has failed, nobody may map it until all those locks have gone.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

cl_form 1
client_start a 1
client_start b 1
head -c 4096 /dev/zero >"$T/m1/index"
python3 - "$T" <<'END' &
import ctypes, fcntl, mmap, os, signal, struct, sys, time
os.chdir(sys.argv[1])
libc = ctypes.CDLL(None)  # the module mmap calls fstat
libc.mmap.restype = ctypes.c_void_p


def request(fd, command, kind):
    return struct.unpack("hhqqi4x", fcntl.fcntl(fd, command, struct.pack("hhqqi4x", kind, 0, 128, 1, 0)))[0]


def join(mount):
    fd = os.open(f"{mount}/index", os.O_RDWR)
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


standby, observer = join("m1"), os.open("b/index", os.O_RDWR)
assert request(observer, fcntl.F_OFD_GETLK, fcntl.F_WRLCK) == fcntl.F_RDLCK
store(join("a"))
waiter = start_storing(standby)
os.mkdir("stored")
while not os.path.exists("evicted"):
    time.sleep(0.05)
assert status_of(waiter) == -signal.SIGBUS, "the standby goes on without the stores"
assert request(observer, fcntl.F_OFD_GETLK, fcntl.F_WRLCK) == fcntl.F_WRLCK

newcomer = join("b")
request(standby, fcntl.F_OFD_SETLK, fcntl.F_UNLCK)
assert status_of(start_storing(newcomer)) == -signal.SIGBUS, "a later lock keeps the old content in use"

request(newcomer, fcntl.F_OFD_SETLK, fcntl.F_UNLCK)
assert request(observer, fcntl.F_OFD_GETLK, fcntl.F_WRLCK) == fcntl.F_UNLCK
request(newcomer, fcntl.F_OFD_SETLK, fcntl.F_RDLCK)
assert status_of(start_storing(newcomer)) == 0
os.fsync(newcomer)
END
programs=$!
vs_wait 30 test -d "$T/stored" || fail "the first program does not store"
vs_expect 0 evicted cl_admin 1 client evict "$(client_field a session)"
touch "$T/evicted"
wait $programs || fail "the programs have failed"
