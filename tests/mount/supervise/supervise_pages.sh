#!/bin/bash
# On a single node, the kernel's pages and size miss no write, also after a worker's crash (V30).
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need python3 setpriv strace
[ "$(id -u)" = 0 ] || skip "needs root, whose writes keep set-id bits"

mkdir "$T/source"
DATA=$T/source.data MNT=$T/source vs_mount
vs_mount supervise,commit=1h
python3 "$SRC/tests/mount/supervise/supervise_cases.py" "$MNT" "$T/source" a_read_overtakes_a_write a_read_overtakes_a_direct_write ||
	fail "a page has missed a write"
python3 "$SRC/tests/mount/supervise/supervise_cases.py" "$MNT" "$T/source" an_append_that_crosses_an_emptying_is_whole ||
	fail "an append is misplaced"
python3 "$SRC/tests/mount/supervise/supervise_cases.py" "$MNT" "$MNT" a_writer_from_after_a_loss_is_seen a_reader_after_a_loss_gets_the_old_size \
	an_append_after_a_loss_lands_at_the_end a_resize_outlasts_a_crash an_append_after_a_failed_copy_overwrites_nothing \
	a_crash_clears_no_set_id_bit a_log_can_be_emptied_after_a_loss a_write_after_a_restart_costs_no_store a_slow_drop_loses_no_store_silently \
	a_page_that_was_read_again_keeps_its_stores a_crash_during_a_refresh_clears_no_set_id_bit \
	a_worker_without_threads_is_replaced || fail "a page has missed a write or a store"
vs_unmount

setpriv --bounding-set -dac_read_search timeout 60 veristore "$DATA" "$MNT" -o supervise,commit=1h </dev/null || fail "start failed"
rm -r "$MNT/a_reader_after_a_loss_gets_the_old_size"
python3 "$SRC/tests/mount/supervise/supervise_cases.py" "$MNT" "$MNT" a_reader_after_a_loss_gets_the_old_size ||
	fail "a daemon that cannot open file handles has left a lost size"
