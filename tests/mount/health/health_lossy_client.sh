#!/bin/bash
# An idle client finds that the link to a member loses full packets, in either direction,
# with TLS and without.
# test-suite: long
# test-schedule: slow
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
vs_unshare --net
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
need ip tc
cd "$T" || exit 1

# Only the packets that a filter sends to this class are lost.
{ ip link set lo mtu 4096 gso_max_segs 1 && tc qdisc add dev lo root handle 1: htb &&
	tc class add dev lo parent 1: classid 1:2 htb rate 1mbit &&
	tc qdisc add dev lo parent 1:2 blackhole; } || skip "cannot filter packets"

for port in 7001 7002; do
	vs_expect 0 '' veristore-admin cert --dir $port --cluster "1@127.0.0.1:$port" --client a
	CL_NO_MOUNT=1 cl_launch $port identity=$port/node-1.identity,cluster=1@127.0.0.1:$port
	mkdir client$port
	vs_mount_client veristore:// "$T/client$port" identity=$port/client-a.identity
	cl_await_health client$port healthy
done
for port in 7003 7004; do
	CL_NO_MOUNT=1 cl_launch $port node=1,cluster=1@127.0.0.1:$port
	mkdir client$port
	vs_mount_client veristore://127.0.0.1:$port "$T/client$port" rw
	cl_await_health client$port healthy
done
for match in 'dport 7001' 'sport 7002' 'dport 7003' 'sport 7004'; do
	# shellcheck disable=SC2086
	vs_expect 0 '' tc filter add dev lo parent 1: protocol ip u32 \
		match ip $match 0xffff match u16 0x1000 0x1000 at 2 flowid 1:2
done
for port in 7001 7002 7003 7004; do cl_await_health client$port 'check the MTU'; done
vs_expect 0 '' tc qdisc delete dev lo root
for port in 7001 7002 7003 7004; do cl_await_health client$port healthy; done
