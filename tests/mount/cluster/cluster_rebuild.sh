#!/bin/bash
# The rebuild command gives up a store only after another node has proved that its copy is good.
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

damage() # MARKER ID...
{
	local id file at
	for id in "${@:2}"; do
		IFS=: read -r file at _ < <(grep -aboH "$1" "$T/d$id"/log/*) || fail "no $1 on node $id"
		printf XXXX | dd of="$file" bs=1 seek="$at" conv=notrunc,fsync status=none
	done
}

store() # NAME
{
	{ head -c 100K /dev/urandom && echo "marker-$1" && head -c 100K /dev/urandom; } >"$T/$1"
	cp "$T/$1" "$T/m1/" || fail "cannot write"
	cl_same 1 2 3
}

cl_form 3

# Only node 3 has a good copy.  The others take it before node 3 discards it.
store last
damage marker-last 1 2
vs_expect 0 '' cl_admin 3 rebuild
deadline=$((SECONDS + 120))
until cl_admin 3 health >"$T/out" 2>&1; do
	! grep 'no daemon\|no VeriStore' "$T/out" || fail "a running daemon is not found"
	((SECONDS < deadline)) || fail "$(cat "$T/out")"
done
sed '1,/rebuilding this node/d' "$T/d3/veristore.log" | grep -q VS3001 || fail "healthy before the rebuild"
for i in 1 2 3; do
	vs_wait 60 cmp -s "$T/last" "$T/m$i/last" || fail "node $i has lost the file"
done
vs_wait 60 cl_admin 3 health >/dev/null || fail "node 3 has not caught up"

# The same before a running node is removed.
cl_join 4
cl_voters 1 4
store removed
cl_same 1 4
damage marker-removed 1 2 3
vs_expect 0 '' cl_admin 1 member remove 4
cl_kill 4
cmp "$T/removed" "$T/m1/removed" || fail "the last good copy left with its node"

# A chunk that every node has lost is no reason to keep a store.
store lost
damage marker-lost 1 2 3
vs_expect 0 '{"ok":' cl_admin 1 rebuild --json
cl_logged 1 'takes the place'
vs_wait 60 cmp -s "$T/last" "$T/m1/last" || fail "node 1 has not caught up"

# A node remembers only so many damaged chunks, so nothing proves that it lacks all of these.
for n in $(seq 260); do
	printf 'marker-many%4000s' '' >"$T/m1/many$n" || fail "cannot write"
done
cl_same 1 2 3
for file in "$T"/d[123]/log/*; do
	perl -e 'open(my $f, "+<", $ARGV[0]) or die $!; local $/; my $all = <$f>;
		while ($all =~ /marker-many/g) { sysseek($f, pos($all), 0); syswrite($f, "X") }' "$file"
done
vs_expect 3 'last good copy' cl_admin 2 rebuild
vs_expect 3 'last good copy' cl_admin 1 member remove 2
! grep -q 'rebuilding this node' "$T/d2/veristore.log" || fail "node 2 gave up its store"
