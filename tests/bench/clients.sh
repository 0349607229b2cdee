#!/bin/bash
# Measures what many client mounts cost a writer and the members.
# Usage, as root: bash tests/bench/clients.sh [CLIENTS [RUNS]]
#
# Each run times 2,000 small files on one client: alone, beside the other clients while they are
# idle, and while they take turns to read another directory.  Prints the medians.
set -euo pipefail

clients=${1:-100}
runs=${2:-5}
[[ $clients =~ ^[1-9][0-9]*$ && $runs =~ ^[1-9][0-9]*$ ]] ||
	{ echo "invalid CLIENTS or RUNS: expected numbers" >&2; exit 2; }
[ "${3:-}" = --isolated ] || exec unshare --mount --net bash "$0" "$clients" "$runs" --isolated

PATH=${VS_BIN:-$(cd "$(dirname "$0")/../.." && pwd)/build/bin}:$PATH
work=$(mktemp -d)
members=1@127.0.0.1:7001+2@127.0.0.1:7002+3@127.0.0.1:7003
member_pids=() client_pids=() reader=

# mount_client N: on member N % 3 + 1.
mount_client()
{
	mkdir -p "$work/c$1"
	veristore "veristore://127.0.0.1:700$(($1 % 3 + 1))" "$work/c$1" -f 2>>"$work/log" &
	client_pids[$1]=$!
	until mountpoint -q "$work/c$1"; do
		kill -0 "${client_pids[$1]}" || { cat "$work/log" >&2; exit 1; }
		sleep 0.01
	done
}

# unmount_clients FIRST
unmount_clients()
{
	local n
	for n in "${!client_pids[@]}"; do
		((n >= $1)) || continue
		kill "${client_pids[n]}" 2>/dev/null || :
		wait "${client_pids[n]}" || :
		unset 'client_pids[n]'
	done
}

clean_up()
{
	[ -z "$reader" ] || kill "$reader"
	unmount_clients 0
	kill -KILL "${member_pids[@]}" 2>/dev/null || :
	wait 2>/dev/null
	rm -rf --one-file-system "$work"
}

member_kib()
{
	local pid
	for pid in "${member_pids[@]}"; do
		cat "/proc/$pid/status"
	done | awk '/^RssAnon/ {kib += $2} END {print kib}'
}

# write NAME: appends files per second to $work/NAME.
write()
{
	local dir began=${EPOCHREALTIME//[!0-9]/} n
	dir=$(mktemp -d "$work/c0/write/XXXXXX")
	for ((n = 0; n < 2000; n++)); do
		: >"$dir/$n"
	done
	echo $((2000 * 1000000 / (${EPOCHREALTIME//[!0-9]/} - began))) >>"$work/$1"
}

# Each client reads once a second.
read_in_turns()
{
	local n
	while :; do
		for ((n = 1; n <= clients; n++)); do
			read -r _ <"$work/c$n/read/file"
		done
		sleep 1
	done
}

median()
{
	sort -n "$work/$1" | awk '{v[NR] = $1} END {print v[int((NR + 1) / 2)]}'
}

trap clean_up EXIT
ip link set lo up
for n in 1 2 3; do
	veristore "$work/d$n" --no-mount -f -o "node=$n,cluster=$members" 2>>"$work/log" &
	member_pids+=($!)
done
mount_client 0
mkdir "$work/c0/write" "$work/c0/read"
echo text >"$work/c0/read/file"
write warm-up
for ((run = 0; run < runs; run++)); do
	write alone
	before=$(member_kib)
	for ((n = 1; n <= clients; n++)); do
		mount_client "$n"
		ls -l "$work/c$n" "$work/c$n/read" >/dev/null
	done
	# Later runs reuse the memory of the first.
	((run)) || kib=$((($(member_kib) - before) / clients))
	sleep 1
	write idle
	read_in_turns &
	reader=$!
	write reading
	kill "$reader"
	wait "$reader" || :
	reader=
	unmount_clients 1
done
alone=$(median alone)
printf '%-28s %6d files/s\n' alone "$alone"
for state in idle reading; do
	awk -v what="beside $clients $state" -v rate="$(median $state)" -v alone="$alone" \
		'BEGIN {printf "%-28s %6d files/s  %.2f\n", what, rate, rate / alone}'
done
printf '%-28s %6d KiB\n' "member's memory per client" "$kib"
