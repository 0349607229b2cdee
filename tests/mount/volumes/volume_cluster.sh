#!/bin/bash
# Two members race for the quota of one volume.  Then a snapshot keeps a database's old chunks.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_volume.sh"
need jq python3

cl_form 3
DATA=$T/d1
[ ! -e "$T/m3/a" ] || fail "there is a volume already"
for node in 1 2; do
	cl_admin $node volume create a --size 8M >"$T/create$node.err" 2>&1 &
done
wait -n && wait -n || fail "the same create on two nodes fails"
[ -d "$T/m3/a" ] || fail "another node does not show the volume"

for node in 1 2; do
	dd if=/dev/urandom of="$T/m$node/a/$node" bs=64k count=200 2>"$T/dd$node.err" &
done
wait
[ "$(grep -l 'Disk quota exceeded' "$T"/dd?.err | wc -l)" = 2 ] || fail "a writer was not refused"
dd if=/dev/urandom of="$T/m3/a/rest" bs=4k count=3000 2>"$T/dd3.err" && fail "the volume is not full"
(($(volume_field a used_bytes) <= 8 << 20)) || fail "the volume exceeds its size"
for file in "$T"/m3/a/*; do
	: >"$file" || fail "cannot truncate $file"
done
rm "$T"/m3/a/*

head -c $((1640 * 4096)) /dev/urandom >"$T/m2/a/db" || fail "the room of removed files is missing"
vs_expect 0 '' vs_admin snapshot create monday
volume_overwrite "$T/m2/a/db"
vs_expect 0 '' cl_admin 3 volume create b --size 8M --from a@monday
cmp "$T/m1/b/db" "$T/m1/.snapshots/monday/a/db" || fail "the clone differs"
vs_expect 0 '' cl_admin 3 volume delete a --yes
[ ! -e "$T/m2/a" ] || fail "another node still shows the volume"
cl_stop 1 2 3
vs_expect 0 '' veristore-admin fsck "$DATA"
