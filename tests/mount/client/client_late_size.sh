#!/bin/bash
# V23 and V28 when the daemon's thread stalls before it raises the kernel's size.
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

[ -f "$VS_BIN/late_size.so" ] || fail "late_size.so was not built"

cl_form 1
LD_PRELOAD=$VS_BIN/late_size.so client_start a 1 commit=1h
python3 "$SRC/tests/mount/client/client_late_size.py" "$T/a" "$T/m1" || fail "a late size is wrong"
