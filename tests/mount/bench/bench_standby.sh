#!/bin/bash
# veristore-bench standby measures every row, and leaves nothing behind.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"

[ "$(id -u)" = 0 ] && [ -e /dev/net/tun ] || skip "the network needs root and /dev/net/tun"
mkdir "$T/work"
vs_expect 0 'standby, 50 ms' veristore-bench standby -q -n 1 --files 100 "$T/work"
[ "$(grep -cE '^put .*puts/s +[1-9]' "$T/out") $(grep -c 'cost .* greatest lag' "$T/out")" = '3 3' ] ||
	fail "rows are missing: $(cat "$T/out")"
[ -z "$(ls "$T/work")" ] || fail "left behind: $(ls -R "$T/work")"
