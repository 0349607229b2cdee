#!/bin/bash
# The commands of a script that has lost its flock leave the next holder's files alone.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

cat >"$T/job" <<'END'
echo stale >tmp && touch "$1/ready"
until [ -e "$1/go" ] || [ ! -d "$1" ]; do sleep 0.05; done
mv tmp result && echo moved
rm result && echo removed
truncate -s 0 result && echo truncated
echo own >own && echo created
END

cl_form 1
client_start a 1
losses=0
# shellcheck disable=SC2016 # the job's shell expands them
for form in 'exec 9>lock; flock 9; sh "$0/job" "$0"' 'flock lock sh "$0/job" "$0"' \
	'(flock 9; sh "$0/job" "$0") 9>lock'; do
	rm -f "$T"/{ready,go} "$T"/m1/result
	(cd "$T/a" && exec bash -c "$form" "$T") >"$T/did" 2>"$T/job.err" &
	vs_wait 60 test -e "$T/ready" || fail "$form: it does not start"
	vs_expect 0 evicted cl_admin 1 client evict "$(client_field a session)"
	losses=$((losses + 1))
	vs_wait 60 client_is a sessions_lost $losses || fail "the client does not return"
	exec 8<"$T/m1/lock"
	flock -w 60 8 && echo fresh >"$T/m1/result" || fail "$form: the lock stays"
	vs_expect 1 'Input/output error' touch "$T/a/other"
	client_holds a result fresh
	client_reports a lock-lost
	vs_expect 3 'lock on /lock' client_admin a health
	touch "$T/go"
	wait $!
	[ ! -s "$T/did" ] || fail "$form: $(cat "$T/did")"
	client_holds m1 result fresh
	touch "$T/a/other" || fail "$form: changes stay refused after the script"
	exec 8<&-
done

# A store to a mapping is refused even if it is written back after the lock's close.
python3 - "$T" 2>"$T/job.err" <<'END' &
import fcntl, mmap, os, sys, time
os.chdir(sys.argv[1])
lock = os.open("a/lock", os.O_RDONLY)
fcntl.flock(lock, fcntl.LOCK_EX)
result = mmap.mmap(os.open("a/result", os.O_RDWR), 0)
os.unlink("go")
while os.path.exists("ready"):
    time.sleep(0.05)
result[:5] = b"stale"
os.close(lock)
result.flush()
END
vs_wait 60 test ! -e "$T/go" || fail "the mapping job does not start"
vs_expect 0 evicted cl_admin 1 client evict "$(client_field a session)"
losses=$((losses + 1))
vs_wait 60 client_is a sessions_lost $losses || fail "the client does not return"
vs_expect 1 'Input/output error' touch "$T/a/other"
rm "$T/ready"
wait $!
vs_expect 0 'Input/output error' cat "$T/job.err"
client_holds m1 result fresh

# A lock file that is not committed keeps its name until its mount ends.
python3 -c 'import os, sys, time; os.open(sys.argv[1], os.O_CREAT | os.O_EXCL); time.sleep(600)' "$T/a/job.lock" &
vs_wait 60 test -e "$T/m1/job.lock" || fail "the lock file does not show"
vs_expect 0 evicted cl_admin 1 client evict "$(client_field a session)"
kill $!
wait $!
vs_wait 60 client_is a sessions_lost $((losses + 1)) || fail "the client does not return"
vs_expect 1 'Input/output error' cat "$T/m1/job.lock"
vs_expect 0 'abandoned    /job.lock' cl_admin 1 status
client_stop a
vs_wait 60 test ! -e "$T/m1/job.lock" || fail "the lock file outlasts its mount"
