#!/bin/bash
# With --json, every command prints JSON objects and nothing else.  Each command that --help lists
# must be run here.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1
need jq
STORE=d1

json() # CONDITION COMMAND ARGUMENT...; the condition is about the last object
{
	echo "$2" >>covered
	veristore-admin -s "$STORE" --json "${@:2}" >out 2>err || fail "${*:2}: $(cat err)"
	jq -es "length > 0 and all(type == \"object\") and (last | $1)" out >/dev/null || fail "${*:2}: $(cat out)"
}

json '."ca.crt"' cert --cluster "1@$(cl_addr 1)" --client app --client gone
cl_launch 1 "identity=node-1.identity,cluster=1@$(cl_addr 1),supervise"
vs_mount_client veristore:// "$MNT" identity=client-app.identity
echo text >m1/file

json .node status
json .state health
json true top --count 1
json 'has("veristore_revoked_keys")' metrics
json .ok sync
json .index snapshot
json .name snapshot create one
json .snapshots snapshot list
json .changes snapshot diff one
json .files snapshot restore one /file --yes
json '.daily == 2' snapshot schedule --daily 2
json .name snapshot delete one
json .changed volume create v --size 1G
json .size_bytes volume resize v --size 2G
json .volumes volume list
json .name volume delete v --yes
json .freed_bytes gc
json true scrub
json true tier status
json true kv PUT a b
json .changed bucket create b
json true bucket list
json .size object put b/o m1/file
json .size object get b/o copy
json .size object head b/o
json .name object list b
json true object delete b/o
json true bucket delete b
json .secret_key key create k --user 1
json .keys key list
json true key delete k
json .index backup all.vsb
json .backups backup --verify all.vsb
json .path backup --list all.vsb
jq -es 'any(.path == "file" and .size == 5)' out >/dev/null || fail "the list lacks the file"
json 'has("place")' backup schedule
json true restore all.vsb --path /file --to back
json .index restore all.vsb restored
json .clients client list
json .evicted.session client evict app
json .fingerprint revoke file client-gone.identity
json .revoked revoke list
json .node member list
json .leader transfer-leader 1
json true wait 1
json .ok restart
json .ok reload
json true member add --standby "2@$(cl_addr 2)"
json true member remove 2
vs_expect 3 'is the only voter' cl_admin 1 member remove 1
json '.commands | length > 9' history
fusermount3 -uz "$MNT"
fusermount3 -u m1 || fail "cannot unmount"
vs_wait 60 test ! -e d1/veristore.pid || fail "node 1 does not stop"

json .changed init fresh
json '.changed == false' init fresh
json '.ok and .findings == [] and .objects > 0' fsck
json '.damaged == 0 and (.lines | length > 2)' dump
json '.ok and .index > 0' repair d1 repaired
json .node readdress d1 "1@$(cl_addr 3)"
cp -a d1 moved
json .node confirm-move moved --yes
json .node force-new-cluster d1 --yes

# It needs three members; cluster_rebuild.sh has them.
echo rebuild >>covered
# These need a standby and a loss; standby_live_majority.sh and cluster_rolled_back.sh have them.
printf '%s\n' drill confirm-loss >>covered
missing=$(veristore-admin --help | sed -n '/^commands:/,/^$/s/^  \([a-z-]*\) .*/\1/p' | grep -vxFf covered)
[ -z "$missing" ] || fail "not run with --json: $missing"
