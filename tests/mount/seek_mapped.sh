#!/bin/bash
# SEEK_DATA and SEEK_HOLE count the stores of a mapping before their write-back, so cp skips none.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

check() # DIRECTORY
{
	python3 - "$1" "$T/copy" <<'END' || fail "a store counts as a hole in $1"
import mmap, os, pathlib, subprocess, sys
path, size, page = f"{sys.argv[1]}/sparse", 1 << 20, mmap.PAGESIZE
writer = os.open(path, os.O_RDWR | os.O_CREAT | os.O_TRUNC)
os.ftruncate(writer, size)
os.fsync(writer)
reader = os.open(path, os.O_RDONLY)
with mmap.mmap(writer, 0) as pages:
    for fd, at in (writer, 8 * page), (reader, 4 * page):
        pages[at] = 1
        assert os.lseek(fd, 0, os.SEEK_DATA) == at
        pages[at + page] = 1
        assert os.lseek(fd, at, os.SEEK_HOLE) == at + 2 * page
    # Started first, because a child's close of the descriptors would write the pages back.
    with subprocess.Popen(["sh", "-c", 'echo; read _; cp "$0" "$1"', path, sys.argv[2]],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as cp:
        cp.stdout.readline()
        pages[size // 2] = 1
        cp.communicate()
    assert cp.returncode == 0 and pathlib.Path(sys.argv[2]).read_bytes() == pages[:]
END
}

vs_mount
check "$MNT"
vs_unmount
cl_form 1
client_start a 1
check "$T/m1"
check "$T/a"
