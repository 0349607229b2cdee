#!/bin/bash
# Run built tests with their stores on each common file system; as root.
#
#   [TYPES="ext4 xfs btrfs"] disks.sh [NAME...]    by default the crash and full-disk tests
#
# TMPDIR is a loop device of that type.  A test that makes its own disk reads VS_DISK_TYPE.
set -eu
[ $# -gt 0 ] || set -- test_env_posix test_mount_kill crash_apps app_full
dir=$(mktemp -d)
trap '! mountpoint -q "$dir/disk" || umount -l "$dir/disk"; rm -rf --one-file-system "$dir"' EXIT
chmod 755 "$dir"
mkdir "$dir/disk"
status=0
for type in ${TYPES:-ext4 xfs btrfs}; do
	echo "on $type:"
	truncate -s 8G "$dir/image"
	"mkfs.$type" -q "$dir/image" >/dev/null
	mount -o loop "$dir/image" "$dir/disk"
	rm "$dir/image"
	VS_DISK_TYPE=$type TMPDIR=$dir/disk bash "$(dirname "$0")/run.sh" "$@" || status=1
	umount -l "$dir/disk"
done
exit $status
