#!/bin/bash
# Damage on several nodes at once costs only the bytes that no node has.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

damage() # MARKER PATH...: every occurrence
{
	local file at
	grep -raboH "$@" >"$T/places" || fail "no $*"
	while IFS=: read -r file at _; do
		printf X | dd of="$file" bs=1 seek="$at" conv=notrunc,fsync status=none
	done <"$T/places"
}

store() # NAME MARKER...: one chunk, with each marker in a block of its own
{
	local marker
	for marker in "${@:2}"; do
		head -c 9000 /dev/urandom && echo "$marker"
	done >"$T/$1"
	cp "$T/$1" "$T/m1/" || fail "cannot write"
}

stop_all()
{
	cl_same 1 2 3
	cl_stop 1 2 3
	truncate -s 0 "$T"/d?/veristore.log
}

start_all()
{
	cl_start 1 &
	cl_start 2 &
	cl_start 3
	wait
	cl_leader >/dev/null
}

expect_file() # NAME ID...
{
	local id
	for id in "${@:2}"; do
		vs_wait 120 cmp -s "$T/$1" "$T/m$id/$1" 2>/dev/null || fail "node $id has lost $1"
	done
}

need getfattr setfattr
cl_form 3
store blocks block-1 block-2 block-3
store dead dead-marker
store single single-marker
store whole whole-marker
store scattered scattered-{1,2,3}
touch "$T/m1/tagged" && setfattr -n user.note -v note-marker "$T/m1/tagged" || fail "cannot set an attribute"
# The first of these names share a leaf with the places of the chunks above.
(cd "$T/m1" && touch name-{100..599}-"$(printf 'x%.0s' {1..200})") || fail "cannot write"

# Node 2 asks first, but can be rebuilt only after node 1, which cannot open its store.
stop_all
cl_damage 1 super
damage name-350-x "$T/d2/tree"
cl_start 2 &
cl_start 3
wait
vs_expect 3 DAMAGED cl_admin 2 scrub
cl_logged 2 'it will be rebuilt'
vs_wait 60 eval "cl_admin 3 health | grep -q 'node 2 has damaged'" || fail "the damage is not reported"
cl_start 1
cl_logged 2 'rebuilding this node'
vs_wait 120 cl_admin 3 health >/dev/null || fail "the nodes do not heal"

# Every block of one file has two good copies, and another file has none.
stop_all
for id in 1 2 3; do
	damage block-$id "$T/d$id/log"
	damage dead-marker "$T/d$id/log"
done
start_all
expect_file blocks 1 2 3
cl_logged 1 'VS2006 damaged file data was found'

# Only node 1 has one file, but its tree does not know where.  The dead file is no obstacle.
stop_all
damage single-marker "$T"/d[23]/log
damage name-100-x "$T/d1/tree"
start_all
cl_admin 1 scrub >"$T/out" 2>&1
cl_logged 1 'rebuilding this node'
expect_file single 1 2 3
vs_wait 120 eval "cl_admin 1 status | grep -q 'node 2 has damaged data'" || fail "no damage is reported"
! grep -q 'rebuilding this node' "$T"/d[23]/veristore.log || fail "a rebuild that cures nothing"

# Each node has lost other names, and node 1 also places of data and an attribute.  The manual's
# merge brings all of them back.  The nodes keep running: one that missed the last entries of a stop
# might need a snapshot, which none of them could send.
vs_wait 120 eval "! cl_admin 2 status | grep -qE 'rebuil|unreachable'" || fail "node 1 stays behind"
cl_same 1 2 3
for id in 1 2 3; do
	damage "name-$((id * 125 + 100))-x" "$T/d$id/tree"
done
vs_expect 3 DAMAGED cl_admin 1 scrub
vs_wait 60 eval "cl_admin 1 health --json | grep -q metadata-damaged" || fail "$(cl_admin 1 health)"
cl_stop 1 2 3
damage name-100-x "$T/d1/tree"
damage note-marker "$T/d1/tree"
for id in 1 2 3; do
	damage "scattered-$id" "$T/d$id/log"
done
command=$(sed -n 's/^    \(veristore-admin repair .*\)/\1/p' "$SRC/docs/cluster.md")
[ -n "$command" ] || fail "the manual has no command"
command=${command//\/rescue\/node/$T/d}
# shellcheck disable=SC2086
vs_expect 3 'had the latest state' ${command/\/srv\/new/$T/d11}
cl_launch 11 "node=11,cluster=11@$(cl_addr 11)"
expect_file whole 11
expect_file scattered 11
vs_expect 0 note-marker getfattr --absolute-names -n user.note "$T/m11/tagged"
[ "$(compgen -G "$T/m11/name-*" | wc -l)" = 500 ] || fail "names are missing after the merge"
cl_stop 11

# A majority has lost its superblocks, and the survivor lacks a write.
rm -r "$T"/d[123]
cl_form 3
store early early-marker
expect_file early 3
cl_stop 3
store late late-marker
expect_file late 2
for id in 1 2; do
	vs_expect 0 '' cl_admin "$id" --timeout 100 snapshot
done
cl_stop 1 2
cl_damage 1 super
cl_damage 2 super
cl_start 3
cl_refused 1 "node=1,cluster=$CL_MEMBERS,timeout=2" force-new-cluster
cl_stop 3
vs_expect 3 'different clusters' veristore-admin repair "$T/d3" "$T/d11" "$T/d21"
vs_expect 3 'no superblock is valid' veristore-admin repair "$T"/d{3,1,2} "$T/d21"
cl_launch 21 "node=21,cluster=21@$(cl_addr 21)"
expect_file early 21
expect_file late 21
