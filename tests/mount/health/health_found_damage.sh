#!/bin/bash
# Damage that a read has found outlasts a restart, also of a worker, whether in data or in the tree.
. "$(dirname "$0")/../lib.sh"

damage() # TEXT
{
	local file off found=
	while IFS=: read -r file off _; do
		printf X | dd of="$file" bs=1 seek="$off" conv=notrunc status=none
		found=1
	done < <(grep -raboH "$1" "${@:2}")
	[ -n "$found" ] || fail "'$1' is not in the store"
}

vs_mount
{ head -c 500k /dev/urandom && echo 'in a chunk' && head -c 2M /dev/urandom; } >"$MNT/large"
vs_remount
vs_unmount
damage 'in a chunk' "$DATA/log"
vs_mount supervise
vs_expect 1 'Input/output error' md5sum "$MNT/large"
vs_expect 0 '' vs_admin restart
vs_expect 3 damaged vs_admin health
vs_unmount
rm "$DATA/veristore.damage"
vs_mount
vs_expect 1 'Input/output error' md5sum "$MNT/large"
vs_remount
vs_expect 3 damaged vs_admin health
vs_expect 3 'damaged file: large' vs_admin scrub
vs_expect 3 '' vs_admin backup "$T/backup"
rm "$MNT/large"
vs_wait 60 vs_admin health >/dev/null || fail "the damage outlasts its file"
vs_unmount

# A store that is restored without some data knows that from its start.
DATA=$T/restored
vs_expect 3 damaged veristore-admin restore "$T/backup" "$DATA"
vs_mount
vs_expect 3 damaged vs_admin health
vs_unmount

DATA=$T/second
vs_mount
mkdir "$MNT/d"
touch "$MNT"/d/a{1..600} && echo 'in a page' >"$MNT/d/small" && touch "$MNT"/d/z{1..600} || fail "cannot write"
vs_remount
vs_unmount
damage 'in a page' "$DATA/tree"
vs_mount
vs_expect 1 'Input/output error' cat "$MNT/d/small"
vs_unmount
vs_mount
vs_expect 3 damaged vs_admin health
