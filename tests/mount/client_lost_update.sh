#!/bin/bash
# An eviction loses what one process has written.  The others must not go on without it.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

size()
{
	python3 -c 'import os, sys; print(os.lseek(os.open(sys.argv[1], os.O_RDWR), 0, os.SEEK_END))' "$T/a/table"
}

cl_form 1
client_start a 1 commit=3600,supervise
client_field a supervisor_pid >"$T/a.pid"
printf old | tee "$T"/a/{table,log,report,told} >/dev/null
python3 -c '
import os, signal, sys
os.pwrite(os.open(sys.argv[1] + "/table", os.O_RDWR), b"new", 3)
for name in "/log", "/report":
    os.write(os.open(sys.argv[1] + name, os.O_WRONLY | os.O_APPEND), b"new")
told = os.open(sys.argv[1] + "/told", os.O_RDWR)
os.write(told, b"new")
signal.signal(signal.SIGTERM, lambda *_: os.close(told))
os.mkdir(sys.argv[2])
signal.pause()' "$T/a" "$T/written" &
writer=$!
vs_wait 30 test -d "$T/written" || fail "the writer does not write"
vs_expect 0 evicted cl_admin 1 client evict "$(client_field a session)"
vs_wait 30 client_is a sessions_lost 1 || fail "the client does not notice its eviction"
vs_expect 1 'Input/output error' size
kill $writer
! wait $writer || fail "the close has succeeded"
vs_wait 30 grep -q "VS2012 .* inode $(stat -c %i "$T/a/log") " "$T/a.err" || fail "the loss is not logged"
vs_expect 0 '' sync "$T/a/told"
vs_expect 0 restarted client_admin a restart
vs_expect 1 'Input/output error' size
vs_expect 1 'Input/output error' sync "$T/a/table"
vs_expect 0 '' sync "$T/a/table"
vs_expect 0 3 size
vs_expect 1 'Input/output error' sync "$T/a/log"
vs_expect 1 'Input/output error' mv "$T/a/report" "$T/a/published"
