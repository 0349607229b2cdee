#!/bin/bash
# A mount with unsaved data or queued changes waits for a majority as long at its stop as in a call.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

# The outage outlasts the timeout of a mount that has nothing to lose.
stop_and_resume() # MOUNT PID MEMBER...
{
	local n
	kill -TERM "$2"
	sleep 12
	for n in "${@:3}"; do cl_go "$n"; done
	vs_wait 120 vs_gone "$2" || fail "$1 does not stop"
}

stop_with_queue() # MOUNT PID MEMBER...
{
	local n members=()
	for n in "${@:3}"; do members+=("$(cat "$T/d$n/veristore.pid")"); done
	mkdir "$T/$1/burst"
	for n in {1..80}; do echo "$n" >"$T/$1/burst/$n"; done
	kill -STOP "${members[@]}"
	stop_and_resume "$@"
	vs_expect 0 80 sh -c "cat '$T'/m2/burst/* | wc -l"
}

stop_in_outage() # MOUNT PID MEMBER...
{
	local writer n
	: >"$T/$1/log"
	python3 - "$T/$1/log" "$T/$1.written" <<'END' &
import os, signal, sys
os.write(os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND), b"unsaved\n")
os.mkdir(sys.argv[2])
signal.pause()
END
	writer=$!
	vs_wait 60 test -d "$T/$1.written" || fail "nothing is written"
	for n in "${@:3}"; do cl_pause "$n"; done
	stop_and_resume "$@"
	kill $writer
	vs_expect 0 unsaved cat "$T/m2/log"
}

cl_form 3 timeout=40,commit=1h
client_start c 1 timeout=40,commit=1h
stop_in_outage c "$(client_field c pid)" 1 2 3
client_start q 1 timeout=40,commit=1h,durability=fsync
stop_with_queue q "$(client_field q pid)" 1 2 3
stop_in_outage m1 "$(cat "$T/d1/veristore.pid")" 2 3
