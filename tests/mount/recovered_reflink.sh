#!/bin/bash
# A file in /.recovered is not deleted for space that a copy of the data directory keeps.
# test-suite: long
. "$(dirname "$0")/lib.sh"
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
umount -l "$T/disk"
