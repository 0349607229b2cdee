#!/bin/bash
# A start that lacks memory fails with a reason.  One that succeeds leaves a mount that answers.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need prlimit
mkdir -p "$MNT"
for mib in $(seq 16 200); do
	prlimit --data=$((mib << 20)) veristore "$DATA" "$MNT" -o cache=4M,dirty=8M,segment=1M,chunk=64K 2>"$T/err" && break
	grep -qi 'memory\|thread' "$T/err" || fail "with $mib MiB: $(cat "$T/err")"
done
[ "$mib" != 16 ] || fail "no start has lacked memory"
vs_expect 0 fuse timeout -s KILL 60 stat -f -c %T "$MNT"
