#!/bin/bash
# A member whose segments cannot hold an entry names that cause, and the advice works.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

CL_COUNT=3 CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
cl_start 1
cl_start 2
cl_leader >/dev/null
cl_start 3 segment=256K,chunk=64K
touch "$T/m3/file" || fail "node 3 does not serve"
head -c 1M /dev/urandom >"$T/file"
cp "$T/file" "$T/m1/file" || fail "the majority does not serve"
cl_logged 3 'larger than its segments'

cl_join 4
cl_voters 1 3
vs_expect 0 '' cl_admin 1 member remove 3
cmp "$T/file" "$T/m4/file" || fail "the new node lacks the file"
