#!/bin/bash
# A new lock file keeps its name, and so has one holder, when the mount that created it dies.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_client.sh
. "$SRC/tests/mount/lib_client.sh"

cl_form 1
client_start a 1
python3 - "$T" <<'END' &
import fcntl, os, sys, time
os.chdir(sys.argv[1])
for name, flags in ("read", os.O_RDONLY), ("write", os.O_WRONLY | os.O_TRUNC), ("unused", os.O_WRONLY):
    fcntl.flock(os.open("a/" + name, os.O_CREAT | flags), fcntl.LOCK_SH)
os.mkdir("ready")
time.sleep(600)
END
creator=$!
vs_wait 60 test -e "$T/ready" || fail "the creator does not start"
exec 7<"$T/m1/read" 8<"$T/m1/write"
vs_expect 0 '' flock -s 8
vs_expect 0 evicted cl_admin 1 client evict "$(client_field a session)"
vs_wait 60 test ! -e "$T/m1/unused" || fail "a pending file outlasts its session"
kill "$creator"
wait "$creator"
vs_expect 0 '' flock -w 60 7
vs_expect 0 '' flock -w 60 8
for name in read write; do
	vs_expect 1 '' flock -n "$T/m1/$name" true
done
exec 7<&- 8<&-
