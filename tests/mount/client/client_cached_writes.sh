#!/bin/bash
# V28 on a client whose O_RDWR descriptors use the page cache, as on Linux 6.1.
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

need strace
[ "$(id -u)" = 0 ] || skip "needs root, for file capabilities"
[ -f "$VS_BIN/old_kernel.so" ] || fail "old_kernel.so was not built"

check() # CLIENT CASE...
{
	local case
	for case in "${@:2}"; do
		python3 "$SRC/tests/mount/client/client_sharing.py" "$T/$1" "$T/m1" "$(cat "$T/$1.pid")" "$case" || fail "$case on $1"
	done
	client_stop "$1"
}

cl_form 1
LD_PRELOAD=$VS_BIN/old_kernel.so client_start seen 1 commit=1h
check seen read_ahead_erases_no_write a_stat_erases_no_write a_write_of_zeros_after_a_truncation_succeeds \
	a_write_of_zeros_after_a_seek_succeeds a_slow_daemon_erases_no_write many_truncated_files_keep_their_writes \
	a_stat_without_the_lock_lowers_no_size dropping_many_pages_erases_no_write \
	read_ahead_removes_no_capability a_truncation_beside_several_readers_adds_no_zeros \
	a_file_that_shrinks_and_grows_shows_no_zeros a_read_without_the_lock_erases_no_write a_truncating_open_cuts_no_append \
	other_calls_commit_no_half_append

# Without this capability the daemon looks its inodes up by name, and that reply has a size too.
mkdir "$T/named"
LD_PRELOAD=$VS_BIN/old_kernel.so vs_mount_client "veristore://$(cl_addr 1)" "$T/named" commit=1h \
	cl_on_host named setpriv --bounding-set -dac_read_search
check named a_stat_without_the_lock_lowers_no_size

LD_PRELOAD=$VS_BIN/old_kernel.so client_start turns 1 commit=1h
python3 "$SRC/tests/mount/client/client_writers.py" "$T/turns" "$T/m1" || fail "writers on an old kernel"
