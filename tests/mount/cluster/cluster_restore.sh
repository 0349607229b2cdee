#!/bin/bash
# F41: an old copy of a data directory loses no write, and directories can still be moved.
# test-suite: long, ci
# test-schedule: slow
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

copy_in_place() # ID: the original is kept in $T/original
{
	rm -rf "$T/original"
	mv "$T/d$1" "$T/original"
	cp -a "$T/original" "$T/d$1"
	: >"$T/d$1/veristore.log"
}

# Only nodes 1 and 2 have a write, and node 2 is then put back from $T/NAME.
write_and_restore() # NAME
{
	cl_stop 3
	echo "$1" >"$T/m1/f" || fail "cannot write"
	cl_kill 1
	cl_kill 2
	rm -r "$T/d2"
	mv "$T/$1" "$T/d2"
	: >"$T/d2/veristore.log"
	cl_start 2
	cl_start 3 timeout=3
	cl_logged 2 'copied or restored'
	if cl_admin 3 kv PUT k v >"$T/out" 2>&1; then
		fail "the restored node made a majority"
	fi
	cl_start 1
	cl_holds 3 f "$1"
	cl_holds 2 f "$1"
	cl_logged 2 'votes again'
}

cl_form 3
echo old >"$T/m2/f" || fail "cannot write"
cl_pause 2
cp -a "$T/d2" "$T/copy"
cl_go 2
write_and_restore copy

# A move beside a running leader.  Only the peers can tell that the original is outdated.
cl_stop 2
copy_in_place 2
cl_start 2
cl_logged 2 'votes again'
cl_logged 2 "node 3 ($(cl_addr 3)): connected"
cl_voters 3 3
write_and_restore original

cl_stop 1 2 3
for i in 1 2 3; do
	copy_in_place $i
	cl_start $i
done
for i in 1 2 3; do cl_logged $i 'votes again'; done
cl_holds 1 f original

# With a voter missing, a move needs the operator's confirmation.
cl_stop 1 2 3
copy_in_place 2
vs_expect 0 'will vote' veristore-admin confirm-move "$T/d2" --yes
cl_start 1
cl_start 2
cl_holds 2 f original
