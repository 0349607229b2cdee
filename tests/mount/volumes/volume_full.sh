#!/bin/bash
# A full volume refuses only what adds a block, in both modes.  What it held fits again as a clone
# or a rollback.  Its snapshots have a limit of their own.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_client.sh
. "$SRC/tests/mount/lib_client.sh"
# shellcheck source=tests/mount/lib_volume.sh
. "$SRC/tests/mount/lib_volume.sh"

cl_form 1
DATA=$T/d1
for mode in close fsync; do
	client_start $mode 1 "supervise,durability=$mode"
	vs_expect 0 '' vs_admin volume create $mode --size 8M
	vs_expect 0 '' python3 "$SRC/tests/mount/volumes/volume_full.py" "$T/$mode/$mode" "$T/m1/$mode"
	client_stop $mode
done

vs_expect 0 '' vs_admin snapshot create full --volume close
vs_expect 0 '' vs_admin volume create copy --size 8M --from close@full
vs_expect 3 'too small' vs_admin volume create small --size 7M --from close@full
mv "$T/m1/close/runaway" "$T/m1/close/moved" || fail "cannot rename in a full volume"
vs_expect 3 'above its limits' vs_admin snapshot restore full /runaway --volume close --yes
vs_expect 0 '' vs_admin snapshot restore full / --volume close --yes
diff -r "$T/m1/close" "$T/m1/copy" || fail "the rollback differs from the clone"
[ "$(volume_field close used_bytes)" = "$(volume_field copy used_bytes)" ] || fail "$(vs_admin volume list)"
(($(volume_field close stored_bytes) < $(volume_field close max_stored_bytes))) || fail "$(vs_admin volume list)"
vs_expect 0 'veristore_volume_stored_bytes{volume="close"}' vs_admin metrics
# What the rollback has replaced is free until it is moved out.
vs_expect 1 'Disk quota exceeded' mv "$T"/m1/close/.recovered/*/moved "$T/m1/close/"

vs_expect 0 '' vs_admin backup "$T/backup"
vs_expect 0 '' vs_admin volume delete copy --yes
vs_expect 0 '' vs_admin restore --path copy "$T/backup"
diff -r "$T/m1/close" "$T/m1/copy" || fail "the restored volume differs"
[ "$(volume_field copy size_bytes) $(volume_field copy max_snapshot_bytes)" = '8388608 16777216' ] || fail "other limits"

# Above its limit, a file can still be emptied and written again, but nothing can grow.
vs_expect 0 '' vs_admin volume create over --size 8M
head -c 6M /dev/zero >"$T/m1/over/large"
seq 9000 >"$T/m1/over/settings"
vs_expect 0 '' vs_admin snapshot create large --volume over
rm "$T/m1/over/large"
vs_expect 0 '' vs_admin volume resize over --size 4M
vs_expect 0 '' vs_admin snapshot restore over@large / --yes
seq 9000 | tac >"$T/text"
cat <"$T/text" >"$T/m1/over/settings" && cmp "$T/text" "$T/m1/over/settings" || fail "a shell cannot rewrite a file"
vs_expect 0 '' dd if="$T/text" of="$T/m1/over/settings" bs=1k
vs_expect 1 'Disk quota exceeded' dd if="$T/text" of="$T/m1/over/settings" oflag=append conv=notrunc
vs_expect 0 '' vs_admin volume resize over --size 8M

vs_expect 1 'invalid size' vs_admin volume create team --size 4M --snapshot-size 1X
vs_expect 0 '' vs_admin volume create team --size 4M
for night in 1 2 3; do
	head -c 3M /dev/urandom >"$T/m1/team/dump" || fail "cannot replace the dump"
	vs_expect 0 '' vs_admin snapshot create "night-$night" --volume team
done
head -c 3M /dev/urandom >"$T/m1/team/dump" || fail "cannot replace the dump"
is_refused()
{
	! vs_admin snapshot create probe --volume team 2>"$T/refusal" || ! vs_admin snapshot delete probe --volume team
}
vs_wait 60 is_refused # a replaced version is the volume's until its grace period ends
grep -q 'more than their limit' "$T/refusal" || fail "snapshots of 9 MiB are not refused: $(cat "$T/refusal")"
vs_expect 0 '' vs_admin snapshot schedule --volume team --hourly 2
cl_await_health "$DATA" snapshot-size
vs_expect 3 'cannot be lower' vs_admin volume resize team --snapshot-size 2M
vs_expect 0 '' vs_admin volume resize team --snapshot-size 8M
vs_expect 0 '' vs_admin volume resize team --snapshot-size none
vs_expect 0 '' vs_admin snapshot create night-4 --volume team
cl_await_health "$DATA" healthy
cl_stop 1
vs_expect 0 '' veristore-admin fsck "$DATA"
