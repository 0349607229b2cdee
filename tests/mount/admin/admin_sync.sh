#!/bin/bash
# After veristore-admin sync, the data of files that are still open survives kill -9.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

# Leave a new, a replaced and an extended file open.  A shell would commit them by its dup and close.
write_and_hold() # MOUNTPOINT
{
	echo old | tee "$1/replaced" >"$1/extended"
	rm -f "$T/written"
	perl -e 'chdir shift; open A, ">new"; open B, ">replaced"; open C, ">>extended";
		syswrite $_, "data\n" or die for *A, *B, *C; open D, ">", shift; sleep' "$1" "$T/written" &
	vs_wait 60 test -e "$T/written" || fail "the writer failed"
}

expect() # MOUNTPOINT CONTENTS
{
	local actual
	actual=$(cat "$1"/{new,replaced,extended} 2>/dev/null | xargs)
	[ "$actual" = "$2" ] || fail "the files hold '$actual', not '$2'"
}

# The child starts first, because its close of the descriptor would write the pages back.
sync_a_mapping() # MOUNTPOINT PID_TO_KILL
{
	python3 - "$@" <<'END' || fail "the sync of a mapping fails"
import mmap, os, signal, subprocess, sys
with subprocess.Popen(["sh", "-c", 'echo; read _; veristore-admin -s "$0" sync', sys.argv[1]],
                      stdin=subprocess.PIPE, stdout=subprocess.PIPE) as sync:
    sync.stdout.readline()
    fd = os.open(f"{sys.argv[1]}/mapped", os.O_RDWR | os.O_CREAT)
    os.ftruncate(fd, 32 << 20)
    os.fsync(fd)
    pages = mmap.mmap(fd, 0)
    pages[:] = b"s" * len(pages)
    sync.communicate()
os.kill(int(sys.argv[2]), signal.SIGKILL)
os._exit(sync.returncode)
END
}

expect_stores() # MOUNTPOINT
{
	[ "$(tr -cd s <"$1/mapped" | wc -c)" = $((32 << 20)) ] || fail "stores are lost"
}

vs_mount commit=3600,segment=4M
write_and_hold "$MNT"
vs_remount commit=3600
expect "$MNT" 'old old'

write_and_hold "$MNT"
vs_expect 0 '' veristore-admin -s "$MNT" sync
vs_remount
expect "$MNT" 'data data old data'
sync_a_mapping "$MNT" "$(vs_pid)"
vs_remount
expect_stores "$MNT"
vs_unmount
vs_expect 2 'no daemon' vs_admin sync

cl_form 3 commit=3600
write_and_hold "$T/m1"
vs_expect 0 '"ok": true' cl_admin 1 sync --json
cl_kill 1
expect "$T/m2" 'data data old data'
cl_start 1
sync_a_mapping "$T/m1" "$(cat "$T/d1/veristore.pid")"
expect_stores "$T/m2"

# A commit that times out loses its writes, so a sync without a majority stops at the first.
cl_start 1 commit=3600,timeout=5
vs_wait 60 touch "$T/m1/back" || fail "node 1 does not return"
python3 - "$T/m1" "$T/d1" "$(cl_pid 2)" "$(cl_pid 3)" <<'END' || fail "a sync without a majority"
import contextlib, os, pathlib, signal, subprocess, sys, time
mount, data, *peers = sys.argv[1:]
with subprocess.Popen(["sh", "-c", 'echo; read _; veristore-admin -s "$0" sync', data],
                      stdin=subprocess.PIPE, stdout=subprocess.PIPE) as sync:
    sync.stdout.readline()
    for n in range(4):
        pathlib.Path(f"{mount}/{n}").write_bytes(b"old")
    fds = [os.open(f"{mount}/{n}", os.O_WRONLY) for n in range(4)]
    for fd in fds:
        os.write(fd, b"new")
    for pid in peers:
        os.kill(int(pid), signal.SIGSTOP)
        while "State:\tT" not in pathlib.Path(f"/proc/{pid}/status").read_text():
            time.sleep(0.01)
    sync.communicate()
for pid in peers:
    os.kill(int(pid), signal.SIGCONT)
assert sync.returncode == 3
deadline = time.monotonic() + 60
while not os.path.exists(f"{mount}/made"):
    assert time.monotonic() < deadline, "the majority does not return"
    with contextlib.suppress(OSError):
        os.mkdir(f"{mount}/made")
failures = 0
for fd in fds:
    try:
        os.close(fd)
    except OSError:
        failures += 1
assert failures <= 1, failures
END
