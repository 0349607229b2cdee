#!/bin/bash
# Stores and backups written by earlier releases (tests/fixtures/make.sh) open with all their
# contents, accept changes and survive a crash.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

[ "$(id -u)" = 0 ] || skip "the fixtures hold files of several users: needs root"
vs_unshare --net # the members' addresses are part of the fixture

manifest()
{
	bash "$SRC/tests/fixtures/manifest.sh" "$1"
}

expect_contents() # MOUNTPOINT MANIFEST
{
	manifest "$1" >"$T/actual" || fail "$what: cannot read $1"
	diff -a "$T/$2.manifest" "$T/actual" >"$T/diff" || fail "$what: $(cut -c-200 "$T/diff")"
}

expect_fsck_clean()
{
	veristore-admin fsck "$1" >"$T/out" 2>&1 || fail "$what: fsck: $(cat "$T/out")"
}

change() # MOUNTPOINT
{
	{ seq 50000 >>"$1/copy" && rm -rf "$1/many-chunks" "$1/many" && echo new >"$1/pending"; } ||
		fail "$what: cannot write"
	manifest "$1" >"$T/changed.manifest" || fail "$what: cannot read after writing"
}

check_store() # DIRECTORY MANIFEST
{
	rm -f "$DATA/veristore.log" # keeps the report of a failure short
	what="${archive##*/}, $1" DATA=$T/$1
	expect_fsck_clean "$DATA"
	vs_mount recovered=0 # the recovered files of a fixture must not expire
	expect_contents "$MNT" "$2"
	change "$MNT"
	vs_admin gc >/dev/null || fail "$what: gc"
	vs_remount recovered=0
	expect_contents "$MNT" changed
	vs_unmount
	expect_fsck_clean "$DATA"
}

check_backup() # MANIFEST BACKUP...
{
	veristore-admin restore "${@:2}" "restored-${!#}" >/dev/null || fail "restore ${*:2}"
	check_store "restored-${!#}" "$1"
}

check_cluster()
{
	local id
	what="${archive##*/}, cluster" CL_MEMBERS=$(cat "$T/members") CL_OPTIONS=cache=32M
	for id in 1 2 3; do cl_start $id; done
	for id in 1 2 3; do expect_contents "$T/m$id" cluster; done
	flock -w 120 "$T/m2/added" true || fail "$what: a lock outlives its holder"
	change "$T/m3"
	expect_contents "$T/m1" changed
	for id in 1 2 3; do
		cl_kill $id
		expect_fsck_clean "$T/d$id"
	done
}

cd "$T" || exit 1
for archive in "$SRC"/tests/fixtures/*.tar.zst; do
	rm -rf clean tail d? restored-* continued
	tar -xf "$archive" || fail "cannot unpack $archive"
	check_store clean first
	check_store tail second
	grep -m1 VS2003 tail/veristore.log | grep -Eq ' [1-9][0-9]* (log )?records' ||
		fail "no log tail was replayed"
	# A backup of today continues the chain that the release began.
	vs_admin backup --since full continued 2>out || fail "backup --since: $(cat out)"
	check_backup changed full continued
	check_backup first full
	check_backup second full incremental
	check_backup member member
	check_cluster
done
