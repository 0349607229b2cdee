#!/bin/bash
# P8: a member stays within the manual's formula while its clients move 20 times dirty= at once.
# That is ten times the load of one client, and the kernel refuses any memory beyond the formula.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
need prlimit

cache=4 dirty=8 clients=10
# shellcheck disable=SC2016
grep -qF '`cache=` + 6 × `dirty=` + 32 MiB + 1 MiB for each client' "$SRC/docs/cluster.md" ||
	fail "the manual has another formula"
limit=$((cache + 6 * dirty + 32 + clients))

store()
{
	cp "$T/file" "$T/c$1/file$1"
}

read_another()
{
	cmp "$T/file" "$T/c$1/file$(($1 % clients + 1))"
}

on_all_clients() # FUNCTION
{
	local i pid peak pids=()
	for i in $(seq $clients); do
		"$1" "$i" &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do
		wait "$pid" || fail "$1 failed"
	done
	peak=$(awk '/VmHWM/ {print int($2 / 1024)}' "/proc/$(cl_pid 1)/status")
	echo "$1: $peak of $limit MiB"
	[ "$peak" -le $limit ] || fail "the member took too much memory"
}

head -c 16M /dev/urandom >"$T/file"
cl_form 1 "cache=${cache}M,dirty=${dirty}M"
for i in $(seq $clients); do
	mkdir "$T/c$i"
	vs_mount_client "veristore://$(cl_addr 1)" "$T/c$i" timeout=60
done
# The limit also counts address space that the idle member has reserved, mostly for stacks.
reserved=$(awk '/^VmData/ {n += $2} /^RssAnon/ {n -= $2} END {print n}' "/proc/$(cl_pid 1)/status")
prlimit --pid "$(cl_pid 1)" --data=$(((limit * 1024 + reserved) * 1024)) || fail "cannot limit the member"
on_all_clients store
on_all_clients read_another
! grep -i 'out of memory' "$T/d1/veristore.log" || fail "the member reached its limit"
vs_expect 0 healthy cl_admin 1 health
