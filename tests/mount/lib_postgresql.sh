#!/bin/bash
# For cases that run PostgreSQL, on a Unix socket and without privileges; sourced after lib.sh.
for bin in /usr/lib/postgresql/*/bin "$SRC"/build/postgresql/usr/lib/postgresql/*/bin; do # see deps.sh
	[ ! -x "$bin/pgbench" ] || PATH=$bin:$PATH
done
need setpriv initdb pgbench psql
PG_UNPRIVILEGED=(setpriv --reuid 65534 --regid 65534 --clear-groups)

# After vs_unshare.
pg_create() # DIRECTORY [OPTION OF initdb...]
{
	local prefix
	export PGHOST=$T/socket PGUSER=test PGDATABASE=postgres
	prefix=$(realpath "$(command -v initdb)")
	prefix=${prefix%/usr/lib/postgresql/*}
	if [ -n "$prefix" ]; then
		mkdir "$T/postgresql" && mount --bind "$prefix" "$T/postgresql" || fail "cannot bind $prefix"
		PATH=$(echo "$T"/postgresql/usr/lib/postgresql/*/bin):$PATH
	fi
	chmod 755 "$T"
	install -d -o 65534 -m 700 "$PGHOST" "$1"
	vs_expect 0 '' "${PG_UNPRIVILEGED[@]}" initdb --data-checksums --no-sync -U test "$@"
}

pg_start() # DIRECTORY [OPTION OF postgres...]
{
	"${PG_UNPRIVILEGED[@]}" postgres -k "$PGHOST" -h '' -D "$@" >"$T/postgres.err" 2>&1 &
	PG_SERVER=$!
	vs_wait 120 pg_isready -q || fail "PostgreSQL does not start"
}

pg_stop()
{
	kill -TERM "$PG_SERVER" && wait "$PG_SERVER" || fail "PostgreSQL does not stop"
}

pg_expect_no_error()
{
	! grep -E 'WARNING|ERROR|PANIC|FATAL|could not|abort' "$T"/{postgres,pgbench}.err | grep -v 'is starting up' ||
		fail "there was an error"
}
