#!/bin/bash
# A client refuses data directories that were put back, also while an upgrade is held at level 5.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

is_refused()
{
	client_admin a health | grep -q restored
}

cl_form 1 feature-level=5
client_start a 1 timeout=300
cl_stop 1
cp -a "$T/d1" "$T/copy"
cl_start 1 feature-level=5
mkdir "$T/a/lost" || fail "the client does not return"
client_signal a STOP
cl_kill 1
rm -r "$T/d1"
mv "$T/copy" "$T/d1"
cl_start 1 feature-level=5
mkdir "$T"/m1/other{1..40} || fail "the copy cannot write"
client_signal a CONT
vs_wait 20 is_refused || fail "it attaches: $(client_admin a health)"
vs_expect 3 'unmount it and mount again' client_admin a health --json
vs_expect 1 'Input/output error' timeout 60 mkdir "$T/a/new"
vs_expect 0 '' timeout 60 umount "$T/a"
