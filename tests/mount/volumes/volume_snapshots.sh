#!/bin/bash
# Each volume has its own snapshots and schedule, which hold nothing of other volumes.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_volume.sh"
need jq python3

listed() # VOLUME NAME FIELD
{
	vs_admin snapshot list --volumes --json |
		jq -r ".snapshots[] | select(.volume == \"$1\" and .name == \"$2\") | .$3"
}

holds() # MIB VOLUME
{
	(($(volume_field "$2" snapshot_bytes) >> 20 == $1))
}

has_hourly() # VOLUME
{
	compgen -G "$MNT/$1/.snapshots/hourly-*" >/dev/null
}

vs_mount recovered=0
for volume in a b c; do
	vs_expect 0 '' vs_admin volume create $volume --size 32M
	mkdir "$MNT/$volume/dir"
	echo old >"$MNT/$volume/dir/note"
done
head -c 4M /dev/urandom >"$T/large"
cp "$T/large" "$MNT/a/" && cp "$T/large" "$MNT/b/"
exec 7>"$MNT/a/open"
printf unfinished >&7

vs_expect 4 "volume 'x' does not exist" vs_admin snapshot create monday --volume x
vs_expect 1 'invalid volume name' vs_admin snapshot create monday --volume ''
vs_expect 1 'needs a subcommand' vs_admin snapshot --volume a
vs_expect 0 'created snapshot a@monday' vs_admin snapshot create monday --volume a
exec 7>&-
echo new | tee "$MNT/a/dir/note" >"$MNT/b/dir/note"
vs_expect 3 'snapshot a@monday already exists' vs_admin snapshot create monday --volume a
vs_expect 0 old cat "$MNT/a/.snapshots/monday/dir/note"
vs_expect 0 unfinished cat "$MNT/a/.snapshots/monday/open"
vs_expect 1 'Read-only' touch "$MNT/a/.snapshots/monday/x"
[ "$(ls "$MNT/a/.snapshots")" = monday ] || fail "a has: $(ls "$MNT/a/.snapshots")"
[ -z "$(ls "$MNT/b/.snapshots")$(ls "$MNT/.snapshots")" ] || fail "the snapshot shows elsewhere"
vs_expect 0 '' vs_admin volume resize a --size 64M
[ "$(listed a monday size_bytes)" = $((32 << 20)) ] || fail "its size is $(listed a monday size_bytes)"

# The overwritten part of a chunk counts, and nothing of another volume does.
rm "$MNT/b/large"
dd if=/dev/urandom of="$MNT/a/large" bs=1M seek=1 count=1 conv=notrunc status=none
holds 1 a || fail "the snapshots of a hold $(volume_field a snapshot_bytes)"
[ "$(volume_field b snapshot_bytes)" = 0 ] || fail "b is pinned"
(($(listed a monday exclusive_bytes) >> 20 == 1)) || fail "exclusive: $(listed a monday exclusive_bytes)"
vs_expect 0 '' vs_admin snapshot diff monday --volume a
[ "$(tr '\n' ' ' <"$T/out")" = 'changed dir/note changed large ' ] || fail "diff: $(cat "$T/out")"

# What the store's snapshot also has is held once, and by neither alone.
vs_expect 0 '' vs_admin snapshot create monday
vs_expect 0 new cat "$MNT/.snapshots/monday/a/dir/note"
rm "$MNT/a/large"
vs_wait 30 holds 5 a || fail "the snapshots of a hold $(volume_field a snapshot_bytes)"
(($(listed a monday held_bytes) >> 20 == 4)) || fail "held: $(listed a monday held_bytes)"
vs_expect 0 '' vs_admin snapshot delete monday

vs_expect 0 '' vs_admin volume create copy --size 32M --from a@monday
cmp "$T/large" "$MNT/copy/large" || fail "the clone differs"
vs_expect 4 'snapshot list --volume b' vs_admin volume create other --size 32M --from b@monday
vs_expect 0 'would restore' vs_admin snapshot restore monday dir --volume a --dry-run
vs_expect 3 "without '.' or '..'" vs_admin snapshot restore monday ../b --volume a
vs_expect 0 '' vs_admin snapshot restore monday / --volume a
cmp "$T/large" "$MNT/a/large" || fail "the restored file differs"
vs_expect 0 new cat "$MNT/b/dir/note"

vs_expect 0 '' vs_admin snapshot schedule --volume b --none
vs_expect 0 '' vs_admin snapshot schedule --hourly 2
vs_wait 30 has_hourly c || fail "c does not inherit the schedule"
! has_hourly b || fail "b has a scheduled snapshot"
vs_expect 0 'inherited from the store' vs_admin snapshot schedule --volume b --inherit
vs_wait 30 has_hourly b || fail "b does not inherit the schedule again"
vs_expect 0 '' vs_admin snapshot schedule --hourly 0
vs_expect 0 '' vs_admin volume delete c --yes
vs_expect 3 'has snapshots that were taken by hand' vs_admin volume delete a --yes

vs_expect 0 '' vs_admin backup "$T/full"
vs_expect 0 'deleted snapshot a@monday' vs_admin snapshot delete monday --volume a
vs_expect 4 'no such snapshot' vs_admin snapshot delete monday --volume a
[ ! -e "$MNT/a/.snapshots/monday" ] || fail "a deleted snapshot is still there"
vs_expect 0 '' vs_admin volume delete a --yes
vs_unmount
vs_expect 0 '' veristore-admin fsck "$DATA"

vs_expect 0 '' veristore-admin restore "$T/full" "$T/restored"
vs_expect 0 '' veristore-admin repair "$T/restored" "$T/repaired"
DATA=$T/repaired
vs_expect 0 '' veristore-admin fsck "$DATA"
vs_mount
cmp "$T/large" "$MNT/a/.snapshots/monday/large" || fail "the backup lacks the volume's snapshot"
vs_unmount
