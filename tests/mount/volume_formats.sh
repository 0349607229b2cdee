#!/bin/bash
# A store with volumes and its backup, as tests/fixtures/volumes/make.sh once wrote them, still open.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_volume.sh"
need jq zstd

tar --zstd -C "$T" -xf "$SRC/tests/fixtures/volumes/volumes-1.tar.zst" || fail "cannot unpack the fixture"
vs_expect 0 '' veristore-admin restore "$T/full" "$T/restored"
for DATA in "$T/data" "$T/restored"; do
	vs_expect 0 '' veristore-admin fsck "$DATA"
	[ "$(volume_field first max_files) $(volume_field second size_bytes)" = '100 4194304' ] || fail "other limits"
	vs_mount recovered=0
	for file in "$MNT"/{first,second,first/.recovered/*,.snapshots/monday/first}/numbers; do
		seq 5000 | cmp - "$file" || fail "$file differs"
	done
	vs_expect 0 kept vs_admin volume create second --size 4M --from first@monday
	vs_unmount
done
