#!/bin/bash
# P6: no option and no offline command splits a cluster; force-new-cluster fences the old one.
# test-schedule: slow
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

store_sum()
{
	cat "$T"/d3/{super,tree,veristore.node} "$T"/d3/log/* | cksum
}

cl_form 3
echo first >"$T/m1/f" || fail "cannot write"
cl_holds 3 f first
vs_expect 2 'stop its daemon' veristore-admin force-new-cluster "$T/d3" --yes
cl_kill 3

# Outside its cluster a member can be read, and nothing changes it.
before=$(store_sum)
cl_refused 3 '' force-new-cluster
vs_expect 2 'belongs to a cluster' cl_admin 3 bucket create b
vs_expect 2 'belongs to a cluster' cl_admin 3 object delete f
vs_expect 2 'belongs to a cluster' cl_admin 3 kv PUT k v
vs_expect 0 first cl_admin 3 object get f
vs_expect 0 '' cl_admin 3 backup "$T/backup"
vs_expect 3 'has not lost its majority' veristore-admin force-new-cluster "$T/d3" --yes
vs_expect 2 'not the data directory' veristore-admin force-new-cluster "$MNT" --yes
cl_launch 3 ro
cl_holds 3 f first
cl_stop 3
[ "$(store_sum)" = "$before" ] || fail "the store was changed outside its cluster"

alone=node=3,cluster=3@$(cl_addr 3)
cl_refused 3 "node=4,cluster=4@$(cl_addr 4)" 'belongs to node 3'
mv "$T/d3/veristore.node" "$T/identity"
cl_refused 3 '' 'belongs to a cluster'
cl_refused 3 "$alone" 'is missing'
mv "$T/identity" "$T/d3/veristore.node"
cl_launch 3 "$alone"
echo second >"$T/m3/f" || fail "cannot write"
cl_holds 1 f second

# The majority is lost.
for i in 1 2 3; do cl_kill $i; done
vs_expect 1 'will be lost' veristore-admin force-new-cluster "$T/d3" <<<no
vs_expect 1 'not confirmed' veristore-admin force-new-cluster "$T/d3" </dev/null
vs_expect 0 'cluster of one' veristore-admin force-new-cluster "$T/d3" <<<yes
cl_start 3
cl_holds 3 f second
echo third >"$T/m3/f" || fail "the new cluster takes no write"
cl_refused 1 "node=1,cluster=$CL_MEMBERS" fenced
rm -r "$T/d2"
cl_launch 2 "node=2@$(cl_addr 2),join=$(cl_addr 3)"
cl_holds 2 f third
cl_stop 2 3
cl_refused 1 "node=1,cluster=$CL_MEMBERS" fenced
