#!/bin/bash
# A link on which a chunk takes seconds is not taken for one that loses large messages.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

need ip tc
vs_unshare --net
vs_expect 0 '' ip link set lo mtu 1500 gso_max_size 1500
cl_form 3 timeout=120
follower=$(($(cl_leader) % 3 + 1))
head -c 3M /dev/urandom >"$T/data"
vs_expect 0 '' tc qdisc add dev lo root tbf rate 3mbit burst 8k latency 50ms
vs_expect 0 '' cp "$T/data" "$T/m$follower/data"
vs_expect 0 '' tc qdisc del dev lo root
for id in 1 2 3; do
	cmp "$T/data" "$T/m$id/data" || fail "node $id has other data"
	! grep 'large messages' "$T/d$id/veristore.log" || fail "node $id blames its link"
done
cl_stop 1 2 3
