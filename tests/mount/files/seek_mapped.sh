#!/bin/bash
# SEEK_DATA, SEEK_HOLE and st_blocks count a mapping's stores before their write-back, so cp and tar skip none.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

check() # DIRECTORY
{
	python3 - "$1" "$T/copy" <<'END' || fail "a store counts as a hole in $1"
import mmap, os, pathlib, subprocess, sys
size, page = 1 << 20, mmap.PAGESIZE


def create(name):
    path = f"{sys.argv[1]}/{name}-{os.getpid()}"
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    os.ftruncate(fd, size)
    os.fsync(fd)
    assert os.fstat(fd).st_blocks == 0
    return path, fd


def store_and_copy(pages, path, command):
    """The child starts first, because its close of the descriptors would write the pages back."""
    with subprocess.Popen(["sh", "-c", f"echo; read _; {command}", path, sys.argv[2]],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
        child.stdout.readline()
        pages[size // 2] = 1
        child.communicate()
    assert child.returncode == 0 and pathlib.Path(sys.argv[2]).read_bytes() == pages[:], command


path, writer = create("seek")
reader = os.open(path, os.O_RDONLY)
with mmap.mmap(writer, 0) as pages:
    for fd, at in (writer, 8 * page), (reader, 4 * page):
        pages[at] = 1
        assert os.lseek(fd, 0, os.SEEK_DATA) == at
        pages[at + page] = 1
        assert os.lseek(fd, at, os.SEEK_HOLE) == at + 2 * page
    store_and_copy(pages, path, 'cp "$0" "$1"')

# tar takes a file without blocks for one hole.
path, writer = create("tar")
with mmap.mmap(writer, 0) as pages:
    store_and_copy(pages, path, 'tar --warning=no-file-changed -cSPf - "$0" | tar -xOPf - >"$1"')

# The kernel may have the pages and attributes from before the open, and map them without a request.
path, writer = create("cached")
os.close(writer)
with open(path, "rb") as reader:
    assert reader.read() == bytes(size) and os.stat(path).st_blocks <= 1
    with open(path, "r+b") as writer, mmap.mmap(writer.fileno(), 0) as pages:
        pages[page] = 1
        assert os.fstat(writer.fileno()).st_blocks > 0
END
}

vs_mount
check "$MNT"
vs_unmount
cl_form 3
client_start a 1
check "$T/m1"
check "$T/a"
