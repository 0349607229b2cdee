#!/bin/bash
# Rights do not widen by a new CA, a removed machine that answers, or a member that is cut off.  A
# monitor reads no data, and the history says who did what.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1
need jq
CL_NO_MOUNT=1 CL_COUNT=2

as() # HOLDER ARGUMENT...
{
	veristore-admin --identity "$1.identity" "${@:2}"
}

mount_is_refused() # IDENTITY TEXT
{
	vs_expect 1 "$2" timeout 60 veristore veristore:// "$MNT" -o "identity=$1.identity,timeout=3"
}

# The address of node 3 is in the files, but its machine is not a member.
vs_expect 0 '' veristore-admin cert --cluster "1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)" \
	--admin ann --admin bob --monitor probe --client app
cp node-1.identity plain.identity
{ printf '# %s\r\n' {1..2000} && cat plain.identity; } >commented.identity
cl_launch 1 "identity=commented.identity,cluster=1@$(cl_addr 1)"
cl_launch 2 "identity=node-2.identity,join=$(cl_addr 1)"
cl_voters 1 2
vs_expect 0 '' as admin-bob volume create ci --size 1G
vs_expect 1 'add --identity' veristore-admin cert --client runner --volume ci
vs_expect 0 '' as admin-ann cert --client runner --volume ci
vs_expect 0 '' as admin-ann cert --client reader --read-only
for name in reader runner; do
	vs_mount_client veristore:// "$MNT" identity=client-$name.identity
	as monitor-probe client list >clients || fail "a monitor cannot list the clients"
	umount "$MNT"
done
grep -qE ' runner .* read-write +ci ' clients || fail "$(cat clients)"

vs_expect 0 '' cl_admin 2 object put secret plain.identity
for command in status metrics 'top --count 1' 'volume list' 'member list' 'snapshot list'; do
	# shellcheck disable=SC2086
	vs_expect 0 '' as monitor-probe $command
done
vs_wait 60 as monitor-probe health >out || fail "$(cat out)"
for command in 'object get secret' 'object list /' 'backup stolen' 'volume delete ci --yes' history 'key list'; do
	# shellcheck disable=SC2086
	vs_expect 2 'has the role monitor' as monitor-probe $command
done

vs_expect 0 'of bob' cl_admin 2 revoke admin bob
vs_expect 2 revoked as admin-bob status
vs_expect 3 'add --new-key' as admin-ann cert --admin bob
vs_expect 4 '' cl_admin 2 volume delete nothing --yes
cl_admin 1 history --json >commands || fail "no history"
jq -e '.commands | any(.command | startswith("volume_create")) and all(.command | startswith("object_put") | not) and
	any((.caller | startswith("admin bob")) and (.command | contains("ci")) and .failure == "") and
	any(.node == 2 and (.caller | contains("of user")) and (.command | startswith("revoke admin")))' commands >/dev/null ||
	fail "$(cat commands)"
vs_expect 4 '' cl_admin 2 revoke admin bo
cl_admin 1 history --count 1 >commands
[ "$(wc -l <commands)" = 2 ] && grep -q "admin='bo' failed: no admin" commands || fail "$(cat commands)"

# A new CA keeps each limit, and each revocation.
vs_expect 3 'use --from' veristore-admin cert --dir careless --client runner
vs_expect 0 'admin-bob.crt is left out' as admin-ann cert --dir new --from .
[ ! -e new/admin-bob.identity ] && [ -e new/monitor-probe.identity ] && [ -e new/node-2.identity ] || fail "$(ls new)"
cmp -s ca.key new/ca.key && fail "the CA is not new"
for name in app reader runner; do
	cmp -s {.,new}/client-$name.key && fail "$name has its old key"
	for dir in . new; do
		openssl x509 -in $dir/client-$name.crt -noout -text | grep -oE 'Subject: .*|volume:[0-9]+' >$dir/rights
	done
	cmp rights new/rights || fail "$name has other rights"
done

# The members refuse a wider certificate, wherever it was made, until the narrow one is revoked.
mkdir wide && cp ca.* cluster.members wide/
(cd wide && veristore-admin cert --client runner --client reader >out) || fail "cannot issue"
mount_is_refused wide/client-runner 'this name is confined or read-only'
mount_is_refused wide/client-reader 'this name is confined or read-only'
vs_expect 0 '' cl_admin 1 revoke file client-runner.crt
vs_mount_client veristore:// "$MNT" identity=wide/client-runner.identity
cmp plain.identity "$MNT/secret" || fail "the new certificate has no access"
umount "$MNT"

cl_launch 3 "identity=node-3.identity,cluster=3@$(cl_addr 3)"
vs_wait 60 cl_admin 3 kv PUT trial 1 || fail "the trial does not run"
mount_is_refused client-app 'belong to different clusters'
vs_expect 2 'belong to different clusters' as admin-ann object put more plain.identity
vs_expect 0 '' veristore-admin cert "4@$(cl_addr 4)"
vs_expect 1 'belong to different clusters' timeout 60 veristore d4 --no-mount -o "$CL_OPTIONS,identity=node-4.identity"
cl_stop 3

# Node 1 is cut off.  It answers a local caller from what it has, and a remote one only about itself.
cl_stop 1 2
cl_launch 1 identity=node-1.identity,timeout=1
vs_expect 0 ci cl_admin 1 volume list
vs_expect 3 majority as admin-ann -s "veristore://$(cl_addr 1)" volume list
vs_expect 3 'no-majority' as monitor-probe health --json
