"""Each kind of work runs twice on every mount, all at once: parallel_work.py MOUNT..."""
import concurrent.futures
import fcntl
import mmap
import os
import pathlib
import sys

MOUNTS = [pathlib.Path(mount) for mount in sys.argv[1:]]
WORKERS = list(enumerate(MOUNTS * 2))
ROUNDS = 12
SLOT = 3000  # so that neighbours share a page


def slot(worker, turn):
    return bytes([worker * ROUNDS + turn + 1]) * SLOT


def count(_, mount):
    for _ in range(ROUNDS):
        with open(mount / "lock") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            (mount / "counter").write_text(str(int((mount / "counter").read_text()) + 1))


def append(worker, mount):
    with open(mount / "log", "ab", 0) as log, open(mount / "log", "rb", 0) as reader:
        for turn in range(ROUNDS):
            line = b"%d %d\n" % (worker, turn)
            log.write(line)
            os.fsync(log.fileno())
            assert line in (mount / "log").read_bytes().splitlines(True)
            os.fstat(reader.fileno())


def write_in_place(worker, mount):
    with open(mount / "written", "r+b", 0) as file:
        for turn in range(ROUNDS):
            fcntl.lockf(file, fcntl.LOCK_EX, SLOT, worker * SLOT)
            os.pwrite(file.fileno(), slot(worker, turn), worker * SLOT)
            assert os.pread(file.fileno(), SLOT, worker * SLOT) == slot(worker, turn)
            fcntl.lockf(file, fcntl.LOCK_UN, SLOT, worker * SLOT)


def store(worker, mount):
    with open(mount / "mapped", "r+b", 0) as file, mmap.mmap(file.fileno(), 0) as pages:
        for turn in range(ROUNDS):
            pages[worker * SLOT:(worker + 1) * SLOT] = slot(worker, turn)
            pages.flush()


def replace(worker, mount):
    own = mount / "names" / str(worker)
    own.mkdir()
    for turn in range(ROUNDS):
        (own / "new").write_bytes(slot(worker, turn) * 40)
        (own / "new").rename(own / "file")
        (own / "file").chmod(0o600)
        assert str(worker) in os.listdir(mount / "names")
        assert (MOUNTS[turn % len(MOUNTS)] / "names" / str(worker) / "file").read_bytes() == slot(worker, turn) * 40
    (own / "file").unlink()
    own.rmdir()


for name, content in dict(lock=b"", counter=b"0", log=b"", written=b"", mapped=bytes(SLOT * len(WORKERS))).items():
    (MOUNTS[0] / name).write_bytes(content)
(MOUNTS[0] / "names").mkdir()
JOBS = [(work, *worker) for work in (count, append, write_in_place, store, replace) for worker in WORKERS]
with concurrent.futures.ProcessPoolExecutor(len(JOBS)) as pool:
    for job in [pool.submit(*job) for job in JOBS]:
        job.result()
for mount in MOUNTS:
    assert int((mount / "counter").read_text()) == ROUNDS * len(WORKERS)
    assert len(set((mount / "log").read_text().splitlines())) == ROUNDS * len(WORKERS)
    for name in "written", "mapped":
        assert (mount / name).read_bytes() == b"".join(slot(worker, ROUNDS - 1) for worker, _ in WORKERS), name
    assert not os.listdir(mount / "names")
