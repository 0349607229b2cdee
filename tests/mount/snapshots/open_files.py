"""A service that keeps files open, for open_files*.sh.

open_files.py DIRECTORY SIGNALS

It opens and writes its files, creates SIGNALS.ready, and closes nothing until SIGNALS.go exists.
Then it writes to each again, and prints the outcomes.  DIRECTORY/replaced, updated, log and mapped
must hold "old".
"""
import errno
import fcntl
import mmap
import os
import sys
import time

directory, signals = sys.argv[1:]
FLAGS = {
    "created": os.O_WRONLY | os.O_CREAT | os.O_TRUNC,
    "exclusive": os.O_WRONLY | os.O_CREAT | os.O_EXCL,
    "database": os.O_RDWR | os.O_CREAT,
    "replaced": os.O_WRONLY | os.O_TRUNC,
    "updated": os.O_WRONLY,
    "log": os.O_WRONLY | os.O_APPEND,
}


def store(text):
    page[:3] = text
    return page


def outcome(action):
    try:
        action()
    except OSError as error:
        return errno.errorcode[error.errno]
    return "ok"


def finish(fd):
    os.write(fd, b"+")
    os.fsync(fd)


def read_nameless():
    assert os.pread(nameless, 3, 3 << 20) == b"new"


files = {name: os.open(f"{directory}/{name}", flags) for name, flags in FLAGS.items()}
large = os.open(f"{directory}/large", FLAGS["created"])
nameless = os.open(f"{directory}/nameless", FLAGS["database"])
os.unlink(f"{directory}/nameless")
os.pwrite(nameless, b"new", 3 << 20)
os.fsync(nameless)
fcntl.flock(files["created"], fcntl.LOCK_EX)
fcntl.lockf(files["database"], fcntl.LOCK_EX)
page = mmap.mmap(os.open(f"{directory}/mapped", os.O_RDWR), 3)
store(b"new")
os.write(large, b"n" * 3000000)
for fd in files.values():
    os.write(fd, b"new")
open(f"{signals}.ready", "w").close()
while not os.path.exists(f"{signals}.go"):
    time.sleep(0.05)
for name, fd in files.items():
    print(f"{name}={outcome(lambda: finish(fd))}", flush=True)
print(f"large={outcome(lambda: finish(large))}", f"nameless={outcome(read_nameless)}", flush=True)
print(f"mapped={outcome(lambda: store(b'end').flush())}")
