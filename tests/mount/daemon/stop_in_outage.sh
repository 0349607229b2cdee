#!/bin/bash
# A mount with unsaved data waits for a majority as long at its stop as in a call.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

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
	kill -TERM "$2"
	sleep 12
	for n in "${@:3}"; do cl_go "$n"; done
	vs_wait 120 vs_gone "$2" || fail "$1 does not stop"
	kill $writer
	vs_expect 0 unsaved cat "$T/m2/log"
}

cl_form 3 timeout=40,commit=1h
client_start c 1 timeout=40,commit=1h
stop_in_outage c "$(client_field c pid)" 1 2 3
stop_in_outage m1 "$(cat "$T/d1/veristore.pid")" 2 3
