#!/bin/bash
# The manual's commands for upgrade, renewal, revocation and a new CA, with a client mounted and a
# tier.  After each step the cluster is healthy, restarts, and can be restored from the bucket.
# The cluster and its client begin with the programs of the last release.
# tier_manual.sh does the same for rotation and take-over.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_client.sh
. "$SRC/tests/mount/lib_client.sh"
# shellcheck source=tests/mount/lib_release.sh
. "$SRC/tests/mount/lib_release.sh"
# shellcheck source=tests/mount/lib_manual.sh
. "$SRC/tests/mount/lib_manual.sh"

ENDPOINT=tier-endpoint=http://$(cl_addr 9)
unset "${!AWS_@}"
export HOME=$T no_proxy='*'

TIER=tier=s3://bucket/fs,$ENDPOINT,segment=4M
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)

start() # ID
{
	cl_launch "$1" "identity=$T/identity$1,$TIER"
}

# The last release has no identity files, and an upgrade changes no option.
tls_files() # NAME
{
	echo "tls-cert=$T/pki/$1.crt,tls-key=$T/pki/$1.key,tls-ca=$T/pki/ca.crt"
}

as_installed() # ID COMMAND...
{
	if [ -e "$T/upgraded$1" ]; then "${@:2}"; else as_released "${@:2}"; fi
}

start_installed() # ID
{
	as_installed "$1" cl_start "$1" "$(tls_files "node-$1"),$TIER,http=$CL_IP:947$1"
}

mount_client()
{
	vs_mount_client veristore:// "$T/delta" "identity=$T/identity4,timeout=120"
}

ssh() # HOST COMMAND...
{
	local id=${MACHINE[$1]} # apt-get, curl and systemctl use it
	as_installed "$id" eval "$(on_machine "$@")"
}

apt-get()
{
	touch "$T/upgraded$id"
	PATH=$VS_BIN:$PATH
}

curl()
{
	command curl "${@/127.0.0.1:9470/$CL_IP:947$id}"
}

systemctl()
{
	cl_stop "$id"
	start_installed "$id"
	(restores "with$id") || exit 1
	case $id in
	1) (withdraws_through_old_member 2 && withdraws_unseen) || exit 1 ;;
	2) (withdraws_through_old_member 1) || exit 1 ;;
	esac
}

# The last release does not renew the metadata backup for these commands.
withdraws_through_old_member() # LEADER
{
	local fingerprint
	fingerprint=$(printf '%064d' "$1")
	vs_expect 0 '' cl_admin 1 transfer-leader "$1"
	vs_expect 0 '' as_released cl_admin 3 key delete "leaked$1"
	restore_when_healthy "deleted$1"
	vs_expect 0 kept cl_admin "deleted$1" key list
	! grep "leaked$1" "$T/out" || fail "a restore admits a deleted key"
	vs_expect 0 '' as_released cl_admin 3 revoke fingerprint "$fingerprint"
	restore_when_healthy "revoked$1"
	grep -q "revoked/$fingerprint" "$T/drevoked$1/tree" || fail "a restore admits a revoked key"
}

# The only upgraded member is down for the whole life of a key.
withdraws_unseen()
{
	cl_stop 1
	vs_expect 0 '' as_released cl_admin 3 key create unseen --user "$UID"
	vs_expect 0 '' as_released cl_admin 3 tier backup
	vs_expect 0 '' as_released cl_admin 3 key delete unseen
	start_installed 1
	restore_when_healthy unseen
	vs_expect 0 kept cl_admin unseen key list
	! grep unseen "$T/out" || fail "a restore admits a key that no upgraded member has seen"
}

restore_when_healthy() # NAME
{
	cl_same 1 2 3
	await_health
	vs_expect 0 '' veristore-admin restore -o "$ENDPOINT" s3://bucket/fs "$T/d$1"
}

await_health()
{
	for id in 1 2 3; do
		vs_wait 60 cl_admin $id health >"$T/out" || fail "node $id: $(tail -n1 "$T/out")"
	done
}

restores() # NAME [MOUNT]
{
	restore_when_healthy "found-$1"
	vs_expect 0 'the first file' cl_admin "found-$1" object get first -
	vs_expect 0 '' cp "$SELF" "$T/${2:-delta}/$1"
	vs_expect 0 '' cl_admin 1 tier backup
	vs_expect 0 '' veristore-admin restore -o "$ENDPOINT" s3://bucket/fs "$T/d$1"
	vs_expect 0 '' veristore-admin -s "$T/d$1" object get "$1" "$T/fetched-$1"
	cmp "$SELF" "$T/fetched-$1" || fail "the restored file differs"
}

# With MOUNT, the client is revoked.
recovers() # NAME [MOUNT]
{
	await_health
	cl_stop 1 2 3
	for id in 1 2 3; do
		start $id
	done
	restores "$@"
	[ $# = 1 ] || return 0
	client_stop delta
	mount_client
	cmp "$SELF" "$T/delta/$1" || fail "the restarted client reads something else"
}

reloads() # LOG
{
	grep -c 'TLS files reloaded' "$1"
}

has_reloaded() # LOG COUNT
{
	[ "$(reloads "$1")" -gt "$2" ]
}

follow_and_await_reloads() # BLOCK
{
	local log
	local -A before
	for log in "$T"/d[123]/veristore.log "$T/delta.err"; do
		before[$log]=$(reloads "$log")
	done
	follow tls "$1"
	for log in "${!before[@]}"; do
		vs_wait 60 has_reloaded "$log" "${before[$log]}" || fail "$1: no reload: $(tail -n3 "$log")"
	done
}

key_of() # NAME
{
	openssl pkey -in "$1.key" -pubout -outform der | sha256sum | cut -c1-64
}

has_present_key()
{
	[ "$(cl_admin 1 client list --json | jq -r '.clients[].fingerprint')" = "$(key_of client-delta)" ]
}

has_risen()
{
	[ "$(cl_number 1 feature_level)" -gt 5 ]
}

says() # DIRECTORY TEXT
{
	[[ $(veristore-admin -s "$T/$1" health) == *"$2"* ]]
}

need openssl curl
vs_mount "s3=$(cl_addr 9),segment=4M"
mkdir "$MNT/bucket" "$T/pki" "$T/delta"
eval "$(vs_admin key create tier --user "$UID" --env)"
cd "$T/pki" || exit 1
follow tls create
[ "$(stat -c %a ./*.identity | sort -u)" = 600 ] || fail "others can read an identity"
cl_refused 1 identity=ca.crt 'does not begin with'
cl_refused 1 identity=client-delta.identity "it is a client's"
cl_refused 1 identity=node-1.identity,node=2 'another node'
for id in 1 2 3; do
	cp node-$id.identity "$T/identity$id"
	start_installed $id
done
cp client-delta.identity "$T/identity4"
as_released vs_mount_client "veristore://$(cl_addr 1)" "$T/delta" "$(tls_files client-delta),timeout=120"
for name in kept leaked1 leaked2; do
	vs_expect 0 '' as_released cl_admin 1 key create $name --user "$UID"
done
echo 'the first file' >"$T/delta/first"
vs_wait 60 cl_admin 1 tier backup >"$T/out" 2>&1 || fail "no backup: $(cat "$T/out")"

[ "$(readlink "/proc/$(cl_pid 1)/exe")" -ef "$RELEASE_TREE/build/release/veristore" ] || fail "node 1 is new"
follow upgrade upgrade
client_stop delta # a client of the last release holds the level back
mount_client
vs_wait 60 has_risen || fail "the feature level does not rise"
recovers upgraded

# A revocation after a renewal concerns the new key.
follow_and_await_reloads renew
vs_wait 60 has_present_key || fail "the client goes on with its old key"
recovers renewed
follow tls revoke
vs_wait 60 says delta 'certificate is revoked' || fail "the client is not kept out"
recovers revoked m2
vs_wait 60 says delta 'certificate is revoked' || fail "a restart lets the client in"
follow tls readmit
vs_wait 60 has_present_key || fail "the client does not return"
vs_expect 0 '' cl_admin 1 revoke file node-3.crt
vs_wait 60 says d3 'no majority' || fail "a revoked node goes on with the connections of its old key"
vs_expect 0 '' veristore-admin cert --new-key 3
scp node-3.identity root@gamma:
recovers readmitted

# As the root of a chain would, this one stays out of the identities.
vs_expect 0 '' veristore-admin cert --dir root 1
cat root/ca.crt >>ca.crt
for block in trust-both switch distrust; do
	follow_and_await_reloads $block
	! grep -F -- "$(tail -n3 root/ca.crt | head -n1)" "$T"/identity? || fail "$block trusts all of ca.crt"
	recovers $block
done

# A client that is left out of a replacement learns it before the next restart.
vs_expect 0 '' veristore-admin cert --dir third --cluster "1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)" --client delta
for id in 1 2 3; do
	cp third/node-$id.identity "$T/identity$id"
done
vs_wait 60 says delta 'certificate refused' || fail "a client of the replaced CA: $(client_admin delta health)"
# As an editor on Windows saves a pasted text.
{ printf '\xef\xbb\xbf' && sed 's/.*/  & \r/' third/client-delta.identity; } >"$T/identity4"
vs_wait 60 says delta healthy || fail "$(client_admin delta health)"
recovers replaced
client_stop delta

vs_expect 0 '' veristore-admin cert --renew-ca
grep -qF -- "$(tail -n3 ca.crt | head -n1)" client-delta.identity || fail "an identity keeps the old CA"
