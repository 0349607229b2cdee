#!/bin/bash
# With a tier, df and health on a large follower agree with what its writers get.
# test-suite: long
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"
[ "$(id -u)" = 0 ] || skip "only root can mount a small disk"

shows_local_space()
{
	[ "$(df -m --output=avail "$T/m1" | tail -n1)" -lt 120 ]
}

has_no_reservations() # beside the 90 MiB of data
{
	[ "$(df -m --output=used "$T/m1" | tail -n1)" -le 91 ]
}

# A segment can become free just after a refusal, and the store is then healthy again.
reserve_all()
{
	while fallocate -l 512K "$T/m1/reserved$((++n))"; do :; done
	cl_admin 1 health | grep -q 'no space left'
}

mkdir "$T/d2"
mount -t tmpfs -o size=120M none "$T/d2" || skip "cannot mount a tmpfs"
bucket_start
bucket_proxy 9001
cl_form 2 "$(bucket_tier 9001),segment=4M,timeout=10,tier-backup=0"
cl_pid 2 >"$T/node2.pid"
vs_expect 0 '' cl_admin 2 transfer-leader 2
head -c 10M /dev/urandom >"$T/source"

echo "the cache gives way to reservations"
for n in $(seq 8); do
	vs_expect 0 '' cp "$T/source" "$T/m1/cached$n"
done
vs_expect 0 '' cl_admin 1 tier flush
for size in 26M 2M 3M; do
	vs_expect 0 '' fallocate -l $size "$T/m1/reserved$size"
done
vs_expect 0 '' cp "$T/source" "$T/m1/beside"
[ "$(df -m --output=used "$T/m1" | tail -n1)" -ge 121 ] || fail "reservations are not counted: $(df -m "$T/m1")"

echo "reservations take all space"
vs_expect 0 '' cl_admin 1 tier flush
vs_wait 120 reserve_all || fail "fallocate is refused, but health says: $(cl_admin 1 health)"
vs_wait 60 shows_local_space || fail "$(df -m "$T/m1")"
rm "$T"/m1/reserved*
vs_wait 60 has_no_reservations || fail "$(df -m "$T/m1")" # the space of each file returns by itself
cl_await_health "$T/d1" healthy

echo "the leader cannot upload"
bucket_rules 9001 "PUT /packs/ AccessDenied"
vs_expect 0 '' cp "$T/source" "$T/m1/pending"
vs_wait 60 shows_local_space || fail "$(df -m "$T/m1")"
bucket_rules 9001
cl_stop 1 2
