#!/bin/bash
# P7: the store's own overwrites fill a small btrfs.  No accepted write is lost, and deleting helps.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need mkfs.btrfs python3
[ "$(id -u)" = 0 ] || skip "mounting a disk needs root"

overwrite() # SHARE_OF_THE_SPACE SHARE_OF_WRITES_WITH_FSYNC
{
	timeout 300 python3 - "$MNT" "$@" <<'END'
import errno, os, pathlib, random, subprocess, sys, time
mount, share, syncs = pathlib.Path(sys.argv[1]), *map(float, sys.argv[2:])
rng = random.Random(1)


def available():
    space = os.statvfs(mount)
    return space.f_bavail * space.f_frsize


def snapshot(command):
    """Without it, compaction could keep up with the overwrites."""
    if share > 0.5:
        subprocess.run(["veristore-admin", "-s", mount, "snapshot", command, "old"], check=True)


empty = available()
size = int(empty * share / 4)
contents = [bytearray(rng.randbytes(size)) for _ in range(4)]
fds = [os.open(mount / str(n), os.O_RDWR | os.O_CREAT) for n in range(4)]
for fd, content in zip(fds, contents):
    assert os.write(fd, content) == size
    os.fsync(fd)
snapshot("create")
refusals = 0
for _ in range(12000):
    n = rng.randrange(4)
    data = rng.randbytes(rng.randint(1, 130000))
    at = rng.randrange(size - len(data))
    try:
        done = os.pwrite(fds[n], data, at)
        contents[n][at:at + done] = data[:done]
    except OSError as e:
        assert e.errno == errno.ENOSPC, e
        refusals += 1
    if rng.random() < syncs:
        os.fsync(fds[n])
    if refusals == 60:
        break
assert refusals or share < 0.5, "the disk has not filled"
for n, fd in enumerate(fds):
    os.close(fd)
    assert (mount / str(n)).read_bytes() == contents[n]
snapshot("delete")
for n in range(4):
    (mount / str(n)).unlink()
while available() < empty * 3 // 4:
    time.sleep(0.1)
END
}

DISK=$T/disk
DATA=$DISK/data
mkdir "$DISK"

check() # OPTIONS SHARE_OF_THE_SPACE SHARE_OF_WRITES_WITH_FSYNC
{
	echo "$*"
	truncate -s 310M "$T/image"
	mkfs.btrfs -q "$T/image" >/dev/null || fail mkfs.btrfs
	mount -o loop "$T/image" "$DISK" || skip "cannot mount btrfs"
	rm "$T/image"
	vs_mount "commit=1h$1"
	overwrite "$2" "$3" || fail "$(vs_admin health)"
	vs_scrub_clean
	vs_unmount
	umount -l "$DISK"
}

for options in '' ",node=1,cluster=1@$(cl_addr 1)"; do
	check "$options" 0.3 0.3
	check "$options" 0.4 0.005
	check "$options" 0.6 0
done
