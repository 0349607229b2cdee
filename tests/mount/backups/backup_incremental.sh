#!/bin/bash
# An incremental backup grows with the change, and every state of a chain comes back.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need python3

state() # the store's files, without a mount
{
	veristore-admin backup --list "$@" | grep -v '^#'
}

next() # NAME LIMIT: an incremental backup of at most LIMIT bytes, which equals a full one
{
	vs_expect 0 '' vs_admin backup --since "chain/$last" "chain/$1"
	last=$1
	[ "$(stat -c %s "chain/$1")" -le "$2" ] || fail "$1 has $(stat -c %s "chain/$1") bytes"
	vs_expect 0 'can be restored' veristore-admin backup --verify chain/*
	vs_expect 0 '' vs_admin backup --force whole
	diff <(state whole) <(state "chain/$1") || fail "$1 lists other files than a full backup"
}

cd "$T" || exit 1
mkdir chain
vs_mount segment=4M,durability=fsync
python3 - "$MNT" <<'P' || fail "cannot write the files"
import os, sys
os.chdir(sys.argv[1])
for d in range(6):
    os.mkdir(f"d{d}")
    for f in range(500):
        with open(f"d{d}/f{f}", "wb") as out:
            out.write(os.urandom(1000 if d else 9000))
P
vs_expect 0 '' vs_admin backup chain/full
last=full

cp chain/full before
vs_expect 3 'add --force' vs_admin backup chain/full
ln -s nowhere dangling
vs_expect 3 'add --force' vs_admin backup dangling
cmp before chain/full || fail "a backup was overwritten"

next idle 10000
echo more >>"$MNT/d3/f250"
next append 90000
rm "$MNT"/d0/f{1,2,3}00
next remove 250000
vs_remount segment=4M
cp --reflink=auto "$MNT/d0/f7" "$MNT/d0/copy"
next restart 250000
rm -r "$MNT/d2" "$MNT"/d0/f[1-4]??
head -c 100K /dev/urandom >"$MNT/d5/new"
next many 450000

vs_expect 0 '' veristore-admin restore chain/* restored
mkdir mnt2
DATA=$T/restored MNT=$T/mnt2 vs_mount
diff -r "$MNT" mnt2 || fail "the restored files differ"
DATA=$T/restored MNT=$T/mnt2 vs_unmount
vs_expect 0 clean veristore-admin fsck restored

# Without the backups that it builds on, an incremental one cannot be listed.
mv chain/many .
vs_expect 3 'builds on' veristore-admin backup --list many
vs_expect 0 d5/new veristore-admin backup --list many chain/*
