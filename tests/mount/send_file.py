"""Reads through sendfile(2), which does not make the kernel ask for the size first."""
import os


def send(file, size, offset=0):
    with open(os.memfd_create("copy"), "rb") as copy:
        os.sendfile(copy.fileno(), file.fileno(), offset, size)
        return os.pread(copy.fileno(), size, 0)
