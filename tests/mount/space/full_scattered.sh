#!/bin/bash
# P7: accepted writes are stored, even if their commit grows the tree into the last free space.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
need python3
[ "$(id -u)" = 0 ] || skip "only root can mount a small disk"

mkdir "$DATA"
for seed in $(seq 12); do
	mount -t tmpfs -o size=130M none "$DATA" || skip "cannot mount a tmpfs"
	vs_mount segment=1M,chunk=64K
	python3 - "$MNT" "$seed" <<'END' || fail "seed $seed"
import errno, os, random, sys
rng, refused = random.Random(sys.argv[2]), 0
fds = [os.open(f"{sys.argv[1]}/{n}", os.O_RDWR | os.O_CREAT) for n in range(4)]
while refused < 30:
    fd = rng.choice(fds)
    try:
        os.pwrite(fd, bytes(rng.choice((1, 100, 4096, 9000))), rng.randrange(1 << 44))
    except OSError as e:
        assert e.errno == errno.ENOSPC, e
        refused += 1
    if rng.random() < 0.005:
        os.fsync(fd)
for fd in fds:
    os.close(fd)
END
	vs_scrub_clean
	vs_unmount
	umount -l "$DATA"
done
