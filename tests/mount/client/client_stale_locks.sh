#!/bin/bash
# V34: SQLite and LMDB trust their shared memory if they meet a lock on it.  After a mapping has
# ended without its stores, neither the holders of such locks nor those that wait for one go on.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

# A program on mount WINNER maps a file and stores.  COMMAND then makes it lose that store.
check() # WINNER COMMAND...
{
	local programs
	rm -rf "$T/stored" "$T/lost"
	head -c 4096 /dev/zero | tee "$T/m1/held" >"$T/m1/awaited"
	python3 "$SRC/tests/mount/client/client_stale_locks.py" "$T" "$1" &
	programs=$!
	vs_wait 30 test -d "$T/stored" || fail "the program on $1 does not store"
	"${@:2}"
	touch "$T/lost"
	wait $programs || fail "after ${*:2}"
}

evict()
{
	vs_expect 0 evicted cl_admin 1 client evict "$(client_field a session)"
}

terminate()
{
	kill -TERM "$(client_field a pid)"
	client_await_end a
}

cl_form 3
client_start a 1
client_start b 2
check a evict
vs_wait 30 client_is a open_files 0 || fail "the mappings stay"
check a terminate
check m3 cl_stop 3
