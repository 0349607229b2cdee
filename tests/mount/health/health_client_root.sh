#!/bin/bash
# A member reports a client's expiring copy of the root, also if the client sends a chain of its own.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need openssl

issue() # NAME SUBJECT CA:TRUE|CA:FALSE OPTION...
{
	vs_expect 0 '' openssl req -x509 -config /dev/null -newkey ed25519 -nodes -keyout "$T/$1.key" \
		-out "$T/$1.crt" -days 900 -subj "$2" -addext "basicConstraints=critical,$3" "${@:4}"
}

issue root /CN=root CA:TRUE
issue middle /CN=middle CA:TRUE -CA "$T/root.crt" -CAkey "$T/root.key"
issue node /CN=node-1 CA:FALSE -CA "$T/root.crt" -CAkey "$T/root.key"
issue client /OU=veristore-client/UID=c CA:FALSE -CA "$T/middle.crt" -CAkey "$T/middle.key"
cat "$T/middle.crt" >>"$T/client.crt"
vs_expect 0 '' openssl x509 -in "$T/root.crt" -key "$T/root.key" -days 2 -out "$T/before-renewal.crt"

cl_form 1 "tls-cert=$T/node.crt,tls-key=$T/node.key,tls-ca=$T/root.crt"
cl_await_health "$T/d1" healthy
vs_mount_client "veristore://$(cl_addr 1)" "$MNT" \
	"tls-cert=$T/client.crt,tls-key=$T/client.key,tls-ca=$T/before-renewal.crt"
cl_await_health "$T/d1" 'client'
