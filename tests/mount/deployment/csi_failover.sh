#!/bin/bash
# veristore-csi with three members, while the mounter ends, a node dies with a lock, and a member is killed.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_csi.sh"

csi_cluster 3
csi_run used_volume lost_mounter dead_node dead_writer restarts
