#!/bin/bash
# A handled signal does not fail a call that waits for a member's restart, but a fatal one ends it.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

cl_form 1
client_start a 1
touch "$T/a/file" || fail "cannot create"
cl_stop 1
sleep 1 # the lease runs out
bash -c 'sleep 0.5 & [ -e "$0" ]' "$T/a/file" &
script=$!
timeout 0.5 stat "$T/a/file"
[ $? = 124 ] || fail "a fatal signal does not end the call"
sleep 9 # longer than a failover
cl_start 1
wait $script || fail "SIGCHLD has made the file seem missing"
