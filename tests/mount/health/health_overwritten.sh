#!/bin/bash
# An old copy is written over the files of a running store.  Nothing more is acknowledged, since no
# start would find it, and health is never clean.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1

begin() # NAME
{
	DATA=$T/$1
	vs_mount segment=4M
	pid=$(vs_pid)
	echo old >"$MNT/file"
	vs_expect 0 '' vs_admin snapshot
	rm -rf copy
	cp -a "$DATA" copy
	echo new >"$MNT/file"
}

overwrite() # FILE...
{
	kill -STOP "$pid"
	(cd copy && cp -r "$@" "$DATA") || fail "cannot copy"
	kill -CONT "$pid"
}

has_ended()
{
	! vs_admin health || fail "health is clean"
	vs_wait 60 vs_gone "$pid" || fail "the daemon goes on"
	grep -q 'replaced or overwritten' "$DATA/veristore.log" || fail "the log names no cause"
}

ALL=(log super tree segments.0 segments.1)

begin idle
overwrite "${ALL[@]}"
has_ended

begin writing
overwrite "${ALL[@]}"
! dd if="$SELF" of="$MNT/later" conv=fsync status=none || fail "a write is acknowledged"
has_ended

# The log has gone on in files that the copy does not have.
begin grown
head -c 40M /dev/zero | tr '\0' x >"$MNT/large"
vs_expect 0 '' vs_admin snapshot
overwrite "${ALL[@]}"
! vs_admin snapshot || fail "a checkpoint hides the loss"
has_ended

begin tree
vs_expect 0 '' vs_admin snapshot
overwrite tree
echo newer >"$MNT/file"
vs_expect 0 '' vs_admin snapshot
vs_expect 3 damaged vs_admin health
vs_kill

# A member gets back from the others what it has lost.
cl_form 3
echo old >m1/file
cl_holds 3 file old
DATA=$T/d3 pid=$(cl_pid 3)
rm -rf copy
kill -STOP "$pid"
cp -a d3 copy
kill -CONT "$pid"
echo new >m1/file
cl_holds 3 file new
rm copy/*.sock
overwrite .
has_ended
cl_start 3
cl_holds 3 file new
