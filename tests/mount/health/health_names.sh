#!/bin/bash
# Connections outlast the host names of the members, but the next start needs them.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
vs_unshare --net
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_bucket.sh
. "$SRC/tests/mount/lib_bucket.sh"
cd "$T" || exit 1

echo '127.0.0.1 localhost alpha beta' | tee hosts >hosts.good
echo 'hosts: files' >nsswitch.conf
for file in hosts nsswitch.conf; do
	mount --bind $file /etc/$file || skip "cannot replace /etc/$file"
done
vs_expect 0 '' veristore-admin cert --cluster 1@alpha:7001+2@beta:7002 --client a
for id in 1 2; do
	cl_launch $id identity=node-$id.identity
done
cl_await_health d1 healthy
vs_mount_client veristore:// "$MNT" identity=client-a.identity

echo '127.0.0.1 localhost' >hosts
cl_await_health d1 'unknown host'
cl_await_health "$MNT" 'unknown host'
cat hosts.good >hosts
cl_await_health d1 healthy
cl_await_health "$MNT" healthy

# A name that resolves to the wrong machine, like a firewall, stops only new connections.
printf '127.0.0.1 localhost alpha\n192.0.2.9 beta\n' >hosts
cl_await_health d1 'no new connection'
cat hosts.good >hosts
cl_await_health d1 healthy
unshare --net python3 -m http.server 7002 >/dev/null 2>&1 &
stranger=$!
vs_wait 60 eval "[ ! /proc/$stranger/ns/net -ef /proc/self/ns/net ]" || fail "no namespace"
{ ip link add near type veth peer name far netns "$stranger" && ip address add 192.0.2.10/30 dev near &&
	ip link set near up && nsenter -n -t "$stranger" ip address add 192.0.2.9/30 dev far &&
	nsenter -n -t "$stranger" ip link set far up; } || fail "no link"
vs_wait 60 bash -c ': </dev/tcp/192.0.2.9/7002' 2>/dev/null || fail "no other server"
printf '127.0.0.1 localhost alpha\n192.0.2.9 beta\n' >hosts
cl_await_health d1 'no new connection'
kill "$stranger"
printf '192.0.2.20 alpha beta\n' >hosts
cl_await_health "$MNT" 'no new connection'
cat hosts.good >hosts
cl_await_health d1 healthy
cl_await_health "$MNT" healthy
! grep 'said nothing' d?/veristore.log || fail "the checks fill the log"

# The same for an address that the daemon listens on.
DATA=$T/single MNT=$T/m3
mkdir "$MNT"
for option in http=192.0.2.1:9470 s3=192.0.2.1:9000,s3-insecure-plaintext; do
	ip address add 192.0.2.1/32 dev lo
	vs_mount "segment=4M,$option"
	cl_await_health single healthy
	ip address delete 192.0.2.1/32 dev lo
	cl_await_health single 'is not one of this machine'
	vs_unmount
done

# And for the bucket.
DATA=$T/server
bucket_start
echo "$CL_IP bucket" >hosts
vs_mount segment=4M,tier=s3://bucket/files,tier-endpoint=http://bucket:9000
vs_expect 0 '' vs_admin tier backup
cl_await_health tiered healthy
: >hosts
cl_await_health tiered 'resolve host'
echo "$CL_IP bucket" >hosts
cl_await_health tiered healthy
