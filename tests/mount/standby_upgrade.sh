#!/bin/bash
# The last release would make a standby a voter, so none can join before all members are upgraded.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_release.sh
. "$SRC/tests/mount/lib_release.sh"

as_released cl_form 2
cl_stop 2
cl_start 2
vs_expect 0 '' cl_admin 1 transfer-leader 1
for contact in 1 2; do
	vs_expect 1 'a standby needs feature level 5' timeout 60 veristore "$T/d4" --no-mount \
		-o "$CL_OPTIONS,node=4@$(cl_addr 4),join=$(cl_addr $contact),standby"
done
vs_expect 3 'node 1 is unreachable, runs an older release' cl_admin 2 member add --standby "4@$(cl_addr 4)"
! cl_admin 1 member add --standby "4@$(cl_addr 4)" 2>/dev/null || fail "the old member adds a standby"
[ "$(cl_number 1 nodes)" = 2 ] || fail "a standby has joined: $(cl_admin 1 member list)"

cl_stop 1
cl_start 1
CL_NO_MOUNT=1 cl_join 4 standby
vs_expect 0 'standby 4: lag' cl_admin 1 member list
