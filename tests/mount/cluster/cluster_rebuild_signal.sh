#!/bin/bash
# A handled signal does not interrupt a call that waits for a member's new store.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need python3

is_paused()
{
	grep -qF 'rebuilding this node' "$T/d3/veristore.log"
}

cl_form 3 lease=0
head -c 64M /dev/urandom >"$T/m1/data" || fail "cannot write"
cl_same 1 2 3
vs_expect 0 '' cl_admin 3 rebuild
until is_paused; do ((SECONDS < 120)) || fail "node 3 does not rebuild"; done
for n in 1 2; do cl_pause $n; done
python3 - "$T/m3/data" "$(cl_pid 1)" "$(cl_pid 2)" <<'END' || fail "stat has failed"
import ctypes, os, signal, sys, threading
signal.signal(signal.SIGALRM, lambda *_: None)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])
threading.Timer(4, lambda: [os.kill(int(pid), signal.SIGCONT) for pid in sys.argv[2:]]).start()
signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGALRM])
signal.setitimer(signal.ITIMER_REAL, 0.2)
if ctypes.CDLL(None, use_errno=True).stat(sys.argv[1].encode(), ctypes.create_string_buffer(512)):
    sys.exit(os.strerror(ctypes.get_errno()))
END
