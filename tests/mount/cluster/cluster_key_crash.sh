#!/bin/bash
# After kill -9, a member needs only the keys that it needed then, not those of its last checkpoint.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
need openssl jq
unset "${!AWS_@}"
export HOME=$T no_proxy='*'
cd "$T" || exit 1

has_rotated()
{
	vs_admin tier status --json | jq -e '.tier_rotating == 0' >/dev/null
}

vs_mount "segment=4M,s3=$(cl_addr 9)"
mkdir "$MNT/bucket" m1
eval "$(vs_admin key create tier --user "$UID" --env)"

DATA=$T/d1 MNT=$T/m1
member=segment=4M,node=1,cluster=1@$(cl_addr 1)
tier=tier-grace=1,tier-endpoint=http://$(cl_addr 9),tier=s3://bucket/files
openssl rand -hex 32 >old
openssl rand -hex 32 >new
cat new old >both
vs_expect 1 'with a comma' veristore "$DATA" "$MNT" -o "$member,$tier;tier-key=old"
vs_expect 1 'is not an option' veristore "$DATA" "$MNT" -o "$member,$tier,x-tier-key=old"
vs_mount "$member,$tier,tier-key=old"
seq 100000 | tee file >m1/file
vs_wait 60 vs_admin tier evict / >out 2>&1 || fail "no upload: $(cat out)"
vs_unmount

vs_mount "$member,$tier,tier-key=both,tier-backup=0"
vs_wait 120 has_rotated || fail "the rotation does not end: $(vs_admin tier status --json)"
vs_kill
vs_expect 1 'not in the key file' veristore "$DATA" "$MNT" -o "$member,$tier,tier-key=old"
vs_mount "$member,$tier,tier-key=new"
cmp file m1/file || fail "the file has changed"
vs_unmount

vs_mount "$member,$tier,tier-key=new"
vs_wait 60 vs_admin tier detach >out 2>&1 || fail "no detach: $(cat out)"
vs_wait 60 test ! -e "$DATA/veristore.tier" || fail "the tier's address stays"
vs_kill
vs_mount "$member"
cmp file m1/file || fail "the file has changed"
vs_unmount
