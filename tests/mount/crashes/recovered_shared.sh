#!/bin/bash
# A file in /.recovered is deleted for space only if that frees its space.
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

head -c 2M /dev/urandom >"$T/work"

recover() # MOUNT NAME: move the work to /.recovered, by restoring an empty directory
{
	[ "$2" = small ] || cp "$T/work" "$1/$2/" || fail "cannot write"
	[ "$2" != in-snapshot ] || vs_expect 0 '' vs_admin snapshot create keeps
	echo note >"$1/$2/note" || fail "cannot write"
	sleep 1 # an entry of /.recovered is dated in seconds, and a file written since then stays
	vs_expect 0 restored vs_admin snapshot restore empty "$2"
}

has_free() # MOUNT MIB
{
	[ "$(df -m --output=avail "$1" | tail -n1)" -gt "$2" ]
}

fill() # MOUNT
{
	while head -c 1M /dev/zero 2>/dev/null >>"$1/filler"; do
		# Members report their space with a delay.
		has_free "$1" 10 || sleep 0.3
	done
}

check() # MOUNT
{
	mkdir "$1"/{in-snapshot,copied,small,alone}
	vs_wait 60 vs_admin snapshot create empty >"$T/out" 2>&1 || fail "no snapshot: $(cat "$T/out")"
	recover "$1" in-snapshot
	recover "$1" copied
	cp "$1"/.recovered/*/copied/work "$1/copy" || fail "cannot copy"
	recover "$1" small
	recover "$1" alone
	vs_expect 1 'No space' fallocate -l "$(($(df -m --output=avail "$1" | tail -n1) + 3))M" "$1/filler"
	cmp "$T/work" "$1"/.recovered/*/alone/work || fail "a file went for a reservation that failed"
	fill "$1"
	! compgen -G "$1/.recovered/*/alone/work" >/dev/null || fail "nothing was deleted for space"
	cmp "$T/work" "$1"/.recovered/*/in-snapshot/work || fail "a file that a snapshot keeps is gone"
	cmp "$T/work" "$1"/.recovered/*/copied/work || fail "a file that shares its data is gone"
	[ "$(cat "$1"/.recovered/*/*/note | wc -l)" = 3 ] || fail "a small file went for nothing"
}

mkdir "$DATA" "$T/d1"
for dir in "$DATA" "$T/d1"; do
	mount -t tmpfs -o size=64M small "$dir" 2>/dev/null || skip "no small disk can be mounted here"
done
vs_mount segment=1M,chunk=64K
check "$MNT"
vs_unmount

DATA=$T/d1
CL_NO_MOUNT=1 cl_form 1 segment=1M,chunk=64K
cl_pid 1 >"$T/node1.pid" # the clean-up does not search its disk
client_start c 1
check "$T/c"

# Nor for space that a removed file still has.  The descriptor stands in for the grace period.
rm "$T/c/filler"
vs_wait 120 has_free "$T/c" 35 || fail "no space after a delete: $(df -m "$T/c")"
recover "$T/c" alone
head -c 16M /dev/zero >"$T/c/removed" || fail "cannot write"
exec 3<"$T/c/removed"
rm "$T/c/removed"
fallocate -l 1M "$T/c/reserved" || fail "cannot reserve" # then only the certain space counts
fill "$T/c"
exec 3<&-
cmp "$T/work" "$T"/c/.recovered/*/alone/work || fail "a file went for the space of a removed one"
client_stop c
cl_stop 1
