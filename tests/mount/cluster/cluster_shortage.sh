#!/bin/bash
# P8: a member's recovery and scrub take no shortage for damage.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_shortage.sh
. "$SRC/tests/mount/lib_shortage.sh"

has_settled() # PID
{
	vs_gone "$1" || veristore-admin -s work --timeout 5 scrub >scrub.out 2>&1 ||
		grep -iE "$SHORTAGE|$BLAME" scrub.out
}

# A member would rebuild a store that it takes for damaged.
recover_and_scrub()
{
	LD_PRELOAD=$T/preload.so VS_FAIL_AT=$at veristore work --no-mount -f -o "$member" &
	vs_wait 60 has_settled $! || cat scrub.out
	vs_gone $! || kill $!
	wait $!
}

member=node=1,cluster=1@$(cl_addr 1)
fill "$member"
vs_kill
fusermount3 -uz "$MNT"
each_fails work recover_and_scrub
