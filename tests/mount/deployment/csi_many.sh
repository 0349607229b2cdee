#!/bin/bash
# veristore-csi with 100 volumes on one node, and the memory of an idle mount.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_csi.sh"

csi_cluster 3
csi_run many_volumes
