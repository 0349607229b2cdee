#!/bin/bash
# After a detach, health reports the tier options that the next start would refuse.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need openssl
unset "${!AWS_@}"
export HOME=$T no_proxy='*'
cd "$T" || exit 1

has_state() # DIRECTORY STATE
{
	veristore-admin -s "$1" tier status --json | grep -q "\"tier_state\": \"$2\""
}

await_state() # DIRECTORY STATE
{
	vs_wait 120 has_state "$@" || fail "$(veristore-admin -s "$1" tier status)"
}

detach() # DIRECTORY
{
	await_state "$1" active
	vs_expect 0 detached veristore-admin -s "$1" tier detach
	await_state "$1" none
}

vs_mount "s3=$(cl_addr 9)"
mkdir mnt/{first,second,third} single-mnt
eval "$(vs_admin key create tier --user "$UID" --env)"
openssl rand -hex 32 >key
quick=tier-grace=1,tier-backup=0
server=tier-endpoint=http://$(cl_addr 9)

DATA=$T/single MNT=$T/single-mnt
vs_mount "$quick,$server,tier=s3://first/fs,tier-key=key"
await_state single active
vs_remount "$quick,tier-key=key"
detach single
cl_await_health single 'must omit tier-key='
vs_unmount
vs_expect 1 'needs tier=' veristore "$DATA" "$MNT" -o tier-key=key

vs_mount "$quick,$server,tier=s3://first/fs"
detach single
cl_await_health single healthy
rm -r mnt/first
cl_await_health single 'must omit the tier options'
vs_unmount
vs_expect 1 'cannot use the tier' veristore "$DATA" "$MNT" -o "$server,tier=s3://first/fs"

cl_form 3 "$quick,$server,tier=s3://second/fs"
detach d1
await_state d2 none
cl_stop 2
cl_start 2 "$quick,$server,tier=s3://third/fs"
await_state d1 active
cl_await_health d1 'names another bucket'
