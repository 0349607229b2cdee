#!/bin/bash
# A store with volumes and its backup, as tests/fixtures/volumes/make.sh once wrote them, still open.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_volume.sh"
need jq zstd

check() # VERSION
{
	vs_expect 0 '' veristore-admin fsck "$DATA"
	[ "$(volume_field first max_files) $(volume_field second size_bytes)" = '100 4194304' ] || fail "other limits"
	vs_mount recovered=0
	for file in "$MNT"/{first,second,first/.recovered/*,.snapshots/monday/first}/numbers; do
		seq 5000 | cmp - "$file" || fail "$file differs"
	done
	vs_expect 0 kept vs_admin volume create second --size 4M --from first@monday
	if (($1 >= 2)); then
		seq 9000 | cmp - "$MNT/second/.snapshots/own/removed" || fail "the volume's snapshot differs"
		[ "$(vs_admin snapshot schedule --volume second --json | jq .inherited)" = 0 ] || fail "its schedule is lost"
	fi
	vs_unmount
}

for version in 1 2; do
	mkdir "$T/$version"
	tar --zstd -C "$T/$version" -xf "$SRC/tests/fixtures/volumes/volumes-$version.tar.zst" || fail "cannot unpack the fixture"
	vs_expect 0 '' veristore-admin restore "$T/$version/full" "$T/$version/restored"
	for DATA in "$T/$version"/{data,restored}; do
		check $version
	done
done
