#!/bin/bash
# veristore-csi with three members: a node dies with a lock, and a member is killed under a writer.
# test-suite: long
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_csi.sh"

csi_cluster 3
csi_run dead_node restarts
