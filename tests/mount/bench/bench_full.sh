#!/bin/bash
# veristore-bench full overwrites a file of 80 % of a real disk without ENOSPC (V36), and leaves nothing behind.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need mkfs.ext4
[ "$(id -u)" = 0 ] || skip "only root can mount a small disk"

mkdir "$T/work"
vs_expect 0 '80 % full' veristore-bench full -q -n 1 --size 256M "$T/work"
for row in 'random 4 KiB overwrites' 'write amplification' 'longest stall'; do
	grep -qE "^$row +[^ ]+ +[0-9][0-9.]* +[0-9]" "$T/out" || fail "no $row: $(cat "$T/out")"
done
[ -z "$(ls "$T/work")" ] || fail "left behind: $(ls -R "$T/work")"
