#!/bin/bash
# The full volumes of release 0.5.0 (tests/fixtures/volumes/make_full.sh) are upgraded when their
# store or its backup is opened.  They keep their files and their room.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_volume.sh
. "$SRC/tests/mount/lib_volume.sh"
need jq zstd

is_upgraded()
{
	vs_admin volume list --json | jq -e 'all(.volumes[]; .max_stored_bytes > .size_bytes)' >/dev/null
}

old_field() # NAME EXPRESSION
{
	jq ".volumes[] | select(.name == \"$1\") | $2" "$T/list"
}

has_its_files() # VOLUME
{
	(cd "$MNT" && grep " $1/" "$T/sums" | md5sum --check --quiet) || fail "$1 differs"
}

cd "$T" || exit 1
tar --zstd -xf "$SRC/tests/fixtures/volumes/full-0.5.0.tar.zst" || fail "cannot unpack the fixture"
vs_expect 0 '' veristore-admin restore full restored
for DATA in "$T/restored" "$T/data"; do
	vs_expect 0 '' veristore-admin fsck "$DATA"
	vs_mount recovered=0
	vs_wait 60 is_upgraded || fail "no upgrade: $(vs_admin volume list)"
	for name in small clone shared large roomy; do
		has_its_files $name
		(($(volume_field $name size_bytes) - $(volume_field $name used_bytes) >= $(old_field $name '.size_bytes - .used_bytes'))) ||
			fail "$name has less room: $(vs_admin volume list)"
		[ "$(volume_field $name max_snapshot_bytes)" = null ] || fail "$name has got a limit for snapshots"
	done
	[ "$(volume_field shared used_bytes)" = $(((24 << 20) + 4096)) ] || fail "copies do not count in full"
	grep -q 'volume shared now counts' "$DATA/veristore.log" || fail "the new size is not logged"
	vs_expect 0 kept vs_admin volume create shared --size 4M
	vs_expect 0 '' vs_admin snapshot restore own / --volume large --yes
	vs_expect 0 '' vs_admin volume create again --size 1M --from small@own
	vs_expect 0 '' vs_admin volume create twin --size 4M --from shared
	vs_unmount
	vs_expect 0 '' veristore-admin fsck "$DATA"
done

# A deleted volume comes back from the old backup, with as much as its files cost now.
vs_mount recovered=0
vs_expect 0 '' vs_admin volume delete shared --yes
vs_expect 0 '' vs_admin restore --path shared full
has_its_files shared
[ "$(volume_field shared size_bytes)" = "$(volume_field shared used_bytes)" ] || fail "$(vs_admin volume list)"
vs_unmount
