#!/bin/bash
# A backup that reports success can be restored: long chains, other members, other histories.
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

write() # FILE
{
	head -c 10K /dev/urandom >"$1" || fail "cannot write $1"
}

expect_restored() # FILE EXPECTED BACKUP...
{
	rm -rf restored
	vs_expect 0 'can be restored' veristore-admin backup --verify "${@:3}"
	vs_expect 0 '' veristore-admin restore "${@:3}" restored
	vs_expect 0 clean veristore-admin fsck restored
	veristore-admin -s restored object get "$1" - | cmp - "$2" || fail "$1 is not restored"
}

patch_store() # TEXT, in place of the marker's first word
{
	local file at
	IFS=: read -r file at _ < <(grep -aboH '.... marker' "$DATA"/log/*) || fail "no marker"
	printf %s "$1" | dd of="$file" bs=1 seek="$at" conv=notrunc status=none
}

cd "$T" || exit 1
mkdir chain
vs_mount segment=4M
write "$MNT/f0"
vs_expect 0 '' vs_admin backup chain/0
for i in $(seq 70); do
	write "$MNT/f$i"
	vs_expect 0 '' vs_admin backup --since "chain/$((i - 1))" "chain/$i"
done
(ulimit -n 40 && expect_restored f33 "$MNT/f33" chain/*) || exit 1
vs_expect 3 'builds on' veristore-admin backup --verify chain/{0,2}
vs_expect 4 missing veristore-admin backup --verify chain/0 missing
vs_expect 1 'too many arguments' vs_admin backup chain/0 chain/1
head -c 300K /dev/urandom >"$MNT/large"
vs_expect 0 '' vs_admin backup --since chain/0 whole.vsb
head -c -20 whole.vsb >cut.vsb
vs_expect 3 cut.vsb veristore-admin backup --verify chain/0 cut.vsb
vs_expect 3 'damaged or incomplete' vs_admin backup --since cut.vsb refused

# A copy of the data directory has the same id, and goes its own way.
vs_unmount
cp -a "$DATA" copy
for store in copy data; do
	write "$store.file"
	vs_expect 0 '' veristore-admin -s $store object put file "$store.file"
	vs_expect 0 '' veristore-admin -s $store backup "$store.vsb"
done
# Opening a store for the backup adds entries that are not kept, so they must not count.
last=$(veristore-admin dump data | sed -n 's/.*, index [0-9]* to //p' | sort -n | tail -n1)
vs_expect 0 "as of index $last" vs_admin backup --force data.vsb
vs_expect 0 '' vs_admin object put more data.file
vs_expect 3 'does not belong to the history' vs_admin backup --since copy.vsb refused
[ ! -e refused ] || fail "a refused backup left a file"
vs_expect 0 '' vs_admin backup --since data.vsb next.vsb
vs_expect 3 'needs data' veristore-admin backup --verify copy.vsb next.vsb

# What the base left out as damaged is saved as soon as it can be read.
{ echo good marker && cat data.file; } >marked
vs_expect 0 '' vs_admin object put marked marked
vs_expect 0 '' vs_admin backup nightly
vs_expect 0 '' vs_admin object put newer data.file
patch_store evil
vs_expect 3 'nightly is kept' vs_admin backup --force nightly
expect_restored marked marked nightly
vs_expect 3 'were damaged' veristore-admin backup --verify nightly.damaged
vs_expect 3 'nightly.damaged.1' vs_admin backup --force --since nightly.damaged nightly
vs_expect 3 'were damaged' veristore-admin backup --verify nightly.damaged.1 nightly.damaged
vs_expect 3 'left out' vs_admin backup damaged.0
vs_expect 3 'left out' vs_admin backup --since damaged.0 damaged.1
vs_expect 3 'were damaged' veristore-admin backup --verify damaged.*
patch_store good
vs_expect 0 '' vs_admin backup --since damaged.1 damaged.2
vs_expect 0 '' vs_admin object put more copy.file
vs_expect 0 '' vs_admin backup --since damaged.2 damaged.3
expect_restored marked marked damaged.*
! grep -q warning <(vs_admin backup --force --since damaged.3 next.vsb 2>&1) || fail "a warning for a whole chain"
rm damaged.0 nightly*
vs_expect 0 'not all in its directory' vs_admin backup --force --since damaged.3 next.vsb

# A file with the name of the mark of an unfinished restore does not give a directory away.
mkdir -p foreign/log
echo mine | tee foreign/building >foreign/log/app.log
vs_expect 3 '' veristore-admin restore data.vsb foreign
[ -s foreign/log/app.log ] || fail "a restore deleted a foreign file"
rm -r foreign/*
echo mine | tee foreign/creating >foreign/tree
vs_expect 3 'not empty' veristore-admin restore data.vsb foreign
[ "$(cat foreign/*)" = $'mine\nmine' ] || fail "a restore overwrote a foreign file"

# Paths are longer than PATH_MAX, and than a message between the programs.
DATA=$T/deep
vs_mount segment=4M
vs_expect 0 '' vs_admin snapshot create empty
(cd "$MNT" && perl -e '$d = "d" x 255; mkdir $d and chdir $d or die $! for 1 .. 400') ||
	fail "cannot make the tree"
touch "$MNT/z"
vs_expect 0 '' vs_admin backup deep.vsb
[ "$(veristore-admin backup --list deep.vsb | grep -vc '^#')" = 401 ] || fail "--list is incomplete"
[ "$(vs_admin snapshot diff empty | tail -n2 | wc -c)" = $((400 * 256 + 18)) ] || fail "wrong diff"
[ "$(vs_admin snapshot diff empty --json | jq -c '[.changes[-2:][].path | length]')" = '[102399,1]' ] ||
	fail "wrong diff in JSON"
vs_unmount

# Any member continues the chain, but not a new cluster at the same addresses.
cl_form 3
write "$T/m1/first"
write "$T/m1/removed"
rm "$T/m1/removed"
vs_wait 60 cl_admin 1 snapshot create one >"$T/out" 2>&1 || fail "no snapshot: $(cat "$T/out")"
vs_expect 0 '' cl_admin 1 backup member.0
vs_expect 0 '' cl_admin 1 backup --snapshot one named.0
write "$T/m2/second"
vs_expect 0 '' cl_admin 2 snapshot create two
vs_expect 0 '' cl_admin 2 backup --since member.0 member.1
vs_expect 0 '' cl_admin 3 backup --snapshot two --since named.0 named.1
expect_restored first "$T/m1/first" member.*
expect_restored first "$T/m1/first" named.0
expect_restored second "$T/m1/second" named.*

# The backup of a stopped member has that member's place in the cluster's history.
cl_same 1 2 3
cl_stop 3
vs_expect 0 '' cl_admin 3 backup stopped.0
write "$T/m1/third"
vs_expect 0 '' cl_admin 1 backup --since stopped.0 stopped.1
expect_restored third "$T/m1/third" stopped.*
vs_expect 3 'later state' cl_admin 3 backup --since stopped.1 refused
cl_launch 3 ro
vs_expect 3 'later state' cl_admin 3 backup --since stopped.1 refused
cl_stop 1 2 3
rm -r "$T"/d[123]
cl_form 3
touch "$T"/m1/{1..100}
vs_expect 3 'another store than' cl_admin 1 backup --since member.0 refused
