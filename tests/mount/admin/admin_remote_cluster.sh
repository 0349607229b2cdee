#!/bin/bash
# Remote administration goes on with the next member when one is down or has no majority.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1
need jq
CL_NO_MOUNT=1
CL_COUNT=3

admin()
{
	veristore-admin --identity admin-ann.identity "$@"
}

at() # ID ARGUMENT...
{
	admin -s "veristore://$(cl_addr "$1")" "${@:2}"
}

vs_expect 0 '' veristore-admin cert --cluster "1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)" \
	--admin ann --provisioner csi --client app
cl_launch 1 identity=node-1.identity
cl_launch 2 identity=node-2.identity
cl_launch 3 identity=node-3.identity
cl_leader >/dev/null

vs_wait 60 admin volume create a --size 1G || fail "no volume"

# Node 1 runs, but the others have revoked its key, so it follows no majority.
vs_expect 0 '' at 2 revoke node 1
is_cut_off()
{
	at 1 status --json | jq -e '.state == "unavailable"' >/dev/null
}
vs_wait 60 is_cut_off || fail "node 1 does not report that it is cut off"
vs_expect 0 'created volume' admin volume create b --size 1G
admin volume list --json | jq -e '[.volumes[].name] == ["a", "b"]' >/dev/null || fail "a stale list"
cl_kill 1
vs_wait 120 admin volume delete a --yes || fail "no deletion" # once node 1 counts as absent
cat d[23]/veristore.log | grep -q "admin ann .*volume_delete name='a'" || fail "the change is not logged"

# A revocation on one member holds on the others.
vs_expect 0 '' cl_admin 2 revoke file admin-ann.identity
vs_expect 2 '' at 3 volume create c --size 1G
vs_expect 2 'revoked' at 3 status
cl_stop 2 3
