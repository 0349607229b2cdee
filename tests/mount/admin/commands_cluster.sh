#!/bin/bash
# What the commands that remove, revoke or grant do in a cluster when they are repeated, interrupted,
# given a name that is nearly right, or run on the wrong node.
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1
need jq
CL_NO_MOUNT=1 CL_COUNT=3

# The members, the revoked keys, the certificates, and the stopped nodes' identities.
state()
{
	cl_admin 1 member list | awk '$3 ~ /:/ {print $1, $2 == "standby", $3}'
	cl_admin 1 revoke list | awk '{print $1}'
	cl_admin 1 client list --json | jq '.clients[].since_s'
	cksum ./*.crt ./*.key
	for id in $STOPPED; do cksum "d$id/veristore.node"; done
}

on() # NODE ARGUMENT...
{
	cl_admin "$@"
}

anywhere()
{
	veristore-admin "$@"
}

has_begun() # COUNT
{
	[ "$(cl_admin 1 history | wc -l)" -gt "$1" ]
}

# Interrupt the command once it has begun, and repeat it.  The first run may have completed.
interrupted() # NODE ARGUMENT...
{
	local before pid
	before=$(cl_admin 1 history | wc -l)
	veristore-admin -s "d$1" "${@:2}" >/dev/null 2>&1 &
	pid=$!
	vs_wait 60 has_begun "$before" || fail "the command does not begin"
	kill -TERM $pid 2>/dev/null
	wait $pid
	vs_wait 60 is_done "$@"
}

is_done()
{
	cl_admin "$@"
	[[ $? = [04] ]]
}

# A run that ends after the key, and before the certificate.
half_issued() # NAME
{
	rm "client-$1.crt" "client-$1.identity"
	veristore-admin cert --client "$1"
}

run_table()
{
	local status text effect command before
	while IFS='|' read -r status effect text command; do
		before=$(state)
		# shellcheck disable=SC2086
		vs_expect "$status" "$text" $command </dev/null
		case $effect in
		same) [ "$(state)" = "$before" ] || fail "$command has changed: $(state | diff <(echo "$before") -)" ;;
		changed) [ "$(state)" != "$before" ] || fail "$command has changed nothing" ;;
		*) fail "unknown effect $effect" ;;
		esac
	done
}

STOPPED=
veristore-admin cert --cluster "1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)" 1 2 3 4 \
	--client app --client spare --admin ann --admin bob --monitor probe >out 2>&1 || fail "$(cat out)"
for id in 1 2 3; do cl_launch $id identity=node-$id.identity; done
vs_wait 60 cl_admin 1 volume create ci --size 1G || fail "no cluster"
cl_launch 4 "identity=node-4.identity,node=4@$(cl_addr 4),standby"
vs_mount_client veristore:// "$MNT" identity=client-app.identity
vs_wait 60 veristore-admin --identity admin-bob.identity status || fail "the standby gets no complete copy"

run_table <<END
0|changed|created|on 1 cert --client web --volume ci
0|same|kept|on 1 cert --client web --volume ci
3|same|it is confined|on 1 cert --client web
4|same|no volume has the name|on 1 cert --client web2 --volume c
1|same|add --identity|anywhere cert --client web2 --volume ci
3|same|where the CA's key is kept|anywhere cert --dir d1 --renew-ca 1
0|changed|created|half_issued spare
3|same|another directory|on 1 cert --from .
4|same|no client has|on 1 client evict ap
2|same|needs a member|anywhere -s $MNT client evict app
2|same|has the role monitor|anywhere --identity monitor-probe.identity client evict app
4|same|no admin with the name|on 1 revoke admin bo
4|same|no monitor with the name|on 1 revoke monitor bob
4|same|no mounted client|on 1 revoke client bob
0|changed|revoked key|on 2 revoke admin bob
0|same|revoked key|on 3 revoke admin bob
3|same|add --new-key|on 1 cert --admin bob
4|same|no mounted client|on 1 revoke client App
2|same|needs a member|anywhere -s $MNT revoke client app
0|changed|revoked key|interrupted 2 revoke client app
4|same|no client has|on 1 client evict app
0|same|revoked key|on 1 revoke file client-app.crt
3|same|replace the CA|on 1 revoke file ca.crt
3|same|this node uses that key|on 1 revoke node 1
4|same|knows no key|on 1 revoke node 11
3|same|no standby|on 1 drill
0|same|could take over|on 4 drill
0|same|could take over|on 4 drill
4|same|no loss|on 1 confirm-loss
2|same|stop its daemon|anywhere force-new-cluster d1 --yes
3|same|has not lost its majority|anywhere force-new-cluster d4 --yes
2|same|not the data directory|anywhere force-new-cluster d44 --yes
2|same|stop its daemon|anywhere confirm-move d1 --yes
2|same|stop its daemon|anywhere readdress d1 1@$(cl_addr 9)
0|changed||on 1 member add --standby 5@$(cl_addr 5)
0|same||on 2 member add --standby 5@$(cl_addr 5)
3|same|is a standby|on 1 member promote 5
4|same||on 1 member remove 55
2|same|needs a member|anywhere -s $MNT member remove 5
0|changed||on 1 member remove 5
4|same||on 1 member remove 5
3|same||on 1 member add 5@$(cl_addr 5)
0|changed||interrupted 1 member remove 4
END
vs_wait 60 sh -c 'veristore-admin -s d1 revoke list | grep -q node-4' || fail "an interrupted removal leaves the key"
umount -l "$MNT"
cl_stop 3 4
cp -a d3 copy3
cl_launch 3 identity=node-3.identity
vs_expect 3 'is running from another directory' veristore-admin confirm-move copy3 --yes
cl_stop 3
STOPPED=3
run_table <<END
3|same|nodes 1, 2 answer|anywhere force-new-cluster d3 --yes
1|same|not confirmed|anywhere confirm-move d3
1|same|no node 33|anywhere readdress d3 33@$(cl_addr 9)
3|same||on 1 member remove 2
3|same|no majority|on 1 revoke node 2
END

cl_stop 2
vs_expect 3 'have one with this node' veristore-admin force-new-cluster d3 --yes
cl_stop 1
state()
{
	cl_admin 1 history | wc -l
	cksum d[123]/veristore.node
}
run_table <<END
1|same|not confirmed|anywhere force-new-cluster d1
0|changed|cluster of one|anywhere force-new-cluster d1 --yes
0|changed|cluster of one|anywhere force-new-cluster d1 --yes
END
vs_expect 0 'cluster of one' veristore-admin force-new-cluster d3 --yes
cl_launch 1 identity=node-1.identity
vs_expect 0 ci cl_admin 1 volume list
vs_expect 3 'node 1 has taken over already' veristore-admin force-new-cluster d2 --yes
cl_refused 3 identity=node-3.identity 'node 1 has taken over already'
cl_refused 2 identity=node-2.identity fenced
