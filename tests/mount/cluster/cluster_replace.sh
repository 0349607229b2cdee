#!/bin/bash
# The repairs of docs/cluster.md, with host names of full length: a new disk at an old address, the
# revocation of removed nodes, and a restore after the members have changed.
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_manual.sh
. "$SRC/tests/mount/lib_manual.sh"

# The manual starts nodes with the default size, which cannot be mixed with one below 16M.
CL_OPTIONS+=,segment=16M

need ip
vs_unshare --net

LABEL=$(printf 'x%.0s' {1..62})
cl_addr()
{
	echo "$1.$LABEL.$LABEL.$LABEL.$LABEL:700$1"
}

is_revoked() # ASKED REMOVED
{
	cl_admin "$1" revoke list | grep -q "node-$2"
}

for id in 1 2 3; do
	address=$(cl_addr $id)
	echo "127.0.0.1 ${address%:*}"
done >"$T/hosts"
mount --bind "$T/hosts" /etc/hosts || fail "cannot replace /etc/hosts"
mkdir "$T/pki"
cd "$T/pki" || exit 1
vs_expect 1 'too long' veristore-admin cert --cluster "1@too-long.$(cl_addr 1)"
follow tls create
for id in 1 2 3; do
	cp node-$id.identity "$T/identity$id"
	cl_launch $id "identity=$T/identity$id"
done
vs_mount_client veristore:// "$MNT" identity=client-delta.identity
echo kept >"$MNT/file" || fail "cannot write"
umount "$MNT"

cl_kill 3
umount -l "$T/m3"
rm -r "$T/d3"
follow cluster replace-disk 2>"$T/replace.err"
grep -q 'certificate of node 3 is revoked' "$T/replace.err" || fail "the removal does not revoke"
vs_expect 1 'is revoked' timeout 60 veristore "veristore://$(cl_addr 1)" "$MNT" \
	-o tls-cert=node-3.crt,tls-key=node-3.key,tls-ca=ca.crt
cl_holds 3 file kept
cl_voters 1 3
vs_wait 60 cl_admin 1 health >"$T/out" || fail "$(cat "$T/out")"
vs_expect 0 '' cl_admin 1 backup "$T/backup"

# A node that removes itself cannot revoke its own key.
vs_expect 0 'now revoke' cl_admin 2 member remove 2
vs_wait 60 is_revoked 1 2 || fail "node 2 keeps its certificate"
! is_revoked 1 '[14]' || fail "a member is revoked"

cl_stop 1 2 3
rm -r "$T"/d[123]
cp node-1.identity "$T/identity1"
vs_expect 0 '' veristore-admin restore "$T/backup" "$T/d1"
cl_refused 1 "identity=$T/identity1" "cluster=1@$(cl_addr 1)"
follow cluster restored
cl_holds 3 file kept
cl_voters 1 3
