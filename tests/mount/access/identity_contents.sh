#!/bin/bash
# Identity files without their parts or with many CAs, and what health says of their client.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1
need openssl faketime

new_ca() # NAME DAYS [OPTION...]
{
	vs_expect 0 '' openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
		-subj "/CN=${1%/*}" -keyout "$1.key" -out "$1.crt" -days "${@:2}"
}

# This bundle is larger than a handshake message may be.
new_ca ca 9000
new_ca large 9000 -addext "nsComment=$(printf 'x%.0s' {1..30000})"
cat large.crt large.crt large.crt large.crt >>ca.crt
vs_expect 0 '' veristore-admin cert --cluster "1@$(cl_addr 1)" --client r --read-only

mv client-r.key old.key
rm client-r.crt
vs_expect 3 'it is read-only' veristore-admin cert --client r
vs_expect 0 renewed veristore-admin cert --client r --read-only --renew
cmp old.key client-r.key || fail "the renewal changed the key"

# An identity of a CA that was replaced would not work with the new one.
mkdir replaced
new_ca replaced/ca 9000
cp cluster.members client-r.identity replaced/
vs_expect 3 'renew or delete it' veristore-admin cert --dir replaced --renew-ca 1
cmp client-r.identity replaced/client-r.identity || fail "the identity was changed"

# The member's copy of a second CA is older than its client's.
mkdir second shifted
new_ca second/ca 1
cat second/ca.crt >>node-1.identity
cp cluster.members second/
vs_expect 0 '' veristore-admin cert --dir second --renew-ca --client a
cat ca.crt >>second/client-a.identity
cl_launch 1 "identity=node-1.identity,cluster=1@$(cl_addr 1)"
cl_await_health d1 healthy
vs_mount_client veristore:// "$MNT" identity=second/client-a.identity
cl_await_health d1 expires
cl_await_health "$MNT" healthy

# shellcheck disable=SC2016
vs_mount_client veristore:// "$T/shifted" identity=client-r.identity env FAKETIME=+30d \
	DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 NO_FAKE_STAT=1 \
	LD_PRELOAD="$(vs_libfaketime)"
cl_await_health shifted "ahead of the cluster's"
