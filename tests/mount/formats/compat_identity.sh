#!/bin/bash
# A member and a client start from identity files of version 1 alone.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

for name in node-1 client-test; do
	(umask 077 && sed "s/127.0.0.1:7001/$(cl_addr 1)/" "$SRC/tests/fixtures/identity/$name.identity" >"$T/$name")
done
mkdir "$T/client"
vs_mount "identity=$T/node-1,segment=4M,cluster=1@$(cl_addr 1)"
vs_unmount
vs_mount "identity=$T/node-1"
vs_mount_client veristore:// "$T/client" "identity=$T/client-test"
echo shared >"$T/client/file" || fail "the client cannot write"
vs_expect 0 shared cat "$MNT/file"

sed -i '1s/1$/2/' "$T/client-test"
vs_expect 3 'the next start would fail' veristore-admin -s "$T/client" health

# Those with a role work too, here with a single node that becomes a cluster of one.
for name in node-1 admin-test provisioner-test; do
	(umask 077 && sed "s/127.0.0.1:7001/$(cl_addr 2)/" "$SRC/tests/fixtures/identity/roles/$name.identity" >"$T/roles-$name")
done
cl_launch 2 segment=4M
vs_expect 0 '' cl_admin 2 volume create older --size 1M
cl_stop 2
CL_NO_MOUNT=1 cl_launch 2 "identity=$T/roles-node-1,segment=4M,cluster=1@$(cl_addr 2)"
vs_expect 0 older veristore-admin --identity "$T/roles-admin-test" bucket list
provisioner=(veristore-admin -s "veristore://$(cl_addr 2)" --identity "$T/roles-provisioner-test")
vs_expect 0 older "${provisioner[@]}" volume list
vs_expect 2 'needs the role admin' "${provisioner[@]}" bucket list
cl_stop 2
