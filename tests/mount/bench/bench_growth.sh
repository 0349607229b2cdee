#!/bin/bash
# veristore-bench growth measures every step and leaves nothing behind.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"

mkdir "$T/work"
vs_expect 0 '100 snapshots' veristore-bench growth -q -n 1 --files 100 --only segments,snapshots "$T/work"
for row in create 'restart after kill -9' gc scrub fsck rebuild remove; do
	grep -qE "^$row, peak memory +MiB +[1-9][0-9.]* +[1-9]" "$T/out" || fail "no $row: $(cat "$T/out")"
done
[ -z "$(ls "$T/work")" ] || fail "left behind: $(ls -R "$T/work")"
