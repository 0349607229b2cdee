#!/bin/bash
# A cluster grows by its identity files, and emptied nodes never create a second one.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1

vs_expect 0 'first start only' veristore-admin cert --cluster "1@$(cl_addr 1)" --client a
cp node-1.identity first
cl_launch 1 "identity=first,cluster=1@$(cl_addr 1)"
echo old >m1/file || fail "cannot write"
vs_expect 0 'cert 2@HOST:PORT' veristore-admin cert 2
vs_expect 1 'invalid node' veristore-admin cert 2@host
vs_expect 3 'two nodes have the address' veristore-admin cert "2@$(cl_addr 1)"
vs_expect 0 '' veristore-admin cert "2@$(cl_addr 2)" "3@$(cl_addr 3)"
for id in 2 3; do
	cl_launch $id identity=node-$id.identity
done
cl_voters 2 3
cl_stop 1
cl_launch 1 identity=node-1.identity
cl_holds 1 file old

vs_expect 0 '' veristore-admin cert --dir other 1
cat other/ca.crt >>node-3.identity
cl_await_health d1 'nodes 1 and 3 trust different CAs'
vs_expect 3 authorities-differ cl_admin 1 health --json
vs_expect 0 '' veristore-admin cert 3
cl_await_health d1 healthy

cl_stop 1 2 3
rm -r d1
cl_refused 1 identity=first 'holds no cluster'
cl_refused 1 identity=node-1.identity,timeout=1 'timed out joining'

# The first member of the list stays down.
for id in 2 3; do
	cl_launch $id identity=node-$id.identity
done
vs_expect 0 '' veristore-admin cert "4@$(cl_addr 4)"
cl_launch 4 identity=node-4.identity
cl_holds 4 file old
vs_mount_client veristore:// "$MNT" identity=client-a.identity
vs_expect 0 old cat "$MNT/file"
