"""S3 requests beside descriptors and mappings of their file: no store vanishes without an error."""
import ctypes
import errno
import mmap
import os
import resource
import signal
import traceback

from gateway_client import etag_of

OLD = b"o" * 2 * mmap.PAGESIZE
MS_SYNC = 4
libc = ctypes.CDLL(None, use_errno=True)
libc.mmap.restype = ctypes.c_void_p
libc.mmap.argtypes = [ctypes.c_void_p, ctypes.c_size_t] + [ctypes.c_int] * 3 + [ctypes.c_long]
libc.munmap.argtypes = [ctypes.c_void_p, ctypes.c_size_t]
libc.msync.argtypes = libc.munmap.argtypes + [ctypes.c_int]


class Program:
    """The steps of a scenario.  Python's mmap would keep a descriptor of its own."""

    def __init__(self, s3, key, path):
        self.s3, self.key, self.path = s3, key, path
        self.fd = self.reader = self.pages = None

    def open_reader(self):
        self.reader = os.open(self.path, os.O_RDONLY)

    def open(self):
        self.fd = os.open(self.path, os.O_RDWR)

    def close(self):
        os.close(self.fd)

    def close_copy(self):
        os.close(os.dup(self.fd))

    def drop_copy(self):
        """As Python's mmap does, which ignores the result."""
        libc.close(os.dup(self.fd))

    def read(self):
        assert os.pread(self.fd, 3, 0) == OLD[:3]

    def fill(self):
        """A mapping then finds its pages without a request."""
        assert os.pread(self.reader, 3, 0) == OLD[:3]

    def write(self):
        os.pwrite(self.fd, b"new", 0)

    def map(self):
        self.pages = libc.mmap(None, len(OLD), mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED, self.fd, 0)

    def map_unnoticed(self):
        """The only fault is that of a read-only mapping."""
        self.pages = libc.mmap(None, len(OLD), mmap.PROT_READ, mmap.MAP_SHARED, self.fd, 0)
        assert ctypes.string_at(self.pages, len(OLD)) == OLD
        self.unmap()
        self.map()

    def store(self):
        ctypes.memmove(self.pages, b"new", 3)

    def sync(self):
        if libc.msync(self.pages, len(OLD), MS_SYNC):
            raise OSError(ctypes.get_errno(), "msync")

    def unmap(self):
        libc.munmap(self.pages, len(OLD))

    def put(self):
        return self.s3("PUT", self.key, b"put", headers={"if-match": etag_of(OLD)}).status

    def wins(self):
        assert self.put() == 200

    def loses(self):
        assert self.put() in (409, 412)

    def describe(self):
        before = self.s3("GET", os.path.dirname(self.key), query={"prefix": os.path.basename(self.key)})
        reply = self.s3("PUT", self.key, headers={"x-amz-copy-source": self.key,
                                                  "x-amz-metadata-directive": "REPLACE"}).expect(200)
        assert reply.all("LastModified")[0] >= before.all("LastModified")[0]
        os.stat(self.path)  # the mount has heard of it now


def is_told(program, steps):
    """Whether a process that takes the steps gets EIO or SIGBUS."""
    child = os.fork()
    if not child:
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        try:
            for step in steps.split():
                getattr(program, step)()
            os._exit(0)
        except OSError as e:
            os._exit(e.errno)
        except AssertionError:
            traceback.print_exc()
            os._exit(1)
    code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    assert code in (0, errno.EIO, -signal.SIGBUS), (steps, code)
    return code != 0


def run(s3, key, path, single):
    stored = b"new" + OLD[3:]
    scenarios = [
        ("open read wins read close", False, b"put"),
        ("open close_copy wins close", False, b"put"),
        ("open wins write", True, b"put"),
        ("open map store loses unmap close", False, stored),
        ("open_reader fill open map close store loses unmap", False, stored),
        ("open map wins store sync", True, b"put"),
        ("open map wins store unmap close", True, b"put"),
        ("open map wins store unmap drop_copy close", True, b"put"),
        ("open map close wins store unmap", True, b"put"),
        ("open map wins close store unmap", True, b"put"),
        ("open wins read map close store unmap", True, b"put"),
        ("open_reader open wins fill map close store unmap", True, b"put"),
        ("open_reader open map close wins fill store unmap", True, b"put"),
        ("open_reader open map close fill store describe sync", False, stored),
        ("open_reader open map fill store describe describe unmap close", False, stored)]
    if single:
        # A read that fills the page cache cannot be told from the fault of a mapping.
        scenarios += [("open close_copy read wins read close", True, b"put"),
                      ("open_reader fill open map close wins store unmap", True, b"put")]
    wrong = []
    for steps, told, content in scenarios:
        s3("PUT", key, OLD).expect(200)
        result = is_told(Program(s3, key, path), steps)
        with open(path, "rb") as f:
            if (result, f.read()) != (told, content):
                wrong.append((steps, result))
    assert not wrong, (path, wrong)


def moves(s3, key, path):
    """A read has all earlier writes and stores.  Without one, the DELETE is refused."""
    def copied():
        s3("PUT", key + ".copy", headers={"x-amz-copy-source": key}).expect(200)
        return s3("GET", key + ".copy").body

    def in_ranges():
        s3("HEAD", key).expect(200)
        return ranged(f"0-{len(OLD)}")

    def after_listing():
        s3("GET", os.path.dirname(key), query={"prefix": os.path.basename(key)}).expect(200)
        return ranged(f"0-{len(OLD)}")

    def ranged(text):
        return s3("GET", key, headers={"range": "bytes=" + text}).body

    program = Program(s3, key, path)
    for change in program.write, program.store:
        for read in (lambda: s3("GET", key).body, copied, in_ranges, after_listing, lambda: ranged("0-"),
                     lambda: ranged(f"-{len(OLD)}"), None):
            s3("PUT", key, OLD).expect(200)
            program.open()
            program.map()
            change()
            assert not read or read() == b"new" + OLD[3:], (change, read)
            s3("DELETE", key).expect(204 if read else 409)
            program.unmap()
            program.close()
        s3("PUT", key, OLD).expect(200)
        program.open()
        program.map()
        for method, status in ("GET", 200), ("GET", 200), ("DELETE", 409):
            change()
            s3(method, key).expect(status)
        program.unmap()
        program.close()
    for read in lambda: s3("GET", key).body, copied, in_ranges, after_listing, None:
        s3("PUT", key, OLD).expect(200)
        for step in program.open, program.map_unnoticed, program.store:
            step()
        assert not read or read() == b"new" + OLD[3:]
        s3("DELETE", key).expect(204 if read else 409)
        program.unmap()
        program.close()
    # A copy onto itself makes an upload of a file that is open already.
    with open(path, "wb") as f:
        f.write(OLD)
    for step in program.open, program.describe, program.map_unnoticed, program.store:
        step()
    assert s3("GET", key).body == b"new" + OLD[3:]
    program.unmap()
    program.close()
