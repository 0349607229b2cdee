#!/bin/bash
# With durability=fsync, umount succeeds only when the closed files are durable.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

[ "$(id -u)" = 0 ] || skip "mount(8) wants root"
vs_unshare
mkdir -p "$T/sbin" /run/mount
cp "$SRC/tools/packaging/umount.veristore" "$T/sbin/"
mount --bind "$T/sbin" /sbin && mount -t tmpfs utab /run/mount || skip "nothing can be mounted over /sbin"

CL_NO_MOUNT=1 cl_form 1 lease=5s
client_start c 1 durability=fsync,timeout=2
mkdir "$T/c/job"
seq 100 | split -l 1 - "$T/c/job/"
cl_pause 1
vs_expect 32 "stays mounted" umount "$T/c"
cl_go 1
vs_wait 60 umount "$T/c" || fail "umount fails although the member is back"
kill -KILL "$(cat "$T/c.pid")" 2>/dev/null
client_start b 1
[ "$(cat "$T"/b/job/* | wc -l)" = 100 ] || fail "closed files are lost"
[ ! -s /run/mount/utab ] || fail "utab keeps: $(cat /run/mount/utab)"

client_start c 1 durability=fsync,timeout=2,lease=5s
mkdir "$T/bound here" "$T/c/part"
mount --bind "$T/c/part" "$T/bound here"
vs_expect 0 '' umount "$T/c"
mkdir "$T/bound here/job"
member=$(cl_pid 1)
for n in {1..30}; do
	[ "$n" != 20 ] || kill -STOP "$member"
	echo "$n" >"$T/bound here/job/$n"
done
vs_expect 32 "stays mounted" umount "$T/bound here"
cl_go 1
vs_wait 60 umount "$T/bound here" || fail "the bind mount stays although the member is back"
client_await_end c
[ ! -s /run/mount/utab ] || fail "utab keeps: $(cat /run/mount/utab)"

client_start c 1 durability=fsync
client_signal c KILL
client_await_end c
vs_expect 0 '' umount "$T/c"

client_start c 1 durability=fsync
cl_pause 1
vs_expect 0 '' umount -l "$T/c"
cl_go 1
