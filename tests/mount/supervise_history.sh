#!/bin/bash
# The next worker refuses a store that lacks what the mount has shown, because the kernel's inode
# numbers would name other files.
# test-suite: long
. "$(dirname "$0")/lib.sh"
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

for kind in '' ",node=1,cluster=1@$(cl_addr 1)"; do
	for roll_back in by_rename in_place; do
		DATA=$T/$roll_back${kind:+.member}
		vs_mount "segment=4M$kind"
		echo old >"$MNT/old"
		vs_unmount
		cp -a "$DATA" "$DATA.older"
		vs_mount "supervise$kind"
		mkdir "$MNT"/new{1..20}
		vs_admin status --json >"$T/status"
		sleep 3 # the worker notes its position every second
		$roll_back || fail "cannot put back the copy"
		kill -KILL "$(jq .pid "$T/status")"
		vs_wait 40 vs_gone "$(jq .supervisor_pid "$T/status")" || fail "$DATA is served"
		vs_expect 0 'is not the store that this mount has served' cat "$DATA/veristore.log"
		fusermount3 -uz "$MNT"
	done
done
