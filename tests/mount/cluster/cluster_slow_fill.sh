#!/bin/bash
# However far another program has filled the disk of one member, the other mounts can write (P6, F56).
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

mkdir "$T/d3"
mount -t tmpfs -o size=96M small "$T/d3" 2>/dev/null || skip "no small disk can be mounted here"
cl_form 3 segment=8M
client_start near 3
client_start far 2
head -c 20000 /dev/urandom >"$T/data"
# With a reservation, a write needs two free segments.
vs_expect 0 '' fallocate -l 100K "$T/m1/reserved"
while head -c 1M /dev/zero >>"$T/d3/other" 2>/dev/null; do
	sleep 0.1 # each step is smaller than half a segment, and the member sees it on its own
	for mount in m1 near far; do
		vs_expect 0 '' dd if="$T/data" of="$T/$mount/$mount" conv=fsync
	done
done
cl_await_health "$T/d1" 'cannot write: its disk is full'
