#!/bin/bash
# P8: repair, fsck, backup and restore take no shortage for damage.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_shortage.sh
. "$SRC/tests/mount/lib_shortage.sh"

fill ''
vs_kill
fusermount3 -uz "$MNT"
each_fails new admin repair work new
each_fails work admin fsck work
each_fails work admin fsck --repair work
each_fails work admin -s work backup new
each_fails work admin --key key backup --verify data.full data.more
each_fails new admin --key key restore data.full data.more new
