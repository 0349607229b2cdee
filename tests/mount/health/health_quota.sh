#!/bin/bash
# Health reports a btrfs quota that is lowered below what an idle store uses.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need mkfs.btrfs btrfs
[ "$(id -u)" = 0 ] || skip "mounting a disk needs root"

DISK=$T/disk
mkdir "$DISK"
truncate -s 400M "$T/image"
mkfs.btrfs -q "$T/image" >/dev/null || fail "mkfs.btrfs"
mount -o loop "$T/image" "$DISK" || skip "cannot mount btrfs"
{ btrfs quota enable "$DISK" && btrfs -q quota rescan -w "$DISK"; } || fail "no quota"
DATA=$DISK/data
btrfs -q subvolume create "$DATA" || fail "no subvolume"
group=0/$(btrfs inspect-internal rootid "$DATA")
vs_mount segment=4M
echo kept >"$MNT/file"
sleep 30 # until the store has nothing more to write
vs_expect 0 healthy vs_admin health
{ btrfs -q filesystem sync "$DISK" && btrfs qgroup limit 1m "$group" "$DISK"; } || fail "no limit"
cl_await_health "$DATA" 'space'
# btrfs refuses this through the subvolume that is over its limit.
btrfs qgroup limit none "$group" "$DISK" || fail "the limit stays"
cl_await_health "$DATA" healthy
vs_unmount
umount -l "$DISK"
