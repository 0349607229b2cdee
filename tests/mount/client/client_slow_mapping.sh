#!/bin/bash
# V23 and V27 when the mount that maps a file is alive, but slower than timeout=.
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

need strace
cl_form 1
client_start mapper 1 commit=1h
client_start reader 1 timeout=2
python3 "$SRC/tests/mount/client/client_sharing.py" "$T/mapper" "$T/reader" "$(client_field mapper pid)" \
	a_slow_mapping_gives_no_old_bytes || fail "old bytes beside a slow mapping"
python3 "$SRC/tests/mount/client/client_sharing.py" "$T/mapper" "$T/m1" "$(client_field mapper pid)" \
	a_fault_waits_for_the_refresh_of_other_files || fail "old bytes after a fault"
