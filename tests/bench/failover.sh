#!/bin/bash
# Measures how long writes stall when a node that holds a read lease fails.
# Usage, as root: bash tests/bench/failover.sh [RUNS]
#
# Each run starts three nodes in network namespaces of their own, fails one, and times the
# creation of a file on another.  Prints the median and the range in milliseconds.
set -euo pipefail

runs=${1:-5}
[[ $runs =~ ^[1-9][0-9]*$ ]] || { echo "invalid RUNS '$runs': expected a number" >&2; exit 2; }
[ "${2:-}" = --isolated ] || exec unshare --mount --net bash "$0" "$runs" --isolated

PATH=${VS_BIN:-$(cd "$(dirname "$0")/../.." && pwd)/build/bin}:$PATH
work=$(mktemp -d)
members=1@192.0.2.1:7000+2@192.0.2.2:7000+3@192.0.2.3:7000
pids=()

make_network()
{
	local n
	mkdir -p /run/netns
	mount -t tmpfs tmpfs /run/netns
	ip link add switch up type bridge
	for n in 1 2 3; do
		ip netns add "host$n"
		ip link add "port$n" up master switch type veth peer name eth0 netns "host$n"
		ip -n "host$n" address add "192.0.2.$n/24" dev eth0
		ip -n "host$n" link set eth0 up
	done
}

# Node 1 leads.
start_nodes()
{
	local n
	for n in 1 2 3; do
		ip link set "port$n" master switch
		mkdir "$work/m$n"
		nsenter --net="/run/netns/host$n" veristore "$work/d$n" "$work/m$n" \
			-o "node=$n,cluster=$members,insecure-plaintext,segment=8M"
		pids[n]=$(head -n1 "$work/d$n/veristore.pid")
	done
	for n in 1 2 3; do
		touch "$work/m$n/$n"
	done
	veristore-admin -s "$work/d1" transfer-leader 1 >/dev/null
}

stop_nodes()
{
	local n
	for n in "${!pids[@]}"; do
		kill -KILL "${pids[n]}" 2>/dev/null || :
		fusermount3 -uz "$work/m$n" 2>/dev/null || :
	done
	for n in "${!pids[@]}"; do
		tail --pid "${pids[n]}" -s 0.05 -f /dev/null
	done
	pids=()
	rm -rf --one-file-system "${work:?}"/[dm]?
}

# measure NODE FAULT: appends the stall to $work/times.
measure()
{
	local began
	start_nodes
	for _ in {1..20}; do
		ls "$work/m$1" "$work/m3" >/dev/null
		sleep 0.05
	done
	began=${EPOCHREALTIME//[!0-9]/}
	case $2 in
	partition) ip link set "port$1" nomaster ;;
	*) kill "-$2" "${pids[$1]}" ;;
	esac
	touch "$work/m3/new"
	echo $(((${EPOCHREALTIME//[!0-9]/} - began) / 1000)) >>"$work/times"
	stop_nodes
}

trap 'stop_nodes; rm -rf --one-file-system "$work"' EXIT
make_network
for failed in 1:leader 2:follower; do
	for fault in KILL STOP partition; do
		: >"$work/times"
		for ((run = 0; run < runs; run++)); do
			measure "${failed%:*}" "$fault"
		done
		sort -n "$work/times" | awk -v what="${failed#*:} $fault" '{ms[NR] = $1}
			END {printf "%-20s %5d ms (%d to %d)\n", what, ms[int((NR + 1) / 2)], ms[1], ms[NR]}'
	done
done
