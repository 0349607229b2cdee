#!/bin/bash
# A rolling upgrade from the programs of the last release, while a client and a member write.  The
# feature level rises only when no old member or client is left, and then keeps them out.
# test-suite: long, ci
# test-schedule: slow
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_client.sh
. "$SRC/tests/mount/lib_client.sh"
# shellcheck source=tests/mount/lib_release.sh
. "$SRC/tests/mount/lib_release.sh"

level_is()
{
	[ "$(cl_number "$1" feature_level)" = "$2" ]
}

volumes_are_upgraded()
{
	cl_admin 1 volume list --json | jq -e 'all(.volumes[]; .max_stored_bytes > .size_bytes)' >/dev/null
}

# New files of its own, and lines in a log that all writers share.  $T/copy gets what succeeded.
write_until_stopped() # MOUNT NAME
{
	local n=0
	until [ -e "$T/stop" ]; do
		n=$((n + 1))
		echo "$2 $n" | tee "$T/$1/work/$2.$n" >"$T/copy/$2.$n" || return 1
		echo "$2 $n" | tee -a "$T/$1/log" >>"$T/log" || return 1
		sleep 0.02
	done
}

writes_past() # NAME COUNT
{
	[ "$(grep -c "^$1 " "$T/log")" -gt "$2" ]
}

await_writes() # NAME...
{
	local name
	for name; do
		vs_wait 60 writes_past "$name" $(($(grep -c "^$name " "$T/log") + 5)) || fail "$name does not write"
	done
}

has_all_writes() # MOUNT
{
	diff -r "$T/copy" "$T/$1/work" || fail "$1 lacks acknowledged files"
	diff <(sort "$T/log") <(sort "$T/$1/log") || fail "$1 lacks acknowledged appends"
}

upgrade_member() # ID: while the next member and both clients write
{
	local mount writers=() pid
	rm -f "$T/stop"
	for mount in "m$(($1 % 3 + 1))" old new; do
		write_until_stopped "$mount" "$mount-$1" &
		writers+=($!)
	done
	await_writes "old-$1" "new-$1"
	cl_stop "$1"
	cl_start "$1"
	cl_voters "$1" 3
	await_writes "m$(($1 % 3 + 1))-$1" "old-$1" "new-$1"
	touch "$T/stop"
	for pid in "${writers[@]}"; do
		wait "$pid" || fail "a write failed while node $1 was upgraded"
	done
	has_all_writes "m$1"
}

as_released cl_form 3
vs_wait 60 level_is 2 5 || fail "the released programs do not reach their level"
as_released client_start old 1 timeout=120
client_start new 2 timeout=120
[ "$(readlink "/proc/$(cl_pid 1)/exe")" -ef "$RELEASE_TREE/build/release/veristore" ] || fail "node 1 is new"
as_released vs_expect 0 '' cl_admin 1 volume create work --size 64M
mkdir "$T/copy"
touch "$T/log" "$T/m1/log"
holder_start old
for id in 1 2 3; do
	upgrade_member $id
done
is_locked new old || fail "the old client has lost its locks"
holder_finish old
holder_saved new old
has_all_writes old

level_is 1 5 || fail "the level rose beside an old client"
[ "$(cl_number 1 old_clients)" = 1 ] || fail "status does not show the old client"
vs_expect 0 '' cl_admin 1 volume create late --size 1M
vs_expect 0 '' cp "$T/log" "$T/old/late/"
client_stop old
for id in 1 2 3; do
	vs_wait 60 level_is $id 6 || fail "the level does not rise on node $id"
done
vs_wait 60 volumes_are_upgraded || fail "$(cl_admin 1 volume list)"
as_released vs_expect 1 'another version' veristore "veristore://$(cl_addr 1)" "$T/old" -o timeout=3
client_start old 1
has_all_writes old
has_all_writes new

cl_same 1 2 3
cl_stop 3
vs_expect 0 '' veristore-admin fsck "$T/d3"
cl_refused 3 "node=3,cluster=$CL_MEMBERS,feature-level=5" 'feature level 6'
cl_refused 3 "node=3,cluster=$CL_MEMBERS,feature-level=4" 'expected 5 to'
as_released cl_refused 4 "node=4@$(cl_addr 4),join=$(cl_addr 1)" 'feature level'
[ "$(cl_number 1 nodes)" = 3 ] || fail "the refused node became a member"

# The hello of a node that speaks only protocol 2.
exec 3<>"/dev/tcp/$CL_IP/7001"
cat "$SRC/tests/fuzz/corpus/frame/hello-old" >&3
cl_logged 1 'stop all nodes, upgrade them'
