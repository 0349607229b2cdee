#!/bin/bash
# A file in /.recovered is not deleted for space that a copy of the data directory keeps.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need mkfs.btrfs
[ "$(id -u)" = 0 ] || skip "mounting a disk needs root"

mkdir "$T/disk"
truncate -s 400M "$T/image"
mkfs.btrfs -q "$T/image" >/dev/null || fail "mkfs.btrfs"
mount -o loop "$T/image" "$T/disk" || skip "cannot mount btrfs"
DATA=$T/disk/data
vs_mount segment=4M
mkdir "$MNT"/{shared,alone}
vs_expect 0 '' vs_admin snapshot create empty
head -c 20M /dev/urandom >"$T/work"
for name in shared alone; do
	vs_expect 0 '' cp "$T/work" "$MNT/$name/"
	sleep 1 # an entry of /.recovered is dated in seconds, and a file written since then stays
	vs_expect 0 restored vs_admin snapshot restore empty $name
	vs_unmount
	[ $name = alone ] || vs_expect 0 '' cp -a --reflink "$DATA" "$T/disk/copy"
	vs_mount segment=4M
done
vs_expect 0 '' vs_admin snapshot delete empty
# In one step, because btrfs reports its free space in large ones.
vs_expect 0 '' fallocate -l "$(($(df -m --output=avail "$MNT" | tail -n1) - 20))M" "$MNT/filler"
! compgen -G "$MNT/.recovered/*/alone/work" >/dev/null || fail "nothing was deleted for space"
cmp "$T/work" "$MNT"/.recovered/*/shared/work || fail "a file went although the copy keeps its space"
vs_unmount

# The same if only another member has the copy.
rm -r "$DATA" "$T/disk/copy"
sync -f "$T/disk"
mkdir "$T/disk/d2" "$T"/d{1,3}
ln -s "$T/disk/d2" "$T/d2"
for id in 1 3; do
	mount -t tmpfs -o size=100M small "$T/d$id" || fail "no small disk"
done
cl_form 3 segment=4M
for id in 1 2 3; do
	cl_pid $id >"$T/node$id.pid" # the clean-up does not search its disk
done
mkdir "$T/m1/shared"
vs_wait 60 cl_admin 1 snapshot create empty >"$T/out" 2>&1 || fail "no snapshot: $(cat "$T/out")"
vs_expect 0 '' cp "$T/work" "$T/m1/shared/"
sleep 1
vs_expect 0 restored cl_admin 1 snapshot restore empty shared
vs_expect 0 '' cl_admin 1 snapshot delete empty
cl_stop 2
vs_expect 0 '' cp -a --reflink "$T/disk/d2" "$T/disk/copy"
cl_start 2 segment=4M
cl_pid 2 >"$T/node2.pid"
vs_wait 60 cl_admin 1 health >"$T/out" || fail "$(cat "$T/out")"
sleep 3 # a member looks for copies, and reports them, once a second
vs_expect 1 'No space' fallocate -l "$(($(df -m --output=avail "$T/m1" | tail -n1) + 8))M" "$T/m1/filler"
cmp "$T/work" "$T"/m1/.recovered/*/shared/work || fail "a file went although another member's copy keeps its space"
cl_stop 1 2 3
umount -l "$T/disk"
