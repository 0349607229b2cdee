"""client_late_size.py A B: the daemon of A stalls for 1.5 s before it raises a size."""
import concurrent.futures
import ctypes
import mmap
import os
import pathlib
import sys
import time

from send_file import send

libc = ctypes.CDLL(None)  # the module mmap calls fstat
libc.mmap.restype = ctypes.c_void_p


def tell(a):
    """A change through `a` updates its daemon, but not the size in its kernel."""
    os.mkdir(f"{a}.told")
    os.rmdir(f"{a}.told")


def a_shortened_file_shows_no_zeros(a, b, mode, how):
    b.write_bytes(b"o" * 10000)
    with open(a, "rb", 0) as reader, open(a, mode, 0) as file, concurrent.futures.ThreadPoolExecutor() as pool:
        with open(b, "ab") as other:
            other.write(b"o" * 10000)
        tell(a)
        stat = pool.submit(os.fstat, file.fileno())
        time.sleep(0.3)
        {"here": lambda: file.truncate(5000),
         "there": lambda: os.truncate(b, 5000),
         "open": lambda: a.write_bytes(b"o" * 5000)}[how]()
        tell(a)
        assert os.pread(reader.fileno(), 1 << 20, 0) == b"o" * 5000
        stat.result()
        time.sleep(1)
        data = send(reader, 8192)
        assert data == b"o" * 5000, (len(data), data.count(0))


def a_store_after_a_fault_is_kept(a, b):
    b.write_bytes(b"o" * 100)
    with open(a, "r+b", 0) as file:
        page = libc.mmap(None, ctypes.c_size_t(4096), mmap.PROT_WRITE, mmap.MAP_SHARED, file.fileno(), ctypes.c_long(0))
        with open(b, "ab") as other:
            other.write(b"o" * 100)
        tell(a)
        ctypes.memset(page + 199, ord("s"), 1)
        os.fsync(file.fileno())
    assert b.read_bytes() == b"o" * 199 + b"s"


def run(case, *arguments):
    name = "-".join((case.__name__, *arguments))
    try:
        case(*(pathlib.Path(top, name) for top in sys.argv[1:]), *arguments)
    except (AssertionError, OSError) as error:
        return f"{name}: {error!r}\n"
    return ""


CASES = [(a_shortened_file_shows_no_zeros, mode, how) for mode in ("r+b", "ab") for how in ("here", "there", "open")]
CASES.append((a_store_after_a_fault_is_kept,))
with concurrent.futures.ThreadPoolExecutor(len(CASES)) as cases:
    sys.exit("".join(cases.map(lambda case: run(*case), CASES)) or None)
