#!/bin/bash
# An eviction loses what one process has written.  The others must not go on without it.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

size()
{
	python3 -c 'import os, sys; print(os.lseek(os.open(sys.argv[1], os.O_RDWR), 0, os.SEEK_END))' "$T/a/table"
}

cl_form 1
client_start a 1 commit=3600,supervise
client_field a supervisor_pid >"$T/a.pid"
daemon=$(client_field a pid) session=$(client_field a session)
printf old | tee "$T"/a/{table,log,report,told} >/dev/null
python3 -c '
import os, signal, sys
table, told = (os.open(sys.argv[1] + name, os.O_RDWR) for name in ("/table", "/told"))
logs = [os.open(sys.argv[1] + name, os.O_WRONLY | os.O_APPEND) for name in ("/log", "/report")]
for fd in (logs + [told]) * 2:  # a first append commits at once, and the next waits to become the owner
    os.write(fd, b"new")
os.pwrite(table, b"new", 3)
for fd in logs + [told]:
    os.write(fd, b"new")
os.kill(int(sys.argv[3]), signal.SIGSTOP)  # or it would commit after an idle second
signal.signal(signal.SIGTERM, lambda *_: os.close(told))
os.mkdir(sys.argv[2])
signal.pause()' "$T/a" "$T/written" "$daemon" &
writer=$!
vs_wait 30 test -d "$T/written" || fail "the writer does not write"
vs_expect 0 evicted cl_admin 1 client evict "$session"
kill -CONT "$daemon"
vs_wait 30 client_is a sessions_lost 1 || fail "the client does not notice its eviction"
vs_expect 1 'Input/output error' size
kill $writer
! wait $writer || fail "the close has succeeded"
vs_wait 30 grep -q "VS2012 .* inode $(stat -c %i "$T/a/log") " "$T/a.err" || fail "the loss is not logged"
# The daemon cannot tell that close from the one at an exit, whose error nobody gets.
vs_expect 1 'Input/output error' sync "$T/a/told"
vs_expect 0 '' sync "$T/a/told"
vs_expect 0 restarted client_admin a restart
vs_expect 1 'Input/output error' size
vs_expect 1 'Input/output error' sync "$T/a/table"
vs_expect 0 '' sync "$T/a/table"
vs_expect 0 3 size
vs_expect 1 'Input/output error' sync "$T/a/log"
vs_expect 1 'Input/output error' mv "$T/a/report" "$T/a/published"
