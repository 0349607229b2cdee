#!/bin/bash
# An eviction loses the stores of mappings, and the writes of a program that once locked.
# Nobody must go on as if the files had them.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

# It stores, does so again at SIGUSR1, and exits at SIGTERM.
# With "locks" it keeps its descriptor, for a read lock on byte 128.
start_writer() # NAME [locks]
{
	head -c 4096 /dev/zero >"$T/a/$1"
	python3 - "$T/a/$1" "$T/$1.stored" "${2:-}" <<'END' &
import ctypes, fcntl, mmap, os, signal, sys
libc = ctypes.CDLL(None)  # the module mmap keeps a descriptor open
libc.mmap.restype = ctypes.c_void_p
fd = os.open(sys.argv[1], os.O_RDWR)
page = libc.mmap(None, ctypes.c_size_t(4096), mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
if sys.argv[3]:
    fcntl.lockf(fd, fcntl.LOCK_SH, 1, 128)
else:
    os.close(fd)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
for byte in 1, 2:
    ctypes.memset(page, byte, 4096)
    os.mkdir(f"{sys.argv[2]}{byte}")
    signal.sigwait([signal.SIGUSR1])
END
	writers+=($!)
	vs_wait 30 test -d "$T/$1.stored1" || fail "the writer of $1 does not store"
}

# On a slow machine, the first stores have been written back and committed.  The daemon is stopped.
store_again() # NAME PID
{
	kill -USR1 "$2"
	vs_wait 30 test -d "$T/$1.stored2" && return
	kill -CONT "$daemon"
	fail "the writer of $1 does not store again"
}

lock_in_the_way() # FILE
{
	python3 - "$1" <<'END'
import fcntl, os, struct, sys
want = struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 128, 1, 0)
found = struct.unpack("hhqqi4x", fcntl.fcntl(os.open(sys.argv[1], os.O_RDWR), fcntl.F_GETLK, want))[0]
print({fcntl.F_RDLCK: "read", fcntl.F_WRLCK: "write", fcntl.F_UNLCK: "none"}[found])
END
}

cl_form 1
client_start a 1 commit=3600
writers=()
echo good >"$T/a/result"
start_writer draft
start_writer index locks

# To SQLite, a read lock on the WAL index means that it is valid, and needs no recovery.
vs_expect 0 read lock_in_the_way "$T/a/index"
vs_expect 0 write lock_in_the_way "$T/m1/index"

daemon=$(client_field a pid) session=$(client_field a session)
echo old >"$T/a/table"
python3 - "$T/a/table" "$T/written" "$daemon" <<'END' &
import fcntl, os, signal, sys
fd = os.open(sys.argv[1], os.O_RDWR)
fcntl.flock(fd, fcntl.LOCK_EX)
fcntl.flock(fd, fcntl.LOCK_UN)
os.write(fd, b"new")
os.kill(int(sys.argv[3]), signal.SIGSTOP)  # or it would commit after an idle second
os.mkdir(sys.argv[2])
signal.pause()
END
writers+=($!)
vs_wait 30 test -d "$T/written" || fail "the writer of the table does not write"
store_again draft "${writers[0]}"
vs_expect 0 evicted cl_admin 1 client evict "$session"
kill -CONT "$daemon"
vs_wait 30 client_is a sessions_lost 1 || fail "the client does not notice its eviction"
kill "${writers[@]}"
wait "${writers[@]}"
vs_wait 30 touch "$T/a/after" 2>/dev/null || fail "the lost lock stays"
vs_wait 30 client_is a open_files 0 || fail "the mappings stay"

vs_expect 1 'Input/output error' mv "$T/a/draft" "$T/a/result"
vs_expect 1 'Input/output error' mv "$T/a/table" "$T/a/result"
client_holds a result good
vs_expect 0 '' mv "$T/a/draft" "$T/a/reported"

# The same while the program still runs, and the kernel has written nothing back.
start_writer mapped
start_writer linked
session=$(client_field a session)
kill -STOP "$daemon"
store_again mapped "${writers[-2]}"
store_again linked "${writers[-1]}"
vs_expect 0 evicted cl_admin 1 client evict "$session"
kill -CONT "$daemon"
vs_wait 30 client_is a sessions_lost 2 || fail "the client does not notice its second eviction"
vs_expect 1 'Input/output error' mv "$T/a/mapped" "$T/a/result"
vs_expect 1 'Input/output error' ln "$T/a/linked" "$T/a/published"
client_holds a result good
kill "${writers[@]: -2}"
