#!/bin/bash
# Health judges the addresses that the next start would use, on a member and on a client.
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1

vs_expect 0 '' veristore-admin cert --cluster "1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)" --client a
for id in 1 2 3; do
	cl_launch $id identity=node-$id.identity
done
cl_await_health d1 healthy

sed "s/^cluster=.*/cluster=3@$(cl_addr 3)/" client-a.identity >client
vs_mount_client veristore:// "$MNT" identity=client
cl_await_health "$MNT" healthy
cl_stop 3
cl_await_health "$MNT" 'no member is at the addresses'
cp client-a.identity client
cl_await_health "$MNT" healthy

sed "s/$(cl_addr 3)/$(cl_addr 4)/" node-3.identity >identity
CL_NO_MOUNT=1 cl_launch 3 identity=identity,timeout=2
cp node-3.identity identity
! cl_health_says d3 'next start' || fail "the corrected file is reported"
cl_stop 3
sed "s/$(cl_addr 1)/$(cl_addr 6)/; s/$(cl_addr 2)/$(cl_addr 7)/" node-3.identity >identity
CL_NO_MOUNT=1 cl_launch 3 identity=identity,timeout=2
cl_await_health d3 'network link'
cp node-3.identity identity
! cl_health_says d3 'next start' || fail "the corrected addresses of its peers are reported"
cl_stop 3
cl_launch 3 identity=identity
cl_await_health d3 healthy
sed -i "s/$(cl_addr 3)/$(cl_addr 5)/" identity
cl_await_health d3 'another address'
cl_await_health d1 'node 3 need attention'
vs_expect 3 node-misconfigured cl_admin 1 health --json
sed "s/$(cl_addr 2)/$(cl_addr 5)/" node-3.identity >identity
vs_expect 3 'gives a running member another address' cl_admin 3 health
cp node-3.identity identity
cl_await_health d1 healthy

# The digest of a member's certificate stands for its key.
digest=$(sed /^-/d node-3.crt | base64 -d | sha256sum | cut -c-64)
vs_expect 3 'this node uses that key' cl_admin 3 revoke fingerprint "$digest"
vs_expect 0 'node 3 is kept out' cl_admin 1 revoke fingerprint "$digest"
vs_expect 0 'revoke any earlier or newer one' cl_admin 1 revoke node 3
cl_kill 3
