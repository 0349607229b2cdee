#!/bin/bash
# The life of an installed cluster: three hosts in network namespaces, with TLS and mounted from
# fstab, go through a certificate renewal, a damaged disk, a replaced node, a rolling restart and
# a lost majority, with a writer on every mount.  No acknowledged file may be lost, and the health
# command, /health and the status page must report each state.
# test-suite: long
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_package.sh"

command -v chromium >/dev/null || skip "chromium is not installed"

step()
{
	echo "[$SECONDS s] $*"
}

add_host() # ID MEMBERSHIP_OPTIONS
{
	local tls=tls-ca=/etc/veristore/ca.crt,tls-cert=/etc/veristore/node-$1.crt,tls-key=/etc/veristore/node-$1.key
	ip netns add "host$1" &&
		ip link add "port$1" up master switch type veth peer name eth0 netns "host$1" &&
		ip -n "host$1" address add "192.0.2.$1/24" dev eth0 &&
		ip -n "host$1" link set eth0 up &&
		ip -n "host$1" link set lo up || fail "cannot create host $1"
	mkdir "$T/m$1"
	echo "$T/d$1 $T/m$1 veristore _netdev,$CL_OPTIONS,$2,$tls,http=192.0.2.$1:8000 0 0" >>/etc/fstab
	: >"$T/acknowledged$1"
	writer "$1" 2>/dev/null &
	writers+=($!)
}

issue_certificate() # ID OPTIONS...
{
	vs_expect 0 '' veristore-admin cert --dir "$T/pki" "$@"
	cp "$T"/pki/{ca.crt,"node-$1".{crt,key}} /etc/veristore/ || fail "no certificate for node $1"
}

start() # ID [ARGUMENTS OF MOUNT...]
{
	vs_expect 0 '' nsenter --net="/run/netns/host$1" mount "${@:2}" "$T/m$1"
}

# The peers see no connection close, as when a machine loses power.
power_off() # ID
{
	ip link set "port$1" down
	cl_kill "$1"
	umount -l "$T/m$1"
}

# Record the checksum of each file whose close succeeded.  load/ exists only inside the mount.
writer() # ID
{
	local count=0 sum
	until [ -e "$T/stop" ]; do
		count=$((count + 1))
		sum=$(head -c $((RANDOM * 3)) /dev/urandom | tee "$T/source$1" | md5sum)
		cp "$T/source$1" "$T/m$1/load/$1.$count" && echo "${sum%-}load/$1.$count" >>"$T/acknowledged$1"
		sleep 0.1 # limits the rate, and so the time that verification takes
	done
}

has_written() # ID COUNT
{
	[ "$(wc -l <"$T/acknowledged$1")" -ge "$2" ]
}

expect_progress() # ID...
{
	local id
	for id; do
		vs_wait 120 has_written "$id" $(($(wc -l <"$T/acknowledged$id") + 2)) || fail "node $id takes no writes"
	done
}

expect_nothing_lost() # ID...
{
	local id
	cat "$T"/acknowledged? >"$T/sums"
	for id; do
		vs_expect 0 '' env -C "$T/m$id" md5sum --quiet --check "$T/sums"
	done
}

health_is() # ID STATE REGEX
{
	local status=3 code=200
	[ "$2" != healthy ] || status=0
	[ "$2" != unavailable ] || code=503
	cl_admin "$1" health >"$T/health.err" 2>&1
	[ $? = $status ] && grep -q "^$2" "$T/health.err" &&
		[ "$(curl -s --noproxy '*' -m 60 -o "$T/http.err" -w '%{http_code}' "http://host$1:8000/health")" = $code ] &&
		[ "$(jq -r .state "$T/http.err")" = "$2" ] && grep -q "$3" "$T/http.err"
}

page_is() # ID STATE REGEX
{
	HOME=$T TMPDIR=/run timeout 180 chromium --headless --no-sandbox --disable-gpu --no-proxy-server \
		--user-data-dir=/run/browser --virtual-time-budget=1500 --dump-dom "http://192.0.2.$1:8000/" \
		2>/dev/null | sed -n '/<body>/,/<\/main>/p' >"$T/page.err"
	grep -q "\"state\">$2<" "$T/page.err" && grep -q "$3" "$T/page.err"
}

expect_health() # STATE REGEX ID...
{
	local id
	for id in "${@:3}"; do
		vs_wait 180 health_is "$id" "$1" "$2" || fail "node $id does not report $1: $2"
	done
}

expect_state() # STATE REGEX ID...: also on the page of the first node
{
	expect_health "$@"
	vs_wait 60 page_is "$3" "$1" "$2" || fail "the page of node $3 does not show $1: $2"
	[ "$1" = unavailable ] || expect_progress "${@:3}"
}

step "install and form the cluster"
package_install
ip link add switch up type bridge && ip address add 192.0.2.254/24 dev switch || skip "no bridges here"
for id in 1 2 3 4; do echo "192.0.2.$id host$id"; done >/etc/hosts
: >/etc/fstab
writers=()
for id in 1 2 3; do
	add_host $id node=$id,cluster=1@host1:7000+2@host2:7000+3@host3:7000
	issue_certificate $id --days 10
	start $id -o create
done
vs_expect 0 '' mkdir "$T"/m1/{load,old}
seq 100000 | split -l 400 - "$T/m1/old/" || fail "cannot write"
(cd "$T/m1" && md5sum old/*) >"$T/acknowledged0"

step "renew the certificates without a restart"
expect_state degraded 'certificate of node . expires' 1 2 3
for id in 1 2 3; do issue_certificate $id --new-key; done
expect_state healthy '' 1 2 3

is_silent() # ID PEER
{
	cl_admin "$1" status | grep -q "^ *$2  *silent "
}

step "damage a disk; the node heals once two intact peers are up"
cl_stop 3
# For a few seconds a stopped node still counts towards the majority that a rebuild needs.
for id in 1 2; do vs_wait 60 is_silent $id 3 || fail "node $id does not miss node 3"; done
expect_progress 1 2
vs_expect 0 '' cl_admin 2 snapshot
perl -e 'open F, "+<", shift or die; for ($at = 100; $at < -s F; $at += 4096) {
	sysseek F, $at, 0; syswrite F, "damage" }' "$T/d2/tree" || fail "cannot damage the tree"
vs_expect 3 '' cl_admin 2 scrub
expect_state degraded 'node 2 has damaged metadata' 1 2
start 3
expect_state healthy '' 2 1 3
vs_expect 0 '' cl_admin 2 scrub
expect_nothing_lost 2

step "lose the leader's machine and replace it"
vs_expect 0 '' cl_admin 1 transfer-leader 3
power_off 3
expect_state degraded 'node 3 .* is unreachable' 1 2
add_host 4 node=4@host4:7000,join=host1:7000
issue_certificate 4
start 4 -o create
cl_voters 1 3 # the reachable ones
vs_expect 0 '' cl_admin 1 member remove 3
expect_state healthy '' 4 1 2
expect_nothing_lost 4

step "install the package again and restart one node at a time"
vs_expect 0 '' dpkg --no-triggers --install "$T"/veristore_*.deb
for order in '1 2 4' '2 4 1' '4 1 2'; do
	read -r id second third <<<"$order"
	cl_stop "$id"
	expect_state degraded "node $id .* is unreachable" "$second" "$third"
	start "$id"
	expect_health healthy '' 1 2 4
done

step "lose the majority, and regain it"
power_off 2
power_off 4
expect_state unavailable 'no majority' 1
{ timeout -k 1 2 mkdir "$T/m1/minority"; } 2>/dev/null && fail "a minority accepted a write"
ip link set port2 up
start 2
expect_state degraded 'node 4 .* is unreachable' 1 2
expect_nothing_lost 1 2

# With node 4 down, every write needs node 1, so forcing a new cluster there must lose none.
step "lose the majority for good"
power_off 2
expect_health unavailable force-new-cluster 1
cl_kill 1
umount -l "$T/m1"
vs_expect 0 '' veristore-admin force-new-cluster --yes "$T/d1"
start 1
expect_state healthy '' 1

touch "$T/stop"
wait "${writers[@]}"
expect_nothing_lost 1
cl_stop 1
vs_expect 0 clean veristore-admin fsck "$T/d1"
step "$(wc -l <"$T/sums") acknowledged files are intact"
