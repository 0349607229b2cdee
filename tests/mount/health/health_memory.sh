#!/bin/bash
# Health names a lack of memory on a single node, a member and a client, for as long as it lasts.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
need prlimit
! grep -qa '__[at]san_init' "$(command -v veristore)" || skip "a sanitizer needs unlimited memory"

says() # TEXT
{
	local place
	for place in "$DATA" "$T/d1" "$T/client"; do
		veristore-admin -s "$place" health >"$T/out" 2>&1
		grep -q "$1" "$T/out" || return
	done
}

vs_mount segment=1M,chunk=64K
cl_form 1
mkdir "$T/client"
vs_mount_client "veristore://$(cl_addr 1)" "$T/client" timeout=60
pids=("$(vs_store_pid)" "$(cl_pid 1)" "$(cat "$T/client.pid")")
vs_wait 60 says '^healthy' || fail "$(cat "$T/out")"

# Threads that are still starting would take what is left for the answer.
for pid in "${pids[@]}"; do
	vs_wait 60 eval "! grep -qs '^State:.[RD]' /proc/$pid/task/*/status" || fail "$pid stays busy"
done

is_reported()
{
	local pid
	for pid in "${pids[@]}"; do
		prlimit --pid "$pid" --data=$((($(awk '/^VmData/ {print $2}' "/proc/$pid/status") + 3800) * 1024)):
	done
	says '^degraded: this daemon lacks memory'
}

vs_wait 60 is_reported || fail "$(cat "$T/out")"
for pid in "${pids[@]}"; do
	prlimit --pid "$pid" --data=unlimited:
done
vs_wait 60 says '^healthy' || fail "$(cat "$T/out")"
