#!/bin/bash
# Named snapshots on three nodes: failover, rebuild and a node that joins.
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_snapshot.sh
. "$SRC/tests/mount/lib_snapshot.sh"

cl_form 3
snap_populate "$T/m1/tree"
snap_describe "$T/m1/tree" >"$T/one"
vs_expect 0 '' cl_admin 1 snapshot schedule --weekly 1
vs_wait 60 compgen -G "$T/m2/.snapshots/weekly-*" >/dev/null || fail "no scheduled snapshot"

# The example of the manual, with each command on the next node.
i=0
while IFS= read -r line; do
	case $line in
	'$ '*) vs_expect 0 '' env -C "$T/m$((i++ % 3 + 1))" bash -c "${line#??}" ;;
	*) grep -qxF "$line" "$T/out" || fail "the manual shows '$line', not: $(cat "$T/out")" ;;
	esac
done < <(sed -n '/<!-- example -->/,/^##/s/^    //p' "$SRC/docs/snapshots.md")
cl_holds 1 project/src/notes 'first draft'

[ ! -e "$T/m3/.snapshots/one" ] || fail "a snapshot exists before it is taken"
vs_expect 0 created cl_admin 2 snapshot create one
[ -d "$T/m3/.snapshots/one" ] || fail "node 3 does not see the snapshot at once"
rm -r "$T/m3/tree"
leader=$(cl_leader)
cl_kill "$leader"
vs_expect 0 restored cl_admin $((leader % 3 + 1)) snapshot restore one tree
cl_start "$leader"
for i in 1 2 3; do
	snap_same "$T/m$i/tree" "$T/one"
done

echo changed >"$T/m2/tree/small"
vs_expect 0 'changed tree/small' cl_admin 3 snapshot diff one
vs_expect 0 restored cl_admin 1 snapshot restore one tree
snap_same "$T/m2/tree" "$T/one"
rm -r "$T/m1/tree"

# Move the log on, so that the snapshot has to arrive by snapshot transfer.
head -c 20M /dev/zero >"$T/m1/filler"
cl_same 1 2 3
for i in 1 2 3; do
	vs_expect 0 '' cl_admin "$i" gc
done
vs_expect 0 '' cl_admin "$leader" rebuild
cl_join 4
cl_voters 4 4
cl_same 1 2 3 4
for i in 1 2 3 4; do
	vs_wait 90 snap_matches "$T/m$i/.snapshots/one/tree" "$T/one" ||
		fail "node $i: $(head "$T/difference")"
done
vs_expect 0 'weekly 1' cl_admin 4 snapshot schedule
vs_expect 0 deleted cl_admin 4 snapshot delete one
[ ! -e "$T/m1/.snapshots/one" ] || fail "node 1 still has the snapshot"
for i in 1 2 3 4; do
	cl_kill "$i"
	flock -w 60 "$T/d$i/lock" true || fail "node $i keeps its lock"
	vs_expect 0 clean veristore-admin fsck "$T/d$i"
done
