#!/bin/bash
# V32: a snapshot or backup has the stores of a mapping whose munmap has returned, on any mount.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
need python3

# A second mapping puts off the RELEASE, which would commit the file.  With READER set, a reader keeps
# the file open instead.  The command's process starts first, because its exec would end an inherited
# mapping.
after_munmap() # FILE BYTE COMMAND...
{
	python3 - "$@" <<'END' || fail "${*:3}"
import ctypes, mmap, os, subprocess, sys
path, byte, *command = sys.argv[1:]
size = 1 << 20
libc = ctypes.CDLL(None)  # the module mmap keeps a descriptor open
libc.mmap.restype = ctypes.c_void_p
with subprocess.Popen(["sh", "-c", 'echo; read _; "$@" >/dev/null', "sh", *command],
                      stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
    child.stdout.readline()
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    os.ftruncate(fd, size)
    first = libc.mmap(None, size, mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
    if os.environ.get("READER"):
        os.open(path, os.O_RDONLY)
    else:
        libc.mmap(None, size, mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
    os.close(fd)
    ctypes.memset(first, ord(byte), size)
    assert libc.munmap(ctypes.c_void_p(first), size) == 0
    child.communicate()
sys.exit(child.returncode)
END
}

expect_stores() # FILE BYTE
{
	[ "$(tr -cd "$2" <"$1" | wc -c)" = $((1 << 20)) ] || fail "$1 lacks the stores"
}

check() # MOUNT STORE
{
	local name=${1##*/}${READER:-}
	echo "$*"
	after_munmap "$1/$name" s veristore-admin -s "$2" snapshot create "$name"
	expect_stores "$1/.snapshots/$name/$name" s

	after_munmap "$1/$name" b veristore-admin -s "$2" backup "$T/$name.backup"
	vs_expect 0 '' veristore-admin restore "$T/$name.backup" "$T/$name.restored"
	vs_expect 0 '' veristore-admin -s "$T/$name.restored" object get "/$name" "$T/$name.copy"
	expect_stores "$T/$name.copy" b

	after_munmap "$1/$name" g veristore-admin -s "$2" object get "/$name" "$T/$name.got"
	expect_stores "$T/$name.got" g
}

vs_mount commit=1h,segment=4M
check "$MNT" "$DATA"
READER=r check "$MNT" "$DATA"
vs_unmount

cl_form 2 commit=1h
client_start c 1 commit=1h
check "$T/m1" "$T/d1"
check "$T/m2" "$T/d1"
check "$T/c" "$T/d2"
READER=r check "$T/c" "$T/d2"
client_stop c
