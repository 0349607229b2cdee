#!/bin/bash
# After copy_file_range the kernel discards each page that was copied to, even in part.  A store to
# the rest of such a page must survive, also if the daemon has not seen the mapping yet.
. "$(dirname "$0")/../lib.sh"

need strace
vs_mount
python3 - "$MNT" "$(vs_pid)" <<'END' || fail "a store is lost"
import concurrent.futures, mmap, os, pathlib, sys, time
from slow_calls import delayed
source, target = pathlib.Path(sys.argv[1], "source"), pathlib.Path(sys.argv[1], "target")
source.write_bytes(b"copy")
target.write_bytes(bytes(1000))
assert target.read_bytes() == bytes(1000)  # so that the mapping sends no request
reader, writer = os.open(source, os.O_RDONLY), os.open(target, os.O_RDWR)
with mmap.mmap(writer, 0) as pages, concurrent.futures.ThreadPoolExecutor() as pool:
    with delayed(sys.argv[2], "writev"):
        copied = pool.submit(os.copy_file_range, reader, writer, 4, 0, 1000)
        time.sleep(1.5)  # the copy follows a request for an attribute
        pages[0] = 1
        assert copied.result() == 4
assert target.read_bytes() == b"\1" + bytes(999) + b"copy"
END
