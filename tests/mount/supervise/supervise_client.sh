#!/bin/bash
# Open files and locks on a supervised client, also when its session ends or no member answers.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

need strace
cl_form 1
client_start c 1 supervise,commit=1h
python3 "$SRC/tests/mount/supervise/supervise_cases.py" "$T/c" "$T/m1" || fail "a case failed"
python3 "$SRC/tests/mount/supervise/supervise_cases.py" "$T/c" "$T/m1" a_creator_stays_the_owner a_rename_has_one_winner \
	a_seek_finds_the_present_end lost_lock_stops_changes || fail "a change between two workers went unnoticed"
python3 "$SRC/tests/mount/supervise/supervise_cases.py" "$T/c" "$T/m1" a_waiting_fault_outlasts_many_kills \
	a_write_that_has_not_begun_is_repeated sendfile_gets_a_whole_version || fail "a kill fails a call"
client_field c supervisor_pid >"$T/c.pid"
client_stop c

# A mount that lives on in a volume keeps its locks and its admin socket beside a new one.
client_start c 1 supervise
parent=$(client_field c supervisor_pid) worker=$(client_field c pid)
mkdir "$T/volume"
mount --bind "$T/c" "$T/volume" && umount "$T/c" || fail "cannot move the mount"
flock --no-fork "$T/volume/lock" sleep 600 &
holder=$!
vs_wait 60 sh -c "! flock -n '$T/m1/lock' true" || fail "the lock is not taken"
kill -STOP "$parent"
kill -KILL "$worker"
sleep 0.2
client_start c 1 supervise
kill -CONT "$parent"
vs_expect 1 "" flock -n "$T/m1/lock" true
vs_wait 60 veristore-admin -s "$T/volume" health || fail "the volume has no admin socket"
kill $holder
wait $holder
vs_wait 60 umount "$T/volume" || fail "the volume stays busy"
client_field c supervisor_pid >"$T/c.pid"
client_stop c

# The worker dies while the commit of an append is on its way, and the member never gets it.
client_start c 1 supervise,timeout=120
worker=$(client_field c pid)
echo one >"$T/c/log"
python3 - "$T/c/log" "$(cat "$T/d1/veristore.pid")" "$T/written" <<'END' &
import os, pathlib, signal, sys, time
fd = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND)
os.write(fd, b"two\n")
os.kill(int(sys.argv[2]), signal.SIGSTOP)
while "State:\tT" not in pathlib.Path(f"/proc/{sys.argv[2]}/status").read_text():
    time.sleep(0.01)
open(sys.argv[3], "w").close()
os.close(fd)
END
writer=$!
vs_wait 60 test -e "$T/written" || fail "the append does not return"
sleep 0.2
kill -KILL "$worker"
cl_kill 1
cl_start 1
wait $writer || fail "the append fails"
[ "$(xargs <"$T/m1/log")" = "one two" ] || fail "the log has: $(cat "$T/m1/log")"
client_field c supervisor_pid >"$T/c.pid"
client_stop c

mkdir "$T/m1/dir"
echo text >"$T/m1/dir/file"
client_start c 1/dir supervise,timeout=2
mv "$T/m1/dir" "$T/m1/moved"
cl_stop 1
vs_wait 60 client_is c connected 0 || fail "the client stays connected"
vs_expect 3 "connection refused; the mount goes on" client_admin c restart
client_signal c KILL
vs_expect 1 "Input/output error" timeout 60 cat "$T/c/file"
cl_start 1
vs_wait 60 test -e "$T/c/file" || fail "the mount does not come back with its member"
client_holds c file text
client_field c supervisor_pid >"$T/c.pid"
client_stop c
cl_stop 1
vs_expect 0 "" veristore-admin fsck "$T/d1"

# The worker dies just after it has created files, and the next one connects while the members stall.
rm -r "$T/d1"
cl_form 3
client_start c 1 supervise
for round in 1 2 3; do
	mkdir "$T/c/$round"
	python3 - "$T/c/$round" "$(client_field c pid)" "$T"/d?/veristore.pid <<'END' || fail "a new file is lost"
import os, pathlib, signal, sys, time
members = [int(pathlib.Path(path).read_text()) for path in sys.argv[3:]]
fds = [os.open(f"{sys.argv[1]}/{n}", os.O_WRONLY | os.O_CREAT | os.O_APPEND) for n in range(40)]
for pid in members:
    os.kill(pid, signal.SIGSTOP)
os.kill(int(sys.argv[2]), signal.SIGKILL)
time.sleep(0.25)
for pid in members:
    os.kill(pid, signal.SIGCONT)
for fd in fds:
    os.write(fd, b"line\n")
    os.close(fd)
END
	[ "$(cat "$T/m2/$round"/* | wc -l)" = 40 ] || fail "lines are missing"
done
client_field c supervisor_pid >"$T/c.pid"
client_stop c
