"""Delays or fails system calls of a running daemon."""
import contextlib
import os
import pathlib
import subprocess
import threading
import time


def is_traced_or_gone(thread):
    try:
        return "TracerPid:\t0\n" not in pathlib.Path(f"/proc/{thread}/status").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return True


def delayed(pid, call, when="enter", path=None, seconds=1):
    """Each such call waits on `when`, which is enter or exit; with a path, only those on that file."""
    return injected(pid, call, f"delay_{when}={seconds}s", path)


@contextlib.contextmanager
def injected(pid, call, fault, path=None):
    command = ["strace", "-fqqo", "/dev/null", "-p", str(pid), "-e", f"trace={call}",
               "-e", f"inject={call}:{fault}", *(["-P", path] if path else [])]
    threads = os.listdir(f"/proc/{pid}/task")  # it can miss one that starts while it attaches
    with subprocess.Popen(command) as tracer:
        try:
            end = time.monotonic() + 120
            while not all(map(is_traced_or_gone, threads)):
                assert tracer.poll() is None and time.monotonic() < end, "strace has failed"
                time.sleep(0.02)
            yield
        finally:
            tracer.kill()  # it has to end even if a delayed thread has died


def begin_request(pool, function, *arguments):
    """The future of that call, once it waits for the daemon's reply.  The pool has one thread."""
    wchan = pathlib.Path(f"/proc/{pool.submit(threading.get_native_id).result()}/wchan")
    call = pool.submit(function, *arguments)
    end = time.monotonic() + 120
    while wchan.read_text() != "request_wait_answer":
        assert not call.done() and time.monotonic() < end, "the call does not wait"
        time.sleep(0.01)
    time.sleep(0.3)  # the daemon reads the request
    return call


def await_page_wait(call):
    """Return when another thread of this process waits for a page, or the future `call` is done."""
    def waits(thread):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            return "State:\tD" in pathlib.Path(f"/proc/{thread}/status").read_text()
        return False

    while not call.done() and not any(map(waits, os.listdir("/proc/self/task"))):
        time.sleep(0.01)
