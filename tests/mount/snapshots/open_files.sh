#!/bin/bash
# Snapshots, backups and sync include the files that are open on any mount (V32), and a restore
# leaves directories in place (V35).
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
. "$SRC/tests/mount/lib_open_files.sh"

check_backup() # FILE DIRECTORY...
{
	local directory
	rm -rf "$T/restored"
	vs_expect 0 '' veristore-admin restore "$1" "$T/restored"
	vs_expect 0 clean veristore-admin fsck "$T/restored"
	DATA=$T/restored vs_mount
	for directory in "${@:2}"; do
		service_wrote "$MNT/$directory"
	done
	DATA=$T/restored vs_unmount
}

has_scheduled_snapshot() # MOUNT
{
	compgen -G "$1/.snapshots/hourly-*" >/dev/null
}

# A program works in the directory, and in one below it, while it is restored.
check_restore() # SERVICE MOUNT ADMIN...
{
	local name=$1 directory=$2/$1
	mkdir -p "$directory/sub"
	echo kept >"$directory/sub/file"
	vs_expect 0 '' "${@:3}" snapshot create "before-$name"
	echo later >"$directory/sub/file"
	(
		cd "$directory/sub" || exit 1
		vs_expect 0 restored "${@:3}" snapshot restore "before-$name" "$name"
		vs_expect 0 kept cat file
		service_wrote ..
		echo after >new
	) || exit 1
	vs_expect 0 after cat "$directory/sub/new"
	service_end "$name"
	[ "$(grep -o '[a-z]*=ok' "$T/$name.outcomes")" = nameless=ok ] ||
		fail "writes to replaced files: $(xargs <"$T/$name.outcomes")"
	service_wrote "$directory"
}

# One node.  No periodic commit or save helps.
vs_mount segment=8M,commit=3600
service_start alone "$MNT/alone"
vs_expect 0 '' vs_admin snapshot create open
service_wrote "$MNT/.snapshots/open/alone"
vs_expect 0 '' vs_admin backup "$T/whole"
vs_expect 0 '' vs_admin backup --snapshot open "$T/named"
service_succeeds alone "$MNT/alone"
service_wrote "$MNT/.snapshots/open/alone"
service_start scheduled "$MNT/scheduled"
vs_expect 0 '' vs_admin snapshot schedule --hourly 1
vs_wait 60 has_scheduled_snapshot "$MNT" || fail "no scheduled snapshot"
service_wrote "$(compgen -G "$MNT/.snapshots/hourly-*" | tail -1)/scheduled"
check_restore scheduled "$MNT" vs_admin

# A snapshot commits nothing (P2).
service_start crashed "$MNT/crashed"
vs_expect 0 '' vs_admin snapshot create crash
vs_kill
kill -KILL "$(cat "$T/crashed.service")"
wait
vs_mount
vs_expect 0 old cat "$MNT/crashed/replaced"
[ ! -e "$MNT/crashed/created" ] || fail "a snapshot has committed a new file"
service_wrote "$MNT/.snapshots/crash/crashed"
vs_unmount
vs_expect 0 clean veristore-admin fsck "$DATA"
check_backup "$T/whole" alone
check_backup "$T/named" alone

# A member and a client.
cl_form 3 commit=3600,timeout=8
client_start c 3 commit=3600
service_start member "$T/m2/member"
service_start client "$T/c/client"
vs_expect 0 '' cl_admin 1 snapshot create open
vs_expect 0 '' cl_admin 3 backup "$T/cluster"
check_backup "$T/cluster" member client
for name in member client; do
	service_wrote "$T/m1/.snapshots/open/$name"
	service_wrote "$T/c/.snapshots/open/$name"
done
check_restore member "$T/m2" cl_admin 1
check_restore client "$T/c" cl_admin 1
sync -f "$T/c" 2>/dev/null # the kernel reports the failed write-back once

# sync reaches a member from a client, and a client from a member.
service_start synced "$T/m2/synced"
vs_expect 0 '' client_admin c sync
cl_kill 2
kill -KILL "$(cat "$T/synced.service")"
wait
cl_start 2
service_wrote "$T/m2/synced"
service_start silent "$T/c/silent"
session=$(client_field c session)
pid=$(client_field c pid)
kill -STOP "$pid"
cl_admin 1 snapshot create silent >"$T/snapshot.out" 2>&1 &
snapshot=$!
! cl_admin 1 sync >"$T/out" 2>&1 && grep -q "client $session .*does not answer" "$T/out" ||
	fail "sync beside a paused client: $(cat "$T/out")"
! wait $snapshot && grep -q "client $session .*mapped file" "$T/snapshot.out" ||
	fail "a snapshot beside a paused mapping: $(cat "$T/snapshot.out")"
kill -CONT "$pid"
vs_wait 60 cl_admin 1 sync || fail "sync fails after the pause"
kill -KILL "$pid" "$(cat "$T/silent.service")"
wait
fusermount3 -uz "$T/c"
vs_expect 0 '' cl_admin 1 client evict "$session"
service_wrote "$T/m1/silent"
