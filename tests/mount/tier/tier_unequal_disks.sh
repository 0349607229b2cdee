#!/bin/bash
# Writers on a member with a large cache wait only for space that a small member will free.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"
[ "$(id -u)" = 0 ] || skip "only root can mount a small disk"

mkdir "$T/d2"
mount -t tmpfs -o size=60M none "$T/d2" || skip "cannot mount a tmpfs"
bucket_start
# A wait for space that nobody frees lasts as long as timeout=.
cl_form 2 "$(bucket_tier 9000),segment=4M,timeout=1h"
cl_pid 2 >"$T/node2.pid"
head -c 20M /dev/urandom >"$T/source"
(for n in $(seq 6); do cp "$T/source" "$T/m1/$n" || exit; done && touch "$T/written") &
vs_wait 180 test -e "$T/written" || fail "the writer stops at $(du -sm "$BUCKET")"
cmp "$T/source" "$T/m2/6" || fail "wrong content"
cl_stop 1 2
