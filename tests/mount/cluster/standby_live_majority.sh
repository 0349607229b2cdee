#!/bin/bash
# A takeover is refused while the old majority answers, never stops that majority, and revokes it.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1
need jq
CL_NO_MOUNT=1 CL_COUNT=3
STANDBY=identity=node-4.identity,node=4@$(cl_addr 4)

all() # COMMAND
{
	for id in 1 2 3; do $1 $id; done
}

veristore-admin cert --cluster "1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)" 1 2 3 4 >out 2>&1 || fail "$(cat out)"
for id in 1 2 3; do cl_launch $id identity=node-$id.identity; done
vs_wait 60 cl_admin 1 kv PUT before 1 || fail "no cluster"
cl_launch 4 "$STANDBY,standby"
vs_wait 60 cl_admin 4 drill >out 2>&1 || fail "the drill fails: $(cat out)"
grep -q 'standby 4 could take over' out || fail "$(cat out)"
cl_admin 4 drill --json | jq -e '.node == 4' >/dev/null || fail "no JSON"

standby=$(cl_pid 4)
vs_expect 3 'nodes 1, 2, 3 answer' veristore-admin force-new-cluster d4 --yes
! vs_gone "$standby" || fail "a refused takeover has stopped the standby"

# Silent members look like lost ones.
all cl_pause
vs_expect 0 'cluster of one' veristore-admin force-new-cluster d4 --yes
all cl_go
vs_expect 1 'majority is running' timeout 60 veristore d4 --no-mount -o "$CL_OPTIONS,$STANDBY"
all cl_pause
cl_launch 4 "$STANDBY"
all cl_go
for id in 1 2 3; do cl_await_health "d$id" 'has taken over'; done
vs_expect 3 '"taken-over"' cl_admin 1 health --json
cl_stop 2
cl_launch 2 identity=node-2.identity
cl_await_health d2 'has taken over'
vs_wait 60 cl_admin 2 kv PUT after 2 || fail "the old majority has stopped"

vs_expect 0 force-new-cluster cl_admin 4 history
[ "$(cl_admin 4 revoke list | awk 'NR > 1 {print $NF}' | sort | xargs)" = 'node-1 node-2 node-3' ] ||
	fail "$(cl_admin 4 revoke list)"
vs_expect 1 revoked timeout 60 veristore "veristore://$(cl_addr 4)" "$MNT" -o identity=node-2.identity

# Once the new cluster has run, it restarts beside the old one.  A member without its majority yields.
vs_wait 60 cl_admin 4 kv PUT new 3 || fail "the new cluster takes no write"
cl_stop 4
cl_launch 4 "$STANDBY"
cl_stop 1 2 3
cl_refused 1 identity=node-1.identity fenced
