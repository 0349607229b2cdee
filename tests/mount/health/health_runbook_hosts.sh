#!/bin/bash
# The runbook for faults of links, disks and membership, with a network namespace for each node.
# test-suite: long
# shellcheck disable=SC2317 # faults and cures are called from the tables
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_runbook.sh
. "$SRC/tests/mount/lib_runbook.sh"

need ip tc nsenter fsfreeze mkfs.ext4 jq curl
vs_unshare --net

# --- the hosts

CL_OPTIONS+=,insecure-plaintext

cl_addr()
{
	echo "192.0.2.$1:7000"
}

cl_on_host()
{
	nsenter --net="$T/host$1" "${@:2}"
}

# Without segmentation offload, so that the MTU of a switch port applies to each packet.
add_host() # ID
{
	touch "$T/host$1" && unshare --net="$T/host$1" ip link set lo up &&
		ip link add "port$1" up master switch type veth peer name eth0 netns "$T/host$1" &&
		cl_on_host "$1" ip address add "192.0.2.$1/24" dev eth0 &&
		cl_on_host "$1" ip link set eth0 gso_max_segs 1 up || fail "cannot create host $1"
}

ip link add switch up type bridge || skip "cannot create a bridge"
for id in 1 2 3 4; do
	add_host "$id"
done

# All disks are in memory, so that a busy machine makes none of them slow.
mkdir "$T"/{d1,d2,d3,memory}
for dir in d1 d2 memory; do
	mount -t tmpfs -o size=2G memory "$T/$dir" || skip "cannot mount a tmpfs"
done
truncate -s 2G "$T/memory/image"
mkfs.ext4 -q "$T/memory/image" && mount -o loop "$T/memory/image" "$T/d3" || skip "no loop device"

# Not even SIGKILL ends a process that waits for a frozen file system.
thaw_and_clean_up()
{
	local status=$? id pid
	fsfreeze --unfreeze "$T/d3" 2>/dev/null
	for id in 1 2 3; do # vs_cleanup does not look for pid files on other disks
		pid=$(cl_pid "$id")
		grep -qsF "$T/d$id" "/proc/${pid:-none}/cmdline" && kill -KILL "$pid"
	done
	(exit $status)
	vs_cleanup
}
trap thaw_and_clean_up EXIT

# --- faults and cures

start() # ID...
{
	local id
	for id; do cl_start "$id"; done
}

write_more() # SIZE
{
	head -c "$1" /dev/urandom >"$T/m1/data" || fail "the majority cannot write"
}

# A busy machine can elect another node at any time.  Node 2 is the one that reaches both others.
let_node_1_lead()
{
	[ "$(cl_number 2 leader)" != 1 ] || return 0
	cl_admin 2 transfer-leader 2 && cl_admin 2 transfer-leader 1
} >/dev/null 2>&1

isolate_ports() # on|off: isolated ports reach all others, but not each other
{
	vs_expect 0 '' bridge link set dev port1 isolated "$1"
	vs_expect 0 '' bridge link set dev port3 isolated "$1"
}

cut_link() # between node 3 and the leader, node 1
{
	let_node_1_lead
	isolate_ports on
	SUSTAIN=let_node_1_lead
}

set_mtu() # ID BYTES
{
	vs_expect 0 '' ip link set "port$1" mtu "$2"
}

restart_behind_slow_link() # ID: however fast the machine is, catching up takes over a minute
{
	cl_stop "$1"
	write_more 80M
	vs_expect 0 '' tc qdisc add dev "port$1" root tbf rate 8mbit burst 32k latency 20ms
	start "$1"
}

unthrottle() # ID
{
	vs_expect 0 '' tc qdisc delete dev "port$1" root
}

restart_copied_behind_bad_link() # ID: the link keeps it from catching up
{
	cl_stop "$1"
	replace_by_copy "$1"
	write_more 1M
	set_mtu "$1" 1400
	start "$1"
}

freeze()
{
	let_node_1_lead
	vs_expect 0 '' fsfreeze --freeze "$T/d3"
	write_more 1K
}

thaw()
{
	vs_expect 0 '' fsfreeze --unfreeze "$T/d3"
}

# Each stall is too short to count as a hang.
stall_again()
{
	[ $((SECONDS - stalled_at)) -ge 6 ] || return 0
	thaw
	stall
}

stall()
{
	stalled_at=$SECONDS
	freeze
	SUSTAIN=stall_again
}

thaw_late_and_start() # after the daemon has given up, 10 s after it reported the hang
{
	local pid
	pid=$(cl_pid 3)
	sleep 10
	vs_wait 60 prints 'is unreachable' cl_admin 1 health || fail "node 3 does not give up"
	thaw
	vs_wait 60 vs_gone "$pid" || fail "node 3 does not exit"
	start 3
}

lose_entry() # that only nodes 1 and 2 have: node 1 stays down, and the copy of node 2 is damaged
{
	local file offset
	cl_stop 3
	vs_expect 0 '' cl_admin 2 snapshot # so that no checkpoint is due that would cover the entry
	mkdir "$T/m1/acknowledged" "$T/m1/later" || fail "cannot write"
	crash 2 1
	grep -raboH acknowledged "$T/d2/log" >"$T/places" || fail "node 2 lacks the entry"
	while IFS=: read -r file offset _; do
		printf X | dd of="$file" bs=1 seek="$offset" conv=notrunc,fsync status=none
	done <"$T/places"
	start 2 3
}

start_last_voter()
{
	start 1
	vs_wait 120 test -d "$T/m2/acknowledged" || fail "the entry is lost"
}

remove_member() # ID
{
	vs_wait 120 cl_admin 1 member remove "$1" || fail "cannot remove node $1"
}

stop_and_scrub() # ID
{
	cl_stop "$1"
	vs_expect 0 clean cl_admin 1 --timeout 100 scrub
}

is_starting() # ID
{
	cl_on_host "$1" curl -s --noproxy '*' -m 60 -o "$T/health" http://127.0.0.1:8000/health &&
		health_is unavailable starting joining majority
}

# --- the tables

cl_form 3
run_table 1 2 3 <<'END'
cut_link|2|degraded|node-isolated|node 3|firewall|isolate_ports off
cut_link|3|unavailable|no-leader|no leader|check the network|isolate_ports off
set_mtu 3 1400|1 2|degraded|link-lossy|node 3|MTU|set_mtu 3 1500
restart_behind_slow_link 3|1|degraded|node-behind|node 3|wait if it is catching up|unthrottle 3
restart_copied_behind_bad_link 2|1 3|degraded|node-recovering|node 2|keep the other nodes running|set_mtu 2 1500
stall|1 2|degraded|disk-slow|node 3|check the disk|thaw
freeze|1|degraded|disk-hung|node 3|start it again|thaw_late_and_start
lose_entry|2 3|unavailable|log-damaged|node 2|start all voting nodes|start_last_voter
END
run_table 1 2 <<'END'
remove_member 3|3|unavailable|not-member|node 3|a new id and join=|stop_and_scrub 3
END

# The rest of that advice.  The new node is starting for as long as there is no majority.
cl_stop 2
cl_launch 4 "node=4@$(cl_addr 4),join=$(cl_addr 1),http=127.0.0.1:8000,timeout=1h" &
joining=$!
vs_wait 60 is_starting 4 || fail "node 4: $(cat "$T/health")"
start 2
wait $joining || fail "node 4 does not join"
cl_voters 1 3
expect_healthy "after the join" 1 2 4
echo "[$SECONDS s] passed"
