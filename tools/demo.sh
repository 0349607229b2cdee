#!/bin/sh
# Three real nodes on this machine (make demo): who leads, write through one,
# read through all, kill the leader, go on, bring it back.  Cleans up.
set -eu
cd "$(dirname "$0")/.."
bin=$(pwd)/build/bin
dir=$(mktemp -d "${TMPDIR:-/tmp}/veristore-demo.XXXXXX")

say()
{
	printf '\n\033[1m%s\033[0m\n' "$*"
}

show()
{
	printf '$ %s\n' "$*"
	(cd "$dir" && eval "$*")
}

clean()
{
	trap - EXIT INT TERM HUP
	for i in 1 2 3; do
		pid=$(cat "$dir/data$i/veristore.pid" 2>/dev/null || :)
		[ -z "$pid" ] || kill -9 "$pid" 2>/dev/null || :
		fusermount3 -u -z "$dir/node$i" 2>/dev/null || umount -l "$dir/node$i" 2>/dev/null || :
	done
	rm -rf --one-file-system "$dir"
}
trap clean EXIT
trap 'exit 130' INT TERM HUP

# an address of the loopback network that nobody else uses
ip=127.$(awk 'BEGIN {srand(); print int(rand() * 250) + 1 "." int(rand() * 250) + 1}').$(($$ % 250 + 1))
members=1@$ip:7001+2@$ip:7002+3@$ip:7003

start()
{
	echo "\$ veristore data$1 node$1 -o node=$1,cluster=$members"
	mkdir -p "$dir/node$1" 2>/dev/null || :
	"$bin/veristore" "$dir/data$1" "$dir/node$1" -o "node=$1,cluster=$members,segment=8M"
}

field()
{
	"$bin/veristore-admin" -s "$dir/data$1" --timeout 5 status --json 2>/dev/null |
		sed -n "s/^ *\"$2\": \([0-9]*\),*\$/\1/p"
}

# leader_of NODE [NOT]: wait until it knows a leader (that is not NOT)
leader_of()
{
	i=0
	while [ $i -lt 600 ]; do
		l=$(field "$1" leader)
		[ "${l:-0}" = 0 ] || [ "$l" = "${2:-0}" ] || break
		sleep 0.1
		i=$((i + 1))
	done
	[ $i -lt 600 ] || { echo "no leader was elected" >&2; exit 1; }
	echo "$l"
}

[ -x "$bin/veristore" ] || { echo "veristore was not built (no libfuse3?)" >&2; exit 1; }

say "Three nodes, each with a data directory and a mount of its own"
for i in 1 2 3; do
	start $i
done
leader=$(leader_of 1)
other=$((leader % 3 + 1))
third=$((other % 3 + 1))
echo "node $leader leads in term $(field "$leader" term)"

say "Write through one, read through all"
show "echo 'hello from node $other' >node$other/greeting"
show "cat node1/greeting node2/greeting node3/greeting"

say "Kill the leader"
show "kill -9 \$(cat data$leader/veristore.pid)"
show "echo 'written without node $leader' >node$other/after"
new=$(leader_of "$other" "$leader")
echo "node $new leads in term $(field "$new" term)"
show "cat node$third/after"

say "Bring it back"
start "$leader"
index=$(field "$new" applied_index)
"$bin/veristore-admin" -s "$dir/data$leader" wait "$index"
show "cat node$leader/after"
show "$bin/veristore-admin -s node$leader member list" | sed "s|$bin/||"
say "Done; everything is removed again"
