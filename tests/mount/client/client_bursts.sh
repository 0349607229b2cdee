#!/bin/bash
# In a burst the kernel keeps the attributes of new objects and of their directory, but shows each change (P4).
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

cl_form 1 lease=2s
for durability in close fsync; do
	client_start $durability 1 lease=2s,durability=$durability
	python3 - "$T/$durability/$durability" "$T/m1/$durability" <<'PY' || fail "a stale answer with durability=$durability"
import os
import sys

here, there = sys.argv[1:]


def expect(what, found, right):
    assert found == right, f"{what}: {found}, not {right}"


def burst(name):
    os.mkdir(top := f"{here}/{name}")
    for n in range(6):
        open(f"{top}/{n}", "x").close()
    return top


os.mkdir(here)
top = burst("own")
for n in range(1, 20):
    before = os.stat(top)
    os.mkdir(f"{top}/d{n}")
    os.mkdir(f"{top}/d{n}/below")
    expect("links", (os.stat(top).st_nlink, os.stat(f"{top}/d{n}").st_nlink), (2 + n, 3))
    os.rename(f"{top}/d{n}/below", f"{top}/moved")
    expect("links after a rename", (os.stat(top).st_nlink, os.stat(f"{top}/d{n}").st_nlink), (3 + n, 2))
    os.rmdir(f"{top}/moved")
    with open(f"{top}/f{n}", "xb", buffering=0) as f:
        f.write(b"x" * n)
        expect("own size", os.fstat(f.fileno()).st_size, n)
    expect("entries", os.stat(top).st_size, 6 + 2 * n)
    expect("a later mtime", os.stat(top).st_mtime_ns > before.st_mtime_ns, True)

os.mkdir(f"{there}/names")
for n in range(1, 16):  # by default without a delegation, and with a renewal in the later rounds
    for m in range(n):
        os.mkdir(f"{here}/names/{n}.{m}")
    expect("links after several changes", os.stat(f"{here}/names").st_nlink, 2 + n * (n + 1) // 2)
    os.chmod(f"{there}/names", 0o700 + n)
    expect("their mode", os.stat(f"{here}/names").st_mode & 0o777, 0o700 + n)

with open(burst("append") + "/log", "ab") as f:
    with open(f"{there}/append/log", "ab") as other:
        other.write(b"line")
    expect("the size after another mount's append", os.fstat(f.fileno()).st_size, 4)

os.mkdir(new := burst("mode") + "/new", 0o755)
os.chmod(f"{there}/mode/new", 0o700)
expect("the mode after another mount's chmod", os.stat(new).st_mode & 0o777, 0o700)
PY
	client_stop $durability
done
