#!/bin/bash
# What a kernel uses without a descriptor survives a failover and the changes of other mounts, but a
# name that it only caches keeps no file.  A mount after a crash ends the session that was left.
# test-suite: long, ci
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

cwd_is() # NAME
{
	[ "$(readlink "/proc/$user/cwd")" = "$T/a/$1" ]
}

objects()
{
	echo $(($(stat -f -c '%c - %d' "$T/b")))
}

objects_are() # COUNT
{
	[ "$(objects)" = "$1" ]
}

CL_NO_MOUNT=1
cl_form 3
client_start a 1 timeout=120
client_start b 2 timeout=120
mkdir "$T/a/first"
before=2 # with the root
vs_wait 60 objects_are $before || fail "$(objects) objects exist, not $before"
for name in here there missed cached; do
	echo $name >"$T/a/$name"
done
mv "$T/a/cached" "$T/a/renamed"
ln "$T/a/renamed" "$T/a/linked"

# O_PATH refers to a file as a bind mount does, without an OPEN request.
python3 - "$T" <<'END' &
import os, sys, time
os.chdir(f"{sys.argv[1]}/a/first")
for fd, name in enumerate(("here", "there", "missed"), 20):
    os.dup2(os.open(f"../{name}", os.O_PATH), fd)
open(f"{sys.argv[1]}/ready", "w").close()
time.sleep(300)
END
user=$!
vs_wait 60 test -e "$T/ready" || fail "the program does not start"

member=$(client_field a member)
client_signal a STOP
cl_stop "$member"
cl_start "$member"
mv "$T/b/first" "$T/b/second"
rm "$T/b/missed"
client_signal a CONT
vs_wait 60 cwd_is second || fail "a rename during the failover is not followed"
mv "$T/b/second" "$T/b/third"
vs_wait 60 cwd_is third || fail "a rename after the failover is not followed"

rm "$T/a/here" "$T/b/there" "$T/b/renamed" "$T/b/linked"
vs_wait 120 objects_are $((before + 3)) || fail "$(objects) objects exist, not $((before + 3))"
[ "$(cat /proc/$user/fd/2[012] | xargs)" = "here there missed" ] || fail "a file in use is gone"
kill $user
vs_wait 120 objects_are "$before" || fail "files that nobody uses are kept"

holder_start a
holder=$!
client_signal a KILL
client_await_end a
kill $holder
is_locked b a || fail "the locks did not outlast the crash"
client_start a 2 timeout=120
grep -q VS7009 "$T/a.err" || fail "the previous session was not ended"
! is_locked b a || fail "the locks of the crashed mount stay"
client_stop a
client_stop b
