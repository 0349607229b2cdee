#!/bin/bash
# V27: a signed GET shows all that a program has stored to a mapping.  Before Linux 6.16, munmap
# returns while its write-backs are still queued, one for each changed page here.
. "$(dirname "$0")/../lib.sh"
need python3

S3=127.$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)):9000
vs_mount "s3=$S3"
mkdir "$MNT/bucket"
PYTHONPATH=$SRC/tests/mount/s3 python3 -B - "$S3" "$DATA" "$MNT/bucket/file" <<'END' || fail "a GET lacks stores"
import ctypes, mmap, os, pathlib, sys
from gateway_client import Client, admin
from gateway_mappings import libc
address, data, path = sys.argv[1:]
s3 = Client(address, admin(data, "key", "create", "main", "--user", "0"))
size, step = 1 << 23, 8192
pathlib.Path(path).write_bytes(bytes(size))
for n in 1, 2, 3:
    fd = os.open(path, os.O_RDWR)
    pages = libc.mmap(None, size, mmap.PROT_WRITE, mmap.MAP_SHARED, fd, 0)
    os.close(fd)
    memoryview((ctypes.c_char * size).from_address(pages)).cast("B")[::step] = bytes([n]) * (size // step)
    libc.munmap(pages, size)
    assert set(s3("GET", "/bucket/file").expect(200).body[::step]) == {n}, n
END
