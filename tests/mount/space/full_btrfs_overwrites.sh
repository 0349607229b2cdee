#!/bin/bash
# P7, V36: on btrfs too, a writer that overwrites a large file is slowed down instead of refused.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need mkfs.btrfs python3
[ "$(id -u)" = 0 ] || skip "mounting a disk needs root"

mkdir "$T/disk"
truncate -s 400M "$T/image"
mkfs.btrfs -q "$T/image" >/dev/null || fail "mkfs.btrfs"
mount -o loop "$T/image" "$T/disk" || skip "cannot mount btrfs"
DATA=$T/disk/data
vs_mount
python3 - "$MNT" <<'PY' || fail "a write is refused"
import os, random, sys

space = os.statvfs(sys.argv[1])
mib = space.f_bavail * space.f_frsize * 7 // 10 >> 20
block, fd = os.urandom(1 << 20), os.open(sys.argv[1] + "/db", os.O_RDWR | os.O_CREAT)
random.seed(1)
for _ in range(mib):
    os.write(fd, block)
for _ in range(2 * mib):
    os.fsync(fd)
    for _ in range(64):
        os.pwrite(fd, block[:16384], random.randrange(mib * 64) * 16384)
os.close(fd)
PY
vs_unmount
umount -l "$T/disk"
