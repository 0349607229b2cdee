#!/bin/bash
# Without a majority, a signal or an unmount ends the daemon long before timeout= is over.
# test-suite: long, ci
# test-schedule: slow
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

CL_OPTIONS+=,timeout=3600

ends() # PID TEXT
{
	vs_wait 60 vs_gone "$1" || fail "the daemon does not end $2"
}

is_unmounted()
{
	! grep -qF " $T/m$1 " /proc/self/mountinfo || fail "node $1 leaves its mount behind"
}

# strand MODE FILE CODE: a process on node 1 has FILE open and has run CODE when the majority ends.
strand()
{
	cl_holds 1 f acknowledged
	rm -f "$T/ready"
	perl -e 'open(F, $ARGV[0], $ARGV[1]) or die $!; eval $ARGV[2] or die $!;
		open(READY, ">", $ARGV[3]); sleep' "$1" "$T/m1/$2" "$3" "$T/ready" &
	user=$!
	vs_wait 60 test -e "$T/ready" || fail "cannot use $2"
	cl_kill 2
	pid=$(cl_pid 1)
}

cl_form 3
echo acknowledged | tee "$T/m1/log" >"$T/m1/f" || fail "cannot write"
mkdir "$T/m1/files"
cl_stop 3

strand '>>' log 'syswrite(F, "x")'
mkdir "$T/m1/files/waits" 2>/dev/null &
kill -TERM "$pid"
ends "$pid" "on SIGTERM"
wait $! && fail "mkdir succeeded without a majority"
is_unmounted 1
kill "$user"

# The release of a lock is still waiting when the unmount comes.
cl_start 1
cl_start 2
strand '<' log 'flock(F, 2)'
kill "$user"
vs_wait 60 fusermount3 -u "$T/m1" || fail "cannot unmount"
ends "$pid" "after an unmount"

cl_start 1
cl_stop 1
is_unmounted 1

mkdir "$T/m4"
veristore "$T/d4" "$T/m4" -f -o "$CL_OPTIONS,node=4@$(cl_addr 4),join=$(cl_addr 1)" 2>"$T/join.err" &
vs_wait 60 grep -qs 'connection refused' "$T/join.err" || fail "node 4 does not try to join"
kill -INT $!
ends $! "while it joins"

# A damaged node applies nothing any more, and waits for a verified copy.
cl_start 1
cl_start 2
cl_holds 1 f acknowledged
seq 300 | split -l 1 - "$T/m2/files/" || fail "cannot write"
cl_same 1 2
cl_stop 1
cl_start 1
cl_holds 1 f acknowledged
cl_damage 1 tree
chmod 600 "$T"/m2/files/* 2>/dev/null &
cl_logged 1 'only keeps the log'
cl_stop 1
is_unmounted 1
