#!/bin/bash
# A member whose clock is behind admits no client whose certificate has expired for the majority.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
need faketime
cd "$T" || exit 1

LIBRARY=$(vs_libfaketime)

cl_on_host() # ID COMMAND...: five days have passed, except for node 3
{
	FAKETIME=+$(($1 == 3 ? 0 : 5))d DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 \
		NO_FAKE_STAT=1 LD_PRELOAD=$LIBRARY "${@:2}"
}

CL_COUNT=3
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
vs_expect 0 '' veristore-admin cert --cluster "$CL_MEMBERS"
vs_expect 0 '' veristore-admin cert --client valid
vs_expect 0 '' veristore-admin cert --days 2 --client expired
for id in 1 2 3; do
	cl_start $id "identity=node-$id.identity"
done
cl_await_health "$T/d3" 'clock of node 3'
mkdir valid
vs_mount_client "veristore://$(cl_addr 3)" "$T/valid" identity=client-valid.identity
! veristore "veristore://$(cl_addr 3)" "$MNT" -o identity=client-expired.identity,timeout=5 2>refusal ||
	fail "the expired client is admitted"
vs_expect 0 'certificate' cat refusal
