#!/bin/bash
# Health reports the altered objects that a scrub has found in the bucket, and backups that a read-only mount loses.
# test-suite: long
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

alter() # FOLDER
{
	find "$BUCKET" -type f -path "*/$1/*" | while read -r file; do
		printf XXXX | dd of="$file" bs=1 seek=40 conv=notrunc,fsync status=none
	done
}

restore()
{
	rm -rf "$T/restored"
	veristore-admin restore -o "tier-endpoint=http://$CL_IP:9000" s3://bucket/files "$T/restored"
}

bucket_start
vs_mount "$(bucket_tier 9000),segment=1M,chunk=64K"
head -c 300K /dev/urandom >"$MNT/file"
vs_expect 0 '' vs_admin tier evict /
vs_expect 0 '' vs_admin tier backup

# A copied bucket has new dates, but good data.
vs_unmount
find "$BUCKET" -type f -exec touch {} +
vs_mount ''
vs_wait 60 vs_admin health >/dev/null || fail "$(vs_admin health)"

# Altered metadata is replaced once it is found.
alter metadata
vs_expect 3 'missing or altered' vs_admin scrub
vs_wait 60 vs_admin health >/dev/null || fail "$(vs_admin health)"
vs_expect 0 '' restore

# A read-only mount cannot replace backups.  A restored copy does not answer for them.
vs_unmount
mv "$BUCKET/files/backups" "$T/backups"
vs_mount ro
vs_expect 3 'metadata backups in the bucket are missing' vs_admin health
vs_expect 3 'without ro' vs_admin status
vs_expect 0 '"tier_backups": 0' vs_admin tier status --json
vs_unmount
DATA=$T/restored vs_mount ro
vs_expect 3 'is a copy' veristore-admin -s "$T/restored" health
! grep 'metadata backup' "$T/out" || fail "a copy reports its original's backups"
vs_unmount
vs_mount ''
vs_wait 60 vs_admin health >/dev/null || fail "$(vs_admin health)"

# The only copy of the data is altered under a running node.
alter packs
vs_expect 3 'damaged file: file' vs_admin scrub
vs_wait 120 eval 'vs_admin health | grep -q "packs in the tier"' || fail "$(vs_admin health)"
vs_wait 60 eval '! restore' >/dev/null 2>&1 || fail "a restore does not report the pack"
