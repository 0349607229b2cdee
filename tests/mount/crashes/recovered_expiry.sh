#!/bin/bash
# What a restore replaces is not deleted for one node's full disk, under a reader, or in silence.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

is_gone() # PATTERN
{
	! compgen -G "$1" >/dev/null
}

has_less_than() # MIB
{
	[ "$(df -m --output=avail "$T/m1" | tail -n1)" -lt "$1" ]
}

mkdir "$DATA" "$T/d3"
for dir in "$DATA" "$T/d3"; do
	mount -t tmpfs -o size=64M small "$dir" 2>/dev/null || skip "no small disk can be mounted here"
done

vs_mount segment=1M,chunk=64K
echo old >"$MNT/f"
vs_expect 0 '' vs_admin snapshot create s
head -c 100K /dev/urandom >"$MNT/f"
head -c 47M /dev/urandom >"$MNT/fill" || fail "cannot fill the disk"
vs_expect 0 'space is short' vs_admin snapshot restore --dry-run s f
vs_expect 0 'space is short' vs_admin snapshot restore s f
head -c 8M /dev/urandom 2>/dev/null >"$MNT/more"
vs_wait 60 grep -q 'VS2010.*space is short' "$DATA/veristore.log" || fail "the deletion is not logged"

# A file that is being created in the root is no obstacle.
rm "$MNT"/{fill,more,f}
perl -e 'open(F, ">", $ARGV[0]) or die $!; sleep 600' "$MNT/new" &
vs_wait 60 test -e "$MNT/new" || fail "the writer does not start"
vs_expect 0 restored vs_admin snapshot restore s /
kill $!
wait
vs_unmount

CL_OPTIONS=segment=1M,chunk=64K,commit=1
cl_form 3
mkdir "$T/m1/"{p,q}
vs_wait 60 cl_admin 1 snapshot create s >"$T/out" 2>&1 || fail "no snapshot: $(cat "$T/out")"
echo precious >"$T/m1/p/only"
vs_expect 0 '' cl_admin 1 snapshot restore s p
fallocate -l "$(($(df -m --output=avail "$T/d3" | tail -n1) - 3))M" "$T/d3/veristore.foreign"
vs_wait 60 eval 'has_less_than 8 || ! cl_admin 1 health >/dev/null' || fail "the full disk goes unseen"
for i in 1 2 3; do
	head -c 20M /dev/zero 2>/dev/null >"$T/m$i/filler"
	rm -f "$T/m$i/filler" 2>/dev/null
done
rm "$T/d3/veristore.foreign"
[ "$(cat "$T"/m1/.recovered/*/p/only)" = precious ] || fail "one full disk has emptied .recovered"

# Only node 1 expires entries, and it does not know what is open on node 2.
cl_stop 1 2 3
cl_start 1 recovered=2 &
cl_start 3 recovered=0 &
cl_start 2 recovered=0
wait
vs_wait 60 cp "$SELF" "$T/m2/q/log" || fail "cannot write"
exec 7<"$T/m2/q/log"
vs_expect 0 '' cl_admin 1 snapshot restore s q
vs_wait 60 is_gone "$T/m1/.recovered/*/q" || fail "nothing expires"
cl_logged 1 'they have expired'
cmp "$SELF" - <&7 || fail "the open file is no longer readable"
exec 7<&-
