#!/bin/bash
# Backups with an index, as tests/fixtures/backups/make.sh once wrote them, still restore.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need zstd

check() # BACKUP_ARGUMENTS...
{
	rm -rf "$DATA"
	vs_expect 0 'can be restored' veristore-admin backup --verify "$@"
	vs_expect 0 '' veristore-admin restore "$@" "$DATA"
	vs_mount
	(cd "$MNT" && md5sum small/* large/*) | sort | diff <(sort sums) - || fail "$* has other files"
	vs_expect 0 'no backups are scheduled' vs_admin backup schedule
	vs_unmount
}

cd "$T" || exit 1
tar --zstd -xf "$SRC/tests/fixtures/backups/indexed-1.tar.zst" || fail "cannot unpack the fixture"
check full incremental
check --key "$SRC/tests/fixtures/encrypted/test.key" vault
