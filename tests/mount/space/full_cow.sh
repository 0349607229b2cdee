#!/bin/bash
# P7, F56: another program fills a disk on which an overwrite needs new space.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
need mkfs.xfs mkfs.btrfs btrfs
[ "$(id -u)" = 0 ] || skip "mounting a disk needs root"

head -c 2M /dev/urandom >"$T/kept"

new_disk() # TYPE [OPTION...]
{
	DISK=$(mktemp -d "$T/disk.XXXXXX")
	truncate -s 400M "$DISK.image"
	"mkfs.$1" -q "${@:2}" "$DISK.image" >/dev/null || fail "mkfs.$1"
	mount -o loop "$DISK.image" "$DISK" || skip "cannot mount $1"
	rm "$DISK.image"
}

fill_disk()
{
	local size
	for size in 16M 1M 64K; do
		while fallocate -l $size "$DISK/other.$((++fillers))"; do :; done
		sync -f "$DISK"
	done 2>/dev/null
	cat /dev/zero 2>/dev/null >"$DISK/other.rest"
	sync -f "$DISK"
}

writes() # MOUNT
{
	timeout 60 cp "$T/kept" "$1/new" 2>"$T/cp.err"
}

is_refused() # MOUNT
{
	! writes "$1" && grep -q 'No space left' "$T/cp.err"
}

one_node() # TYPE plain|stopped|snapshot|reflink
{
	echo "$*"
	new_disk "$1"
	DATA=$DISK/data
	vs_mount
	cp "$T/kept" "$MNT/" || fail "no first file"
	head -c 60M /dev/zero >"$MNT/old" || fail "no second file"
	case $2 in
	stopped) vs_unmount ;;
	snapshot) btrfs -q subvolume snapshot -r "$DISK" "$DISK/copy" || fail "no snapshot" ;;
	reflink) cp -a --reflink=always "$DATA" "$DISK/copy" || fail "no copy" ;;
	esac
	fill_disk
	vs_mounted || vs_mount
	vs_expect 0 '' vs_admin gc
	vs_wait 60 is_refused "$MNT" || fail "a write is not refused"
	vs_remount
	cmp "$T/kept" "$MNT/kept" || fail "no read after a restart"
	timeout 60 rm "$MNT/old" || fail "no delete"
	# What a copy shares does not become free.
	[ ! -d "$DISK/copy" ] || rm "$DISK"/other.*
	vs_wait 90 writes "$MNT" || fail "writing does not resume"
	vs_remount
	cmp "$T/kept" "$MNT/new" || fail "the last write is lost"
	vs_scrub_clean
	vs_unmount
	umount -l "$DISK"
}

fill_mount() # prints the number of files that fit
{
	local n=0
	while cp "$T/kept" "$MNT/fill$n" 2>/dev/null; do n=$((n + 1)); done
	rm -f "$MNT"/fill*
	echo $n
}

takes_files() # COUNT
{
	btrfs -q filesystem sync "$DISK"
	[ "$(fill_mount)" -ge "$1" ]
}

takes_its_size()
{
	local used
	used=$(btrfs qgroup show --sync --raw "$DISK" | awk '$1 == "0/5" {print $2}')
	# The ballast's other half has no name.
	[ "$used" -le $(($(du -sb "$DATA" | cut -f1) + $(stat -c %s "$DATA/veristore.ballast") + 2 ** 21)) ]
}

# In a shortage it keeps them until the next time, because the space might not come back.
echo "a recycled segment gives up its old extents"
new_disk btrfs
btrfs quota enable "$DISK" || fail "no quota"
DATA=$DISK/data
vs_mount segment=8M
for size in 30 11 23 17 29 13 19 27; do
	head -c ${size}M /dev/zero >"$MNT/file" || fail "cannot write"
	rm "$MNT/file"
	vs_expect 0 '' vs_admin gc
	btrfs -q filesystem sync "$DISK"
done
vs_wait 30 takes_its_size || fail "old extents are kept"
vs_unmount
umount -l "$DISK"

echo "filling and deleting costs no capacity"
new_disk btrfs
{ btrfs quota enable "$DISK" && btrfs qgroup limit 150m "$DISK"; } || fail "no quota"
DATA=$DISK/data
vs_mount segment=8M
fitted=$(fill_mount)
for _ in 1 2 3; do
	vs_wait 60 takes_files $((fitted * 3 / 4)) || fail "capacity is lost"
done
vs_unmount
umount -l "$DISK"

fillers=0
one_node btrfs plain
one_node btrfs stopped
one_node btrfs snapshot
one_node btrfs reflink
one_node xfs reflink

health_says() # TEXT
{
	vs_admin health >"$T/health" 2>&1
	grep -q "$1" "$T/health"
}

cannot_delete()
{
	cat /dev/zero 2>/dev/null >>"$DISK/other.rest"
	for _ in $(seq 20); do
		rm "$MNT/empty$((++deleted))" 2>"$T/rm.err" && sync "$MNT" || return 0
	done
	return 1
}

echo "a start with too little space for a delete"
new_disk btrfs --data dup
DATA=$DISK/data
vs_mount segment=4M
{ cp "$T/kept" "$MNT/" && touch "$MNT"/empty{1..5000}; } || fail "no files"
fill_disk
deleted=0
vs_wait 180 cannot_delete
grep -q 'No space left' "$T/rm.err" || fail "deletes are not refused: $(cat "$T/rm.err")"
vs_wait 60 health_says 'even for deleting' || fail "$(cat "$T/health")"
vs_kill
fusermount3 -uz "$MNT"
fill_disk
vs_mount
cmp "$T/kept" "$MNT/kept" || fail "no read after a restart"
rm "$DISK"/other.*
vs_wait 90 health_says '^healthy' || fail "$(cat "$T/health")"
vs_unmount
umount -l "$DISK"

echo "a member with too little space for a delete"
new_disk btrfs --data dup
DATA=$DISK/data
vs_mount "segment=4M,node=1,cluster=1@$(cl_addr 9)"
{ cp "$T/kept" "$MNT/" && touch "$MNT"/empty{1..5000}; } || fail "no files"
fill_disk
deleted=0
vs_wait 180 cannot_delete
grep -q 'No space left' "$T/rm.err" || fail "deletes are not refused: $(cat "$T/rm.err")"
cmp "$T/kept" "$MNT/kept" || fail "the member serves no read"
rm "$DISK"/other.*
vs_wait 90 health_says '^healthy' || fail "$(cat "$T/health")"
vs_unmount
umount -l "$DISK"

echo "the leader of a cluster"
new_disk btrfs
mkdir "$DISK/data"
ln -s "$DISK/data" "$T/d1"
cl_form 3 segment=4M
cl_pid 1 >"$T/node1.pid"
vs_expect 0 '' cl_admin 1 transfer-leader 1
btrfs -q subvolume snapshot -r "$DISK" "$DISK/copy" || fail "no snapshot"
fill_disk
for i in $(seq 20); do
	vs_wait 90 writes "$T/m2" || fail "the majority does not go on"
	vs_wait 90 mv "$T/m2/new" "$T/m2/file$i" || fail "no rename"
done
rm "$DISK"/other.*
vs_wait 120 writes "$T/m1" || fail "the full node does not return"
for i in $(seq 20); do
	cmp "$T/kept" "$T/m1/file$i" || fail "file$i is lost"
done
