#!/bin/bash
# V28 when the daemon's threads pause at random: readers of a file that shrinks and grows get no zeros.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

[ -f "$VS_BIN/jitter.so" ] || fail "jitter.so was not built"

cl_form 1
LD_PRELOAD=$VS_BIN/jitter.so client_start direct 1 commit=1h
LD_PRELOAD=$VS_BIN/jitter.so:$VS_BIN/old_kernel.so client_start cached 1 commit=1h
for client in direct cached; do
	python3 - "$T/$client/$client" <<'END' || fail "zeros with $client writes"
import multiprocessing, os, pathlib, random, sys
size, end = 60 * 4096, 2 * 4096
pathlib.Path(sys.argv[1]).write_bytes(b"o" * size)
reader, writer = os.open(sys.argv[1], os.O_RDONLY), os.open(sys.argv[1], os.O_RDWR)
context = multiprocessing.get_context("fork")  # threads would take turns too orderly
done = context.Event()
def read():
    while not done.wait(random.random() / 5000):
        start = random.randrange(size)
        data = os.pread(reader, 65536, start)
        assert b"\0" not in data, (start + data.index(0), data.count(0))
readers = [context.Process(target=read, daemon=True) for _ in range(8)]
for each in readers:
    each.start()
for _ in range(3000):
    os.ftruncate(writer, end)
    os.pwrite(writer, b"o" * (size - end), end)
done.set()
for each in readers:
    each.join()
sys.exit(any(each.exitcode for each in readers))
END
done
