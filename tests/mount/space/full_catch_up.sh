#!/bin/bash
# P7: snapshot transfers to disks that are over half full, also from and to the last release.  A
# member receives only what it lacks, and a standby keeps its only copy.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_release.sh
. "$SRC/tests/mount/lib_release.sh"

resize() # ID SIZE
{
	mount -o "remount,size=$2" "$T/d$1" || fail "cannot resize disk $1"
}

write() # NAME SIZE
{
	head -c "$2" /dev/urandom >"$T/$1"
	dd if="$T/$1" of="$T/m1/$1" bs=1M conv=notrunc status=none || fail "cannot write $1"
}

# Node 1 leads, and gets more than its disk can keep as a log.
outrun_log()
{
	vs_wait 60 cl_admin 1 transfer-leader 1 >/dev/null 2>&1 || fail "node 1 does not lead"
	for _ in $(seq 10); do
		write small 4M
	done
}

has_files() # ID
{
	local name
	for name in large small; do
		cl_admin "$1" --timeout 5 object get $name - 2>/dev/null | cmp -s - "$T/$name" || return 1
	done
}

catches_up() # ID [as_released]
{
	: >"$T/d$1/veristore.log"
	"${@:2}" cl_start "$1"
	cl_logged "$1" 'takes the place of the store'
	vs_wait 60 has_files "$1" || fail "node $1 has other files"
	! grep -e rebuil -e 'cannot store' "$T/d$1/veristore.log" || fail "node $1 has lacked space"
	cl_admin "$1" scrub >"$T/out" || fail "$(cat "$T/out")"
}

[ "$(id -u)" = 0 ] || skip "only root can mount a small disk"
for id in 1 2 3 4; do
	mkdir "$T/d$id"
	mount -t tmpfs -o size=84M none "$T/d$id" || skip "cannot mount a tmpfs"
done
CL_OPTIONS=segment=1M,chunk=64K,cache=16M,dirty=8M
as_released cl_form 3
write large 44M
cl_same 1 3
cl_stop 3
outrun_log
catches_up 3

cl_stop 1 2
cl_start 1
outrun_log
resize 2 160M
catches_up 2 as_released

CL_NO_MOUNT=1 cl_join 4 standby
vs_wait 60 has_files 4 || fail "the standby does not get the files"
cl_stop 4 3
cp "$T/large" "$T/old"
write large 44M
outrun_log
cl_stop 2
catches_up 3

CL_NO_MOUNT=1 cl_join 4 standby
cl_logged 4 'cannot store the snapshot'
cl_stop 4
DATA=$T/d4 vs_mount ro
cmp "$MNT/large" "$T/old" || fail "the standby has lost its copy"
DATA=$T/d4 vs_unmount
resize 4 160M
CL_NO_MOUNT=1 cl_join 4 standby
vs_wait 60 has_files 4 || fail "the standby stays behind"
! grep rebuil "$T/d4/veristore.log" || fail "the standby has discarded its store"
cl_stop 4 3 1
