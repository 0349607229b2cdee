#!/bin/bash
# Founders whose data disks are missing never create a second cluster.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1

start() # ID...
{
	for id; do
		cl_launch "$id" "identity=node-$id.identity,timeout=3"
	done
}

members="1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)"
vs_expect 0 '' veristore-admin cert --cluster "$members"

# A start that has met nobody leaves no trace.
start 1
cl_stop 1
rm -r d1
start 1 2 3
vs_wait 60 cp "$SELF" m1/file || fail "cannot write"
cl_stop 1 2 3

for id in 1 2 3; do
	mv d$id disk$id
	cl_refused $id identity=node-$id.identity 'has been a member'
	cl_refused $id "identity=node-$id.identity,cluster=$members" 'has been a member'
done

# Two machines are installed again while the third is down.
rm node-[12].identity.member
start 1 2
! mkdir m1/new 2>/dev/null || fail "a second cluster accepts a write"
cl_await_health d1 'no leader'
cl_stop 1 2

for id in 1 2; do
	rm -r d$id
	mv disk$id d$id
done
start 1 2
vs_wait 60 cmp "$SELF" m2/file || fail "a majority does not resume"
