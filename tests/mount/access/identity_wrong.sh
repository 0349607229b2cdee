#!/bin/bash
# A client keeps its identity, session and locks when its file is replaced by one of another name or
# another cluster.  Once the members refuse its own, it takes any.
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_client.sh
. "$SRC/tests/mount/lib_client.sh"
cd "$T" || exit 1

is_refused() # FILE TEXT
{
	cp "$1" identity
	vs_wait 20 cl_health_says a "$2" || fail "$1: $(client_admin a health)"
	client_is a cause client-certificate || fail "$1: $(client_admin a health)"
	cl_stop 1
	cl_launch 1 identity=node-1.identity
	echo "$1" >a/file || fail "the client cannot write with $1"
	client_is a session "$session" || fail "the session has changed"
	cp client-a.identity identity
	cl_await_health a healthy
}

vs_expect 0 '' veristore-admin cert --cluster "1@$(cl_addr 1)" --client a --client b
vs_expect 0 '' veristore-admin cert --dir other --cluster "1@$(cl_addr 1)" --client a
cl_launch 1 "identity=node-1.identity,cluster=1@$(cl_addr 1)"
cp client-a.identity identity
client_start a 1 "identity=$T/identity"
session=$(client_field a session)
holder_start a
is_refused client-b.identity 'has another name'
is_refused node-1.identity 'has another name'
is_refused other/client-a.identity 'another cluster'
is_locked m1 a || fail "the locks are lost"
holder_finish a
holder_saved m1 a

vs_expect 0 '' cl_admin 1 revoke file client-a.crt
cp client-b.identity identity
vs_wait 60 eval 'cl_admin 1 client list --json | jq -e ".clients[].name == \"b\""' >/dev/null ||
	fail "a revoked client cannot change its name: $(client_admin a health)"
