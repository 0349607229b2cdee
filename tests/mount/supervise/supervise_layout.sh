#!/bin/bash
# A mount is reloaded into a build whose handle table and in-flight table have other fields (veristore-next in the Makefile).
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
[ -x "$VS_BIN/veristore-next" ] || skip "veristore-next was not built"

runs()
{
	[ "/proc/$(client_field c pid)/exe" -ef "$VS_BIN/$1" ] || fail "$1 does not run"
}

reload_into()
{
	ln -sf "$VS_BIN/$1" "$T/bin/veristore"
	vs_expect 0 restarted client_admin c reload
	runs "$1"
	! flock -n "$T/m1/lock" true || fail "the lock is lost in $1"
}

mkdir "$T/bin"
ln -s "$VS_BIN/veristore" "$T/bin/"
cl_form 1
PATH=$T/bin:$PATH client_start c 1 supervise,commit=1h
exec 7>"$T/c/lock"
flock 7
flock "$T/c/lock" touch "$T/waited" 7>&- &
waiter=$!

# The new program builds its memory, and then cannot start.  So the old one needs the list.
ln -sf "$VS_BIN/veristore-next" "$T/bin/veristore"
vs_expect 3 "did not take over" client_admin c reload --force -o "$(client_field c options),http=$(cl_addr 1)"
runs veristore

reload_into veristore-next
worker=$(client_field c pid)
kill -KILL "$worker"
vs_wait 60 vs_gone "$worker"
vs_wait 60 client_is c worker_crashes 2 || fail "no worker follows the crash"
holder_start c 7>&-
reload_into veristore
reload_into veristore-next
is_locked m1 c || fail "the holder's locks are lost"

[ ! -e "$T/waited" ] || fail "two programs have had one lock"
exec 7>&-
wait $waiter || fail "the waiter does not get the lock"
holder_finish c
vs_expect 0 "read=ok locked=ok unsaved=ok" cat "$T/c.held"
holder_saved m1 c
client_field c supervisor_pid >"$T/c.pid"
client_stop c
