#!/bin/bash
# The limits and borders of volumes through a client, whose member has no mount.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_volume.sh"
need jq python3
VS_CLIENT=1

vs_mount
[ ! -e "$MNT/a" ] || fail "there is a volume already"
vs_expect 0 '' vs_admin volume create a --size 8M --files 20
vs_expect 0 '' vs_admin volume create b --size 16M
volume_check_limits
volume_check_borders
vs_unmount
vs_expect 0 '' veristore-admin fsck "$DATA"
