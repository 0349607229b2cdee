#!/bin/bash
# Every reader of a store accepts the larger chunks that a member with another chunk= has written.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"
need jq

has_file() # STORE
{
	veristore-admin -s "$T/$1" object get file | cmp - "$T/file" || fail "$1 lacks the file"
}

bucket_start
CL_COUNT=2 CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)
cl_start 1 segment=16M,chunk=64K
cl_start 2 segment=16M,chunk=4M
head -c 4M /dev/urandom >"$T/file"
cp "$T/file" "$T/m2/file" || fail "cannot write"
head -c 24M /dev/urandom >"$T/m1/garbage" || fail "cannot write"
vs_expect 0 clean cl_admin 1 scrub
vs_expect 0 '' cl_admin 1 backup "$T/backup"
vs_expect 0 '' veristore-admin restore "$T/backup" "$T/restored"
has_file restored

cl_stop 1 2
vs_expect 0 clean veristore-admin fsck "$T/d1"
vs_expect 0 '' veristore-admin repair "$T/d1" "$T/repaired"
has_file repaired

# The cleaner moves the chunk out of a segment that is otherwise garbage.
DATA=$T/restored
vs_mount
rm "$MNT/garbage"
vs_expect 0 '' vs_admin gc --json
[ "$(jq .moved_bytes "$T/out")" -ge $((4 << 20)) ] || fail "the chunk has not moved: $(cat "$T/out")"
vs_unmount

vs_mount "$(bucket_tier 9000)"
vs_expect 0 '' vs_admin tier evict /
vs_expect 0 '' vs_admin tier backup
has_file restored
