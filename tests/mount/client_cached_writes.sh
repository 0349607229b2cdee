#!/bin/bash
# V28 and V29 on a client that writes through the page cache, as on Linux 6.1.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

need python3
[ "$(id -u)" = 0 ] || skip "needs root, for file capabilities"
cl_form 1
mkdir "$T/c"
[ -f "$VS_BIN/old_kernel.so" ] || fail "old_kernel.so was not built"
vs_mount_client "veristore://$(cl_addr 1)" "$T/c" commit=1h env LD_PRELOAD="$VS_BIN/old_kernel.so"
for case in read_ahead_erases_no_write a_stat_erases_no_write a_write_of_zeros_after_a_truncation_succeeds \
	dropping_many_pages_erases_no_write read_ahead_removes_no_capability \
	a_truncation_beside_several_readers_adds_no_zeros a_file_that_shrinks_and_grows_shows_no_zeros; do
	python3 "$SRC/tests/mount/client_sharing.py" "$T/c" "$T/m1" 0 $case || fail $case
done
