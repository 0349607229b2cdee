#!/bin/bash
# P7: frequent metadata backups free no space, so they do not keep a writer from its ENOSPC.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
mkdir "$T/disk"
mount -t tmpfs -o size=100M small "$T/disk" 2>/dev/null || skip "no small disk can be mounted here"
DATA=$T/disk/data
vs_mount "$(bucket_tier 9000),segment=4M,tier-backup=1,timeout=4"
echo text >"$MNT/file"
vs_wait 60 vs_admin tier backup >"$T/out" 2>&1 || fail "no backup: $(cat "$T/out")"
vs_expect 1 'No space left' dd if=/dev/zero of="$T/disk/other" bs=1M
vs_expect 1 'No space left' timeout -s KILL 60 dd if=/dev/urandom of="$MNT/new" bs=1M count=20 conv=fsync
vs_expect 0 text cat "$MNT/file"
rm "$T/disk/other"
vs_wait 60 cp "$MNT/file" "$MNT/copy" || fail "service does not resume"
vs_unmount
