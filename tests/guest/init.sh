#!/bin/busybox sh
# shellcheck shell=dash
# The first process in the guest of run.sh.  The root is the host's, under a writable overlay.
# Any error ends this script, and with it the guest.
set -e
/bin/busybox --install -s /bin
mkdir -p /dev /host /disk /new
mount -t devtmpfs dev /dev
for module in /modules/*; do
	insmod "$module"
done

mount -t 9p -o ro,trans=virtio,cache=loose,msize=512000 host /host
mount -t ext4 /dev/vda /disk
mkdir /disk/upper /disk/work
mkdir -m 1777 /disk/scratch
mount -t overlay -o lowerdir=/host,upperdir=/disk/upper,workdir=/disk/work root /new

mkdir -p /new/guest/job /new/guest/tmp /new/guest/root
mount -t 9p -o trans=virtio,msize=512000 job /new/guest/job
mount --bind /disk/scratch /new/guest/tmp
mount --bind /new /new/guest/root
mount -t proc proc /new/proc
mount -t sysfs sys /new/sys
mount -t fusectl fusectl /new/sys/fs/fuse/connections
mount -t tmpfs -o mode=755 run /new/run
mount --move /dev /new/dev
mkdir /new/dev/shm /new/dev/pts
mount -t tmpfs shm /new/dev/shm
mount -t devpts pts /new/dev/pts
ln -s /proc/self/fd /new/dev/fd
ln -s fd/0 /new/dev/stdin
ln -s fd/1 /new/dev/stdout
ln -s fd/2 /new/dev/stderr
chmod 666 /new/dev/fuse
ip link set lo up

exec switch_root /new /bin/bash -c '
	bash /guest/job/command </dev/null >>/guest/job/output 2>&1
	echo $? >/guest/job/status
	echo o >/proc/sysrq-trigger
	sleep 60'
