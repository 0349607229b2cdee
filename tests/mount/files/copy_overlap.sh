#!/bin/bash
# Copies still share their data after the first two of a mount have overlapped.  From Linux 6.18 on,
# those find out which request the daemon knows.
. "$(dirname "$0")/../lib.sh"

need jq strace
vs_mount
head -c 8M /dev/urandom >"$MNT/source"
python3 - "$MNT" "$(vs_pid)" <<'END' || fail "a copy fails"
import concurrent.futures, os, sys
from slow_calls import begin_request, delayed
os.chdir(sys.argv[1])
source = os.open("source", os.O_RDONLY)
first, second = (os.open(name, os.O_WRONLY | os.O_CREAT) for name in ("first", "second"))
with concurrent.futures.ThreadPoolExecutor(1) as pool, delayed(sys.argv[2], "writev"):
    copy = begin_request(pool, os.copy_file_range, source, first, 4096, 0, 0)
    assert os.copy_file_range(source, second, 4096, 0, 0) == copy.result() == 4096
assert os.copy_file_range(source, first, 8 << 20, 0, 0) == 8 << 20
END
cmp "$MNT/source" "$MNT/first" || fail "the copy differs"
[ "$(vs_admin status --json | jq .live_bytes)" -lt $((12 << 20)) ] || fail "the copy takes space"
