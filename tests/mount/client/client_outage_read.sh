#!/bin/bash
# A reader that fails during an outage does not cost a writer its unsaved appends.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

cl_form 1
client_start c 1 timeout=2,commit=600
: >"$T/c/log"
python3 - "$T/c/log" "$(cl_pid 1)" <<'END' || fail "the writer gets an error"
import errno, os, pathlib, signal, sys, time
path, member = sys.argv[1], int(sys.argv[2])
writer = os.open(path, os.O_WRONLY | os.O_APPEND)
reader = os.open(path, os.O_RDONLY)
os.write(writer, b"first\n")  # only a descriptor's first append commits before it returns
os.write(writer, b"second\n")
os.kill(member, signal.SIGSTOP)
# Its threads go on for a moment, and a commit that has begun by then has an unknown outcome.
while any(") T " not in stat.read_text() for stat in pathlib.Path(f"/proc/{member}/task").glob("*/stat")):
    time.sleep(0.01)
try:
    sys.exit(f"an append has an offset without a commit: {os.read(reader, 99)}")
except OSError as error:
    assert error.errno == errno.EIO, error
finally:
    os.kill(member, signal.SIGCONT)
assert any(os.path.exists(path) for _ in range(30))
os.fsync(writer)
END
client_holds m1 log $'first\nsecond'
client_stop c
cl_stop 1
