#!/bin/bash
# A single node learns of its wrong clock from the tier's server.  That matters to its endpoint.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need faketime
unset "${!AWS_@}"
export HOME=$T no_proxy='*'

cl_launch 9 "s3=$(cl_addr 9)"
mkdir "$T/m9/bucket"
eval "$(cl_admin 9 key create tier --user "$UID" --env)"
tier=tier=s3://bucket/files,tier-endpoint=http://$(cl_addr 9),tier-backup=0
library=$(vs_libfaketime)

cl_on_host() # ID COMMAND...
{
	LD_PRELOAD=$library FAKETIME=+2h DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 NO_FAKE_STAT=1 "${@:2}"
}

cl_launch 1 "$tier,s3=$(cl_addr 1)"
cl_await_health "$T/d1" "ahead of that of the tier's server"
cl_stop 1
cl_launch 1 "$tier"
cl_await_health "$T/d1" healthy
