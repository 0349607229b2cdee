#!/bin/bash
# An interrupted revocation still renews the metadata backup, and health reports a member that
# returns with a key that the revocation could not know.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1

start() # ID
{
	cl_start "$1" "identity=node-$1.identity,tier=s3://bucket/files,tier-endpoint=http://$CL_IP:9000"
}

is_revoked()
{
	cl_admin 2 revoke list | grep -q node-3
}

manifests()
{
	find "$MNT/bucket" -type f -path '*backups/*' | sort
}

has_new_backup()
{
	manifests | grep -qvxFf before
}

unset "${!AWS_@}"
export HOME=$T no_proxy='*'
vs_mount "s3=$CL_IP:9000,segment=8M"
mkdir "$MNT/bucket"
eval "$(vs_admin key create tier --user "$UID" --env)"
CL_COUNT=3
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
vs_expect 0 '' veristore-admin cert --cluster "$CL_MEMBERS"
for id in 1 2 3; do
	start $id
done
vs_wait 60 cl_admin 1 tier backup >out 2>&1 || fail "no backup: $(cat out)"
vs_expect 0 '' cl_admin 1 revoke fingerprint "$(printf '%064d' 1)" # it waits for the members' keys
manifests >before
[ -s before ] || fail "no manifest is found"

cl_stop 3
vs_expect 0 '' veristore-admin cert --new-key 3
cl_admin 1 revoke node 3 >out 2>&1 &
vs_wait 60 is_revoked || fail "not revoked: $(cat out)"
cl_kill 1
start 1
vs_wait 60 has_new_backup || fail "the newest backup lacks the revocation"

vs_expect 0 'not covered' cl_admin 2 revoke node 3
start 3
cl_await_health "$T/d3" 'revoked by name'
