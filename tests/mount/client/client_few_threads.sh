#!/bin/bash
# Reads that wait for the bucket do not take a member's last threads from its other clients.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
bucket_proxy 9001
[ "$(id -u)" = 0 ] || skip "only root can count threads under an unused user id"
CL_USER=$((3000000 + $$ * 64))
cl_as_user
cl_form 1 "$(bucket_tier 9001),segment=4M"
for n in 0 1 2 3 4; do
	mkdir "$T/c$n"
	vs_mount_client "veristore://$(cl_addr 1)" "$T/c$n" timeout=60
done
mkdir "$T/source"
for n in {1..4}.{1..6}; do
	head -c 300k /dev/urandom >"$T/source/$n"
done
cp "$T"/source/* "$T/c0" || fail "cannot write"
vs_expect 0 evicted cl_admin 1 tier evict /

cl_limit_threads 1 $(($(find "/proc/$(cl_pid 1)/task" -mindepth 1 -maxdepth 1 | wc -l) + 10))
bucket_rules 9001 'GET /packs/ stall'
readers=()
for n in {1..4}.{1..6}; do
	cmp "$T/source/$n" "$T/c${n%.*}/$n" &
	readers+=($!)
done
cl_await_health "$T/d1" threads
for n in $(seq 20); do
	timeout 20 cp "$T/source/1.1" "$T/c0/new.$n" || fail "another client cannot write"
done
! grep -i 'lost\|no answer\|silent' "$T/c0.err" || fail "that client was cut off"

bucket_rules 9001
for pid in "${readers[@]}"; do
	wait "$pid" || fail "a read has failed"
done

# A client can connect when no thread is left.
cl_limit_threads 1 1
mkdir "$T/late"
vs_mount_client "veristore://$(cl_addr 1)" "$T/late" timeout=10
cmp "$T/source/1.1" "$T/late/new.1" || fail "a new client is not served"
