#!/bin/bash
# Two clients share files, both when their daemons see the callers in /proc and when they do not.
# V16: nobody changes a file in place while another mount owns it.
# test-schedule: slow
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

unshare --pid --fork true 2>/dev/null || skip "needs root, for a PID namespace"

share() # MOUNT MOUNT [PID]
{
	mkdir -p "$T/$1/$1" || fail "cannot write"
	python3 "$SRC/tests/mount/client_sharing.py" "$T/$1/$1" "$T/$2/$1" "${@:3}" || fail "on $1 and $2"
}

cl_form 3
for n in 1 2; do
	client_start seen$n $n
	mkdir "$T/unseen$n"
	unshare --pid --fork --kill-child veristore "veristore://$(cl_addr $n)" "$T/unseen$n" -f \
		>"$T/unseen$n.err" 2>&1 </dev/null &
	vs_wait 120 mountpoint -q "$T/unseen$n" || fail "the client in a PID namespace does not start"
done
share seen1 seen2
share unseen1 unseen2
for n in 1 2; do
	vs_wait 60 fusermount3 -u "$T/unseen$n" || fail "cannot unmount"
done

# A writer that waits for a silent owner holds up no reader on its own mount.
echo old >"$T/seen1/owned"
python3 - "$T" "$(client_field seen1 pid)" <<'END' || fail "beside a silent owner"
import os, signal, sys, threading, time
owner = os.open(f"{sys.argv[1]}/seen1/owned", os.O_WRONLY | os.O_TRUNC)
os.write(owner, b"first ")
path = f"{sys.argv[1]}/seen2/owned"
appender = os.open(path, os.O_WRONLY | os.O_APPEND)
writer = threading.Thread(target=os.write, args=(appender, b"second"))
os.kill(int(sys.argv[2]), signal.SIGSTOP)
try:
    writer.start()
    time.sleep(0.5)
    assert open(path).read() in ("old\n", "first ")
finally:
    os.kill(int(sys.argv[2]), signal.SIGCONT)
writer.join()
os.close(appender)
os.close(owner)
assert open(path).read() == "first second"
END

share seen1 seen2 "$(cat "$T/d$(client_field seen1 member)/veristore.pid")"
