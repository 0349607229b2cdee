#!/bin/bash
# The calls of veristore-csi, and the end of its processes, against a cluster of one.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_csi.sh"

vs_expect 2 '--state is required' veristore-csi mounter
vs_expect 2 'does not apply' veristore-csi probe --socket "$T/none" --state "$T"
vs_expect 1 'no answer' veristore-csi probe --socket "$T/none"
vs_expect 1 "$T/none" veristore-csi mounter --state "$T/state" --identity "$T/none"

csi_cluster 1
csi_run protocol slow_calls volumes publishing snapshots restarts hung_container two_drivers one_node claims snapshot_limit
