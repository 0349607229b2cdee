#!/bin/bash
# One member too many is refused with the cause.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

cl_form 1
for id in {2..16}; do
	vs_expect 0 '' cl_admin 1 member add "$id@$CL_IP:$((8000 + id))"
done
vs_expect 3 'at most 16 members' cl_admin 1 member add "17@$CL_IP:8017"
vs_expect 0 '' cl_admin 1 member remove 16
vs_expect 0 '' cl_admin 1 member add "17@$CL_IP:8017"
