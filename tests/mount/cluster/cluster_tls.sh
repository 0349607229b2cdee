#!/bin/bash
# TLS on real daemons: IPv6-only host names, start-up errors, who may join, and
# replacing certificates and the authority while the nodes run.
# test-suite: long, ci
# test-schedule: slow
if [ -z "${VS_UNSHARED:-}" ] && unshare -mn true 2>/dev/null; then
	VS_UNSHARED=1 exec unshare -mn --propagation private bash "$0"
fi
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

[ -n "${VS_UNSHARED:-}" ] || skip "creating a network namespace needs root"
command -v openssl >/dev/null || skip "openssl is not installed"
ip link set lo up || skip "cannot configure the loopback device"
for id in 1 2 4; do
	ip address add "fd00:7::$id/128" dev lo nodad || skip "IPv6 is not available"
	echo "fd00:7::$id host$id"
done >"$T/hosts"
echo "127.0.0.3 host3" >>"$T/hosts"
echo "hosts: files" >"$T/nsswitch.conf"
for file in hosts nsswitch.conf; do
	mount --bind "$T/$file" "/etc/$file" || skip "cannot replace /etc/$file"
done
CL_COUNT=3
CL_MEMBERS=1@host1:7001+2@host2:7002+3@host3:7003
PKI=$T/pki

tls() # NAME [KEY]
{
	echo "tls-ca=$PKI/ca.crt,tls-cert=$PKI/$1.crt,tls-key=$PKI/${2:-$1}.key"
}

cert()
{
	veristore-admin cert --dir "$PKI" "$@" >/dev/null || fail "cert $* failed"
}

openssl_cert() # NAME DAYS
{
	openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$1" \
		-keyout "$PKI/$1.key" 2>/dev/null |
		openssl x509 -req -days "$2" -CA "$PKI/ca.crt" -CAkey "$PKI/ca.key" \
			-out "$PKI/$1.crt" 2>/dev/null || fail "openssl cannot create $1.crt"
}

logged() # ID TEXT
{
	vs_wait 60 grep -qaF "$2" "$T/d$1/veristore.log" || fail "node $1 did not log '$2'"
}

all_reload_after() # COMMAND...
{
	local id
	truncate -s 0 "$T"/d[123]/veristore.log
	"$@"
	for id in 1 2 3; do
		logged $id "TLS files reloaded"
	done
}

replicates() # FROM TO NAME
{
	echo "$3" >"$T/m$1/$3" || fail "$3: cannot write through node $1"
	[ "$(cat "$T/m$2/$3")" = "$3" ] || fail "$3: cannot read through node $2"
}

restart() # ID
{
	cl_kill "$1"
	cl_start "$1" "$(tls "node-$1")"
}

does_not_start() # TEXT OPTIONS
{
	veristore "$DATA" "$MNT" -o "$CL_OPTIONS,$2" >"$T/start.err" 2>&1 && fail "started with $2"
	grep -qF "$1" "$T/start.err" || fail "$2: expected '$1'"
	DATA=$DATA+
}

# Node 3 begins with an expired certificate and joins in once that is renewed.
cert --days 10 1 2
openssl_cert node-3 0
sleep 1 # it is valid during its last second
for id in 1 2 3; do
	cl_start $id "$(tls node-$id)"
done
replicates 1 2 ipv6
logged 1 "warning cluster VS3010 TLS: the certificate expires on"
logged 1 "certificate has expired"
logged 3 "rejected this node's TLS handshake: certificate expired"
all_reload_after cert 1 2 3
replicates 3 1 renewed

does_not_start "port is already in use" "node=1,cluster=1@host1:7001,$(tls node-1)"
does_not_start "port is already in use" "node=1,cluster=1@127.0.0.1:7001"
does_not_start "unknown host" "node=1,cluster=1@missing:7009"
does_not_start "not available on this machine" "node=1,cluster=1@[fd00:7::9]:7009,$(tls node-1)"
does_not_start "No such file" "node=1,cluster=1@host1:7009,$(tls node-1 missing)"
does_not_start "names neither node-1" "node=1,cluster=1@host1:7009,$(tls node-2)"
does_not_start "does not match" "node=1,cluster=1@host1:7009,$(tls node-1 node-2)"

# A mismatched pair on disk does not affect new connections.
cp "$PKI/node-2.key" "$PKI/node-1.key"
logged 1 "the key does not match the certificate"
cl_kill 3
restart 2
replicates 2 1 mismatched
cl_start 3 "$(tls node-3)"
all_reload_after cert --new-key 1 2 3

# Replace the authority as docs/tls.md describes.
PKI=$T/new cert 1 2 3
cat "$PKI/ca.crt" "$T/new/ca.crt" >"$T/both.crt"
all_reload_after cp "$T/both.crt" "$PKI/ca.crt"
all_reload_after cp "$T"/new/node-* "$PKI"
all_reload_after cp "$T"/new/ca.* "$PKI"
restart 2
replicates 2 3 new-authority

# A name in the certificate is not enough: the node must connect from that host.
# On one machine, a connection to host1 comes from host1.
openssl_cert host4 2
does_not_start "does not name it" "node=8@node-2:7008,join=host1:7001,timeout=3,$(tls node-2)"
does_not_start "does not name it" "node=9@host4:7009,join=host1:7001,timeout=3,$(tls host4)"
cl_admin 1 member list >"$T/members" || fail "member list failed"
grep -E ':700[89]' "$T/members" && fail "a rejected node became a member"
cl_launch 4 "node=4@host4:7004,join=host4:7001,$(tls host4)"
replicates 4 1 joined
