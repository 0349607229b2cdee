#!/bin/bash
# V28 and V29 on a client that writes through the page cache, as on Linux 6.1.
# test-suite: long, ci
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

need python3 strace
[ "$(id -u)" = 0 ] || skip "needs root, for file capabilities and a PID namespace"
cl_form 1
mkdir "$T/c"
[ -f "$VS_BIN/old_kernel.so" ] || fail "old_kernel.so was not built"
vs_mount_client "veristore://$(cl_addr 1)" "$T/c" commit=1h env LD_PRELOAD="$VS_BIN/old_kernel.so"
for case in read_ahead_erases_no_write a_stat_erases_no_write a_write_of_zeros_after_a_truncation_succeeds \
	a_write_of_zeros_after_a_seek_succeeds a_slow_daemon_erases_no_write many_truncated_files_keep_their_writes \
	a_stat_without_the_lock_lowers_no_size \
	a_write_from_the_new_last_page_succeeds dropping_many_pages_erases_no_write read_ahead_removes_no_capability \
	a_truncation_beside_several_readers_adds_no_zeros a_file_that_shrinks_and_grows_shows_no_zeros; do
	python3 "$SRC/tests/mount/client_sharing.py" "$T/c" "$T/m1" "$(cat "$T/c.pid")" $case || fail $case
done

# A daemon that does not see its callers does not know that lseek holds the lock, so it needs zeroing.h.
mkdir "$T/unseen"
unshare --pid --fork --kill-child env LD_PRELOAD="$VS_BIN/old_kernel.so" \
	veristore "veristore://$(cl_addr 1)" "$T/unseen" -f -o commit=1h >"$T/unseen.err" 2>&1 </dev/null &
vs_wait 120 mountpoint -q "$T/unseen" || fail "the client in a PID namespace does not start"
for case in a_stat_erases_no_write a_write_of_zeros_after_a_truncation_succeeds dropping_many_pages_erases_no_write; do
	python3 "$SRC/tests/mount/client_sharing.py" "$T/unseen" "$T/m1" 0 $case || fail "$case, unseen"
done
vs_wait 60 fusermount3 -u "$T/unseen" || fail "cannot unmount"
