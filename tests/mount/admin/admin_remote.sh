#!/bin/bash
# Administration over the members' TLS port: who gets in, what each role may do, what is logged,
# revocation, and callers that stall.  A cluster of one is administered like any other.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1
need jq

as() # IDENTITY ARGUMENT...
{
	veristore-admin -s "veristore://$(cl_addr 9),$(cl_addr 1)" --identity "$1.identity" "${@:2}"
}

logged() # PATTERN
{
	grep -q -- "$1" d1/veristore.log || fail "the log lacks '$1'"
}

vs_expect 0 '' veristore-admin cert --cluster "1@$(cl_addr 1)" --client app --admin ann --admin bob \
	--provisioner csi
vs_expect 0 '' veristore-admin cert --dir foreign --admin ann
vs_expect 2 'connection refused' as admin-ann status
CL_NO_MOUNT=1 cl_launch 1 "identity=node-1.identity,cluster=1@$(cl_addr 1)"

# Who gets in.  Nobody listens at the first address.
as admin-ann status --json | jq -e '.node == 1' >/dev/null || fail "no status"
vs_expect 0 '' veristore-admin --identity admin-ann.identity member list
vs_expect 0 '' veristore-admin member list -s "veristore://$(cl_addr 9)+$(cl_addr 1)" --identity admin-ann.identity
vs_expect 2 'does not allow administration' as client-app status
vs_expect 2 'does not allow administration' as node-1 status
vs_expect 2 'certificate refused' as foreign/admin-ann status
vs_expect 1 'has no valid addresses' veristore-admin --identity foreign/admin-ann.identity status
vs_expect 1 'No such file' as missing status
vs_expect 1 'needs --identity' veristore-admin -s "veristore://$(cl_addr 1)" status
vs_expect 1 'invalid source' veristore-admin -s d1 --identity admin-ann.identity status
vs_expect 1 'takes no PATH' veristore-admin -s "veristore://$(cl_addr 1)/a" --identity admin-ann.identity status
for identity in admin-ann provisioner-csi; do
	veristore veristore:// "$MNT" -o identity=$identity.identity,timeout=2 >out 2>&1 && fail "$identity has mounted"
	grep -q 'does not allow mounting' out || fail "$identity: $(cat out)"
done

# An admin, with streams in both directions.
head -c 20M /dev/urandom >big
vs_expect 0 'created volume' as admin-ann volume create team --size 100M
vs_expect 0 '' as admin-ann object put team/big big
as admin-ann object get team/big | cmp - big || fail "the object differs"
vs_expect 0 '' as admin-ann backup all.vsb
vs_expect 0 '' veristore-admin restore all.vsb restored
veristore-admin -s restored object get team/big | cmp - big || fail "the backup differs"
vs_expect 0 '' as admin-ann volume create small --size 1M
vs_expect 3 'quota' as admin-ann object put small/big big
vs_expect 0 '' as admin-ann key import app AKIAEXAMPLE --user 1000 <<<'a hidden secret'
vs_expect 0 '' as admin-ann backup schedule
for command in restart 'reload -o ro' sync "backup schedule $T/place" 'volume delete team --yes --break-locks'; do
	# shellcheck disable=SC2086
	vs_expect 2 'is local only' as admin-ann $command
done
[ ! -e place ] || fail "a remote admin has created a directory on the member"
vs_expect 1 'concerns one member' as admin-ann rebuild

# A provisioner.
vs_expect 0 'created volume' as provisioner-csi volume create copy --size 100M --from team
vs_expect 0 'resized' as provisioner-csi volume resize copy --size 200M
vs_expect 0 '' as admin-ann snapshot create monday
for source in @monday .@monday . team/..; do
	vs_expect 4 '' as provisioner-csi volume create root --size 1G --from $source
done
vs_expect 0 own as provisioner-csi snapshot create own --volume copy
vs_expect 0 own as provisioner-csi snapshot list --volume copy
vs_expect 0 own as provisioner-csi snapshot delete own --volume copy
vs_expect 0 copy as provisioner-csi volume list
vs_expect 0 'deleted' as provisioner-csi volume delete copy --yes
for command in status 'object get team/big' 'snapshot create all' 'key list' 'backup stolen' \
	'volume create root --size 1G --from /'; do
	# shellcheck disable=SC2086
	vs_expect 2 'needs the role admin' as provisioner-csi $command
done
for command in status health top; do
	vs_expect 2 'this command needs the role admin' as provisioner-csi $command
	grep unavailable "$T/out" && fail "a refused $command reports a state"
done

# The log has every change, however many there are, and no secret.
seq 40 | sed 's/.*/PUT k& hidden/' | as admin-bob kv >/dev/null || fail "kv failed"
[ "$(grep -c 'VS4006 admin bob .*: kv_put' d1/veristore.log)" = 40 ] || fail "changes are missing from the log"
logged "VS4006 admin ann (127\..*, key [0-9a-f]\{64\}): volume_create name='team' size_bytes=104857600$"
logged "VS4006 provisioner csi .*: volume_delete name='copy'"
logged 'VS4006 admin ann .*: object_put failed: .*quota'
logged 'VS4002 provisioner csi .* was refused: object_get'
grep 'hidden\|VS4006.*: status' d1/veristore.log && fail "the log has a secret, or a mere look"

# One certificate takes all the connections that it can have, and stalls them.
has_stalled()
{
	[ "$(grep -c 'admin bob .*: object_put' d1/veristore.log)" = 16 ]
}
mkfifo silence
exec 8<>silence
pids=()
for n in $(seq 16); do
	as admin-bob object put "team/stalled$n" <silence 8>&- 2>"stalled$n" &
	pids+=($!)
done
vs_wait 60 has_stalled || fail "the uploads do not begin"
vs_expect 2 'too many admin connections' as admin-bob status --timeout 1
vs_expect 0 '' as admin-ann object put team/remote big
for n in $(seq 9); do # with those, more than the local limit of transfers
	cl_admin 1 object put "team/local$n" <silence 8>&- >/dev/null &
	pids+=($!)
done
vs_expect 0 '' cl_admin 1 object put team/local big

# A revocation ends them, and nothing else.
vs_expect 0 'of bob' as admin-ann revoke file admin-bob.identity
for pid in "${pids[@]:0:16}"; do
	wait "$pid" && fail "a revoked admin's upload has succeeded"
done
exec 8>&-
for pid in "${pids[@]:16}"; do
	wait "$pid" || fail "a local upload has failed"
done
[ "$(cat stalled* | grep -c 'closed the connection')" = 16 ] || fail "wrong errors: $(cat stalled*)"
vs_expect 4 '' cl_admin 1 object head team/stalled1
vs_expect 2 'revoked' as admin-bob status
vs_expect 0 '' as admin-ann revoke fingerprint \
	"$(sed -n 's/.*provisioner csi (.*, key \([0-9a-f]*\)).*/\1/p' d1/veristore.log | head -n1)"
vs_expect 2 'revoked' as provisioner-csi volume list
cl_stop 1
