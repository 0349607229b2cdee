#!/bin/bash
# When the disk fills during a write, the file gets exactly the bytes that the call reports (P7).
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_small_disks.sh"
need python3

check()
{
	python3 "$SRC/tests/mount/files/short_write.py" "$1" "$3"
}

on_small_disks 320M 4M check
