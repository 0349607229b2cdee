#!/bin/bash
# A new worker follows one that is killed while it waits for a page of its own mount.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
[ "$(id -u)" = 0 ] || skip "needs root, to read the worker's system calls"

cl_form 1
client_start a 1 supervise
client_field a supervisor_pid >"$T/a.pid"
client_start b 1
worker=$(client_field a pid)
truncate -s 8192 "$T/a/f"

# Each store takes the file from another mount.  So a page fault waits while the refresh sets the size.
writers=()
for mount in a:0 b:1 m1:2; do
	python3 - "$T" "${mount%:*}" "${mount#*:}" <<'END' &
import mmap, os, random, sys, time
os.chdir(sys.argv[1])
pages = mmap.mmap(os.open(f"{sys.argv[2]}/f", os.O_RDWR), 8192)
while not os.path.exists("killed"):
    pages[int(sys.argv[3])] = random.randrange(256)
    time.sleep(random.uniform(0.02, 0.1))
END
	writers+=($!)
done

python3 - "$worker" <<'END' || fail "the worker never waits for a page"
import os, pathlib, signal, struct, sys, time
FUSE_NOTIFY_STORE = 4
worker = int(sys.argv[1])
memory = os.open(f"/proc/{worker}/mem", os.O_RDONLY)

def states():
    for task in pathlib.Path(f"/proc/{worker}/task").iterdir():
        try:
            yield task, (task / "stat").read_text().rpartition(") ")[2][0]
        except OSError:  # it has ended
            pass

def is_in_store(task):
    try:
        fd, parts, count = (int(word, 16) for word in (task / "syscall").read_text().split()[1:4])
        if count != 2 or os.readlink(task / f"fd/{fd}") != "/dev/fuse":
            return False
        (head,) = struct.unpack("P", os.pread(memory, struct.calcsize("P"), parts))
        return struct.unpack("IiQ", os.pread(memory, 16, head))[1:] == (FUSE_NOTIFY_STORE, 0)
    except (OSError, ValueError):  # it has gone on
        return False

def waits():
    return any(state == "D" and is_in_store(task) for task, state in states())

end = time.monotonic() + 120
while time.monotonic() < end:
    if waits():
        os.kill(worker, signal.SIGSTOP)  # so that the page stays locked
        while any(state in "RS" for _, state in states()) and time.monotonic() < end:
            time.sleep(0.01)
        if waits():
            os.kill(worker, signal.SIGKILL)
            sys.exit()
        os.kill(worker, signal.SIGCONT)
    time.sleep(0.01)
sys.exit(1)
END
touch "$T/killed"
# The supervisor's end aborts the connection.  Otherwise `fail` would hang on the mount too.
hangs()
{
	client_signal a KILL
	fail "$1"
}
vs_wait 30 grep -q "starting another" "$T/a.err" || hangs "no worker follows"
for pid in "$worker" "${writers[@]}"; do
	vs_wait 60 vs_gone "$pid" || hangs "the killed worker or a page fault does not end"
done
echo served >"$T/a/g" || fail "the new worker does not serve"
client_holds b g served
