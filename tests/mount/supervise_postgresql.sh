#!/bin/bash
# PostgreSQL under pgbench sees no error through 20 restarts of its client, and one of each member.
# test-suite: long
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
for bin in /usr/lib/postgresql/*/bin "$SRC"/build/postgresql/usr/lib/postgresql/*/bin; do # see deps.sh
	[ ! -x "$bin/pgbench" ] || PATH=$bin:$PATH
done
need setpriv initdb pgbench psql
vs_unshare
export PGHOST=$T/socket PGUSER=test PGDATABASE=postgres
UNPRIVILEGED=(setpriv --reuid 65534 --regid 65534 --clear-groups)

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
prefix=$(realpath "$(command -v initdb)")
prefix=${prefix%/usr/lib/postgresql/*}
if [ -n "$prefix" ]; then
	mkdir "$T/postgresql" && mount --bind "$prefix" "$T/postgresql" || fail "cannot bind $prefix"
	PATH=$(echo "$T"/postgresql/usr/lib/postgresql/*/bin):$PATH
fi
chmod 755 "$T"
install -d -o 65534 -m 700 "$PGHOST" "$T/c/pg"
vs_expect 0 '' "${UNPRIVILEGED[@]}" initdb --data-checksums --no-sync -U test "$T/c/pg"
"${UNPRIVILEGED[@]}" postgres -D "$T/c/pg" -k "$PGHOST" -h '' -c shared_buffers=1MB >"$T/postgres.err" 2>&1 &
server=$!
vs_wait 120 pg_isready -q || fail "PostgreSQL does not start"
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
! grep -E 'WARNING|ERROR|PANIC|FATAL|could not|abort' "$T"/{postgres,pgbench}.err | grep -v 'is starting up' || fail "there was an error"
kill $! || fail "pgbench has ended"
[ "$(psql -Atc 'select sum(abalance) - (select sum(delta) from pgbench_history) from pgbench_accounts')" = 0 ] ||
	fail "the balances are wrong"
kill -TERM $server && wait $server || fail "PostgreSQL does not stop"
vs_expect 0 'Bad checksums:  0' pg_checksums -D "$T/m2/pg"
