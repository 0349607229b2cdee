#!/bin/bash
# A member reports clients that missed a renewal of the CA, or that its own new files lock out.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1
need openssl

vs_expect 0 '' openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=ca \
	-keyout ca.key -out ca.crt -days 2
for dir in . other; do
	vs_expect 0 '' veristore-admin cert --dir $dir --cluster "1@$(cl_addr 1)" --client a
done
cp client-a.identity client
vs_expect 0 '' veristore-admin cert --renew-ca
cp node-1.identity member
cl_launch 1 "identity=member,cluster=1@$(cl_addr 1)"
vs_mount_client veristore:// "$MNT" identity=client
cl_await_health d1 'a client of node 1 expires'
cp client-a.identity client
cl_await_health "$MNT" healthy
vs_expect 0 '' mkdir "$MNT/renewed"
cl_await_health d1 healthy

cp other/node-1.identity member
cl_await_health d1 'have not returned'
vs_expect 3 clients-locked-out cl_admin 1 health --json
cl_stop 1
cl_launch 1 identity=member
cl_await_health d1 'failed with every client'
cp other/client-a.identity client
cl_await_health d1 healthy

cp member "$MNT"
ln -sf "$MNT/member" member
cl_await_health d1 'on a client mount'
cp --remove-destination other/node-1.identity member
cl_await_health d1 healthy

# Something listens at the client's address, but would not admit it.
cl_launch 2 "identity=node-1.identity,cluster=1@$(cl_addr 2)"
sed -i "s/$(cl_addr 1)/$(cl_addr 2)/" client
cl_await_health "$MNT" 'no member is at the addresses'
