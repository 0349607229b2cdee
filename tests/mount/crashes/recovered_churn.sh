#!/bin/bash
# No file in /.recovered is deleted for space that has yet to be freed, or to be reported.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

free_mib()
{
	df -m --output=avail "$MNT" | tail -n1
}

churn() # MOUNT
{
	mkdir "$1/project"
	vs_wait 60 veristore-admin -s "$1" snapshot create empty >"$T/out" 2>&1 || fail "no snapshot: $(cat "$T/out")"
	head -c 20M /dev/urandom | tee "$T/work" >"$1/project/work"
	sleep 1 # an entry of /.recovered is dated in seconds, and a file written since then stays
	vs_expect 0 restored veristore-admin -s "$1" snapshot restore empty project
	vs_expect 0 '' veristore-admin -s "$1" snapshot delete empty
	for _ in $(seq 8); do
		# Freeing can lag so far behind that a write fails.
		cp "$T/scratch" "$1/" 2>"$T/out" || grep -q 'No space' "$T/out" || fail "$(cat "$T/out")"
		vs_expect 0 '' truncate -s 0 "$1/scratch"
	done
	cmp "$T/work" "$1"/.recovered/*/project/work || fail "$1: the recovered file is gone"
}

head -c 60M /dev/urandom >"$T/scratch"
for dir in "$DATA" "$T"/d{1,2,3}; do
	mkdir "$dir"
	mount -t tmpfs -o size=200M small "$dir" 2>/dev/null || skip "no small disk can be mounted here"
done
vs_mount segment=4M
churn "$MNT"
vs_expect 0 '' cp "$T/scratch" "$MNT/"
vs_expect 0 '' vs_admin gc
while [ "$(free_mib)" -gt 14 ]; do
	head -c 2M /dev/zero >>"$DATA/foreign" || fail "the store still offers $(free_mib) MiB"
done
sleep 0.2 # the free space is cached
echo note >"$MNT/note" || fail "cannot write"
cmp "$T/work" "$MNT"/.recovered/*/project/work || fail "another program has cost the recovered file"
vs_unmount

cl_form 3 segment=4M
for id in 1 2 3; do
	cl_pid $id >"$T/node$id.pid" # the clean-up does not search its disk
done
churn "$T/m1"
cl_stop 1 2 3
