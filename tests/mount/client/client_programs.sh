#!/bin/bash
# Four clients in network namespaces, with TLS, run PostgreSQL, git and two checksummed writers
# while each member in turn is killed, restarted and replaced.  No program may see an error.
# test-suite: long
# test-schedule: slow
# shellcheck disable=SC2317 # the steps are called through repeat
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
for bin in /usr/lib/postgresql/*/bin "$SRC"/build/postgresql/usr/lib/postgresql/*/bin; do # see deps.sh
	[ ! -x "$bin/pgbench" ] || PATH=$bin:$PATH
done
need ip nsenter setpriv git initdb pgbench psql
vs_unshare --net
export GIT_{AUTHOR,COMMITTER}_{NAME,EMAIL}=test GIT_CONFIG_GLOBAL=/dev/null PGHOST=$T/socket PGUSER=test PGDATABASE=postgres
CLIENTS='db git w1 w2'
CL_NO_MOUNT=1

cl_addr()
{
	echo "192.0.2.$1:7000"
}

cl_on_host()
{
	nsenter --net="$T/host-$1" "${@:2}"
}

add_host() # NAME NUMBER CERTIFICATE_ARGUMENT...
{
	touch "$T/host-$1" && unshare --net="$T/host-$1" ip link set lo up &&
		ip link add "port$2" up master switch type veth peer name eth0 netns "$T/host-$1" &&
		cl_on_host "$1" ip address add "192.0.2.$2/24" dev eth0 &&
		cl_on_host "$1" ip link set eth0 up || fail "cannot create host $1"
	vs_expect 0 '' veristore-admin cert --dir "$T/pki" "${@:3}"
}

tls() # NAME
{
	echo "tls-ca=$T/pki/ca.crt,tls-cert=$T/pki/$1.crt,tls-key=$T/pki/$1.key"
}

# --- the programs

unprivileged()
{
	setpriv --reuid=65534 --regid=65534 --clear-groups "$@"
}

step_db() # N
{
	pgbench --no-vacuum --file="$T/transaction.sql" --transactions=5 >/dev/null && psql -qc checkpoint
}

step_git() # N
{
	seq "$1" >"$T/git/repo/file$(($1 % 5))" && git -C "$T/git/repo" add . && git -C "$T/git/repo" commit -qm "$1"
}

step_writer() # NAME OTHER N: the other client verifies the file
{
	local sum
	sum=$(head -c $((RANDOM * 40)) /dev/urandom | tee "$T/$1.source" | md5sum) &&
		cp "$T/$1.source" "$T/$1/load/$1.new" && mv "$T/$1/load/$1".{new,"$3"} &&
		echo "${sum%-}$1.$3" >>"$T/$1/load/$1.sums" && [ "$(md5sum <"$T/$2/load/$1.$3")" = "$sum" ]
}

repeat() # NAME STEP...
{
	local n=0
	until [ -e "$T/stop" ]; do
		n=$((n + 1))
		"${@:2}" $n 2>>"$T/$1.program.err" || echo "step $n failed" >>"$T/$1.program.err"
		echo >>"$T/$1.steps"
		sleep 0.2 # leaves the processors to the cluster
	done
}

steps() # NAME
{
	wc -l <"$T/$1.steps"
}

has_done() # NAME COUNT
{
	[ "$(steps "$1")" -ge "$2" ]
}

expect_progress() # WHEN
{
	local name
	local -A goal
	for name in $CLIENTS; do goal[$name]=$(($(steps "$name") + 2)); done
	for name in $CLIENTS; do
		vs_wait 180 has_done "$name" "${goal[$name]}" || fail "$1: $name makes no progress"
		[ ! -s "$T/$name.program.err" ] || fail "$1: $name saw an error"
	done
	echo "[$SECONDS s] $1"
}

# --- set-up

ip link add switch up type bridge || skip "cannot create a bridge"
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
for id in 1 2 3 4 5 6; do add_host $id $id $id; done
for id in 1 2 3; do cl_start $id "$(tls node-$id)"; done
number=10
for name in $CLIENTS; do
	number=$((number + 1))
	add_host "$name" $number --client "$name"
	client_start "$name" $((number % 3 + 1)) "timeout=180,$(tls "client-$name")"
	: >"$T/$name.steps"
done

# Other users may be unable to reach the programs in the source tree.
prefix=$(realpath "$(command -v initdb)")
prefix=${prefix%/usr/lib/postgresql/*}
if [ -n "$prefix" ]; then
	mkdir "$T/postgresql" && mount --bind "$prefix" "$T/postgresql" || fail "cannot bind $prefix"
	PATH=$(echo "$T"/postgresql/usr/lib/postgresql/*/bin):$PATH
fi
chmod 755 "$T"
install -d -o 65534 -m 700 "$T/socket" "$T/db/pg" "$T/cluster"
# A copy is much quicker than the thousands of syncs of initdb.
vs_expect 0 '' unprivileged initdb --no-sync --data-checksums --wal-segsize=1 --auth=trust -U test "$T/cluster"
cp -a "$T/cluster/." "$T/db/pg" || fail "cannot copy the database"
unprivileged postgres -D "$T/db/pg" -k "$PGHOST" -h '' -c shared_buffers=1MB -c dynamic_shared_memory_type=sysv \
	>"$T/postgres.err" 2>&1 &
trap 'pid=$(head -n 1 "$PGHOST"/*.lock 2>/dev/null) && kill -QUIT "$pid"; (exit 1); vs_cleanup' EXIT
vs_wait 120 pg_isready -q || fail "PostgreSQL does not start"
vs_expect 0 '' psql -qc 'create table t (n serial primary key, filler text)'
echo "insert into t (filler) select md5(g::text) from generate_series(1, 100) g" >"$T/transaction.sql"
git init -q "$T/git/repo" && mkdir "$T/w1/load" || fail "cannot write"
holder_start w1
repeat db step_db &
programs=($!)
repeat git step_git &
programs+=($!)
repeat w1 step_writer w1 w2 &
programs+=($!)
repeat w2 step_writer w2 w1 &
programs+=($!)
expect_progress "started"

# --- the faults

for id in 1 2 3; do
	cl_kill $id
	expect_progress "node $id was killed"
	cl_start $id "$(tls node-$id)"
	cl_voters $id 3

	new=$((id + 3))
	cl_launch $new "node=$new@$(cl_addr $new),join=$(cl_addr $id),$(tls node-$new)"
	cl_voters $new 4
	vs_expect 0 '' cl_admin $new --timeout 120 member remove $id
	cl_stop $id
	expect_progress "node $id was restarted and replaced"
done

# --- the results

touch "$T/stop"
wait "${programs[@]}"
for name in $CLIENTS; do
	[ ! -s "$T/$name.program.err" ] || fail "$name saw an error"
	client_is "$name" sessions_lost 0 || fail "$name lost its session"
done
is_locked w2 w1 || fail "a lock was lost"
holder_finish w1
client_holds . w1.held 'read=ok locked=ok unsaved=ok'
holder_saved w2 w1
[ "$(psql -Atc 'select count(*) from t')" = $(($(steps db) * 500)) ] || fail "rows are missing"
vs_expect 0 '' unprivileged pg_ctl -D "$T/db/pg" -t 120 stop
trap vs_cleanup EXIT
! grep -E 'WARNING|ERROR|PANIC|FATAL' "$T/postgres.err" | grep -Ev 'is starting up|autovacuum process due to administrator command' ||
	fail "PostgreSQL saw an error"
vs_expect 0 'Bad checksums:  0' pg_checksums -D "$T/git/pg"
vs_expect 0 '' git -C "$T/db/repo" fsck --strict
[ "$(git -C "$T/db/repo" rev-list --count HEAD)" = "$(steps git)" ] || fail "commits are missing"
for name in w1 w2; do
	[ "$(wc -l <"$T/db/load/$name.sums")" = "$(steps $name)" ] || fail "an append of $name was lost or repeated"
	vs_expect 0 '' env -C "$T/db/load" md5sum --quiet --check $name.sums
done
vs_expect 0 '' cl_admin 4 --timeout 120 scrub
