#!/bin/bash
# P7, P8: a daemon that runs out of descriptors keeps its mount, and does not blame the disk.
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
need prlimit

cl_on_host()
{
	prlimit --nofile=256 "${@:2}"
}

head -c 8M /dev/urandom >"$T/data"
cl_form 1 "segment=256K,chunk=64K,s3=$CL_IP:7100,s3-connections=2048"
(
	for _ in $(seq 300); do
		# shellcheck disable=SC2034
		exec {idle}<>"/dev/tcp/$CL_IP/7100"
	done
	timeout 60 cp "$T/data" "$T/m1/first" && cl_admin 1 gc
) || fail "idle connections took the descriptors of the store"
cl_logged 1 'limit of open files'
! grep 'VS2011.*waits' "$T/d1/veristore.log" || fail "the store had to wait"
cl_stop 1

# Health tells a member that waits for descriptors from one with a full disk.
rm -r "$T/d1"
cl_form 3 segment=256K,chunk=64K
member=$(DATA=$T/d3 vs_pid)
prlimit --pid "$member" --nofile=3:
cp "$T/data" "$T/m1/first" &
vs_wait 60 eval 'cl_admin 1 health --json | grep -q out-of-resources' || fail "$(cl_admin 1 health)"
vs_expect 0 'node 3: not verified: it lacks' timeout 60 veristore-admin -s "$T/d1" scrub
prlimit --pid "$member" --nofile=256:
wait $! || fail "the write failed"
vs_wait 60 cl_admin 1 health >/dev/null || fail "$(cl_admin 1 health)"
cl_stop 1 2 3

# A removal leaves a majority that can write.
rm -r "$T"/d[123]
cl_form 3 segment=256K,chunk=64K
vs_expect 0 '' cl_admin 1 transfer-leader 1
prlimit --pid "$(cl_pid 3)" --fsize=1:
head -c 1M /dev/urandom >"$T/m1/file" || fail "two members cannot write"
cl_await_health "$T/d1" 'cannot write: its disk is full'
vs_expect 3 'node 3 cannot write to its disk' cl_admin 1 member remove 2
cl_stop 2
cl_await_health "$T/d1" unreachable
vs_expect 3 'node 3 cannot write to its disk' cl_admin 1 member remove 2
cl_start 2
prlimit --pid "$(cl_pid 3)" --fsize=unlimited:
cl_await_health "$T/d1" healthy
cl_stop 1 2 3

# A removal names the shortage that keeps the remaining copy from being verified.
rm -r "$T"/d[123]
cl_form 2 segment=256K,chunk=64K
prlimit --pid "$(cl_pid 2)" --nofile=3:
cl_await_health "$T/d1" 'lacks memory, threads or file descriptors'
vs_expect 2 'node 2 lacks memory, threads or file descriptors' cl_admin 1 member remove 1
prlimit --pid "$(cl_pid 2)" --nofile=256:
cl_stop 1 2

# The command names its own shortage.  Three descriptors are open, and a pipe needs two.
vs_expect 2 'too many open files' prlimit --nofile=4 veristore-admin -s "$T/d1" member remove 1

# With no descriptor at all, the store waits.
DATA=$T/alone
vs_mount segment=256K,chunk=64K
limit=$(prlimit --pid "$(vs_pid)" --nofile --noheadings --raw -o SOFT)
prlimit --pid "$(vs_pid)" --nofile=3:
cp "$T/data" "$MNT/second" &
vs_wait 60 grep -q 'VS2011.*too many open files' "$DATA/veristore.log" || fail "no wait is logged"
vs_expect 2 'unavailable: this daemon lacks file descriptors' vs_admin --timeout 1 health
prlimit --pid "$(vs_pid)" --nofile="$limit":
wait $! || fail "the write failed"
vs_remount
cmp "$T/data" "$MNT/second" || fail "the file is damaged"

# A limit on the size of files is a lack of space.
prlimit --pid "$(vs_pid)" --fsize=65536:
cp "$T/data" "$MNT/third" 2>>"$T/refusal" &
vs_wait 60 grep -qi 'no space' "$DATA/veristore.log" "$T/refusal" || fail "the limit is not reported"
prlimit --pid "$(vs_pid)" --fsize=unlimited:
wait $! || vs_wait 60 cp "$T/data" "$MNT/third" || fail "writing does not resume"
vs_remount
cmp "$T/data" "$MNT/third" || fail "the file is damaged"

# A start that waits for space says so.
vs_unmount
prlimit --fsize=1: veristore "$DATA" "$MNT" -f >/dev/null 2>&1 &
vs_wait 60 eval 'vs_admin health 2>&1 | grep -q "^unavailable: no space left.*starting"' || fail "$(vs_admin health 2>&1)"
vs_expect 3 'still starting' vs_admin gc
prlimit --pid $! --fsize=unlimited:
vs_wait 60 vs_admin health >/dev/null 2>&1 || fail "$(vs_admin health 2>&1)"
cmp "$T/data" "$MNT/third" || fail "the start does not resume"
