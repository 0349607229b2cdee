#!/bin/bash
# PostgreSQL, SQLite and Vim do the same in a volume that a log has filled as on a full ext4.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_postgresql.sh
. "$SRC/tests/mount/lib_postgresql.sh"
need sqlite3 vim mkfs.ext4
[ "$(id -u)" = 0 ] || skip "only root can mount a small disk"
vs_unshare
VS_CLIENT=1

outcome() # NAME COMMAND...
{
	if "${@:2}" >"$T/last.err" 2>&1; then echo "$1 works"; else echo "$1 is refused"; fi
	! grep -i 'input/output' "$T/last.err" || fail "$1 meets an I/O error"
}

fill() # DIRECTORY
{
	local size
	for size in 1M 4k; do
		dd if=/dev/zero bs=$size oflag=append conv=notrunc,fsync of="$1/runaway" 2>/dev/null
	done
	for size in {1..1000}; do
		echo x 2>/dev/null >"$1/runaway$size" || return 0
	done
	fail "$1 does not get full"
}

live_through() # DIRECTORY: print what happens
{
	local sql=(sqlite3 "$1/db" 'pragma journal_mode=persist')
	pg_create "$1/pg" --wal-segsize=4 >&2
	pg_start "$1/pg" -c shared_buffers=16MB
	psql -qc 'create table t with (fillfactor = 30) as select generate_series(1, 100) n, 0 v' \
		-c 'select pg_switch_wal()' -c 'update t set v = 1' -c checkpoint >/dev/null || fail "no table"
	"${sql[@]}" 'create table t as select 0 v' 'update t set v = 1' >/dev/null || fail "no database"
	seq 20000 >"$1/text"
	fill "$1"

	outcome 'an update in PostgreSQL' psql -c 'update t set v = v + 1'
	outcome 'growth in PostgreSQL' psql -c 'insert into t select generate_series(1, 10000), 0'
	outcome 'an update in SQLite' "${sql[@]}" 'update t set v = 2'
	outcome 'growth in SQLite' "${sql[@]}" 'insert into t values (randomblob(1000000))'
	outcome 'saving in Vim' vim -u NONE -i NONE -n -e -s -c 'set nowritebackup' -c '1s/1/x/' -c wq "$1/text"
	rm "$1"/runaway*
	outcome 'growth after rm' psql -c 'insert into t select generate_series(1, 10000), 0'
	psql -Atc 'select count(*), sum(v) from t'
	"${sql[@]}" 'select count(*), sum(v) from t' 'pragma integrity_check'
	md5sum <"$1/text"
	pg_stop
	! grep PANIC "$T/postgres.err" || fail "PostgreSQL panics in $1"
}

mkdir "$T/ext4"
truncate -s 80M "$T/image"
mkfs.ext4 -q -m0 -b4096 -O ^has_journal "$T/image" && mount -o loop "$T/image" "$T/ext4" || fail "no ext4"
mountpoint -q "$T/ext4" || fail "ext4 is not mounted"
(live_through "$T/ext4") >"$T/expected" || fail "on ext4: $(cat "$T/expected")"
umount "$T/ext4"
[ "$(grep -c refused "$T/expected")" = 2 ] || fail "on ext4: $(cat "$T/expected")"

for mode in close fsync; do
	vs_mount "allow_other,durability=$mode"
	vs_expect 0 '' vs_admin volume create $mode --size 80M
	(live_through "$MNT/$mode") >"$T/actual" || fail "$(cat "$T/actual")"
	diff "$T/expected" "$T/actual" || fail "with durability=$mode, the volume differs from ext4"
	vs_unmount
done
