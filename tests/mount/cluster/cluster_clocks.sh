#!/bin/bash
# A wrong clock expires nothing, on one node or in a cluster, and health reports it.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
need faketime curl

LIBRARY=$(vs_libfaketime)
CL_OPTIONS+=,commit=1

cl_on_host() # ID COMMAND...: with the clock shifted by $SHIFT
{
	FAKETIME=${SHIFT:-+0} DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 NO_FAKE_STAT=1 \
		LD_PRELOAD=${SHIFT:+$LIBRARY} "${@:2}"
}

set_aside() # ID NAME
{
	mkdir "$T/m$1/$2"
	vs_wait 60 cl_admin "$1" snapshot create "$2" >"$T/out" 2>&1 || fail "no snapshot: $(cat "$T/out")"
	echo work >"$T/m$1/$2/notes"
	vs_expect 0 restored cl_admin "$1" snapshot restore "$2" "$2"
}

keeps() # ID COUNT
{
	[ "$(cat "$T/m$1"/.recovered/*/*/notes 2>/dev/null | wc -l)" = "$2" ]
}

reports() # ID TEXT
{
	[[ $(cl_admin "$1" health --json) == *"$2"*clock-skew* ]]
}

cl_launch 9 defaults
set_aside 9 before
cl_stop 9
SHIFT=+30d cl_launch 9 defaults
set_aside 9 future
sleep 3 # nothing may happen, for longer than the expiry needs
keeps 9 2 || fail "a jump of the clock counts as age"
cl_stop 9
[ -s "$T/d9/veristore.ages" ] || fail "the ages are not saved"
cl_launch 9 recovered=1
vs_wait 60 keeps 9 0 || fail "an entry from the future does not expire"
cl_stop 9

cl_form 3
set_aside 1 before
cl_stop 2 3
SHIFT=+30d cl_start 2
SHIFT=-30d cl_start 3 "s3=$(cl_addr 8)"
for id in 1 2 3; do
	vs_wait 60 reports $id "the clocks of nodes 2 and 3 differ" || fail "node $id: $(cl_admin $id health)"
done
set_aside 3 past
vs_wait 60 cl_admin 1 transfer-leader 2 >"$T/out" 2>&1 || fail "node 2 does not lead"
vs_expect 0 '' cl_admin 2 snapshot schedule --daily 2
# shellcheck disable=SC2016
vs_wait 60 eval 'test -d "$T/m1/.snapshots/daily-$(date -u +%F)"' || fail "the schedule follows one clock"
sleep 2
keeps 1 2 || fail "one wrong clock expires entries"

# An object gets the majority's time, or a cache would take a new one for unmodified.
eval "$(cl_admin 1 key create slow --user "$UID" --env)"
s3() # PATH CURL_OPTION...
{
	SHIFT=-30d cl_on_host 3 curl -fsS --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -H x-amz-content-sha256:UNSIGNED-PAYLOAD \
		-u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" "${@:2}" "http://$(cl_addr 8)$1"
}
vs_expect 0 '' s3 /before/object -X PUT -d new
[ -n "$(find "$T/m1/before/object" -mtime -1)" ] || fail "an object has the time of one wrong clock"

# A rename by a fast clock must not freeze the dates below that directory.
{ mkdir "$T/m2/before/old" && mv "$T/m2/before/old" "$T/m2/before/new"; } || fail "cannot rename"
vs_expect 0 '' s3 /before/new/object -X PUT -d new
vs_expect 0 "$(date -ur "$T/m1/before/new/object" '+%d %b %Y %T')" s3 /before/new/object -I
