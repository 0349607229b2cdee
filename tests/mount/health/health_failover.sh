#!/bin/bash
# Members and clients try new connections, and say with whom they fail.  There is no TLS to help.
# test-suite: long, ci
# test-schedule: slow
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
vs_unshare --net
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1

resolve() # ADDRESS OF beta, ADDRESS OF gamma
{
	printf '127.0.0.1 localhost alpha\n%s beta\n%s gamma\n' "$1" "$2" >hosts
}

resolve 127.0.0.1 127.0.0.1
echo 'hosts: files' >nsswitch.conf
for file in hosts nsswitch.conf; do
	mount --bind $file /etc/$file || skip "cannot replace /etc/$file"
done
unshare --net sleep 600 &
stranger=$!
vs_wait 60 eval "[ ! /proc/$stranger/ns/net -ef /proc/self/ns/net ]" || fail "no namespace"
{ ip link add near type veth peer name far netns "$stranger" && ip address add 192.0.2.10/30 dev near &&
	ip link set near up && nsenter -n -t "$stranger" ip address add 192.0.2.9/30 dev far &&
	nsenter -n -t "$stranger" ip link set far up; } || fail "no link"

cl_on_host()
{
	if [ "$1" -gt 3 ]; then nsenter -n -t "$stranger" "${@:2}"; else "${@:2}"; fi
}

CL_NO_MOUNT=1 CL_OPTIONS+=,insecure-plaintext CL_MEMBERS=1@alpha:7001+2@beta:7002+3@gamma:7003
for id in 1 2 3; do
	cl_start $id
done
cl_launch 4 "node=2,cluster=$CL_MEMBERS"
cl_launch 5 node=3,cluster=3@192.0.2.9:7003
cl_await_health d1 healthy
mkdir all one
vs_mount_client veristore://alpha:7001 "$T/all" insecure-plaintext
vs_mount_client veristore://beta:7002 "$T/one" insecure-plaintext

# A name leads nowhere.  A new mount knows no other member than those in its source.
resolve 192.0.2.20 127.0.0.1
cl_await_health all 'cannot use node 2 (beta:7002)'
vs_expect 3 node-unreachable veristore-admin -s all health --json
grep -q 'cannot use node 2' all.err || fail "the client does not log it"
cl_await_health one 'no member is at the addresses'
cl_await_health d1 'no new connection to node 2 (beta:7002)'
cl_await_health d2 'node 1 cannot open a new connection to node 2'

# Names lead to a namesake of node 2, and to another cluster.
resolve 192.0.2.9 192.0.2.9
cl_await_health d3 'node 2 (beta:7002): is another node'
cl_await_health d2 'node 3 (gamma:7003): belongs to another cluster'
cl_await_health all 'node 3 (gamma:7003): belongs to another cluster'
cl_stop 4 5
kill "$stranger"

# A member that does not run is no fault of a client.
resolve 127.0.0.1 192.0.2.20
cl_stop 3
cl_await_health all healthy
cl_await_health one healthy
! grep -E 'said nothing|127.0.0.1, node' d[12]/veristore.log || fail "the checks fill the log"
