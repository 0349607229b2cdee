"""The cases of client_silent_holder.sh: client_silent_holder.py CASE HOLDER PID OTHER"""
import concurrent.futures
import contextlib
import os
import re
import signal
import subprocess
import sys
import tempfile
import time

case, holder, pid, other = sys.argv[1:]
MANY = 80  # more than a mount has threads


def touch(path, flags=os.O_CREAT):
    os.close(os.open(path, os.O_WRONLY | flags, 0o644))


def burst(directories):
    for n in range(6):
        for directory in directories:
            touch(f"{directory}/{n}")


def goes_on_beside(top, calls):
    """Stop the holder, and use `top` while the calls wait.  False: they did not have to."""
    os.kill(int(pid), signal.SIGSTOP)
    with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
        try:
            waiting = [pool.submit(*call) for call in calls]
            began = time.monotonic()
            for n in range(6):
                time.sleep(0.2)  # the calls get ahead
                os.mkdir(f"{top}/new{n}")
                os.rename(f"{top}/new{n}", f"{top}/idle/{n}")
                assert len(os.listdir(f"{top}/idle")) == n + 1
            assert time.monotonic() - began < 25, "other calls have waited until the holder was absent"
            have_waited = not any(call.done() for call in waiting)
            if have_waited and case == "delegations":  # a child would wait to close the files of the others
                status = subprocess.run(["veristore-admin", "-s", other, "status"], stdout=subprocess.PIPE).stdout
                assert re.search(b"waiting .* for client ", status), status
        finally:
            os.kill(int(pid), signal.SIGCONT)
        for call in waiting:
            call.result()
    return have_waited


def new_top(*names):
    """Its path on the holder and on the other mount, which has made it."""
    top = tempfile.mkdtemp(dir=other)
    for name in "idle", *names:
        os.mkdir(f"{top}/{name}")
    return f"{holder}/{os.path.basename(top)}", top


def delegations():
    mine, top = new_top("watched", "moved", "removed")
    burst([f"{mine}/removed"])
    for n in range(6):
        os.unlink(f"{mine}/removed/{n}")
    burst([f"{mine}/watched", f"{mine}/moved"])
    calls = [(os.rename, f"{top}/moved", f"{top}/there"), (os.rmdir, f"{top}/removed")]
    have_waited = goes_on_beside(top, calls + [(os.listdir, f"{top}/watched")] * MANY)
    assert sorted(os.listdir(top)) == ["idle", "there", "watched"] and len(os.listdir(f"{top}/there")) == 6
    return have_waited


def moves():
    """The kernel checks the permissions of a directory that changes its parent under the locks."""
    mine, top = new_top("moved", "to")
    burst([f"{mine}/moved"])
    have_waited = goes_on_beside(top, [(os.rename, f"{top}/moved", f"{top}/to/there")])
    assert len(os.listdir(f"{top}/to/there")) == 6
    return have_waited


def ancestors():
    """A directory must not move below itself, so its new ancestors are read."""
    mine, top = new_top("busy", "busy/sub", "busy/sub/a", "busy/sub/b")
    sub = os.open(f"{top}/busy/sub", os.O_PATH)
    burst([f"{mine}/busy"])
    have_waited = goes_on_beside(top, [(lambda: os.rename("a", "b/a", src_dir_fd=sub, dst_dir_fd=sub),)])
    assert os.listdir(f"{top}/busy/sub/b") == ["a"]
    return have_waited


def claims():
    """One open waits for the owner.  Calls that meet its file under the parent's lock do not wait there."""
    def later(call, *arguments):
        time.sleep(0.3)
        with contextlib.suppress(FileExistsError):
            call(*arguments)
        touch(file)

    mine, top = new_top()
    file = f"{top}/f"
    touch(file)
    os.link(file, f"{top}/g")
    theirs = os.open(f"{mine}/f", os.O_WRONLY)
    os.pwrite(theirs, b"a", 0)
    have_waited = goes_on_beside(top, [(touch, file, os.O_TRUNC), (later, touch, file, os.O_CREAT | os.O_EXCL),
                                       (later, os.listdir, top), (later, os.unlink, f"{top}/g")])
    assert os.stat(file).st_nlink == 1
    return have_waited


def owners():
    mine, top = new_top()
    for n in range(MANY):
        with open(f"{top}/{n}", "w") as f:
            f.write("..")
    theirs, ours = ([os.open(f"{path}/{n}", os.O_WRONLY) for n in range(MANY)] for path in (mine, top))
    for fd in theirs:
        os.pwrite(fd, b"a", 0)
    have_waited = goes_on_beside(top, [(os.pwrite, fd, b"b", 1) for fd in ours])
    for fd in theirs + ours:
        os.close(fd)
    assert all(open(f"{mine}/{n}").read() == "ab" for n in range(MANY))
    return have_waited


def truncations():
    """One open waits for the owner, and the lookups of the others wait for that open."""
    mine, top = new_top("logs")
    touch(f"{top}/logs/f")
    theirs = os.open(f"{mine}/logs/f", os.O_WRONLY)
    os.pwrite(theirs, b"a", 0)
    have_waited = goes_on_beside(top, [(touch, f"{top}/logs/f", os.O_TRUNC)] * MANY)
    if have_waited:  # otherwise the holder may have been passed over, and its close fails
        os.close(theirs)
    assert os.path.getsize(f"{top}/logs/f") == 0
    return have_waited


def election():
    """The holder leads, so all calls are admitted together after an election."""
    mine, top = new_top("watched")
    watched = os.open(f"{top}/watched", os.O_PATH)
    burst([f"{mine}/watched"])
    return goes_on_beside(top, [(os.listdir, f"/proc/self/fd/{watched}")] * 4)


# On a busy machine the holder can give something back before the signal arrives.
assert any(globals()[case]() for _ in range(10)), "the calls never had to wait"
