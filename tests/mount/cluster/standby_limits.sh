#!/bin/bash
# C22: a standby behind a slow link or with a full disk costs the members no space and no file.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

need ip tc nsenter
vs_unshare --net

cl_addr()
{
	echo "198.18.0.$1:7000"
}

cl_on_host() # ID COMMAND...
{
	if [ "$1" = 2 ]; then nsenter --net="$T/site" "${@:2}"; else "${@:2}"; fi
}

# Writes four times the member's disk.
churn()
{
	for _ in $(seq 40); do
		dd if="$T/data" of="$T/m1/file" bs=1M conv=notrunc status=none || fail "$1: a write fails: $(cl_admin 1 health)"
	done
	echo "$1" >"$T/m1/last" || fail "$1: a write fails"
}

has_space() # BYTES
{
	[ "$(df -B1 --output=avail "$T/m1" | tail -n1)" -ge "$1" ]
}

has_last() # TEXT
{
	[ "$(cl_admin 2 --timeout 2 object get last - 2>/dev/null)" = "$1" ]
}

# The clean-up finds no pid file on another disk.
join_standby() # [OPTIONS]
{
	CL_NO_MOUNT=1 cl_join 2 "$@"
	cl_pid 2 >"$T/standby.pid"
}

recovers() # TEXT
{
	vs_wait 180 has_last "$1" || fail "$1: the standby stays behind: $(cl_admin 1 member list)"
	cl_admin 2 object get file - | cmp - "$T/data" || fail "$1: the standby has other data"
	vs_wait 60 cl_admin 1 health >"$T/out" || fail "$1: $(cat "$T/out")"
}

touch "$T/site"
unshare --net="$T/site" true && ip link add near type veth peer far netns "$T/site" || skip "no veth"
ip address add 198.18.0.1/24 dev near && ip link set near up && cl_on_host 2 ip address add 198.18.0.2/24 dev far &&
	cl_on_host 2 ip link set far up || fail "cannot set up the link"
for id in 1 2; do
	mkdir "$T/d$id"
	mount -t tmpfs -o size=160M none "$T/d$id" || skip "cannot mount a tmpfs"
done
head -c 16M /dev/urandom >"$T/data"
CL_OPTIONS=segment=4M,cache=16M,dirty=8M,insecure-plaintext
cl_form 1
join_standby standby

vs_expect 0 '' tc qdisc add dev near root tbf rate 4mbit burst 64k latency 50ms
churn 'over a slow link'
[ "$(cl_number 1 node2_lag_bytes)" -gt $((16 << 20)) ] || fail "no lag: $(cl_admin 1 member list)"
vs_expect 0 '' tc qdisc del dev near root
recovers 'over a slow link'

# A transfer pins the files of its checkpoint, and must give them up when they are deleted.
cl_stop 2
cat "$T/data"{,,} >"$T/m1/large" || fail "cannot write" # one file, because a small rest may stay pinned
churn 'while it is down'
: >"$T/d1/veristore.log"
vs_expect 0 '' tc qdisc add dev near root tbf rate 4mbit burst 64k latency 50ms
join_standby
cl_logged 1 'snapshot transfer to node 2 started'
rm "$T/m1/large"
vs_wait 40 has_space $((64 << 20)) || fail "the transfer keeps the space: $(df "$T/m1")"
cl_await_health "$T/d1" "standby 2 ($(cl_addr 2)) is"
vs_expect 3 standby-behind cl_admin 1 health --json
vs_expect 0 '' tc qdisc del dev near root
recovers 'while it is down'

cat /dev/zero >"$T/d2/ballast" 2>/dev/null
churn 'with a full disk'
for name in a b c; do # a standby that keeps up can store overwrites in the segments that it has
	cp "$T/data" "$T/m1/$name" || fail "cannot write"
done
cl_await_health "$T/d1" "node 2 ($(cl_addr 2)) cannot write: its disk is full"
rm "$T/d2/ballast"
recovers 'with a full disk'
cl_stop 2 1
