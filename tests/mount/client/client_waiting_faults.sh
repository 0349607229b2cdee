#!/bin/bash
# V23: a fault that begins a mapping waits for the other open files, with its pages locked.
# Meanwhile its mount serves the others, and two such faults do not wait for each other.
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

cl_form 1
for name in a b slow; do
	client_start $name 1 commit=1h,timeout=60
done
python3 - "$T" "$(client_field slow pid)" <<'END' || fail "a waiting fault holds up other calls"
import mmap, os, pathlib, signal, sys, time, traceback
top, slow = sys.argv[1], int(sys.argv[2])

def mapped(mount, name):
    return mmap.mmap(os.open(f"{top}/{mount}/{name}", os.O_RDWR), 0)

def spawn(function, *arguments):
    """The call begins with start().  A later fork would close descriptors, which can wait."""
    pid = os.fork()
    if pid:
        assert os.WIFSTOPPED(os.waitpid(pid, os.WUNTRACED)[1])
        return pid
    try:
        os.kill(os.getpid(), signal.SIGSTOP)
        function(*arguments)
        done[slots[function, arguments]] = 1
    except Exception:
        traceback.print_exc()
    os._exit(0)

def start(*calls):
    for call in calls:
        os.kill(pids[call], signal.SIGCONT)
    time.sleep(1)

def is_done(call):
    return done[slots[call]]

def await_done(*calls):
    end = time.monotonic() + 20
    while not all(map(is_done, calls)):
        assert time.monotonic() < end, f"still waiting: {[call for call in calls if not is_done(call)]}"
        time.sleep(0.05)

def store(mount, name, at):
    pages[mount, name][at] = at + 1

def read_stores():
    assert os.pread(os.open(f"{top}/b/third", os.O_RDONLY), 1, 0) == b"\1"

# The files of the slow mount lie around the others, so that each fault meets one of them first.
for name in "slow1", "first", "slow2", "second", "slow3", "third":
    pathlib.Path(top, "a", name).write_bytes(bytes(4096))
pages = {(mount, name): mapped(mount, name) for mount in "ab" for name in ("first", "second")}
pages["a", "third"] = mapped("a", "third")
readers = [os.open(f"{top}/a/slow{n}", os.O_RDONLY) for n in (1, 2, 3)]
pages |= {("slow", n): mapped("slow", f"slow{n}") for n in (1, 2, 3)}
faults = [(store, ("a", name, 1)) for name in ("first", "second")]
rival, reader = (store, ("b", "first", 2)), (read_stores, ())
slots = {call: n for n, call in enumerate([*faults, rival, reader])}
done = mmap.mmap(-1, len(slots))
pids = {call: spawn(call[0], *call[1]) for call in slots}

for mount, name in ("a", "third"), ("b", "first"), ("b", "second"), ("slow", 1), ("slow", 2), ("slow", 3):
    store(mount, name, 0)
pages["a", "third"].flush()
os.kill(slow, signal.SIGSTOP)
try:
    while "State:\tT" not in pathlib.Path(f"/proc/{slow}/status").read_text():
        time.sleep(0.01)
    start(*faults)
    start(rival)
    start(reader)
    await_done(reader)
    assert not any(map(is_done, faults)), "a fault has not waited for the slow mount"
finally:
    os.kill(slow, signal.SIGCONT)
    for pid in pids.values():
        os.kill(pid, signal.SIGCONT)
await_done(*faults, rival)
for pid in pids.values():
    os.waitpid(pid, 0)
for mount in "ab":
    assert pages[mount, "first"][:3] == b"\1\2\3" and pages[mount, "second"][:3] == b"\1\2\0"
END
