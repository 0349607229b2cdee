#!/bin/bash
# Commands wait for a node that is being rebuilt, or fail; none answers from its empty store.
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

cl_form 3 timeout=4
vs_expect 0 '' cl_admin 1 kv put name value
vs_expect 0 '' cl_admin 3 rebuild
vs_expect 0 '' cl_admin 3 object put /object "$SELF" --timeout 120
vs_expect 0 value cl_admin 3 --timeout 120 kv get name
vs_wait 60 cl_admin 3 health >/dev/null || fail "node 3 has not caught up"
vs_expect 0 revoked cl_admin 3 revoke list --json
! grep -e stale -e warning "$T/out" || fail "a current answer is called stale"

# The store is empty, and no other node can fill it.
for i in 1 2 3; do
	cl_kill $i
done
rm -r "$T/d3"
cl_start 3 timeout=4
for command in 'revoke list' 'client list' 'tier status' scrub; do
	# shellcheck disable=SC2086
	vs_expect 3 majority cl_admin 3 --timeout 60 $command
done

# A complete store tells what it knows without a majority, and that it may be out of date.
cl_kill 3
cl_start 1 timeout=4
for command in 'revoke list' 'client list' 'tier status'; do
	# shellcheck disable=SC2086
	vs_expect 0 'may be out of date' cl_admin 1 $command
	# shellcheck disable=SC2086
	vs_expect 0 '"may_be_stale":' cl_admin 1 $command --json
done
vs_expect 3 'back up another node' cl_admin 1 --timeout 60 backup "$T/backup"
