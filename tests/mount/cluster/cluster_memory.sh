#!/bin/bash
# P8: members with peers and a tier stay within the manual's formula while ten clients and every
# member's own mount move five times dirty= at once, also while a follower or the bucket hangs.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
unset "${!AWS_@}"
export HOME=$T no_proxy='*'

cache=4 dirty=8 clients=10
# shellcheck disable=SC2016
for term in '`cache=` + 6 × `dirty=` + 32 MiB' '1 MiB for each client' '16 MiB + 3 × `dirty=`' '200 MiB'; do
	grep -qF "$term" "$SRC/docs/cluster.md" || fail "the manual's formula lacks $term"
done
limit=$((cache + 6 * dirty + 32 + clients + 2 * (16 + 3 * dirty) + 200))
mounts=(m1 m2 m3) jobs=()

check() # PHASE
{
	local id job peak
	for job in "${jobs[@]}"; do
		wait "$job" || fail "$1 failed"
	done
	jobs=()
	for id in 1 2 3; do
		peak=$(awk '/VmHWM/ {print int($2 / 1024)}' "/proc/$(cl_pid $id)/status")
		echo "$1: node $id: $peak of $limit MiB"
		[ "$peak" -le $limit ] || fail "node $id took too much memory"
	done
}

head -c $((5 * dirty))M /dev/urandom >"$T/file"
vs_mount "s3=$(cl_addr 9),segment=8M"
mkdir "$MNT/bucket"
eval "$(vs_admin key create tier --user "$UID" --env)"
cl_form 3 "cache=${cache}M,dirty=${dirty}M,timeout=120,tier=s3://bucket/fs,tier-endpoint=http://$(cl_addr 9)"
vs_wait 60 cl_admin 1 tier flush >"$T/out" 2>&1 || fail "no tier: $(cat "$T/out")"
leader=$(cl_leader) follower=$((leader % 3 + 1))
for i in $(seq $clients); do
	mkdir "$T/c$i"
	vs_mount_client "veristore://$(cl_addr "$leader")" "$T/c$i" timeout=120
	mounts+=("c$i")
done

bucket=$(vs_pid)
kill -STOP "$bucket"
cl_pause $follower
for mount in "${mounts[@]}"; do
	cp "$T/file" "$T/$mount/$mount" &
	jobs+=($!)
done
wait "${jobs[-1]}" || fail "a client cannot write while a follower hangs"
unset 'jobs[-1]'
cl_go $follower
kill -CONT "$bucket"
check write

for id in 1 2 3; do
	vs_expect 0 evicted cl_admin $id tier evict /
done
for i in "${!mounts[@]}"; do
	cmp "$T/file" "$T/${mounts[i]}/${mounts[i - 1]}" &
	jobs+=($!)
done
for command in scrub 'tier backup'; do
	# shellcheck disable=SC2086
	cl_admin "$leader" $command >/dev/null &
	jobs+=($!)
done
check read
