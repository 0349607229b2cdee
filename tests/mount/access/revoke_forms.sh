#!/bin/bash
# What revoke accepts keeps the client out, and a read-only unit holds in any spelling.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1
need openssl

vs_expect 0 '' veristore-admin cert --cluster "1@$(cl_addr 1)" --client a --client b
vs_expect 0 'trusts this new CA' veristore-admin cert --dir other --client a
cl_launch 1 "identity=node-1.identity,cluster=1@$(cl_addr 1)"

cat client-a.identity client-b.crt >two
vs_expect 3 'several keys' cl_admin 1 revoke file two
vs_expect 3 'no CA of this cluster' cl_admin 1 revoke file other/client-a.crt
sed 's/^/  /' client-b.identity >pasted
vs_expect 0 'of b' cl_admin 1 revoke file pasted

vs_mount_client veristore:// "$MNT" identity=client-a.identity,timeout=2
digest=$(openssl x509 -in client-a.crt -outform der | sha256sum | cut -c-64)
vs_expect 0 'of the public key' cl_admin 1 revoke fingerprint "$digest"
cl_await_health "$MNT" 'certificate is revoked'

for unit in Veristore-Client-Read-Only ' VeriStore Client read_only'; do
	n=${#unit}
	vs_expect 0 '' openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 900 \
		-subj "/OU=$unit/CN=c" -CA ca.crt -CAkey ca.key -keyout "$n.key" -out "$n.crt"
	mkdir "c$n"
	vs_mount_client "veristore://$(cl_addr 1)" "$T/c$n" "tls-cert=$n.crt,tls-key=$n.key,tls-ca=ca.crt"
	vs_expect 1 'Read-only' mkdir "c$n/new"
done
