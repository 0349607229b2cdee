"""stalled_users.py DIRECTORY ORIGINALS READY: uses the files in DIRECTORY, all at once.

Threads read "read*", read a file "changed" that has unsaved data, and overwrite a byte of "write*".
READY is created when all have made their call.  The exit status is 0 if each got the right result.
"""
import glob
import os
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Barrier

directory, originals, ready = map(Path, sys.argv[1:])
BLOCK = 4096


def read(fd: int, name: str, off: int) -> None:
    start.wait()
    assert os.pread(fd, BLOCK, off) == (originals / name).read_bytes()[off:off + BLOCK], name


def write(fd: int, name: str, off: int) -> None:
    start.wait()
    assert os.pwrite(fd, b"x", off) == 1
    os.close(fd)
    old = (originals / name).read_bytes()
    assert (directory / name).read_bytes() == old[:off] + b"x" + old[off + 1:], name


changed = os.open(directory / "changed", os.O_RDWR)
os.pwrite(changed, bytes(BLOCK), 0)
calls = [(read, changed, "changed", n * 8 * BLOCK) for n in range(1, 71)]
for file in glob.glob("read*", root_dir=directory):
    calls.append((read, os.open(directory / file, os.O_RDONLY), file, 0))
for file in glob.glob("write*", root_dir=directory):
    calls.append((write, os.open(directory / file, os.O_WRONLY), file, 5))
start = Barrier(len(calls), ready.touch)
with ThreadPoolExecutor(len(calls)) as pool:
    for result in [pool.submit(*call) for call in calls]:
        result.result()
