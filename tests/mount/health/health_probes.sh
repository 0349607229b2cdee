#!/bin/bash
# Health warns before the disk is full, and probes fail at once where requests would.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
need curl jq
vs_unshare
cd "$T" || exit 1

answers() # CODE PORT PATH
{
	[ "$(curl -s --noproxy '*' -m 30 -o /dev/null -w '%{http_code}' "http://$CL_IP:$2$3")" = "$1" ]
}

has_cause() # DIRECTORY CAUSE
{
	[ "$(veristore-admin -s "$1" health --json | jq -r .cause)" = "$2" ]
}

# Only node 2 has a small disk.
mkdir d2
mount -t tmpfs -o size=100M none d2 || fail "cannot mount a small disk"
CL_OPTIONS=segment=1M,chunk=64K,cache=8M,timeout=600
CL_COUNT=2 CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)
cl_start 1 "http=$CL_IP:8001,s3=$CL_IP:9000"
cl_start 2
cl_await_health d1 healthy
client_start a 1 "http=$CL_IP:8002"
client_start b 1 "http=$CL_IP:8003,lost-lock=file"

until [ "$(df --output=pcent m1 | tr -cd 0-9)" -gt 91 ]; do
	head -c 512K /dev/urandom >>m1/filler || fail "the disk is full without a warning: $(df m1)"
done
for place in d1 d2 a; do
	vs_wait 60 has_cause $place space-low || fail "$place: $(veristore-admin -s $place health)"
done
answers 200 8001 /health || fail "a node that takes writes fails its probe"
rm m1/filler
cl_await_health d1 healthy
cl_await_health a healthy

for client in a:8002:503 b:8003:200; do
	IFS=: read -r name port code <<<"$client"
	exec 9>"$name/lock"
	flock 9 || fail "cannot lock"
	vs_expect 0 evicted cl_admin 1 client evict "$(client_field "$name" session)"
	client_reports "$name" lock-lost
	answers "$code" "$port" /health || fail "$name: /health is not $code after a lost lock"
	{ exec 9>&-; } 2>/dev/null
	vs_wait 60 answers 200 "$port" /health || fail "$name stays unhealthy"
done

# Requests would wait ten minutes for the majority.
answers 200 9000 /minio/health/ready || fail "a working node is not ready"
cl_kill 2
cl_await_health d1 unavailable
for path in ready cluster; do
	vs_wait 60 answers 503 9000 /minio/health/$path || fail "$path does not fail at once"
done
answers 503 8001 /health && answers 200 9000 /minio/health/live || fail "wrong answers without a majority"
