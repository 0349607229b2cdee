#!/bin/bash
# A member's mount ends instead of following a majority that was put back from copies, because the
# kernel's inode numbers would name other files.
# test-schedule: slow
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

cl_form 3 segment=4M
for n in 1 2; do
	cl_stop $n
	cp -a "$T/d$n" "$T/copy$n"
done
for n in 1 2; do cl_start $n segment=4M; done
cl_leader >/dev/null
echo old >"$T/m1/old" || fail "cannot write"
cl_holds 3 old old

cl_pause 3
for n in 1 2; do
	cl_kill $n
	fusermount3 -uz "$T/m$n"
	rm -r "$T/d$n"
	mv "$T/copy$n" "$T/d$n"
	vs_expect 0 '' veristore-admin confirm-move "$T/d$n" --yes
done
for n in 1 2; do cl_start $n segment=4M; done
echo new >"$T/m1/new" || fail "the copies cannot write"
# Compact the log, so that node 3 gets a snapshot and sees no conflicting entry.
for _ in {1..30}; do head -c 10M /dev/zero >"$T/m1/big" || fail "cannot fill the log"; done
rm "$T/m1/big"
for n in 1 2; do
	cl_admin $n snapshot >/dev/null && cl_admin $n gc >/dev/null || fail "node $n does not compact"
done

pid=$(cl_pid 3)
cl_go 3
vs_wait 30 vs_gone "$pid" || fail "node 3 goes on, and shows: $(ls -i "$T/m3")"
cl_logged 3 'is not the store that this mount has served'
fusermount3 -uz "$T/m3"
cl_start 3 segment=4M
cl_holds 3 new new
