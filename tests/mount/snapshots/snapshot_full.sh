#!/bin/bash
# A cluster whose disks are full: removing what a snapshot holds does not block it, and deleting
# the snapshot gives the space back (P7).
# test-suite: long
# test-schedule: slow
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

[ "$(id -u)" = 0 ] || skip "mounting a disk needs root"
# The node that removes the files has room; the majority does not.
sizes=(0 84M 400M 84M)
for i in 1 2 3; do
	mkdir "$T/d$i"
	mount -t tmpfs -o "size=${sizes[i]}" disk "$T/d$i" || skip "cannot mount a tmpfs"
done
cl_form 3 segment=4M
mkdir "$T/m1/small"
head -c 14000000 /dev/urandom | split -a4 -b 2000 - "$T/m1/small/" || fail "cannot write"
vs_expect 0 created cl_admin 2 snapshot create before
vs_expect 1 'No space left' dd if=/dev/zero of="$T/m1/large" bs=1M count=100 oflag=sync

rm -r "$T/m2/small" 2>"$T/out"
! grep -v -m1 'No space left' "$T/out" || fail "rm failed for another reason than space"
objects_at_most()
{
	[ "$(df --output=iused "$T/m2" | tail -n1)" -le "$1" ]
}
vs_wait 90 objects_at_most "$(find "$T/m2" | wc -l)" || fail "removed files are not freed"
vs_expect 0 deleted cl_admin 2 snapshot delete before
rm -rf "$T/m2/small" "$T/m2/large" || fail "cannot remove files without the snapshot"
vs_wait 90 objects_at_most 1 || fail "removed files are not freed"
has_room()
{
	[ "$(df -m --output=avail "$T/m1" | tail -n1)" -ge 35 ]
}
vs_wait 90 has_room || fail "the space does not come back: $(df -m "$T/m1")"
head -c 34M /dev/zero >"$T/m1/large" || fail "what df offers cannot be written"
