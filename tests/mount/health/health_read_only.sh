#!/bin/bash
# A read-only mount checks the bucket as a writable one does: packs, metadata, and packs that only a backup needs.
# test-suite: long
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

objects() # FOLDER
{
	find "$BUCKET" -type f -path "*/$1/*"
}

alter() # FILE...
{
	for file; do
		printf XXXX | dd of="$file" bs=1 seek=40 conv=notrunc,fsync status=none
	done
}

await_problem() # TEXT
{
	vs_wait 90 eval "vs_admin health | grep -q '$1'" || fail "not '$1': $(vs_admin health)"
}

# Start again with an intact bucket.
remount()
{
	vs_unmount
	cp -r "$T/intact/." "$BUCKET"
	"$@"
	vs_mount ro
}

scrub_finds() # PROBLEM FILE_TO_ALTER...
{
	remount alter "${@:2}"
	vs_expect 3 '' vs_admin scrub
	await_problem "$1"
}

bucket_start
vs_mount segment=1M,chunk=64K
vs_unmount
vs_mount "$(bucket_tier 9000),ro"
vs_expect 3 'tier= needs a mount without ro' vs_admin health
vs_unmount
vs_mount "$(bucket_tier 9000),tier-backup=0"
vs_unmount
vs_mount ro
vs_expect 3 'the bucket has no metadata backup' vs_admin health
vs_expect 3 'without ro' vs_admin status
vs_unmount
vs_mount ro,tier-backup=0
vs_expect 0 'the bucket alone cannot restore' vs_admin status
vs_unmount

vs_mount tier-grace=1
head -c 300K /dev/urandom >"$MNT/deleted"
vs_expect 0 '' vs_admin tier evict /
mapfile -t garbage < <(objects packs)
vs_expect 0 '' vs_admin tier backup
rm "$MNT/deleted"
vs_wait 60 eval 'vs_admin gc && vs_admin tier status --json | grep -q "\"tier_packs\": 0"' >/dev/null ||
	fail "the pack stays in use"
head -c 300K /dev/urandom >"$MNT/file"
vs_expect 0 '' vs_admin tier evict /
mapfile -t live < <(objects packs | grep -vFf <(printf '%s\n' "${garbage[@]}"))
mapfile -t metadata < <(objects metadata)
vs_unmount
cp -r "$BUCKET" "$T/intact"

vs_mount ro
vs_wait 60 vs_admin health >/dev/null || fail "$(vs_admin health)"
rm "${garbage[@]}"
await_problem 'metadata backups in the bucket'

scrub_finds 'packs in the tier' "${live[@]}"
scrub_finds 'metadata backups in the bucket' "${metadata[@]}"
scrub_finds 'metadata backups in the bucket' "${garbage[@]}"
remount rm "${garbage[@]}"
vs_expect 3 'metadata backups in the bucket' vs_admin health
remount true
vs_wait 60 vs_admin health >/dev/null || fail "$(vs_admin health)"

# A key that the newest backup does not have, and a schedule that cannot be kept.
vs_unmount
(umask 077 && printf '%064d\n' 7 >"$T/key")
vs_mount "ro,tier-key=$T/key"
vs_expect 3 'the current key alone' vs_admin health
vs_unmount
vs_mount ro,tier-backup=1
await_problem 'newest metadata backup in the bucket is'
