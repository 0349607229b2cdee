#!/bin/bash
# The last good metadata backup does not expire in favour of one that cannot be read.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

is_decided()
{
	[ ! -e "$first" ] || [ "$(find "$BUCKET/files/backups" -type f | wc -l)" -gt 2 ]
}

bucket_start
bucket_proxy 9001
vs_mount "$(bucket_tier 9001),segment=1M,chunk=64K"
vs_expect 0 '' vs_admin tier backup
first=$(find "$BUCKET/files/backups" -type f)
echo note >"$MNT/note"
touch "$T/between"
vs_expect 0 '' vs_admin tier backup
part=$(find "$BUCKET"/files/*/metadata -type f -newer "$T/between" -printf '%f\n' -quit)
[ -n "$part" ] || fail "the second backup has no part of its own"
bucket_rules 9001 "GET $part AccessDenied"
vs_remount "$(bucket_tier 9001),tier-backup-keep=1"
vs_wait 120 is_decided || fail "nothing happens"
vs_expect 0 '' veristore-admin restore -o "tier-endpoint=http://$CL_IP:9001" s3://bucket/files "$T/restored"

# A backup that the server accepts, but does not return, is none.
next=$(find "$BUCKET/files/backups" -type f -printf '%f\n' | sort | tail -n1)
for text in "${next%%-*}-$(printf %08d $((10#$(cut -d- -f2 <<<"$next") + 1)))" /metadata/; do
	bucket_rules 9001 "GET $text large"
	echo more >>"$MNT/note"
	! vs_admin tier backup >"$T/out" 2>&1 || fail "$text: an unreadable backup counts as made"
done
