#!/bin/bash
# /ready means that a member votes and has the log, and /spare that the others could do without it.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need curl
vs_unshare
cd "$T" || exit 1

answers() # CODE PORT PATH
{
	[ "$(curl -s --noproxy '*' -m 60 -o /dev/null -w '%{http_code}' "http://$CL_IP:$2$3")" = "$1" ]
}

await() # CODE PORT PATH
{
	vs_wait 120 answers "$@" || fail "port $2 does not answer $3 with $1"
}

start() # ID
{
	cl_start "$1" "http=$CL_IP:800$1,s3=$CL_IP:900$1"
}

MAINTENANCE='/minio/health/cluster?maintenance=true'
for n in 1 2 3; do
	mkdir d$n
	mount -t tmpfs -o size=60M none d$n || fail "cannot mount a small disk"
done
CL_OPTIONS=segment=1M,chunk=64K,cache=8M
CL_COUNT=3 CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
start 1
await 503 8001 /ready
await 503 8001 /spare
start 2
start 3
for n in 1 2 3; do
	await 200 800$n /ready
done
await 200 8001 /spare
await 200 9001 "$MAINTENANCE"

# Node 3 still counts as reachable.
cl_pause 3
! answers 200 8001 /spare || fail "node 1 may stop while node 3 is silent"
answers 412 9002 "$MAINTENANCE" || fail "node 2 may stop while node 3 is silent"
cl_go 3

# Node 3 runs and hears the leader, but cannot store what it has missed.
cl_stop 3
head -c 8M /dev/urandom >m1/missed || fail "cannot write"
mountpoint -q d3 && mountpoint -q m1 || fail "a disk is not mounted"
head -c 60M /dev/zero >d3/filler 2>/dev/null
start 3
cl_voters 1 3
! answers 200 8003 /ready || fail "node 3 is ready without the log"
await 412 8001 /spare
await 200 8003 /spare
rm d3/filler
await 200 8003 /ready
await 200 8001 /spare

! head -c 100M /dev/urandom >>m1/filler 2>/dev/null || fail "the store does not fill"
# The refused write may have left room for a smaller one.
is_full()
{
	head -c 64K /dev/urandom >>m1/filler 2>/dev/null
	answers 503 8001 /health
}
vs_wait 120 is_full || fail "the store is not full: $(cl_admin 1 health; df m1)"
for n in 1 2 3; do
	await 200 800$n /ready
	await 200 800$n /spare
done

# A removed member hears nothing more, and still knows its last leader.
rm m1/filler
vs_wait 120 cl_admin 1 member remove 3 || fail "cannot remove node 3"
await 503 8003 /ready
! answers 412 8003 /spare || fail "node 3 may not stop after its removal"
