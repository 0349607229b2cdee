#!/bin/bash
# A supervised member with a full disk restarts while it keeps up.  Once it is behind, the restart is
# refused with that cause, and the mount goes on (F56).
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

mkdir "$T/d3"
mount -t tmpfs -o size=128M small "$T/d3" 2>/dev/null || skip "no small disk can be mounted here"
cl_form 3 supervise,segment=4M
echo kept >"$T/m3/held"
exec 3<"$T/m3/held"
vs_expect 1 'No space left' dd if=/dev/zero of="$T/d3/other" bs=1M
cl_await_health "$T/d1" 'cannot write: its disk is full'
vs_expect 0 restarted cl_admin 3 restart

vs_expect 0 '' dd if=/dev/urandom of="$T/m1/large" bs=1M count=32 conv=fsync
cl_await_health "$T/d3" unavailable
worker=$(cl_pid 3)
vs_expect 3 'its disk is full' cl_admin 3 restart
vs_expect 3 'its disk is full' cl_admin 3 restart --force
vs_gone "$worker" && fail "the worker has ended"

rm "$T/d3/other"
cl_await_health "$T/d3" healthy
vs_expect 0 restarted cl_admin 3 restart
vs_expect 0 '' cmp "$T/m1/large" "$T/m3/large"
vs_expect 0 kept cat <&3
