#!/bin/bash
# A supervised mount of the last release is reloaded into this one, with an open file and its lock.
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_release.sh
. "$SRC/tests/mount/lib_release.sh"
need jq

mkdir "$T/bin"
cp "$RELEASE_TREE/build/release/veristore" "$T/bin/"
PATH=$T/bin:$PATH vs_mount supervise
before=$(vs_admin status --json | jq .version)
exec 7>>"$MNT/file"
flock 7
echo first >&7

cp --remove-destination "$VS_BIN/veristore" "$T/bin/"
vs_expect 0 restarted vs_admin reload
[ "$(vs_admin status --json | jq .version)" != "$before" ] || fail "release $before still runs"
echo second >&7 || fail "the open file is lost"
! flock -n "$MNT/file" true || fail "the lock is lost"
exec 7>&-
[ "$(xargs <"$MNT/file")" = 'first second' ] || fail "the file has: $(cat "$MNT/file")"
vs_unmount
