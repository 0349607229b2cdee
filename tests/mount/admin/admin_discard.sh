#!/bin/bash
# "What discards data" in docs/runbook.md: each step runs while the only copy of a file is at
# stake, and the file must survive.  Steps that need a cluster or a bucket name their own test.
# shellcheck disable=SC2317 # the steps are called from the table
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"

# Each step begins with the file in a mounted store, and sets KEPT to where it is afterwards.

snapshot_restore()
{
	vs_expect 0 '' vs_admin snapshot restore --json empty /
	KEPT=$MNT/$(jq -r .recovered "$T/out")/file
}

only_in_snapshot() # NAME
{
	vs_expect 0 '' vs_admin snapshot create "$1"
	rm "$MNT/file"
	KEPT=$MNT/.snapshots/$1/file
}

has_scheduled_snapshot()
{
	vs_admin snapshot list --json | jq -e '.snapshots | any(.kind == "daily")' >/dev/null
}

schedule()
{
	only_in_snapshot daily-2001-01-01
	vs_expect 0 '' vs_admin snapshot schedule --daily 1
	vs_wait 60 has_scheduled_snapshot || fail "no scheduled snapshot"
}

expiry()
{
	snapshot_restore
	vs_remount "$OPTIONS,commit=1"
	head -c 20M /dev/zero >"$MNT/other" || fail "cannot write"
}

collect()
{
	only_in_snapshot kept
	vs_expect 0 '' vs_admin gc
}

create_over_store()
{
	vs_expect 0 '' vs_admin backup --force --snapshot empty "$T/empty.vsb"
	vs_unmount
	cp -a "$DATA" "$T/source"
	mv "$DATA/super" "$T/super"
	! veristore "$DATA" "$MNT" 2>"$T/out" || fail "a store without a superblock was mounted"
	vs_expect 3 '' veristore-admin restore "$T/empty.vsb" "$DATA"
	vs_expect 3 '' veristore-admin repair "$T/source" "$DATA"
	mv "$T/super" "$DATA/super"
	vs_mount "$OPTIONS"
}

repair_into_itself()
{
	vs_unmount
	vs_expect 3 'name a new directory' veristore-admin repair "$DATA" "$DATA"
	vs_mount "$OPTIONS"
}

restore_over_store()
{
	vs_expect 0 '' vs_admin backup --force --snapshot empty "$T/empty.vsb"
	vs_unmount
	vs_expect 3 'holds a store' veristore-admin restore "$T/empty.vsb" "$DATA"
	vs_mount "$OPTIONS"
}

fsck_repair()
{
	only_in_snapshot kept
	vs_unmount
	vs_expect 0 clean veristore-admin fsck --repair "$DATA"
	vs_mount "$OPTIONS"
}

backup_of_damage()
{
	local file at
	vs_expect 0 '' vs_admin backup "$T/nightly"
	vs_unmount
	IFS=: read -r file at _ < <(grep -aboH precious "$DATA"/log/*) || fail "no data in the log"
	printf X | dd of="$file" bs=1 seek="$at" conv=notrunc status=none
	vs_expect 3 'left out' vs_admin backup --force "$T/nightly"
	DATA=$T/restored
	vs_expect 0 '' veristore-admin restore "$T/nightly" "$DATA"
	vs_mount
}

cat >"$T/steps" <<'END'
`snapshot restore`|snapshot_restore
The snapshot schedule|schedule
Expiry of `.recovered`|expiry
`gc`|collect
`rebuild`|mount/cluster/cluster_rebuild.sh|cl_admin 3 rebuild
`member remove`|mount/cluster/cluster_rebuild.sh|member remove 4
Automatic rebuild|sim/test_node_recovery.c|F75_diverged_node_hands_over_its_good_chunk
Installing a snapshot transfer|sim/test_node_recovery.c|snapshot_keeps_the_receivers_good_chunk
Replacing log entries|sim/test_raft_faults.c|F30_stale_leader_rolls_nothing_back
Cutting a damaged log|sim/test_node_recovery.c|F59_no_leader_without_the_last_good_copy
Repairing a log entry or a chunk|sim/test_node_recovery.c|F59_entry_without_a_good_copy_is_not_invented
Compaction|sim/test_store_clean.c|F81_copies_outlive_a_checkpoint
Recovery of unfinished files|crash/test_mount_recovered.c|unfinished_files
Creating a store|create_over_store
`repair`|repair_into_itself
`restore`|restore_over_store
`restore --path --force`|mount/backups/backup_path_in_use.sh|is in .recovered/
`fsck --repair`|fsck_repair
`backup`|backup_of_damage
Eviction|unit/test_tier_owner.c|nothing_is_evicted_while_the_bucket_lacks_packs
Deleting packs|unit/test_tier_owner.c|a_copied_store_deletes_nothing
Expiry of metadata backups|unit/test_tier_backup.c|only_the_owner_writes_and_deletes_backups
`tier detach`|unit/test_tier.c|detach_waits_for_every_member
`tier take-over`|unit/test_tier_backup.c|a_stale_copy_sees_what_a_take_over_would_delete
`confirm-move`|mount/cluster/cluster_restore.sh|confirm-move
`force-new-cluster`|s3/cluster.sh|force-new-cluster
END
sed -n '/^| Step | Safeguard/,/^$/s/^| \([^|]*\) | .*/\1/p' "$SRC/docs/runbook.md" | tail -n +2 |
	diff - <(cut -d'|' -f1 "$T/steps") || fail "docs/runbook.md lists other steps"

OPTIONS=segment=4M
{ echo precious && head -c 100K /dev/urandom; } >"$T/file"
while IFS='|' read -r name step text; do
	if [ -n "$text" ]; then
		grep -qF -- "$text" "$SRC/tests/$step" || fail "$name: $step has no '$text'"
		continue
	fi
	DATA=$T/$step KEPT=$MNT/file
	vs_mount "$OPTIONS"
	vs_expect 0 '' vs_admin snapshot create empty
	cp "$T/file" "$MNT/file" || fail "cannot write"
	$step </dev/null
	cmp "$T/file" "$KEPT" || fail "$name has lost the file"
	vs_unmount
done <"$T/steps"
