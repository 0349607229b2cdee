#!/bin/bash
# Revoking a name covers its earlier keys and those that turn up meanwhile; health reports the rest.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1

new_key() # FILE
{
	vs_expect 0 '' veristore-admin cert --new-key --client a
	cp client-a.identity "$1"
}

mount_with() # FILE
{
	mkdir "$1.mount"
	vs_mount_client veristore:// "$T/$1.mount" "identity=$1,timeout=2"
}

has_reconnected()
{
	cl_admin 1 client list --json | jq -e --arg old "$1" 'any(.clients[]; .fingerprint != $old)' >/dev/null
}

vs_expect 0 '' veristore-admin cert --cluster "1@$(cl_addr 1)"
cl_launch 1 "identity=node-1.identity,cluster=1@$(cl_addr 1)"
for name in earlier present newer unseen; do
	new_key $name
done
cp earlier installed
mount_with installed
first=$(cl_admin 1 client list --json | jq -r '.clients[0].fingerprint')
cp present installed
vs_wait 60 has_reconnected "$first" || fail "the client keeps its first key"

cp newer installed
vs_expect 0 'other keys of that name revoked: 2' cl_admin 1 revoke client a
for name in earlier present newer; do
	vs_expect 1 'certificate is revoked' veristore veristore:// "$MNT" -o identity=$name
done

mount_with unseen
vs_expect 3 revocation-incomplete cl_admin 1 health --json
fusermount3 -u unseen.mount
cl_await_health d1 'which still works'
cl_stop 1
cl_launch 1 identity=node-1.identity
cl_await_health d1 'which still works'
vs_expect 0 'not covered: keys that the cluster has never seen' cl_admin 1 revoke client a

new_key readmitted
mount_with readmitted
mkdir readmitted.mount/new || fail "a later certificate does not work"
vs_expect 0 healthy cl_admin 1 health

# The backup of a snapshot has the present list too.
vs_expect 0 '' cl_admin 1 snapshot create files
vs_expect 0 '' cl_admin 1 backup --snapshot files files.vsb
vs_expect 0 '' veristore-admin restore files.vsb d2
cl_launch 2 ro
vs_expect 0 '"fingerprint"' cl_admin 2 revoke list --json
cl_stop 2
cl_launch 2 "tls-cert=node-1.crt,tls-key=node-1.key,tls-ca=ca.crt,node=1,cluster=1@$(cl_addr 2)"
vs_expect 1 'certificate is revoked' veristore "veristore://$(cl_addr 2)" "$MNT" -o identity=present
