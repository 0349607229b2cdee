"""The cases of client_queue.sh: client_queue.py CASE CLIENT MEMBER SCRATCH"""
import errno
import filecmp
import json
import os
import random
import shutil
import signal
import stat
import subprocess
import sys
import tempfile
import threading
import time

case, client, member, scratch = sys.argv[1:]
EXCLUSIVE = os.O_WRONLY | os.O_CREAT | os.O_EXCL


def status():
    out = subprocess.run(["veristore-admin", "-s", client, "status", "--json"], capture_output=True, text=True).stdout
    return json.loads(out) if out else {}


def worker():
    """Waits until there is one."""
    while not (pid := status().get("pid")):
        time.sleep(0.02)
    return pid


def new_directory():
    name = os.path.basename(tempfile.mkdtemp(dir=client))
    return f"{client}/{name}", f"{member}/{name}"


def extract(path, data):
    fd = os.open(path, EXCLUSIVE, 0o600)
    os.write(fd, data)
    os.utime(fd, (1e9, 1e9 + len(data)))
    os.fchmod(fd, 0o640)
    os.close(fd)


def work(top, seed):
    """Any change that is lost or repeated makes a later one fail, or shows in the tree."""
    rnd = random.Random(seed)
    os.mkdir(d := f"{top}/{seed}")
    for n in range(12):
        extract(f"{d}/{n}.tmp", rnd.randbytes(rnd.choice([0, 100, 3000, 9000, 70000])))
        os.rename(f"{d}/{n}.tmp", f"{d}/{n % 9}")
    os.link(f"{d}/1", f"{d}/link")
    os.symlink("2", f"{d}/symlink")
    os.unlink(f"{d}/3")
    os.mkdir(f"{d}/gone")
    os.rmdir(f"{d}/gone")


def listing(top):
    found = {}
    for path, dirs, files in os.walk(top):
        for name in dirs + files:
            st = os.lstat(f"{path}/{name}")
            details = (st.st_size, st.st_mtime) if stat.S_ISREG(st.st_mode) else ()
            found[os.path.relpath(f"{path}/{name}", top)] = (st.st_mode, st.st_nlink, *details)
    return found


def assert_same(got, want):
    names = listing(want)
    assert listing(got) == names, set(listing(got).items()) ^ set(names.items())
    for name, (mode, *_) in names.items():
        assert not stat.S_ISREG(mode) or filecmp.cmp(f"{got}/{name}", f"{want}/{name}", shallow=False), name


def changes_outlast_their_worker():
    mine, theirs = new_directory()
    model = tempfile.mkdtemp(dir=scratch)

    def kill_workers():
        for _ in range(6):
            pid = worker()
            time.sleep(random.uniform(0.1, 0.4))
            os.kill(pid, signal.SIGKILL)
            while os.path.exists(f"/proc/{pid}"):
                time.sleep(0.01)

    killer = threading.Thread(target=kill_workers, daemon=True)
    killer.start()
    rounds = 0
    while killer.is_alive():
        work(mine, rounds)
        rounds += 1
    for seed in range(rounds):
        work(model, seed)
    assert_same(theirs, model)


def others_see_each_change():
    mine, theirs = new_directory()
    model = tempfile.mkdtemp(dir=scratch)
    for seed in range(5):
        work(model, seed)
        work(mine, seed)
        fd = os.open(f"{mine}/{seed}/open", EXCLUSIVE, 0o600)
        os.fchmod(fd, 0o604)
        assert os.stat(f"{theirs}/{seed}/open").st_mode == stat.S_IFREG | 0o604
        os.close(fd)
        os.unlink(f"{mine}/{seed}/open")
        assert_same(f"{theirs}/{seed}", f"{model}/{seed}")
    shutil.rmtree(mine)
    assert not os.path.exists(theirs)


def create_and_stall(pid):
    """Stop the mount just after it has created a lock file in a burst."""
    mine, theirs = new_directory()
    for n in range(8):
        extract(f"{mine}/{n}", b"x")
    fd = os.open(f"{mine}/lock", EXCLUSIVE)
    os.kill(pid, signal.SIGSTOP)
    return fd, mine, theirs


def takes_lock(directory):
    try:
        os.close(os.open(f"{directory}/lock", EXCLUSIVE))
    except FileExistsError:
        return False
    return True


def a_stalled_holder_delays_only_its_directory():
    pid = worker()
    os.mkdir(f"{member}/other")
    fd, _, theirs = create_and_stall(pid)
    try:
        extract(f"{member}/other/file", b"y")
        assert os.path.basename(theirs) in os.listdir(member)
    finally:
        threading.Timer(1, os.kill, (pid, signal.SIGCONT)).start()
    assert not takes_lock(theirs), "two mounts have created one lock file"
    os.close(fd)


def fails(call, *args):
    try:
        call(*args)
    except OSError as e:
        assert e.errno == errno.EIO, e
        return True
    return False


def a_lost_create_stops_changes_until_its_close():
    pid = worker()
    # On a busy machine the create can be stored before the signal arrives.
    for _ in range(10):
        fd, mine, theirs = create_and_stall(pid)
        try:
            is_lost = takes_lock(theirs)
        finally:
            os.kill(pid, signal.SIGCONT)
        if is_lost:
            break
        os.close(fd)
    assert is_lost, "no create was queued"
    assert fails(os.mkdir, f"{mine}/guarded") and fails(os.unlink, f"{mine}/lock")
    assert status()["cause"] == "changes-lost"
    assert fails(os.close, fd)
    while fails(os.mkdir, f"{mine}/later"):  # the kernel reports the last close a moment later
        time.sleep(0.01)
    assert sorted(os.listdir(theirs)) == [*"01234567", "later", "lock"]


globals()[case]()
