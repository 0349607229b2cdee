#!/bin/bash
# Founding a cluster on existing files never loses them, whatever the other founders hold.
# test-suite: long
# test-schedule: slow
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

CL_COUNT=3
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)

standalone() # ID TEXT: a killed store, so that the file is in its log tail
{
	cl_launch "$1" rw
	echo "$2" >"$T/m$1/f" || fail "cannot write"
	cl_kill "$1"
}

discard() # ID...
{
	local i
	for i; do
		cl_kill "$i"
		rm -r "$T/d$i"
	done
}

# The empty founders have begun without the store, which is refused and stays usable.
standalone 1 precious
cl_start 2
cl_start 3
echo other >"$T/m2/f" || fail "cannot write"
cl_refused 1 "node=1,cluster=$CL_MEMBERS" 'the files here are unchanged'
cl_holds 3 f other
cl_launch 1 rw
cl_holds 1 f precious
cl_stop 1
discard 2 3

# Another founder holds other files.  Whichever hears of it first exits.
standalone 2 different
cl_start 2
veristore "$T/d1" "$T/m1" -f -o "$CL_OPTIONS,node=1,cluster=$CL_MEMBERS" 2>"$T/first.err" &
vs_wait 60 grep -q 'the files here are unchanged' "$T/first.err" "$T/d2/veristore.log" ||
	fail "founders with different files are not refused"
cl_kill 2
kill -KILL $! 2>/dev/null
wait
cl_launch 2 rw
cl_holds 2 f different
discard 2

# Empty founders take the files, whether they start before or after their holder.
cl_start 2
cl_start 1
cl_holds 2 f precious
cl_kill 1
cl_refused 1 '' 'belongs to a cluster'
cl_start 3
cl_holds 3 f precious
discard 1 2 3

# Empty founders that have heard of the files elect no leader without them.
CL_MEMBERS=$CL_MEMBERS+4@$(cl_addr 4)
standalone 1 awaited
cl_start 1
cl_start 2
cl_logged 2 'begins with its files'
cl_kill 1
cl_start 3
cl_logged 3 'begins with its files'
cl_start 4 timeout=5
mkdir "$T/m4/early" 2>/dev/null && fail "a cluster began without the files"
cl_start 1
cl_holds 4 f awaited
discard 1 2 3 4
CL_MEMBERS=${CL_MEMBERS%+*}

# Copies of one store found a cluster, after first starts with a wrong port and a wrong id.
standalone 1 copied
cp -a "$T/d1" "$T/d2"
cl_launch 1 "node=1,cluster=${CL_MEMBERS%3}9"
cl_stop 1
cl_launch 2 "node=3,cluster=$CL_MEMBERS"
cl_stop 2
cl_start 1
cl_start 2
echo more >>"$T/m1/f" || fail "cannot write"
cl_holds 2 f $'copied\nmore'
