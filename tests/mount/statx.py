"""The size of a file, with or without asking the daemon."""
import ctypes

FORCE_SYNC, DONT_SYNC = 0x2000, 0x4000
libc = ctypes.CDLL(None)


def size(fd, sync):
    empty_path, statx_size = 0x1000, 0x200
    result = (ctypes.c_uint64 * 32)()
    assert libc.statx(fd, b"", empty_path | sync, statx_size, result) == 0
    return result[5]
