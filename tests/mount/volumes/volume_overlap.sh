#!/bin/bash
# The same clone, sent to three members at once, is made once.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_volume.sh"
need jq

cl_form 3
DATA=$T/d1
vs_expect 0 '' vs_admin volume create source --size 8M
mkdir "$T/m1/source/"{1..300} || fail "cannot fill the source"

has_begun()
{
	[[ $(volume_field "$name" files) -gt 3 ]]
}

for name in staggered together; do
	for node in 1 2 3; do
		cl_admin $node volume create $name --size 8M --from source >"$T/create$node" 2>&1 &
		pids[node]=$!
		[ $name$node != staggered1 ] || vs_wait 60 has_begun || fail "the clone does not begin"
	done
	for node in 1 2 3; do
		wait "${pids[node]}" || grep -q 'is being changed by another command; try again' "$T/create$node" ||
			fail "a false reason: $(cat "$T/create$node")"
	done
	[ "$(cat "$T"/create? | grep -c '^created')" = 1 ] || fail "not created once: $(cat "$T"/create?)"
	[ $name != staggered ] || grep -q '^created' "$T/create1" || fail "a running clone was undone"
	diff -r "$T/m1/source" "$T/m2/$name" || fail "the clone differs"
	[ "$(volume_field $name files)" = 301 ] || fail "the clone has other files"
	[ -z "$(ls -A "$T/m1/source/.snapshots")" ] || fail "a clone has left a snapshot"
done
cl_stop 1 2 3
vs_expect 0 '' veristore-admin fsck "$DATA"
