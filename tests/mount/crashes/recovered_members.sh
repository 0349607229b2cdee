#!/bin/bash
# The longest recovered= of the members applies, even while that member is stopped.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

is_gone()
{
	! compgen -G "$T/m1/.recovered/*/p/notes" >/dev/null
}

CL_OPTIONS+=,commit=1
cl_form 3
mkdir "$T/m1/p"
vs_wait 60 cl_admin 1 snapshot create s >"$T/out" 2>&1 || fail "no snapshot: $(cat "$T/out")"
echo work >"$T/m1/p/notes"
vs_expect 0 restored cl_admin 1 snapshot restore s p
for id in 1 2; do
	cl_stop $id
	cl_start $id recovered=1
done
cl_stop 3
sleep 4 # nothing may happen, for longer than the expiry needs
vs_wait 60 touch "$T/m1/alive" || fail "cannot write"
! is_gone || fail "a shorter recovered= deletes what node 3 keeps"
vs_expect 0 '' cl_admin 1 member remove 3
vs_wait 60 is_gone || fail "the value of a removed member still applies"
