#!/bin/bash
# An encrypted cluster stores three times what a disk holds, and all its nodes are destroyed.  The
# file system comes back from the bucket alone, and later from a backup file into another bucket.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
s3_start
DISK_MIB=${DISK_MIB:-100}
FILES=6
(umask 077 && openssl rand -hex 32 >"$T/key" && openssl rand -hex 32 >"$T/other-key")
ACCESS=tier-endpoint=$S3_URL,tier-key=$T/key
CL_OPTIONS=$(tier_options fs),tier-key=$T/key

describe() # MOUNTPOINT
{
	bash "$SRC/tests/fixtures/manifest.sh" "$1" && (cd "$1" && md5sum .snapshots/early/*)
}

same_as_before()
{
	describe "$MNT" >"$T/after" || fail "cannot read the restored files"
	diff "$T/before" "$T/after" || fail "the restored files differ"
}

objects()
{
	s3 lsf -R --files-only s3:bucket/fs | sort
}

backups_at_least() # COUNT
{
	[ "$(tier_number backups)" -ge "$1" ]
}

is_attached() # NODE
{
	cl_admin "$1" tier status | grep -q ', active'
}

is_overdue()
{
	vs_admin status --json | grep -q '"tier-backup-overdue"'
}

for node in 1 2 3 4 5; do
	small_disk "$T/d$node" "${DISK_MIB}m"
done
cl_form 3
old=$(cl_leader)
writer=$((old % 3 + 1))
m=$T/m$writer
vs_wait 120 is_attached $writer || fail "the tier is not attached"
vs_expect 4 'no metadata backup' veristore-admin restore -o "$ACCESS" s3://bucket/fs "$T/new"

step writing
yes confidential-text | head -c 3M >"$m/confidential-removed"
vs_expect 0 '' cl_admin $writer snapshot create early
vs_expect 0 'backed up' cl_admin $writer tier backup
rm "$m/confidential-removed"
mkdir "$m/confidential-dir"
for f in $(seq 200); do
	echo "confidential-inline $f" >"$m/confidential-dir/$f"
done
ln -s confidential-target "$m/link"
setfattr -n user.confidential -v confidential-value "$m/confidential-dir"
for f in $(seq $FILES); do
	stream "$f" $((3 * DISK_MIB / FILES)) |
		dd of="$m/confidential-$f" bs=1M iflag=fullblock status=none || fail "cannot write"
done
describe "$m" >"$T/before" || fail "cannot read the files"

step the next leader makes the next backup
cl_kill "$old"
vs_expect 0 'backed up' cl_admin $writer tier backup
vs_expect 0 '2 backups, the newest' cl_admin $writer tier status

step destroying every node
for node in 1 2 3; do
	[ "$node" = "$old" ] || cl_kill $node
	find "$T/d$node" -mindepth 1 -delete
done
s3 copy s3:bucket/fs "$T/stolen" || fail "cannot copy the bucket"
! grep -rla confidential "$T/stolen" || fail "the bucket shows names or contents"
! objects | grep confidential || fail "the names of objects show those of files"
rm -r "$T/stolen"

step restoring from the bucket
objects >"$T/objects"
for key in '' "tier-key=$T/other-key"; do
	vs_expect 3 'is encrypted' veristore-admin restore -o "tier-endpoint=$S3_URL,$key" \
		s3://bucket/fs "$T/new"
done
vs_expect 4 'no backup 7' veristore-admin restore -o "$ACCESS" --from 7 s3://bucket/fs "$T/new"
vs_expect 1 'with -o tier-endpoint' veristore-admin restore s3://bucket/fs "$T/new"
[ ! -e "$T/new" ] || fail "a refused restore has left a directory"
DATA=$T/d4
vs_expect 0 take-over veristore-admin restore -o "$ACCESS" s3://bucket/fs "$DATA"
vs_mount "ro,tier-key=$T/key"
[ "$(tier_number cached_bytes)" = 0 ] || fail "the restore has downloaded file data"
same_as_before
vs_unmount
objects | diff "$T/objects" - || fail "the bucket has changed"

step an older backup
vs_expect 0 TIME veristore-admin restore -o "$ACCESS" --list s3://bucket/fs
first=$(awk 'NR == 2 {print $1}' "$T/out")
vs_expect 0 "backup $first" veristore-admin restore -o "$ACCESS" --from "$first" s3://bucket/fs "$T/new"
veristore-admin -s "$T/new" --key "$T/key" object get \
	confidential-removed "$T/removed" || fail "the older backup lacks the removed file"
yes confidential-text | head -c 3M | cmp - "$T/removed" || fail "the removed file differs"

DATA=$T/new
vs_mount "tier-key=$T/key,tier-backup=0"
vs_expect 3 'which this store did not make' vs_admin tier take-over
vs_unmount

step taking over
DATA=$T/d4
vs_mount "$CL_OPTIONS,tier-backup=1"
vs_expect 3 take-over vs_admin tier backup
vs_wait 120 is_overdue || fail "no alert: $(vs_admin health)"
vs_expect 0 'veristore_tier_backup_age_seconds ' vs_admin metrics
while read -r name; do
	grep -qx "$name 1" "$T/out" || fail "the alert rule on $name would not fire"
done < <(grep -o 'veristore_tier_[a-z_]*' "$SRC/tools/packaging/helm/monitoring/veristore.rules.yml")
vs_expect 0 'taken over' vs_admin tier take-over
vs_wait 120 backups_at_least 4 || fail "no scheduled backups: $(vs_admin tier status)"
vs_wait 120 vs_admin health >/dev/null || fail "$(vs_admin health)"
vs_expect 0 '' vs_admin backup "$T/full"
stream later 12 >"$MNT/later" || fail "cannot write"
rm "$MNT/confidential-1"
vs_expect 0 '' vs_admin backup --since "$T/full" "$T/second"
vs_expect 0 evicted vs_admin tier evict /
truncate -s 5000001 "$MNT/later"
stream patch 1 | dd of="$MNT/confidential-2" conv=notrunc status=none || fail "cannot write"
vs_expect 0 '' vs_admin backup --since "$T/second" "$T/third"
describe "$MNT" >"$T/before" || fail "cannot read the files"
vs_unmount

step restoring a chain of backup files into a bucket
DATA=$T/d5
vs_expect 3 'cannot use the tier' veristore-admin restore -o "tier=s3://missing/fs,$ACCESS" "$T/full" "$DATA"
vs_expect 3 '' veristore-admin restore -o "tier=s3://bucket/second,$ACCESS" "$T/full" "$T/third" "$DATA"
s3_has_no_packs second || fail "an incomplete chain has left packs"
vs_expect 0 encrypted veristore-admin restore -o "tier=s3://bucket/second,$ACCESS" \
	"$T/third" "$T/full" "$T/second" "$DATA"
vs_mount "tier-key=$T/key"
same_as_before
vs_expect 0 'backed up' vs_admin tier backup
vs_wait 120 vs_admin health >/dev/null || fail "$(vs_admin health)"
vs_unmount
vs_expect 0 clean veristore-admin --key "$T/key" fsck "$DATA"
step passed
