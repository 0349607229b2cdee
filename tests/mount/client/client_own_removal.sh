#!/bin/bash
# After a program has removed or renamed a directory, the next one does not wait for the lease.
# That also holds if the daemon cannot see its callers, as in Kubernetes.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

unshare --pid --fork true 2>/dev/null || skip "needs root, for a PID namespace"

lists() # DIRECTORY NAMES
{
	local names
	names=$(timeout -s KILL 8 ls "$1") || fail "$1 cannot be listed before the lease ends"
	[ "$names" = "$2" ] || fail "$1 has '$names', not '$2'"
}

CL_NO_MOUNT=1
cl_form 1 lease=10s
client_start seen 1 lease=10s
mkdir "$T/unseen"
unshare --pid --fork --kill-child veristore "veristore://$(cl_addr 1)" "$T/unseen" -f -o lease=10s \
	>"$T/unseen.err" 2>&1 </dev/null &
echo $! >"$T/unseen.pid"
vs_wait 120 mountpoint -q "$T/unseen" || fail "the client in a PID namespace does not start"

for mount in seen unseen; do
	top=$T/$mount/$mount
	mkdir "$top" || fail "cannot write"
	for _ in {1..20}; do
		mkdir "$top/old" && mv "$top/old" "$top/new" || fail "cannot rename a directory"
		lists "$top" new
		rmdir "$top/new" || fail "cannot remove a directory"
		lists "$top" ''
	done
	client_stop $mount
done
