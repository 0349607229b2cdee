#!/bin/bash
# Revoking the keys of members: they are cut off at once and stay out, a majority is kept, and
# a new key lets a member back in.
# test-suite: long
# test-schedule: slow
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

need jq openssl
PKI=$T/pki
CL_COUNT=3
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)

cert()
{
	veristore-admin cert --dir "$PKI" "$@" >/dev/null || fail "cert $* failed"
}

start() # ID [OPTIONS]
{
	cl_start "$1" "tls-ca=$PKI/ca.crt,tls-cert=$PKI/node-$1.crt,tls-key=$PKI/node-$1.key${2:+,$2}"
}

refused() # ID STATUS TEXT ARGUMENT...
{
	cl_admin "$1" revoke "${@:4}" >"$T/out" 2>&1
	[ $? = "$2" ] && grep -qF -- "$3" "$T/out" || fail "revoke ${*:4}: $(cat "$T/out")"
}

reports() # ID TEXT
{
	cl_admin "$1" health --json | grep -F -- "$2" >/dev/null
}

expect_report() # ID TEXT
{
	vs_wait 90 reports "$@" || fail "node $1 does not report '$2': $(cl_admin "$1" health)"
}

expect_healthy() # ID...
{
	local id
	for id; do
		expect_report "$id" '"healthy"'
		touch "$T/m$id/probe" || fail "node $id is healthy but cannot write"
	done
}

cert 1 2 3 --client spare
start 1
start 2
start 3
expect_healthy 1 2 3

refused 1 1 "expected file FILE" laptop
refused 1 1 "64 hexadecimal digits" fingerprint abc
refused 1 1 "invalid node id" node 0
refused 1 3 "not a complete certificate" file "$PKI/node-1.key"
refused 1 3 "No such file" file "$PKI/missing.crt"
refused 1 3 "replace the CA" file "$PKI/ca.crt"
refused 1 4 "no key of node 9" node 9
refused 1 4 "no mounted client" client spare
refused 1 3 "this node uses that key" file "$PKI/node-1.crt"

# A member that has failed a moment ago does not count towards the remaining majority.
leader=$(cl_leader)
failed=$((leader % 3 + 1))
cl_pause $failed
refused "$leader" 3 "would leave no majority" node $((failed % 3 + 1))
cl_go $failed
expect_healthy 1 2 3

# The leader's key, from another member.
gone=$(cl_leader)
a=$((gone % 3 + 1))
b=$((a % 3 + 1))
key=$(openssl pkey -in "$PKI/node-$gone.key" -pubout -outform der | sha256sum | cut -c1-64)
cl_admin $a revoke node "$gone" >"$T/out" 2>&1 || fail "revoke: $(cat "$T/out")"
grep -qF "revoked key $key of node-$gone" "$T/out" || fail "revoke: $(cat "$T/out")"
refused $a 3 "would leave no majority" node $b
expect_report $b certificate-revoked
expect_report "$gone" "this node has a revoked certificate"
echo secret >"$T/m$a/after" || fail "the others cannot write"
cl_holds $b after secret
[ "$(cl_number "$gone" applied_index)" -lt "$(cl_number $b applied_index)" ] ||
	fail "the revoked node still follows the log"

# Again, and a client's key, which no majority depends on.
cl_admin $b revoke fingerprint "$key" >/dev/null || fail "revoking twice fails"
cl_admin $b revoke file "$PKI/client-spare.crt" >/dev/null || fail "cannot revoke a client"
cl_admin $a revoke list --json | jq -e --arg key "$key" --argjson node "$gone" '.revoked |
	length == 2 and any(.fingerprint == $key and .node == $node and .revoked_s > 0) and
	any(.name == "spare" and .node == 0)' >/dev/null || fail "$(cl_admin $a revoke list)"
cl_admin $a metrics | grep -x 'veristore_revoked_keys 2' >/dev/null || fail "wrong metric"

# A renewed certificate does not help, and neither does a restart of the others.  The node is
# restarted: if it applied its revocation before it was cut off, it would not reload the files.
cert --renew "$gone"
cl_stop "$gone"
start "$gone"
cl_stop $a
cl_kill $b
rm "$T/d$a/veristore.revoked" || fail "node $a has no copy of the list"
for id in $a $b; do
	: >"$T/d$id/veristore.log"
	start "$id"
	cl_logged "$id" "node $gone: has a revoked certificate"
done
expect_report $a certificate-revoked

# A new key needs no restart.
cp "$PKI/node-$gone.crt" "$T/old.crt"
cp "$PKI/node-$gone.key" "$T/old.key"
cert --new-key "$gone"
expect_healthy 1 2 3
cl_holds "$gone" after secret

# A member whose store cannot be opened still refuses the old key.
cl_stop $a $b "$gone"
cl_damage $a super
veristore "$T/d$a" "$T/m$a" -f -o "$CL_OPTIONS,node=$a,cluster=$CL_MEMBERS,timeout=300" \
	-o "tls-ca=$PKI/ca.crt,tls-cert=$PKI/node-$a.crt,tls-key=$PKI/node-$a.key" &>"$T/healing" &
cl_start "$gone" "tls-ca=$PKI/ca.crt,tls-cert=$T/old.crt,tls-key=$T/old.key"
vs_wait 90 grep -qF "node $gone: has a revoked certificate" "$T/healing" ||
	fail "the damaged node admits the old key: $(cat "$T/healing")"
cl_kill "$gone"
start "$gone"
start $b
expect_healthy 1 2 3
[ "$(cl_number $a revoked_keys)" = 2 ] || fail "the rebuilt node lacks the list"

# A removal revokes the member's key, and the revocation of earlier releases' manual still works.
vs_expect 0 "certificate of node $gone is revoked" cl_admin $a member remove "$gone"
[ "$(cl_number $a revoked_keys)" = 3 ] || fail "the removed member's new key is not revoked"
vs_expect 0 "of node-$gone" cl_admin $a revoke node "$gone"
