#!/bin/bash
# P7: snapshot transfers to disks that are over half full, also from and to the last release.  A
# member receives only what it lacks, and a standby keeps its only copy.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_release.sh
. "$SRC/tests/mount/lib_release.sh"

small_disk() # ID SIZE
{
	mkdir "$T/d$1"
	mount -t tmpfs -o "size=$2" none "$T/d$1" || skip "cannot mount a tmpfs"
}

write() # NAME SIZE
{
	head -c "$2" /dev/urandom >"$T/$1"
	dd if="$T/$1" of="$T/m1/$1" bs=1M conv=notrunc status=none || fail "cannot write $1"
}

# A restart ends the retention of the log.  Node 1 is of the last release if its argument says so.
drop_log() # [as_released]
{
	cl_stop 1 2
	"$@" cl_start 1
	cl_start 2
	vs_wait 60 cl_admin 1 transfer-leader 1 >/dev/null 2>&1 || fail "node 1 does not lead"
	for id in 1 2; do
		vs_wait 60 cl_admin $id snapshot >/dev/null 2>&1 || fail "no checkpoint"
	done
}

has_files() # ID NAME...
{
	local name
	for name in "${@:2}"; do
		cl_admin "$1" --timeout 5 object get "$name" - 2>/dev/null | cmp -s - "$T/$name" || return 1
	done
}

catches_up() # [as_released]
{
	: >"$T/d3/veristore.log"
	"$@" cl_start 3
	cl_logged 3 'takes the place of the store'
	vs_wait 60 has_files 3 large small || fail "node 3 has other files"
	! grep -e rebuil -e 'cannot store' "$T/d3/veristore.log" || fail "node 3 has lacked space"
	cl_admin 3 scrub >"$T/out" || fail "$(cat "$T/out")"
	cl_stop 3
}

[ "$(id -u)" = 0 ] || skip "only root can mount a small disk"
CL_OPTIONS=segment=1M,chunk=64K,cache=16M,dirty=8M
small_disk 3 128M
as_released cl_form 3
write large 44M
cl_same 1 3
cl_stop 3

write small 1M
drop_log
catches_up as_released

mount -o remount,size=68M "$T/d3" || fail "cannot shrink the disk"
write small 1M
drop_log as_released
catches_up

write large 44M
drop_log
catches_up

cl_start 3
small_disk 4 72M
CL_NO_MOUNT=1 cl_join 4 standby
vs_wait 60 has_files 4 large small || fail "the standby does not get the files"
cl_stop 4 3
cp "$T/large" "$T/old"
write large 44M
# The log is kept for a standby until it takes half of the free space of a member.
cl_start 3
vs_wait 60 has_files 3 large || fail "node 3 does not catch up"
drop_log
CL_NO_MOUNT=1 cl_join 4 standby
cl_logged 4 'cannot store the snapshot'
cl_await_health "$T/d1" 'cannot write: its disk is full'
cl_stop 4
DATA=$T/d4 vs_mount ro
cmp "$MNT/large" "$T/old" || fail "the standby has lost its copy"
DATA=$T/d4 vs_unmount
mount -o remount,size=128M "$T/d4" || fail "cannot enlarge the disk"
CL_NO_MOUNT=1 cl_join 4 standby
vs_wait 60 has_files 4 large small || fail "the standby stays behind"
! grep rebuil "$T/d4/veristore.log" || fail "the standby has discarded its store"
cl_stop 4 3 2 1
