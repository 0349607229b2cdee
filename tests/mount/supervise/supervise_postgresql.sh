#!/bin/bash
# PostgreSQL under pgbench sees no error through 20 restarts of its client, and one of each member.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
. "$SRC/tests/mount/lib_postgresql.sh"
vs_unshare

has_more_than()
{
	[ "$(psql -Atc 'select count(*) from pgbench_history')" -gt "$1" ]
}

progresses()
{
	vs_wait 120 has_more_than "$(psql -Atc 'select count(*) + 20 from pgbench_history')" || fail "pgbench has stopped"
}

cl_form 3
client_start c 1 supervise
client_field c supervisor_pid >"$T/c.pid"
pg_create "$T/c/pg"
pg_start "$T/c/pg" -c shared_buffers=1MB
vs_expect 0 '' pgbench --initialize
pgbench --no-vacuum --client=4 --time=3600 >"$T/pgbench.err" 2>&1 &
for _ in $(seq 20); do
	progresses
	vs_expect 0 restarted client_admin c restart
done
for id in 1 2 3; do
	cl_stop $id
	cl_start $id
	cl_voters $id 3
	progresses
done
pg_expect_no_error
kill $! || fail "pgbench has ended"
[ "$(psql -Atc 'select sum(abalance) - (select sum(delta) from pgbench_history) from pgbench_accounts')" = 0 ] ||
	fail "the balances are wrong"
pg_stop
vs_expect 0 'Bad checksums:  0' pg_checksums -D "$T/m2/pg"
