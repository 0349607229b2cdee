#!/bin/bash
# A damaged member rebuilds itself under its own id, but only from a verified copy.
# test-suite: long
# test-schedule: slow
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

is_healed()
{
	cl_admin "$1" scrub >"$T/scrub.err" 2>&1 && diff -r "$T/files" "$T/m$1/files" >"$T/diff.err" 2>&1
}

expect_healed()
{
	vs_wait 120 is_healed "$1" || fail "node $1 does not heal"
}

mkdir "$T/files"
seq 100000 | split -l 400 - "$T/files/"
cl_form 3
cp -r "$T/files" "$T/m1/" || fail "cannot write"

# Without a healthy majority the damaged store is kept.
cl_stop 2 3
cl_damage 3 tree
before=$(cat "$T"/d3/tree "$T"/d3/log/* | cksum)
cl_refused 3 "node=3,cluster=$CL_MEMBERS,timeout=2" 'no healthy majority'
[ "$(cat "$T"/d3/tree "$T"/d3/log/* | cksum)" = "$before" ] || fail "the store was given up"
cl_start 2
cl_start 3
expect_healed 3

# A scrub finds damage on the running leader.
leader=$(cl_leader)
cl_damage "$leader" tree
cl_admin "$leader" scrub >"$T/out" 2>&1 && fail "the scrub finds nothing"
cl_logged "$leader" 'will be rebuilt'
expect_healed "$leader"

# A node runs into damage while it applies an entry.
cl_stop 2
cl_start 2
vs_wait 60 test -d "$T/m2/files" || fail "node 2 does not serve"
cl_damage 2 tree
chmod 600 "$T"/m1/files/* || fail "cannot write"
cl_logged 2 'rebuilding th'
expect_healed 2

# With two of three damaged, both are rebuilt from the third, one after the other.
damage_name() # ID NAME: in every tree page that has it
{
	local at
	vs_expect 0 '' cl_admin "$1" snapshot
	: >"$T/d$1/veristore.log"
	grep -abo "$2" "$T/d$1/tree" | while IFS=: read -r at _; do
		printf X | dd of="$T/d$1/tree" bs=1 seek="$at" conv=notrunc,fsync status=none
	done
}

damage_two() # DIRECTORY
{
	local id
	mkdir "$T/m1/$1"
	perl -e 'symlink("x" x 200, sprintf("%s%04d", $ARGV[0], $_)) or die $! for 0 .. 399' "$T/m1/$1/$1" ||
		fail "cannot write"
	for id in 1 2; do # Afterwards the pages are not cached.
		vs_wait 60 test -L "$T/m$id/$1/${1}0399" || fail "the links do not reach node $id"
		cl_stop "$id"
		cl_start "$id"
		vs_wait 120 cl_admin "$id" health >"$T/health" || fail "$(cat "$T/health")"
	done
	damage_name 1 "${1}0100"
	damage_name 2 "${1}0300"
}

expect_both_rebuilt()
{
	cl_logged 1 'rebuilding th'
	cl_logged 2 'rebuilding th'
	expect_healed 1
	expect_healed 2
	vs_wait 120 cl_admin 3 health >"$T/health" || fail "$(cat "$T/health")"
}

# The runbook's advice for replica-damaged.
damage_two scrubbed
vs_expect 3 DAMAGED cl_admin 3 --timeout 100 scrub
expect_both_rebuilt

# Neither can apply entries any more, but the third needs their logs for a majority.
damage_two deleted
rm "$T/m3/deleted/deleted0100" "$T/m3/deleted/deleted0300" || fail "cannot delete"
expect_both_rebuilt
