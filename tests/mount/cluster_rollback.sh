#!/bin/bash
# A running member does not follow a majority that was put back from copies, because the kernel's
# inode numbers would name other files.
# test-suite: long
# test-schedule: slow
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_release.sh"

# Leaves node 3 paused in the first history.  Nodes 1 and 2 run under COMMAND.
fork_history() # COMMAND
{
	local n
	CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3) CL_COUNT=3
	for n in 1 2; do "$1" cl_start $n segment=4M; done
	cl_leader >/dev/null
	for n in 1 2; do
		cl_stop $n
		cp -a "$T/d$n" "$T/copy$n"
	done
	for n in 1 2; do "$1" cl_start $n segment=4M; done
	cl_start 3 segment=4M,timeout=3
	echo old >"$T/m1/old" || fail "cannot write"
	cl_holds 3 old old
	cl_pause 3
	for n in 1 2; do
		cl_kill $n
		fusermount3 -uz "$T/m$n"
		find "$T/d$n" -mindepth 1 -delete
		cp -a "$T/copy$n/." "$T/d$n"
		rm -r "$T/copy$n"
		# That release skips no terms afterwards, like a disk image that nobody takes for a copy.
		as_released vs_expect 0 '' veristore-admin confirm-move "$T/d$n" --yes
	done
	for n in 1 2; do "$1" cl_start $n segment=4M; done
	echo new >"$T/m1/new" || fail "the copies cannot write"
}

as_built()
{
	"$@"
}

fork_history as_built
mkdir "$T"/m1/more{1..100} || fail "the copies cannot write"
for n in 1 2 1 2; do vs_expect 0 '' cl_admin 1 transfer-leader $n; done # to a later term than node 3's
cl_go 3
vs_wait 30 grep -qF 'has another history' "$T"/d[123]/veristore.log || fail "nobody notices"
vs_expect 1 'Input/output error' mkdir "$T/m3/stray"
timeout 20 mkdir "$T/m1/later" || fail "the majority does not go on"
for n in 1 2 3; do
	cl_kill $n
	fusermount3 -uz "$T/m$n"
	rm -r "$T/d$n"
done

# The last release does not compare histories.  Its snapshot shows no conflicting entry either.
# Only a member that is short of space drops the log that an absent one needs.
for n in 1 2; do
	mkdir "$T/d$n"
	mount -t tmpfs -o size=512M,mode=700 small "$T/d$n" 2>/dev/null || skip "no small disk can be mounted here"
done
fork_history as_released
# The leader has to stay so until both have a checkpoint, or the other one would keep its log.
head -c 300M /dev/zero >"$T/m1/big" || fail "cannot fill the log"
sleep 2 # node 3 counts as absent after a second
vs_wait 60 cl_is_same 1 2 || fail "the copies differ"
for n in 1 2; do vs_expect 0 '' cl_admin $n snapshot; done
rm "$T/m1/big"
for n in 1 2; do vs_expect 0 '' cl_admin $n gc; done
pid=$(cl_pid 3)
cl_go 3
vs_wait 60 vs_gone "$pid" || fail "node 3 goes on, and shows: $(ls -i "$T/m3")"
cl_logged 3 'is not the store that this mount has served'
! grep -F 'has diverged' "$T/d3/veristore.log" || fail "node 3 has got the log instead of a snapshot"
fusermount3 -uz "$T/m3"
cl_start 3 segment=4M
cl_holds 3 new new
