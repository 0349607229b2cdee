#!/bin/bash
# V36: pgbench runs without an error on a small store that its database fills to 70 %.
# VS_SECONDS is its duration; a long run also needs TEST_SECONDS.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_postgresql.sh"
[ "$(id -u)" = 0 ] || skip "only root can mount a small disk"
vs_unshare

percent_of_files()
{
	echo $(($(du -sk "$MNT" | cut -f1) * 100 / $(df -k --output=size "$MNT" | tail -n1)))
}

mkdir "$DATA"
mount -t tmpfs -o size=400M none "$DATA" || skip "cannot mount a tmpfs"
vs_mount allow_other
pg_create "$MNT/pg" --wal-segsize=1
pg_start "$MNT/pg" -c shared_buffers=16MB -c min_wal_size=16MB -c max_wal_size=16MB -c wal_level=minimal -c max_wal_senders=0
# The database has under 45 MiB with its log, and 15 MiB for each unit of scale.
vs_expect 0 '' pgbench --initialize --scale=$((($(df -m --output=size "$MNT" | tail -n1) * 70 / 100 - 45 + 14) / 15))
vs_expect 0 '' psql -c 'create table padding (text text)'
while [ "$(percent_of_files)" -lt 70 ]; do
	vs_expect 0 '' psql -c "insert into padding select repeat('x', 1000) from generate_series(1, 3000)" -c checkpoint
done

# The history would grow with the speed of the machine.
pgbench --builtin=tpcb-like@2000 --file=<(echo 'truncate pgbench_history')@1 --no-vacuum --client=4 \
	--time="${VS_SECONDS:-30}" >"$T/pgbench.err" 2>&1 || fail "pgbench has failed"
grep -E 'actually processed|^tps' "$T/pgbench.err"
echo "the database takes $(percent_of_files) %; $(($(awk '/^wchar/ {print $2}' "/proc/$(vs_pid)/io") >> 20)) MiB were stored"
pg_expect_no_error
[ "$(psql -Atc 'select sum(abalance) - (select sum(bbalance) from pgbench_branches) from pgbench_accounts')" = 0 ] ||
	fail "the balances are wrong"
pg_stop
vs_expect 0 'Bad checksums:  0' pg_checksums -D "$MNT/pg"
vs_scrub_clean
vs_unmount
