#!/bin/bash
# P7: a write that has succeeded is stored, even if the disk is full or fills before the close.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_small_disks.sh"
need python3

check()
{
	python3 "$SRC/tests/mount/space/full_accepted.py" "$@"
}

on_small_disks 160M 8M check
