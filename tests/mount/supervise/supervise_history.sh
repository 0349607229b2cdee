#!/bin/bash
# The next worker refuses a store that lacks what the mount has shown, because the kernel's inode
# numbers would name other files.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need jq

by_rename()
{
	mv "$DATA" "$DATA.newer" && mv "$DATA.older" "$DATA"
}

in_place()
{
	rm -r "${DATA:?}"/* && mv "$DATA.older"/* "$DATA"
}

# The copy gets a longer log than the original has.
after_other_use()
{
	local MNT=$T/other
	mkdir -p "$MNT"
	DATA=$DATA.older vs_mount "segment=4M$kind"
	mkdir "$MNT"/other{1..200} || return
	DATA=$DATA.older vs_unmount
	in_place
}

start()
{
	vs_mount "supervise$kind"
	mkdir "$MNT/first" || fail "cannot write"
	vs_admin status --json >"$T/status"
	worker=$(jq .pid "$T/status")
}

copied_before()
{
	cp -a "$DATA" "$DATA.older"
	start
}

copied_during()
{
	start
	kill -STOP "$worker"
	cp -a "$DATA" "$DATA.older"
	kill -CONT "$worker"
}

for kind in '' ",node=1,cluster=1@$(cl_addr 1)"; do
	for steps in copied_before:by_rename copied_{before,during}:{in_place,after_other_use}; do
		DATA=$T/${steps/:/.}${kind:+.member}
		vs_mount "segment=4M$kind"
		echo old >"$MNT/old"
		vs_unmount
		"${steps%:*}"
		mkdir "$MNT/new" || fail "cannot write"
		# The copy of a member needs the address.
		kill -STOP "$(jq .supervisor_pid "$T/status")"
		kill -KILL "$worker"
		vs_wait 30 vs_gone "$worker" || fail "the worker does not die"
		"${steps#*:}" || fail "cannot put back the copy"
		kill -CONT "$(jq .supervisor_pid "$T/status")"
		vs_wait 40 vs_gone "$(jq .supervisor_pid "$T/status")" || fail "$DATA is served"
		vs_expect 0 'is not the store that this mount has served' cat "$DATA/veristore.log"
		fusermount3 -uz "$MNT"
	done
done
