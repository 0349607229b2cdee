#!/bin/bash
# veristore-bench volumes measures every row and leaves nothing behind.
# test-suite: long
. "$(dirname "$0")/../lib.sh"

mkdir "$T/work"
vs_expect 0 'idle volumes' veristore-bench volumes -q -n 1 --files 100 "$T/work"
for row in 'create 4 KiB' remove 'write a large file' 'overwrite 4 KiB' clone 'peak memory'; do
	grep -qE "^$row +[A-Za-z/]+ +[1-9]" "$T/out" || fail "no $row: $(cat "$T/out")"
done
[ -z "$(ls "$T/work")" ] || fail "left behind: $(ls -R "$T/work")"
