#!/bin/bash
# A pid file that cannot be written at the start is written once that is possible.
. "$(dirname "$0")/../lib.sh"

vs_mount
vs_unmount
mkdir "$DATA/veristore.pid"
timeout 120 veristore "$DATA" "$MNT" || fail "no start without a pid file"
rmdir "$DATA/veristore.pid"
vs_wait 20 test -s "$DATA/veristore.pid" || fail "no pid file"
vs_expect 0 "process $(cat "$DATA/veristore.pid")," vs_admin status
vs_unmount
