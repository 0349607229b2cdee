#!/bin/bash
# Three nodes store more than their disks hold, lose their leader half-way and replace it.
# The full size is DISK_MIB=500 DATA_MIB=5120.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
s3_start
CL_OPTIONS=$(tier_options fs),tier-backup=0 # a metadata backup would keep the packs
FILES=8
FILE_MIB=$((${DATA_MIB:-480} / FILES))

verify() # NODE
{
	local f
	for f in $(seq $FILES); do
		stream "$f" $FILE_MIB | cmp - "$T/m$1/$f" || fail "file $f differs on node $1"
	done
	step "node $1 read everything; $(grep VmHWM "/proc/$(cl_pid "$1")/status")"
}

await_file() # NUMBER
{
	until [ -e "$T/wrote$1" ] || vs_gone "$writing"; do
		sleep 0.1
	done
}

for node in 1 2 3 4; do
	small_disk "$T/d$node" "${DISK_MIB:-120}m"
done
cl_form 3
old=$(cl_leader)
writer=$((old % 3 + 1))
other=$((writer % 3 + 1))

step writing
for f in $(seq $FILES); do
	stream "$f" $FILE_MIB | dd of="$T/m$writer/$f" bs=1M iflag=fullblock status=none || exit 1
	touch "$T/wrote$f"
done &
writing=$!
await_file $((FILES / 2))
cl_kill "$old"
wait $writing || fail "the writer failed"

step "replacing node $old"
vs_expect 3 "node $old is unreachable" cl_admin $writer tier detach
cl_join 4
vs_expect 0 '' cl_admin $writer member remove "$old"
cl_voters $writer 3
for node in $writer $other 4; do
	verify "$node"
done

step rebuilding
vs_expect 0 '' cl_admin $other rebuild
cl_logged $other 'takes the place'
vs_wait 120 cl_admin $other health >/dev/null || fail "$(cl_admin $other health)"
stream 1 $FILE_MIB | cmp - <(dd if="$T/m$other/1" bs=1M iflag=direct status=none) || fail "differs"

step a node returns with a disk full of data that was uploaded while it was down
for node in $writer $other 4; do # no node evicts during an outage
	vs_expect 0 evicted cl_admin "$node" tier evict /
done
s3_pause
stream more "${DISK_MIB:-120}" | dd of="$T/m4/more" bs=1M iflag=fullblock status=none &
writing=$!
is_filling() # at a somewhat higher level the writer waits, for up to timeout=
{
	[ "$(cl_number $other tier_pending_bytes)" -gt $((${DISK_MIB:-120} * 300000)) ]
}
vs_wait 120 is_filling || fail "the disk does not fill"
cl_kill $other
s3_resume
wait $writing || fail "the writer failed"
cl_start $other
vs_wait 120 cl_admin $other health >/dev/null || fail "$(cl_admin $other health)"
stream more "${DISK_MIB:-120}" | cmp - "$T/m$other/more" || fail "differs"

step two nodes append to an evicted file during an outage
seq 2000 >"$T/m4/log" || fail "write"
for node in $writer $other 4; do
	vs_expect 0 evicted cl_admin "$node" tier evict /
done
s3_pause
truncate -s -5 "$T/m$other/log" || fail "cannot truncate"
for line in $(seq 2000 2010); do
	echo "$line" >>"$T/m$((line % 2 ? writer : 4))/log" || fail "cannot append"
done
s3_resume
seq 2010 | cmp - "$T/m$other/log" || fail "the appended file differs"

step removing
rm "$T/m4"/* || fail "cannot remove the files"
vs_wait 300 s3_has_no_packs fs || fail "packs remain: $(cat "$T/listing")"

step detaching
stream last 20 >"$T/m4/last" || fail "write"
for node in $writer $other 4; do
	vs_expect 0 'evicted 20' cl_admin "$node" tier evict /
done
vs_expect 0 detached cl_admin 4 tier detach
s3_pause
stream last 20 | cmp - "$T/m$other/last" || fail "the file differs after the detach"
cl_stop $writer $other 4
for node in $writer $other 4; do
	vs_expect 0 clean veristore-admin fsck "$T/d$node"
done

step a forced cluster leaves the packs to the old members
s3_resume
CL_OPTIONS=$(tier_options forced),tier-backup=0
find "$T"/d[123] -mindepth 1 -delete
cl_form 3
stream last 20 >"$T/m1/last" || fail "write"
vs_wait 120 cl_admin 1 tier evict / >/dev/null 2>&1 || fail "cannot evict"
cl_stop 1 2 3
vs_expect 0 '' veristore-admin force-new-cluster --yes "$T/d1"
cl_start 1
vs_wait 120 rm "$T/m1/last" || fail "cannot remove the file"
vs_expect 3 'this store is a copy' cl_admin 1 health
vs_expect 0 'taken over' cl_admin 1 tier take-over
vs_wait 120 s3_has_no_packs forced || fail "packs remain: $(cat "$T/listing")"
step passed
