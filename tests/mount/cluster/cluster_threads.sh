#!/bin/bash
# A leader that cannot start threads accepts no connections.  It hands over, so that a member that
# restarts can take part, and its clients move to other members.
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_client.sh
. "$SRC/tests/mount/lib_client.sh"

has_other_leader()
{
	[[ $(cl_number "$other" leader) != @(0|"$starved"|) ]]
}

has_left()
{
	client_is client member "$other" || client_is client member "$restarted"
}

cl_as_user
cl_form 3
starved=$(cl_leader)
other=$((starved % 3 + 1)) restarted=$(((starved + 1) % 3 + 1))
client_start client "$starved"
cl_stop $restarted
cl_limit_threads "$starved" 1
cl_start $restarted
vs_wait 30 has_other_leader || fail "it keeps leading: $(cl_admin $other health)"
vs_wait 30 has_left || fail "its client stays: $(client_admin client health)"
echo written >"$T/client/file" || fail "the client cannot write"
vs_expect 0 '' cl_admin $restarted object get file "$T/fetched"
cmp "$T/fetched" "$T/client/file" || fail "the restarted member has something else"
cl_limit_threads "$starved"
cl_await_health "$T/d$starved" healthy

# Where no member could take it, a client keeps the connection that it has.
client_start last "$starved"
for i in 1 2 3; do
	cl_limit_threads $i 1
done
for i in 1 2 3; do
	vs_wait 60 eval "cl_admin $i health | grep -q 'lacks threads'" || fail "$(cl_admin $i health)"
done
for i in $(seq 10); do
	{ echo "$i" >"$T/last/file" && sync "$T/last/file"; } || fail "the client has lost its member"
	vs_expect 0 '' veristore-admin -s "$T/d1" top --count 1
done
