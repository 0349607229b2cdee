#!/bin/bash
# The log still names the cause when the daemon ends on a full disk.
. "$(dirname "$0")/../lib.sh"

mkdir "$T/disk"
mount -t tmpfs -o size=1M small "$T/disk" 2>/dev/null || skip "no small disk can be mounted here"
vs_mount "log=$T/disk/log"
vs_wait 60 grep -q VS1001 "$T/disk/log" || fail "the start is not logged"
truncate -s %4096 "$T/disk/log" # no block has room for another line
! cat /dev/zero 2>/dev/null >"$T/disk/filler" || fail "the disk does not fill"
pid=$(vs_pid)
kill -ABRT "$pid"
vs_wait 60 vs_gone "$pid" || fail "the daemon does not end"
grep -aq backtrace "$T/disk/log" || fail "the crash is not logged"
