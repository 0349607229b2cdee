# veristore-bench cluster measures every row, a killed leader included, and
# leaves nothing behind.
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"

mkdir "$T/work"
veristore-bench cluster --quick -q -n 1 --files 100 --size 4M --variants plain,veristore \
	-o segment=8M,cache=32M,dirty=32M "$T/work" >"$T/out" 2>"$T/err" ||
	fail "it failed: $(cat "$T/out" "$T/err")"
grep -q failed "$T/out" && fail "a row failed: $(cat "$T/out")"
for row in '^put 256 B, 1 client ' '^put 1 MiB, 256 clients ' '^  p99, 4 KiB, 64 clients ' \
	'^4 KiB files durable, 8 processes ' '^sequential write ' '^leader killed, ' \
	'^leader paused, '; do
	grep -q "$row" "$T/out" || fail "no row $row: $(cat "$T/out")"
done
[ -z "$(ls "$T/work")" ] || fail "left behind: $(ls -R "$T/work")"
exit 0
