"""What the running kernel can do."""
import os

# Linux 6.6 drops the cached pages for a direct write, and can map a file that has direct I/O.
HAS_COHERENT_DIRECT_IO = tuple(map(int, os.uname().release.split(".")[:2])) >= (6, 6)
