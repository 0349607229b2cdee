#!/bin/bash
# What fallocate has reserved can be written after another file has taken the rest, also with large segments (P7).
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_small_disks.sh"

check()
{
	local mib=$(($(df -m --output=avail "$1" | tail -n 1) * 2 / 3))
	vs_expect 0 '' fallocate -l "${mib}M" "$1/reserved"
	vs_expect 1 'No space left' dd if=/dev/zero of="$1/rest" bs=1M
	vs_expect 0 '' dd if=/dev/zero of="$1/reserved" bs=1M count="$mib" conv=notrunc,fsync
	rm "$1/reserved" "$1/rest"
}

on_small_disks 400M 32M check
