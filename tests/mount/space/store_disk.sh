#!/bin/bash
# What needs a real kernel below the store: the limit of open files, and the page cache.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"

[ "$(id -u)" = 0 ] || skip "mounting a disk needs root"
mkdir "$DATA"
mount -t tmpfs -o size=200M disk "$DATA" || skip "cannot mount a tmpfs"
ulimit -n 400
vs_mount segment=256K,chunk=64K
head -c 100M /dev/zero >"$MNT/large" || fail "more segments than descriptors do not work"
vs_scrub_clean
vs_unmount
vs_expect 0 clean veristore-admin fsck "$DATA"

# Damage the device below the page cache.
DATA=$T/loop
mkdir "$DATA"
truncate -s 100M "$T/image"
mkfs.ext4 -q "$T/image" || skip "no mkfs.ext4"
mount -o loop "$T/image" "$DATA" || skip "no loop device"
vs_mount segment=4M
for mark in FIRST-MARK SECOND-MARK; do
	{ echo "data of $mark" && head -c 6M /dev/zero; } >"$MNT/$mark"
done
damage()
{
	sync -f "$DATA"
	cat "$DATA"/log/* >/dev/null
	printf x | dd of="$T/image" bs=1 conv=notrunc status=none \
		seek="$(grep -abo -m1 "data of $1" "$T/image" | cut -d: -f1)"
}
vs_expect 0 '' vs_admin snapshot create kept
rm "$MNT/SECOND-MARK"
damage FIRST-MARK
vs_expect 3 '' vs_admin scrub
vs_unmount
damage SECOND-MARK
vs_expect 3 'damaged file: .snapshots/kept/SECOND-MARK' veristore-admin fsck "$DATA"
