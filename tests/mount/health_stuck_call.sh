#!/bin/bash
# Health reports a call that has not returned within timeout=.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
need mkfs.ext4 fsfreeze
[ "$(id -u)" = 0 ] || skip "only root can mount a disk"

is_stuck()
{
	vs_admin health | grep -q 'has not returned'
}

mkdir "$DATA"
mkfs.ext4 -qF "$T/disk" 200M && mount -o loop "$T/disk" "$DATA" || skip "cannot mount an image"
vs_mount timeout=1
fsfreeze -f "$DATA" || fail "cannot freeze the disk"
dd if=/dev/zero of="$MNT/f" count=100 conv=fsync status=none &
vs_wait 20 is_stuck
status=$?
vs_admin health --json >"$T/health"
fsfreeze -u "$DATA"
[ $status = 0 ] && grep -q call-stuck "$T/health" || fail "not reported: $(cat "$T/health")"
wait $! || fail "the write has failed"
! is_stuck || fail "still reported"
vs_unmount
