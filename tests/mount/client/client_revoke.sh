#!/bin/bash
# What an operator sees of clients, and evicting and revoking them.
# test-suite: long, ci
# test-schedule: slow
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_client.sh
. "$SRC/tests/mount/lib_client.sh"

CL_COUNT=3
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)

cert()
{
	veristore-admin cert --dir "$T/pki" "$@" >/dev/null || fail "cert $* failed"
}

tls() # NAME [DIRECTORY]
{
	echo "tls-ca=$T/pki/ca.crt,tls-cert=$T/${2:-pki}/$1.crt,tls-key=$T/${2:-pki}/$1.key"
}

lists() # ID FILTER: it holds for the array of clients
{
	cl_admin "$1" client list --json | jq -e ".clients | $2" >/dev/null
}

expect_list() # ID FILTER
{
	vs_wait 60 lists "$@" || fail "not $2: $(cl_admin "$1" client list)"
}

is_free() # NAME HOLDER
{
	is_locked "$@"
	[ $? = 1 ]
}

cert 1 2 3 --client laptop --client 007
cert --client kiosk --read-only
for id in 1 2 3; do
	cl_start $id "$(tls node-$id)"
done
expect_list 1 'length == 0'
odd=$'odd\e[31m'
client_start laptop 1 "$(tls client-laptop),timeout=120"
client_start 007 2 "$(tls client-007)"
client_start "$odd" 2 "$(tls client-kiosk)"
client_start own 3 "$(tls node-3)"

# --- the view

expect_list 3 'map({(.name): .read_only}) | add == {laptop: false, "007": false, kiosk: true, "node-3": false}'
expect_list 3 'any(.name == "kiosk" and (.mount | endswith("/odd\u001b[31m")))'
expect_list 3 'all((.fingerprint | length) == 64 and .since_s > 0 and (.address | startswith("127.")))'
expect_list 3 'all(has("contact_ms") == (.member == 3))'
cl_admin 1 client list >"$T/list" || fail "client list fails"
grep -q "kiosk .* read-only .*/odd\\\\x1b\\[31m\$" "$T/list" || fail "wrong table: $(cat -v "$T/list")"
cl_admin 1 status --json | jq -e '.clients == 4 and .node1_clients + .node2_clients + .node3_clients == 4' >/dev/null ||
	fail "status does not count the clients"
cl_admin 1 status | grep "clients  *4 in the cluster" >/dev/null || fail "status shows no clients"
cl_admin 1 health --json | jq -e '.clients == 4' >/dev/null || fail "health shows no clients"
cl_admin 1 metrics | grep -x 'veristore_clients 4' >/dev/null || fail "no metric"

# --- an evicted client loses its locks, and returns

holder_start laptop
is_locked 007 laptop || fail "the locks are not taken"
vs_expect 4 "no client has the session" cl_admin 2 client evict 0123456789abcdef
vs_expect 4 "no client has the session" cl_admin 2 client evict desktop
vs_expect 1 "expected list or evict" cl_admin 2 client evict
session=$(client_field laptop session)
vs_expect 0 "evicted session $session" cl_admin 2 client evict laptop
vs_wait 60 is_free 007 laptop || fail "the locks outlast the eviction"
holder_finish laptop
grep -q "read=ok locked=E" "$T/laptop.held" || fail "after the eviction: $(cat "$T/laptop.held")"
echo back >"$T/laptop/back" || fail "the evicted client does not return"
session=$(client_field laptop session)
vs_expect 0 "evicted session $session" cl_admin 2 client evict "$session"
vs_wait 60 client_is laptop sessions_lost 2 || fail "the client is not evicted by its session"

# --- a revoked one does not, until it has a new key

holder_start laptop
vs_expect 0 "of laptop" cl_admin 2 revoke client laptop
for id in 1 2 3; do
	expect_list $id 'all(.name != "laptop")'
	[ "$(cl_number $id served_expired_sessions)" = 0 ] || fail "the session lasted until it expired"
done
vs_wait 60 is_free 007 laptop || fail "the locks outlast the revocation"
vs_wait 60 eval 'client_admin laptop health | grep "certificate is revoked" >/dev/null' ||
	fail "the client does not learn why: $(client_admin laptop health)"
mkdir "$T/again"
for id in 1 2 3; do
	vs_expect 1 "certificate is revoked" \
		veristore "veristore://$(cl_addr $id)" "$T/again" -o "$(tls client-laptop)"
done
vs_expect 1 "certificate is revoked" \
	veristore "veristore://$(cl_addr 1)+$(cl_addr 9)" "$T/again" -o "$(tls client-laptop),timeout=3"
echo later >"$T/007/later" || fail "another client cannot write"
cp -a "$T/pki" "$T/revoked-pki"
cert --client laptop --new-key
client_holds laptop later later
holder_finish laptop

# It keeps that key if the revoked one is put back.
cp -a "$T/pki" "$T/good-pki"
cp "$T"/revoked-pki/client-laptop.* "$T/pki"
cl_await_health "$T/laptop" 'files are unusable: the key is revoked'
echo kept >"$T/laptop/kept" || fail "the client has dropped its good key"
cp "$T"/good-pki/client-laptop.* "$T/pki"
cl_await_health "$T/laptop" healthy

# Two keys with one name, and the key of a member that is also used for a client.
cp -a "$T/pki" "$T/twin-pki"
vs_expect 0 '' veristore-admin cert --dir "$T/twin-pki" --client 007 --new-key
client_start twin 1 "$(tls client-007 twin-pki)"
vs_expect 3 "2 clients have the name" cl_admin 1 client evict 007
vs_expect 3 "different keys" cl_admin 1 revoke client 007
vs_expect 0 "of 007" cl_admin 1 revoke client "$(client_field twin session)"
client_start near 3 "$(tls client-kiosk)"
vs_expect 0 "node 3 is kept out" cl_admin 1 revoke client node-3
expect_list 2 'map(.name) | sort == ["007", "kiosk", "kiosk", "laptop"]'
echo last >"$T/laptop/last" || fail "cannot write without node 3"
client_holds "$odd" last last
client_holds near last last
! client_is near member 3 || fail "a client stays with the revoked member"

# Revoked clients can be unmounted like the others.
for name in twin own near laptop 007 "$odd"; do
	client_stop "$name"
done
