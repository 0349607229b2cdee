#!/bin/bash
# No restore brings back public access that was withdrawn, however that was done.  Without
# scheduled backups, health says what a restore from the bucket lacks.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"
need curl script
cd "$T" || exit 1

PUBLIC=s3=$CL_IP:9001,s3-public

publish() # BUCKET: its listing
{
	mkdir "$MNT/$1"
	echo text >"$MNT/$1/file"
	(
		eval "$(vs_admin key create "$1" --user "$UID" --env 2>/dev/null)"
		curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
			-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -H 'x-amz-acl: public-read' -X PUT "http://$CL_IP:9001/$1?acl="
	) || fail "cannot publish $1"
}

bucket_start
vs_mount "$(bucket_tier 9000),tier-backup=0,segment=4M,$PUBLIC"
cl_await_health "$DATA" healthy
vs_expect 0 'the bucket alone cannot restore' script -qec "veristore-admin -s '$DATA' health" /dev/null </dev/null
vs_expect 0 '"note"' vs_admin health --json
[ "$(vs_admin health 2>&1)" = healthy ] || fail "the note is in the output that scripts read"

publish kept
publish removed
publish moved
vs_expect 0 '' vs_admin snapshot create public
vs_wait 60 vs_admin tier backup >out 2>&1 || fail "no backup: $(cat out)"
vs_expect 0 '' vs_admin key create another --user "$UID"
vs_expect 0 'lacks all changes since' vs_admin status
rm -r "$MNT/removed"
vs_expect 0 '' vs_admin gc
cl_await_health "$DATA" healthy
mkdir "$MNT/private"
mv "$MNT/moved" "$MNT/private/"
cl_await_health "$DATA" healthy
RESTORE=(veristore-admin restore -o "tier-endpoint=http://$CL_IP:9000")
vs_expect 0 'its S3 keys' "${RESTORE[@]}" s3://bucket/files from-bucket
! grep withdrawn out || fail "a warning for the newest backup"
first=$("${RESTORE[@]}" --list s3://bucket/files | awk 'NR == 2 {print $1}')
vs_expect 0 '' "${RESTORE[@]}" --from "$first" s3://bucket/files from-first
cp out first.out
vs_expect 0 '' vs_admin backup --snapshot public public.vsb
vs_expect 0 'it has no S3 keys' veristore-admin restore public.vsb from-snapshot
vs_expect 0 '' veristore-admin fsck from-snapshot
vs_unmount

DATA=$T/from-bucket
vs_mount "ro,$PUBLIC"
vs_expect 0 '<Key>file</Key>' curl -fsS "http://$CL_IP:9001/kept"
vs_expect 22 '' curl -fsS "http://$CL_IP:9001/removed"
vs_expect 22 '' curl -fsS "http://$CL_IP:9001/moved"
vs_unmount
grep -q withdrawn first.out || fail "no warning for an earlier backup: $(cat first.out)"

DATA=$T/from-snapshot
vs_mount "$PUBLIC"
vs_expect 0 text cat "$MNT/removed/file"
vs_expect 22 403 curl -fsS "http://$CL_IP:9001/removed"
vs_unmount

# A detached tier cannot renew the backups that it retains.
DATA=$T/tiered
vs_mount tier-backup=0
vs_expect 0 detached vs_admin tier detach
vs_expect 0 healthy vs_admin health
vs_expect 0 'were not checked' vs_admin scrub
vs_expect 0 'after a detach, tier drop-backups' vs_admin key delete another
vs_expect 3 drop-backups vs_admin health

# That also holds once the store looks like a copy.
vs_unmount
vs_expect 0 'were not checked' veristore-admin fsck "$DATA"
chmod -R go-rwx "$DATA"
vs_mount tier-backup=0,tier-grace=1
vs_wait 60 sh -c "veristore-admin -s '$DATA' health --json | grep -q tier-shared" ||
	fail "the copy is not reported: $(vs_admin health)"
vs_expect 3 'bring back access' vs_admin health
vs_expect 0 '' vs_admin tier take-over
vs_expect 0 '' vs_admin tier drop-backups
cl_await_health "$DATA" healthy
vs_unmount

# A copy cannot know that its original is gone, so its detach says what it leaves behind.
DATA=$T/from-bucket
vs_mount tier-backup=0
vs_expect 0 'delete them yourself' vs_admin tier detach
grep -qE 'backups in s3://[^ ]*[^/]/[0-9a-f]{16}/;' "$T/out" || fail "the advice covers other stores"
vs_unmount
