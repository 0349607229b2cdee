#!/bin/bash
# P7: a write that has succeeded is stored, even if the disk is full or fills before the close.
# test-suite: long
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
need python3
[ "$(id -u)" = 0 ] || skip "only root can mount a small disk"

mkdir "$T/d1" "$T/single"
for disk in d1 single; do
	mount -t tmpfs -o size=160M none "$T/$disk" || skip "cannot mount a tmpfs"
done

DATA=$T/single
vs_mount segment=8M,commit=1h
python3 "$SRC/tests/mount/full_accepted.py" "$MNT" "$MNT" "$DATA" || fail "on a single node"
vs_scrub_clean
vs_unmount
umount -l "$DATA"

cl_form 1 segment=8M,commit=1h
client_start c 1 commit=1h
python3 "$SRC/tests/mount/full_accepted.py" "$T/m1" "$T/c" "$T/d1" || fail "on a member"
python3 "$SRC/tests/mount/full_accepted.py" "$T/c" "$T/m1" "$T/d1" || fail "on a client"
client_stop c
cl_stop 1
