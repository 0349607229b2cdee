#!/bin/bash
# When the disk fills during a write, the file gets exactly the bytes that the call reports (P7).
# test-suite: long
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
need python3
[ "$(id -u)" = 0 ] || skip "only root can mount a small disk"

mkdir "$T/d1" "$T/single"
for disk in d1 single; do
	mount -t tmpfs -o size=320M none "$T/$disk" || skip "cannot mount a tmpfs"
done
# The next close would report a background commit that met the full disk.
cl_form 1 commit=1h
client_start c 1 commit=1h
python3 "$SRC/tests/mount/short_write.py" "$T/m1" "$T/d1" || fail "on a member"
python3 "$SRC/tests/mount/short_write.py" "$T/c" "$T/d1" || fail "on a client"
client_stop c
cl_stop 1
umount -l "$T/d1"

DATA=$T/single
vs_mount segment=4M,commit=1h
python3 "$SRC/tests/mount/short_write.py" "$MNT" "$DATA" || fail "on a single node"
vs_unmount
