#!/bin/bash
# Health notices that the path by which the daemon was started no longer has a usable program.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_release.sh"

built=$(command -v veristore)
mkdir "$T/bin"
ln -s "$built" "$T/bin"
PATH=$T/bin:$PATH
for options in segment=4M segment=4M,supervise; do
	vs_mount $options,dirty=64M
	ln -sf "$RELEASE_TREE/build/release/veristore" "$T/bin"
	cl_await_health "$DATA" 'older release'
	rm "$T/bin/veristore"
	head -c 100K "$built" | install /dev/stdin "$T/bin/veristore"
	cl_await_health "$DATA" 'incomplete'
	rm "$T/bin/veristore"
	sed s/dirty/dirtX/g "$built" | install /dev/stdin "$T/bin/veristore" # it lacks an option
	cl_await_health "$DATA" dirty
	install "$built" "$T/bin"
	cl_await_health "$DATA" healthy
	vs_unmount
done

DATA=$T/plain
veristore "$DATA" --no-mount -o "create,segment=4M,s3=$(cl_addr 1)" || fail "no daemon without a mount"
rm "$T/bin/veristore"
install "$built" "$T/bin"
vs_expect 0 healthy veristore-admin -s "$DATA" health
kill "$(cat "$DATA/veristore.pid")"
