#!/bin/bash
# One node grows to three, which restart without it and then move to other addresses.
# test-suite: long, ci
# test-schedule: slow
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

start_joined()
{
	cl_launch "$1" "node=$1@$(cl_addr "$1"),join=$(cl_addr 1)"
}

cl_form 1
echo one >"$T/m1/f" || fail "cannot write"
cl_stop 1
vs_expect 0 '' cl_admin 1 bucket create offline # a sole member splits nothing
cp -a "$T/d1" "$T/early"
# A longer list must not found a second, empty cluster.
three=$CL_MEMBERS+2@$(cl_addr 2)+3@$(cl_addr 3)
cl_launch 1 "node=1,cluster=$three"
cl_refused 2 "node=2,cluster=$three" 'to add this node'
start_joined 2
start_joined 3
cl_voters 2 3
cl_voters 3 3
for i in 1 2 3; do cl_kill $i; done
cl_launch 2 "node=2@$(cl_addr 9),join=$(cl_addr 1)"
cl_logged 2 "expect it at $(cl_addr 2)"
cl_kill 2
start_joined 2
start_joined 3
echo two >"$T/m2/f" || fail "no majority without the node that was joined"

# The founder's options still list only itself: first on an empty disk, then on an early copy.
rm -r "$T/d1"
cl_refused 1 "node=1,cluster=$CL_MEMBERS" 'belonged to another data directory'
rm -r "$T/d1"
mv "$T/early" "$T/d1"
cl_start 1
cl_holds 1 f two
cl_logged 1 'votes again'

cl_stop 1 2 3
CL_IP=${CL_IP%.*}.251
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
vs_expect 1 'no node 9' veristore-admin readdress "$T/d1" "9@$(cl_addr 9)"
vs_expect 1 'invalid addresses' veristore-admin readdress "$T/d1" 1@nowhere
for i in 1 2 3; do
	vs_expect 0 '' veristore-admin readdress "$T/d$i" "$CL_MEMBERS"
	cl_start $i
done
cl_holds 3 f two

published()
{
	[ "$(cl_admin 1 member list | grep -cF "$CL_IP:")" = 3 ]
}
vs_wait 60 published || fail "old addresses remain: $(cl_admin 1 member list)"

# A rebuilt node finds its peers, although the log begins with other members and addresses.
cl_voters 1 3
: >"$T/d1/veristore.log"
vs_expect 0 '' cl_admin 1 rebuild
cl_logged 1 'takes precedence'
echo three >"$T/m2/f" || fail "cannot write"
cl_holds 1 f three
