#!/bin/bash
# An eviction loses what one process of a database has written.  The others must not go on without it.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

size()
{
	python3 -c 'import os, sys; print(os.lseek(os.open(sys.argv[1], os.O_RDWR), 0, os.SEEK_END))' "$T/a/table"
}

cl_form 1
client_start a 1 commit=3600
printf old >"$T/a/table"
python3 -c '
import os, signal, sys
os.pwrite(os.open(sys.argv[1], os.O_RDWR), b"new", 3)
os.mkdir(sys.argv[2])
signal.pause()' "$T/a/table" "$T/written" &
writer=$!
vs_wait 30 test -d "$T/written" || fail "the writer does not write"
vs_expect 0 evicted cl_admin 1 client evict "$(client_field a session)"
vs_wait 30 client_is a sessions_lost 1 || fail "the client does not notice its eviction"
vs_expect 1 'Input/output error' size
kill $writer
wait $writer
vs_expect 1 'Input/output error' sync "$T/a/table"
vs_expect 0 '' sync "$T/a/table"
vs_expect 0 3 size
