#!/bin/bash
# A store that is mounted read-only adds and discards nothing, by command or in the background.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

has() # PATTERN
{
	compgen -G "$1" >/dev/null
}

index()
{
	vs_admin status --json | jq .applied_index
}

# Leave work for the next start: a recovered file, and a schedule that has not run yet.
vs_mount segment=8M,commit=1
echo precious >"$MNT/file"
vs_expect 0 '' vs_admin snapshot create manual
vs_expect 0 '' vs_admin kv put key value
vs_expect 0 '' vs_admin bucket create empty
exec 3>"$MNT/file"
echo truncated >&3
vs_kill
exec 3>&-
vs_mount
vs_unmount
vs_expect 0 '' vs_admin snapshot schedule --daily 1

vs_mount ro,commit=1,recovered=1
before=$(index)
while read -r -a command; do
	vs_expect 3 'read-only file system' vs_admin "${command[@]}" </dev/null
done <<END
snapshot create new
snapshot delete manual
snapshot restore manual file
snapshot schedule --daily 2
gc
kv put key other
kv del key
kv bench 10
object put new $SELF
object delete file
bucket create new
bucket delete empty
member remove 2
rebuild
END
sleep 3 # nothing may happen, for longer than the schedule and the expiry need
[ "$(index)" = "$before" ] || fail "the store changed from index $before to $(index)"
[ "$(ls "$MNT/.snapshots")" = manual ] || fail "the snapshots changed"
has "$MNT/.recovered/*/file" || fail "the recovered file is gone"
for command in status sync scrub 'snapshot list' 'snapshot diff manual' 'snapshot schedule' \
	'kv get key' 'object head file' "backup $T/backup"; do
	# shellcheck disable=SC2086
	vs_expect 0 '' vs_admin $command
done
vs_unmount

# The same work is done once the store is writable.
vs_mount commit=1,recovered=1
vs_wait 60 has "$MNT/.snapshots/daily-*" || fail "no scheduled snapshot"
vs_wait 60 eval "! has '$MNT/.recovered/*'" || fail "the recovered file does not expire"
vs_unmount

# A read-only leader leaves the schedule to another node.
cl_form 3
cl_stop 1
cl_start 1 ro
vs_wait 60 cl_admin 2 transfer-leader 1 >"$T/out" 2>&1 || fail "node 1 does not lead"
vs_wait 60 cl_admin 2 snapshot schedule --weekly 1 >"$T/out" 2>&1 || fail "cannot set the schedule"
vs_wait 60 has "$T/m1/.snapshots/weekly-*" || fail "no scheduled snapshot under a read-only leader"

# A read-only member keeps a store that does not open, although the others would let it be rebuilt.
vs_wait 60 eval "echo precious >'$T/m2/file'" || fail "cannot write"
cl_kill 1
cl_damage 1 super
before=$(cat "$T"/d1/{super,tree,log/*} | cksum)
cl_refused 1 "node=1,cluster=$CL_MEMBERS,ro" 'start this node without ro'
[ "$(cat "$T"/d1/{super,tree,log/*} | cksum)" = "$before" ] || fail "a read-only start changed the store"
cl_start 1 timeout=100
cl_holds 1 file precious
