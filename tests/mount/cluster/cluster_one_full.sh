#!/bin/bash
# When another program fills the disk of one member, no write fails on the other mounts (P6, F56).
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

keep_writing() # MOUNT
{
	until [ -e "$T/end" ]; do
		cp "$T/data" "$T/$1/$1.new" && mv "$T/$1/$1.new" "$T/$1/$1" && mkdir "$T/$1/$1.dir" && rmdir "$T/$1/$1.dir" || return
		: >"$T/$1.wrote"
		sleep 0.02
	done 2>"$T/$1.writer.err"
}

await_writes()
{
	for mount in m1 near far; do
		rm -f "$T/$mount.wrote"
		vs_wait 60 test -e "$T/$mount.wrote" -o -s "$T/$mount.writer.err" || fail "$mount does not write"
	done
}

mkdir "$T/d3"
mount -t tmpfs -o size=256M small "$T/d3" 2>/dev/null || skip "no small disk can be mounted here"
cl_form 3 segment=4M
client_start near 3
client_start far 2
head -c 100000 /dev/urandom >"$T/data"
writers=()
for mount in m1 near far; do
	keep_writing $mount &
	writers+=($!)
done
await_writes
vs_expect 1 'No space left' dd if=/dev/zero of="$T/d3/other" bs=1M
cl_await_health "$T/d1" 'cannot write: its disk is full'
await_writes
touch "$T/end"
for writer in "${writers[@]}"; do
	wait "$writer" || fail "a write has failed"
done
vs_expect 1 '' grep 'only deleting works' "$T/d1/veristore.log"
