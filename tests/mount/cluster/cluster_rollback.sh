#!/bin/bash
# A running member does not follow a majority that was put back from copies, because the kernel's
# inode numbers would name other files.
# test-suite: long
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

# Leaves node 3 paused in the first history.
fork_history()
{
	local n
	CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3) CL_COUNT=3
	for n in 1 2; do cl_start $n segment=4M; done
	cl_leader >/dev/null
	for n in 1 2; do
		cl_stop $n
		cp -a "$T/d$n" "$T/copy$n"
	done
	for n in 1 2; do cl_start $n segment=4M; done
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
		vs_expect 0 '' veristore-admin confirm-move "$T/d$n" --yes
	done
	for n in 1 2; do cl_start $n segment=4M; done
	echo new >"$T/m1/new" || fail "the copies cannot write"
}

fork_history
mkdir "$T"/m1/more{1..100} || fail "the copies cannot write"
for n in 1 2 1 2; do vs_expect 0 '' cl_admin 1 transfer-leader $n; done # to a later term than node 3's
cl_go 3
vs_wait 30 grep -qF 'has another history' "$T"/d[123]/veristore.log || fail "nobody notices"
vs_expect 1 'Input/output error' mkdir "$T/m3/stray"
timeout 20 mkdir "$T/m1/later" || fail "the majority does not go on"
