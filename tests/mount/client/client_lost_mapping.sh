#!/bin/bash
# The exclusion of a mapping ends with its session.  It shows no old bytes under a later lock (V23),
# and a new mapping does not rely on it.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

cl_form 1
client_start a 1
printf old >"$T/m1/table"
python3 - "$T" <<'END' &
import ctypes, errno, fcntl, mmap, os, signal, sys, time
os.chdir(sys.argv[1])
libc = ctypes.CDLL(None)  # the module mmap calls fstat
libc.mmap.restype = ctypes.c_void_p
protection = mmap.PROT_READ | mmap.PROT_WRITE
page = libc.mmap(None, ctypes.c_size_t(3), protection, mmap.MAP_SHARED, os.open("a/table", os.O_RDWR), ctypes.c_long(0))
assert ctypes.string_at(page, 3) == b"old"
os.mkdir("mapped")
while not os.path.exists("changed"):
    time.sleep(0.05)

def check(content):
    with open("a/lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.fork():
            os._exit(ctypes.string_at(page, 3) != content)
        assert os.waitstatus_to_exitcode(os.wait()[1]) in (0, -signal.SIGBUS), f"old bytes instead of {content}"

check(b"new")
for content in b"two", b"few":  # the page has now been fetched without the exclusion
    with open("m1/table", "r+b") as other:
        other.write(content)
    check(content)

fd = os.open("a/table", os.O_RDWR)
fcntl.lockf(fd, fcntl.LOCK_EX)  # with a store, this keeps the mapping from giving way
with mmap.mmap(fd, 0) as second:
    second[:1] = b"N"
    try:
        os.pwrite(os.open("m1/table", os.O_WRONLY | os.O_SYNC), b"W", 2)
    except OSError as error:
        assert error.errno == errno.EBUSY, error
    else:
        sys.exit("a new mapping excludes nobody")
    second.flush()
END
reader=$!
vs_wait 30 test -d "$T/mapped" || fail "the reader does not map the file"
vs_expect 0 evicted cl_admin 1 client evict "$(client_field a session)"
vs_wait 30 client_is a sessions_lost 1 || fail "the client does not notice its eviction"
printf new 1<>"$T/m1/table" || fail "cannot write"
touch "$T/changed"
wait $reader || fail "the reader has failed"
client_holds m1 table New
