#!/bin/bash
# For cases that fill the disks of a single node and of a member with a client; sourced after lib.sh.
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

# Run CHECK MOUNT OTHER_MOUNT DISK on each kind of mount.  No commit runs in the background, because
# the next close would report one that met the full disk.
on_small_disks() # SIZE SEGMENT_OF_THE_SINGLE_NODE CHECK
{
	local disk
	[ "$(id -u)" = 0 ] || skip "only root can mount a small disk"
	for disk in "$DATA" "$T/d1"; do
		mkdir "$disk"
		mount -t tmpfs -o "size=$1" none "$disk" || skip "cannot mount a tmpfs"
	done

	vs_mount "segment=$2,commit=1h"
	"$3" "$MNT" "$MNT" "$DATA" || fail "on a single node"
	vs_scrub_clean
	vs_unmount
	umount -l "$DATA"

	cl_form 1 commit=1h
	client_start c 1 commit=1h
	"$3" "$T/m1" "$T/c" "$T/d1" || fail "on a member"
	"$3" "$T/c" "$T/m1" "$T/d1" || fail "on a client"
	client_stop c
	cl_stop 1
}
