#!/bin/bash
# After veristore-admin sync, the data of files that are still open survives kill -9.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

# Leave a new, a replaced and an extended file open.  A shell would commit them by its dup and close.
write_and_hold() # MOUNTPOINT
{
	echo old | tee "$1/replaced" >"$1/extended"
	rm -f "$T/written"
	perl -e 'chdir shift; open A, ">new"; open B, ">replaced"; open C, ">>extended";
		syswrite $_, "data\n" or die for *A, *B, *C; open D, ">", shift; sleep' "$1" "$T/written" &
	vs_wait 60 test -e "$T/written" || fail "the writer failed"
}

expect() # MOUNTPOINT CONTENTS
{
	local actual
	actual=$(cat "$1"/{new,replaced,extended} 2>/dev/null | xargs)
	[ "$actual" = "$2" ] || fail "the files hold '$actual', not '$2'"
}

vs_mount commit=3600,segment=4M
write_and_hold "$MNT"
vs_remount commit=3600
expect "$MNT" 'old old'

write_and_hold "$MNT"
vs_expect 0 '' veristore-admin -s "$MNT" sync
vs_remount
expect "$MNT" 'data data old data'
vs_unmount
vs_expect 2 'no daemon' vs_admin sync

cl_form 3 commit=3600
write_and_hold "$T/m1"
vs_expect 0 '"ok": true' cl_admin 1 sync --json
cl_kill 1
expect "$T/m2" 'data data old data'
