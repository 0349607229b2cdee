#!/bin/bash
# The kernel turns the failure of a later part of a write into a short count.  A program that then
# writes the rest must not append any of it twice.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

has_parts()
{
	[ "$(stat -c %s "$T/m1/log")" -gt 2000000 ]
}

# The member finds the part that was under way when it goes on.
interrupt_append()
{
	local writer status
	: >"$T/c/log"
	worker=$(client_field c pid)
	dd if="$T/source" of="$T/c/log" bs=64M oflag="$1" conv=notrunc status=none &
	writer=$!
	vs_wait 60 has_parts || fail "nothing is appended"
	cl_pause 1
	"$2"
	cl_go 1
	wait $writer
	status=$?
	vs_wait 60 sync "$T/c/log" || fail "the client does not come back"
	cmp -n "$(stat -c %s "$T/m1/log")" "$T/source" "$T/m1/log" || fail "$*: wrong bytes"
	[ $status != 0 ] || cmp "$T/source" "$T/m1/log" || fail "$*: dd reported no error"
}

crash()
{
	sleep 0.2
	kill -KILL "$worker"
}

write_has_returned()
{
	! grep -qsx 'syscw: 0' "/proc/$writer/io"
}

outage()
{
	vs_wait 120 write_has_returned || fail "the write does not time out"
}

head -c 64M /dev/urandom >"$T/source"
cl_form 1
client_start c 1 supervise,timeout=2
client_field c supervisor_pid >"$T/c.pid"
for event in ${VS_CASE:-crash outage}; do
	for flags in append,dsync append append,dsync append,dsync; do
		interrupt_append $flags "$event"
	done
done
client_stop c
cl_stop 1
