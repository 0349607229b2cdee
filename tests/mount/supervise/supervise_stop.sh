#!/bin/bash
# A stop keeps all that was written, also if it comes between two workers.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

begin()
{
	dir=$1
	client_start c 1 supervise,commit=1h
	parent=$(client_field c supervisor_pid) worker=$(client_field c pid)
	mkdir "$T/c/$dir"
	printf old | tee "$T/c/$dir"/{appended,replaced} >/dev/null
	python3 -c '
import os, signal, sys
for name, how in ("appended", os.O_APPEND), ("replaced", os.O_TRUNC), ("created", os.O_CREAT):
    os.write(os.open(sys.argv[1] + name, os.O_WRONLY | how), b"new")
os.mkdir(sys.argv[2])
signal.pause()' "$T/c/$dir/" "$T/$dir" &
	writer=$!
	vs_wait 60 test -d "$T/$dir" || fail "the writer does not write"
}

ends()
{
	vs_wait 120 vs_gone "$parent" || fail "$dir: the supervisor stays"
	! grep -F " $T/c " /proc/self/mountinfo || fail "$dir: the mount stays"
	kill "$writer"
}

all_is_kept()
{
	client_holds m1 "$dir/appended" oldnew
	client_holds m1 "$dir/created" new
	client_holds m1 "$dir/replaced" old
	[ "$(cat "$T"/m1/.recovered/*/"$dir/replaced")" = new ] || fail "$dir: the unfinished version is missing"
}

stop_between_workers()
{
	kill -STOP "$parent"
	"$@" &
	vs_wait 60 vs_gone "$worker" || fail "$dir: the worker stays"
	kill -TERM "$parent"
	kill -CONT "$parent"
	ends
	wait $!
}

signal_next_worker()
{
	local next
	next=$(pgrep -P "$parent" -f supervise | grep -vx "$worker") && kill -TERM "$next"
}

cl_form 1

begin restart
stop_between_workers client_admin c restart
all_is_kept

begin crash
stop_between_workers kill -KILL "$worker"
client_holds m1 crash/appended oldnew

begin starting
cl_pause 1
kill -KILL "$worker"
vs_wait 60 signal_next_worker || fail "no worker follows"
cl_go 1
ends
client_holds m1 starting/appended oldnew

# The restart waits for the member.  Had the signal come first, the result would be the same.
begin suspending
cl_pause 1
client_admin c restart --force &
sleep 0.2
kill -TERM "$worker"
cl_go 1
ends
wait $!
all_is_kept

begin alone
cl_stop 1
stop_between_workers kill -KILL "$worker"
vs_expect 0 "unsaved data is lost" cat "$T/c.err"
