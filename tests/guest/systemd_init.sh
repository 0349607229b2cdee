#!/bin/busybox sh
# shellcheck shell=dash
# The first process in the guest of systemd.sh: mount the root disk and hand over to systemd.
set -e
/bin/busybox --install -s /bin
mkdir -p /dev /new
mount -t devtmpfs dev /dev
for module in /modules/*; do
	insmod "$module"
done
mount -t ext4 /dev/vda /new
umount /dev
exec switch_root /new /sbin/init
