#!/bin/bash
# veristore-bench everyday measures every row and column, delays the nodes' traffic,
# reports failures and leaves nothing behind.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"

for program in git rsync sqlite3; do
	command -v $program >/dev/null || skip "$program is not installed"
done
mkdir "$T/work dir" "$T/bin"

bench()
{
	veristore-bench everyday --quick -q --markdown --files 100 --size 4M \
		-o segment=8M,cache=32M,dirty=32M "$@" "$T/work dir" >"$T/bench.err" 2>&1
}

expect() # ROW CONDITION, on its first two values a and b
{
	awk -F' *[|] *' -v row="$1" "index(\$2, row) == 1 {a = \$4 + 0; b = \$5 + 0; ok = ($2); exit}
		END {exit !ok}" "$T/bench.err" || fail "row '$1': expected $2"
}

GIT_DIR=$T/users-repository bench --variants plain,veristore || fail "the benchmark failed"
for row in 'cp -a' untar find 'read a tree' 'git clone' 'git status, warm' durable stat 'ls -l' \
	'sequential write' 'large append' '4 KiB random read' '256 B append' SQLite mkdir rename unlink \
	rsync 'file server' '4 KiB create, idle, longest' '4 KiB create, mixed, median'; do
	expect "$row" 'a > 0 && b > 0'
done
[ ! -e "$T/users-repository" ] || fail "it used the caller's GIT_DIR"

bench --only list,mixed --variants leader,follower || fail "the benchmark failed on three nodes"
expect 'stat, cold' 'a > 0 && b > 0'
expect '4 KiB create, mixed, p99' 'a > 0 && b > 0'
grep -q untar "$T/bench.err" && fail "--only was ignored"

bench --only names,idle --variants client -o supervise || fail "the benchmark failed on a client"
# A mkdir is one request and one log entry, which three nodes have to hear of.
awk -F' *[|] *' '$2 == "mkdir" && $3 == "op" {ok = $4 >= 4 && $6 >= 4 && $9 >= 1 && $9 < 2 && $10 >= 1}
	END {exit !ok}' "$T/bench.err" || fail "the counts of a mkdir are wrong"
expect 'idle leader' 'a > 0'

# A durable append takes at least one round trip.  Load can only make it slower.
if unshare -n true 2>/dev/null && (: <>/dev/net/tun) 2>/dev/null; then
	bench --only append --variants leader-delay,follower-delay --delay 5 || fail "no delayed run"
	expect 'measured round trip' 'a >= 5 && b >= 5'
	expect '256 B append' 'a > 0 && a <= 200 && b > 0 && b <= 200'
	bench --only append --variants client-delay --delay 5 -o supervise || fail "no delayed run with TLS"
	expect '256 B append' 'a > 0 && a <= 100'
fi

printf '#!/bin/sh\necho no space left >&2\nexit 1\n' >"$T/bin/cp"
chmod +x "$T/bin/cp"
PATH=$T/bin:$PATH bench --only copy --variants plain && fail "a failing program went unnoticed"
grep -q "no space left" "$T/bench.err" || fail "the cause was not reported"
for option in --only --variants --delay; do
	bench $option typo && fail "$option typo was accepted"
	grep -q "'typo'" "$T/bench.err" || fail "$option: the wrong value was not named"
done
[ -z "$(ls -A "$T/work dir")" ] || fail "left behind: $(ls -R "$T/work dir")"
