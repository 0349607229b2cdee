# shellcheck shell=bash
# A btrfs snapshot of a data directory knows that it shares the original's packs.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need mkfs.btrfs btrfs

unset "${!AWS_@}"
export HOME=$T no_proxy='*'
mkdir "$T/disk"
truncate -s 400M "$T/image"
mkfs.btrfs -q "$T/image" >/dev/null || fail "mkfs.btrfs"
mount -o loop "$T/image" "$T/disk" || skip "cannot mount btrfs"
vs_mount "s3=$CL_IP:9000,segment=8M"
mkdir "$MNT/bucket"
eval "$(vs_admin key create tier --user "$UID" --env)"
options="tier=s3://bucket/files,tier-endpoint=http://$CL_IP:9000,segment=4M"

DATA=$T/disk/original MNT=$T/tiered
mkdir "$MNT"
vs_expect 0 '' btrfs subvolume create "$DATA"
for _ in first again; do
	vs_mount "$options"
	head -c 100K /dev/urandom >"$MNT/file"
	vs_wait 60 vs_admin tier backup >"$T/out" 2>&1 || fail "no backup: $(cat "$T/out")"
	cl_await_health "$DATA" healthy
	vs_unmount
done
vs_expect 0 '' btrfs subvolume snapshot "$DATA" "$T/disk/copy"
DATA=$T/disk/copy
vs_mount "$options"
cl_await_health "$DATA" 'is a copy'
vs_unmount
