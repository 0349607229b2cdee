#!/bin/bash
# A node whose segments differ from the cluster's is refused before it takes part, and the advice works.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

CL_COUNT=3 CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
cl_start 1
cl_start 2
leader=$(cl_leader)
head -c 8M /dev/urandom >"$T/file"
cp "$T/file" "$T/m1/file" || fail "the majority does not serve"

cl_refused 3 "node=3,cluster=$CL_MEMBERS,segment=256K,chunk=64K" 'this node has segment=256K, and node'
rm -r "$T/d3"
cl_start 3
cmp "$T/file" "$T/m3/file" || fail "the founder lacks the file"

cl_refused 4 "node=4@$(cl_addr 4),join=$(cl_addr "$leader"),segment=64M" "segment=16384K or more, and node $leader has 8192K"
rm -r "$T/d4"
cl_join 4
cl_voters 1 4
cmp "$T/file" "$T/m4/file" || fail "the new node lacks the file"
