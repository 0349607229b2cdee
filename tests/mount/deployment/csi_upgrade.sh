#!/bin/bash
# A new mounter takes over the mounts under a writer; one that fails or is withdrawn leaves them to the old one.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_csi.sh"
need veristore-next

csi_cluster 1
csi_run upgrade
