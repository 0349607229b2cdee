#!/bin/bash
# V28 when the daemon's threads pause at random, with direct writes and with those of Linux 6.1.
# test-suite: long
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

[ -f "$VS_BIN/jitter.so" ] || fail "jitter.so was not built"

cl_form 1
LD_PRELOAD=$VS_BIN/jitter.so client_start direct 1 commit=1h
LD_PRELOAD=$VS_BIN/jitter.so:$VS_BIN/old_kernel.so client_start cached 1 commit=1h
for dir in {direct,cached}/{1..4}; do
	mkdir -p "$T/${dir%/*}/$dir" || fail "cannot write"
	python3 "$SRC/tests/mount/client_sharing.py" "$T/${dir%/*}/$dir" "$T/m1/$dir" 0 \
		a_file_that_shrinks_and_grows_shows_no_zeros || fail "zeros in $dir"
done
