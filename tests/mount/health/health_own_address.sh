#!/bin/bash
# A sole member goes on when its address is gone, but would not start again.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need ip
vs_unshare --net
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

CL_IP=192.0.2.1
ip address add $CL_IP/32 dev lo || fail "cannot add an address"
cl_form 1 insecure-plaintext
cl_await_health "$T/d1" healthy
ip address del $CL_IP/32 dev lo
vs_wait 30 cl_health_says "$T/d1" 'not one of this machine' || fail "$(cl_admin 1 health)"
vs_expect 3 restart-would-fail cl_admin 1 health --json
ip address add $CL_IP/32 dev lo
cl_await_health "$T/d1" healthy
cl_stop 1
cl_start 1 insecure-plaintext
