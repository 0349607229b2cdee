#!/bin/bash
# A GET and a DELETE wait for a client whose answers are stuck on a busy link.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need python3

CL_NO_MOUNT=1 cl_form 1 "s3=$CL_IP:9001,timeout=60"
vs_wait 120 cl_admin 1 key create test --user "$UID" --umask 077 --env >"$T/key" 2>"$T/out" || fail "no key"
eval "$(cat "$T/key")"
python3 -B "$SRC/tests/mount/s3/gateway_slow_client.py" relay "$CL_IP" "$T" &
vs_wait 60 test -e "$T/listening" || fail "the relay does not start"
mkdir "$T/c"
vs_mount_client "veristore://$CL_IP:7100" "$T/c" commit=1h
python3 -B "$SRC/tests/mount/s3/gateway_slow_client.py" check "$CL_IP" "$T" || fail "the client was passed over"
