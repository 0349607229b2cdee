#!/bin/bash
# Nothing is written to a spare segment that another program has removed.  If it removes the active
# one, health says so even after an older copy is back, and a backup still saves everything.
. "$(dirname "$0")/../lib.sh"
cd "$T" || exit 1
head -c 20M /dev/urandom >content

mount_new() # NAME
{
	DATA=$T/$1
	vs_mount segment=4M
	echo first >"$MNT/first"
	vs_wait 60 test -s "$DATA/log/00000003" || fail "there is no spare segment"
}

for ending in gone back; do
	mount_new $ending
	gzip "$DATA/log/00000002" || fail "cannot remove the segment"
	cp content "$MNT" || fail "cannot write"
	[ $ending = gone ] || gunzip "$DATA"/log/*.gz
	rm -f "$DATA"/log/*.gz
	vs_expect 0 healthy vs_admin health
	vs_kill
	vs_mount
	cmp content "$MNT/content" || fail "data is lost"
	vs_scrub_clean
	vs_unmount
done

mount_new active
gzip "$(grep -l first "$DATA"/log/*)"
cp content "$MNT" || fail "cannot write"
vs_expect 0 '' vs_admin snapshot
gunzip "$DATA"/log/*.gz
vs_expect 3 'after it was deleted' vs_admin health
vs_expect 0 '' vs_admin backup rescue
vs_unmount
DATA=$T/rescued
vs_expect 0 '' veristore-admin restore rescue "$DATA"
vs_mount
cmp content "$MNT/content" || fail "the backup lacks data"
vs_unmount
