#!/bin/bash
# Clones, snapshots, recovered files and backups keep each file in its volume.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_volume.sh"
need jq python3

same() # DIRECTORY
{
	diff -r "$T/tree" "$1" || fail "$1 differs"
}

mkdir -p "$T/tree/sub"
head -c 3M /dev/urandom >"$T/tree/sub/large"
echo small >"$T/tree/small"
ln "$T/tree/small" "$T/tree/sub/link"
vs_mount commit=1
cp -a "$T/tree" "$MNT/plain"

vs_expect 3 'too small' vs_admin volume create a --size 2M --from /plain
vs_expect 4 'no such directory' vs_admin volume create a --size 8M --from /missing
vs_expect 4 'no such volume' vs_admin volume create a --size 8M --from plain
[ -z "$(volume_field a name)" ] || fail "a failed clone has left a volume"
vs_expect 0 created vs_admin volume create a --size 8M --from /plain
vs_expect 0 kept vs_admin volume create a --size 8M --from /plain
vs_expect 3 'another source' vs_admin volume create a --size 8M
vs_expect 0 '' vs_admin volume create b --size 8M --from a
same "$MNT/b"
[ "$(volume_field b files) $(stat -c %h "$MNT/b/small")" = '4 2' ] || fail "the clone has other files"
(($(volume_field b used_bytes) > 3 << 20)) || fail "a clone is not charged in full"
[ -z "$(ls -A "$MNT/.snapshots")" ] || fail "a clone has left a snapshot"

vs_expect 0 '' vs_admin snapshot create monday
vs_expect 0 '' vs_admin volume create later --size 1M
echo changed | tee "$MNT/a/small" "$MNT/b/small" "$MNT/plain/small" >"$MNT/later/file"
vs_expect 4 'newer than the snapshot' vs_admin volume create c --size 8M --from later@monday
vs_expect 1 '1M to 1048576T' vs_admin volume create c --size 1P
vs_expect 0 '' vs_admin volume create c --size 8M --from a@monday
same "$MNT/c"
vs_expect 0 'is in a/.recovered/' vs_admin snapshot restore monday /a/sub/large
vs_expect 0 '' vs_admin snapshot restore monday /
for dir in a b c plain; do
	same "$MNT/$dir"
done
vs_expect 0 changed cat "$MNT/later/file"
vs_expect 0 changed cat "$MNT"/b/.recovered/*/small
vs_expect 0 '' vs_admin volume delete b --yes
vs_expect 3 'create that volume' vs_admin snapshot restore monday /
vs_expect 0 '' vs_admin volume create b --size 8M
vs_expect 0 '' vs_admin snapshot restore monday /b
same "$MNT/b"

# A restore needs no room for what it replaces.
vs_expect 0 '' vs_admin volume create tight --size 5M --from /plain
vs_expect 0 '' vs_admin snapshot create before --volume tight
vs_expect 0 '' vs_admin snapshot restore before / --volume tight --dry-run
vs_expect 0 '' vs_admin volume resize tight --files 6
vs_expect 0 '' vs_admin snapshot restore before / --volume tight --dry-run
vs_expect 0 '' vs_admin volume resize tight --files none
rm "$MNT/tight/sub/large"
head -c 3M /dev/urandom >"$MNT/tight/other" || fail "cannot replace the large file"
vs_expect 0 '' vs_admin snapshot restore before / --volume tight --dry-run
vs_expect 3 'above its limits' vs_admin snapshot restore before /sub --volume tight
vs_expect 0 '' vs_admin snapshot restore before / --volume tight
same "$MNT/tight"
(($(volume_field tight used_bytes) < 4 << 20)) || fail "what a restore has replaced is charged"
vs_expect 0 '' vs_admin snapshot delete before --volume tight
vs_expect 0 '' vs_admin key create stale --user 0 --volume tight
vs_expect 0 '(volume)' vs_admin key list
vs_expect 0 '' vs_admin volume delete tight --yes
vs_expect 0 'volume deleted' vs_admin key list

# A volume at its limit of files still gets what a crash has left.
vs_expect 0 '' vs_admin volume resize later --files 3
python3 -c 'import sys, time; f = open(sys.argv[1], "wb", 0); f.write(b"unfinished"); time.sleep(600)' \
	"$MNT/later/open" &
writer=$!
vs_wait 30 test -s "$MNT/later/open" || fail "the writer does not start"
vs_expect 0 '' vs_admin snapshot create saves-open-files
vs_kill
kill $writer
vs_mount
vs_expect 0 unfinished cat "$MNT"/later/.recovered/*/open

vs_expect 0 '' vs_admin backup "$T/full"
vs_expect 0 '' vs_admin backup --snapshot monday "$T/monday"
rm "$MNT/c/small"
vs_expect 0 '' veristore-admin -s "$MNT" restore "$T/full" --path /c --force
same "$MNT/c"
vs_expect 0 '' vs_admin volume delete a --yes
same "$MNT/c"
vs_unmount
vs_expect 0 '' veristore-admin fsck "$DATA"
vs_expect 0 '' veristore-admin repair "$DATA" "$T/repaired"
vs_expect 0 later veristore-admin -s "$T/repaired" volume list

for backup in full monday; do
	DATA=$T/from-$backup
	vs_expect 0 '' veristore-admin restore "$T/$backup" "$DATA"
	vs_expect 0 '' veristore-admin fsck "$DATA"
	(($(volume_field b used_bytes) > 3 << 20)) || fail "the backup $backup has lost the usage"
	vs_mount
	same "$MNT/b"
	vs_expect 0 '' vs_admin volume delete b --yes
	vs_unmount
done
