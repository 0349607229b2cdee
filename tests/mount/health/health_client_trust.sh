#!/bin/bash
# A client that was left out of a change of the CA says so while one member still serves it.
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1

for dir in old new; do
	vs_expect 0 '' veristore-admin cert --dir $dir --cluster "1@$(cl_addr 1)+2@$(cl_addr 2)" --client a
	sed '1,/END CERTIFICATE/d' $dir/node-1.identity >$dir.trust
done
cat old/node-1.identity new.trust >member1
cat new/node-2.identity old.trust >member2
cp old/client-a.identity client
cl_launch 1 identity=member1 &
cl_launch 2 identity=member2
wait $! || exit 1
vs_mount_client veristore:// "$MNT" identity=client
vs_expect 0 '' mkdir "$MNT/served"
vs_wait 40 cl_health_says "$MNT" 'cannot use node 2' || fail "$(veristore-admin -s "$MNT" health)"
vs_expect 3 tls-refused veristore-admin -s "$MNT" health --json
cl_await_health d2 healthy

cat new.trust >>client
cl_await_health "$MNT" healthy
