#!/bin/bash
# Status shows the read-ahead that is in effect, also where a read-only /sys keeps the daemon from
# raising it.
. "$(dirname "$0")/../lib.sh"
need jq
vs_unshare

expect_read_ahead() # KIB
{
	[ "$(cat "/sys/class/bdi/$(mountpoint -d "$MNT")/read_ahead_kb")" = "$1" ] || fail "the kernel does not use $1 KiB"
	[ "$(vs_admin status --json | jq .read_ahead_bytes)" = $(($1 * 1024)) ] || fail "status does not show $1 KiB"
}

vs_mount segment=4M
if [ -w /sys/class/bdi ]; then expect_read_ahead 1024; else expect_read_ahead 128; fi
vs_unmount

mount -o remount,bind,ro /sys || fail "cannot make /sys read-only"
vs_mount segment=4M
expect_read_ahead 128
vs_expect 0 'read-ahead   128' vs_admin status
