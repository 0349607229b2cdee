#!/bin/bash
# Volumes on a single node: the commands, the limits, and the borders.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_volume.sh"
need jq python3

vs_mount
mkdir "$MNT/taken"
[ ! -e "$MNT/a" ] || fail "there is a volume already"
vs_expect 0 'created volume a' vs_admin volume create a --size 8M --files 20
vs_expect 0 '"changed": 0' vs_admin volume create a --size 8M --files 20 --json
vs_expect 3 'with other limits' vs_admin volume create a --size 9M --files 20
vs_expect 3 'of that name' vs_admin volume create taken --size 8M
vs_expect 1 'invalid volume name' vs_admin volume create a/b --size 8M
vs_expect 1 'invalid size' vs_admin volume create b --size 8X
vs_expect 1 'invalid count' vs_admin volume create b --size 8M --files 0
vs_expect 1 'missing --size' vs_admin volume create b
vs_expect 4 'does not exist' vs_admin volume resize b --size 8M
vs_expect 1 'not confirmed' vs_admin volume delete a </dev/null
vs_expect 0 '' vs_admin volume create b --size 1M
vs_expect 0 '16.0 MiB, 2000 files' vs_admin volume resize b --size 16M --files 2k
vs_expect 3 'is a volume' vs_admin bucket delete b
volume_check_limits
volume_check_borders
vs_unmount
vs_expect 0 '' vs_admin volume create offline --size 1M
vs_expect 0 '' veristore-admin fsck "$DATA"
