#!/bin/bash
# Named snapshots on one node: reading, diff, restore, backup, schedule and errors.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_snapshot.sh
. "$SRC/tests/mount/lib_snapshot.sh"

expect_json() # FILTER ARGS...
{
	vs_expect 0 '' vs_admin "${@:2}" --json
	jq -e "$1" "$T/out" >/dev/null || fail "${*:2}: not $1: $(cat "$T/out")"
}

vs_mount segment=8M
S=$MNT/.snapshots
snap_populate "$MNT/tree"
snap_describe "$MNT/tree" >"$T/one"
vs_expect 0 'checkpoint at index' vs_admin snapshot
expect_json '.snapshots == []' snapshot list
[ ! -e "$S/one" ] || fail "a snapshot exists before it is taken"
touch -d 2020-01-01 "$MNT"
expect_json '.name == "one" and .index > 0' snapshot create one
[ "$(stat -c %.9Y "$S/one" | tr -d .)" = "$(sed -n 's/.*"created_ns": \([0-9]*\).*/\1/p' "$T/out")" ] ||
	fail "the snapshot is dated $(stat -c %y "$S/one")"
[ "$(ls -A "$MNT")" = tree ] || fail ".snapshots is listed"

echo more >>"$MNT/tree/small"
echo patch | dd of="$MNT/tree/sub/large" bs=1 seek=5000 conv=notrunc status=none
mv "$MNT/tree/sparse" "$MNT/tree/moved"
snap_describe "$MNT/tree" >"$T/two"
vs_expect 0 created vs_admin snapshot create two
expect_json '[.changes[] | .change + " " + .path] == ["added tree/moved", "changed tree/small",
	"removed tree/sparse", "changed tree/sub/deep/link", "changed tree/sub/large"]' snapshot diff one two
rm -r "$MNT/tree"
vs_expect 0 'removed tree/new' vs_admin snapshot diff two
vs_remount
[ "$(ls "$S")" = $'one\ntwo' ] || fail "wrong listing: $(ls "$S")"
snap_same "$S/one/tree" "$T/one"
snap_same "$S/two/tree" "$T/two"
expect_json 'all(.snapshots[]; .held_bytes > 3e6 and .exclusive_bytes < 1e5)' snapshot list
[ "$S/one/tree/sub/large" -ef "$S/one/tree/sub/deep/link" ] || fail "a hard link has two inodes"
[ ! "$S/one/tree/small" -ef "$S/two/tree/small" ] || fail "two snapshots share an inode"
cp -a "$S/one/tree/sub" "$MNT/copy" || fail "cannot copy out of a snapshot"
cmp "$S/one/tree/sub/large" "$MNT/copy/large" || fail "the copy differs"
rm -r "$MNT/copy"

for change in 'touch new' 'touch small' 'rm small' 'mkdir new' 'rmdir empty' 'mv small new' \
	'chmod 600 small' 'ln small new' 'ln -s small new' 'mkfifo new' 'echo >>small' \
	'truncate -s0 small' 'setfattr -n user.a small' 'setfattr -x user.short small' \
	'mkdir ../../new' 'rmdir ../../two' 'mv ../../../.snapshots ../../../new'; do
	vs_expect 1 'Read-only file system' env -C "$S/one/tree" bash -c "$change"
done

# A file whose directories are gone; then a tree over what is there, with a file of it open.
vs_expect 0 restored vs_admin snapshot restore two tree/sub/deep/link
[ "$(ls "$MNT/tree")" = sub ] || fail "more than the path was restored"
exec 3<"$MNT/tree/sub/deep/link"
vs_expect 0 restored vs_admin snapshot restore one "$MNT/tree"
cmp - "$S/two/tree/sub/large" <&3 || fail "the open file changed"
exec 3<&-
snap_same "$MNT/tree" "$T/one"
expect_json '.changes == []' snapshot diff one
touch "$MNT/later"
vs_expect 0 restored vs_admin snapshot restore two /
[ ! -e "$MNT/later" ] || fail "a later file survived the restore of the root"
snap_same "$MNT/tree" "$T/two"

for name in '' . .. a/b $'a\nb' "$(printf '%0256d' 0)"; do
	vs_expect 1 'invalid snapshot name' vs_admin snapshot create "$name"
done
vs_expect 3 'snapshot one already exists' vs_admin snapshot create one
vs_expect 0 'kept the existing snapshot one' vs_admin snapshot create one --if-absent
vs_expect 4 'no such snapshot' vs_admin snapshot delete three
vs_expect 4 'no such file' vs_admin snapshot restore one tree/moved
for path in '' . tree/..; do
	vs_expect 3 'expected a path' vs_admin snapshot restore one "$path"
done
vs_expect 1 'invalid count' vs_admin snapshot schedule --daily -1
vs_expect 3 'too many' vs_admin snapshot schedule --daily 600 --hourly 600

vs_expect 0 '' vs_admin backup "$T/all.vsb"
vs_expect 0 '' vs_admin backup --snapshot one "$T/one.vsb"
vs_expect 0 '' vs_admin backup --snapshot two --since "$T/one.vsb" "$T/two.vsb"
[ "$(stat -c %s "$T/two.vsb")" -lt 1500000 ] || fail "the incremental backup repeats data"
vs_expect 3 'both backups or neither' vs_admin backup --since "$T/one.vsb" "$T/mixed.vsb"
vs_scrub_clean

rm -r "$MNT/tree" "$MNT"/.recovered/*
vs_expect 0 deleted vs_admin snapshot delete two
[ ! -e "$S/two/tree" ] || fail "a deleted snapshot is still there"
snap_same "$S/one/tree" "$T/one"
expect_json '.snapshots[0].exclusive_bytes > 3e6' snapshot list
vs_expect 0 deleted vs_admin snapshot delete one
expect_json '. == {hourly: 0, daily: 0, weekly: 2}' snapshot schedule --weekly 2
vs_wait 60 compgen -G "$S/weekly-*" >/dev/null || fail "no scheduled snapshot"
vs_expect 0 'snapshots    1, the newest from' vs_admin status
vs_expect 0 'veristore_snapshot_schedule_failing 0' vs_admin metrics

# The object commands can make a real entry, as an older release could.
vs_expect 0 '' vs_admin bucket create .snapshots
echo real >"$S/file" || fail "a real .snapshots is hidden"
compgen -G "$S.veristore/weekly-*" >/dev/null || fail "the snapshots have no other name"
rm -r "$S"
compgen -G "$S/weekly-*" >/dev/null || fail "the snapshots do not come back"
vs_unmount
vs_expect 0 ' 0 chunks' veristore-admin fsck "$DATA"

check_backup() # PATH DESCRIPTION BACKUP...
{
	rm -rf "$DATA"
	vs_expect 0 '' veristore-admin restore "${@:3}" "$DATA"
	vs_expect 0 clean veristore-admin fsck "$DATA"
	vs_mount
	snap_same "$MNT/$1" "$T/$2"
	vs_unmount
}
check_backup .snapshots/one/tree one "$T/all.vsb"
check_backup tree one "$T/one.vsb"
check_backup tree two "$T/one.vsb" "$T/two.vsb"
