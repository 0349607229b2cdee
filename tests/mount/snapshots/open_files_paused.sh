#!/bin/bash
# A member and a client sleep beyond their session limit, and go on with all that they had open.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
. "$SRC/tests/mount/lib_open_files.sh"

are_hidden()
{
	[ ! -e "$T/m1/member/created" ] && [ ! -e "$T/m1/client/created" ]
}

cl_form 3 commit=1,timeout=8
client_start c 3 commit=1
service_start member "$T/m2/member"
service_start client "$T/c/client"
vs_expect 0 '' cl_admin 1 snapshot create saved
session=$(client_field c session)
pids=("$(cl_pid 2)" "$(client_field c pid)")
kill -STOP "${pids[@]}"
vs_wait 90 are_hidden || fail "the new files of absent mounts stay"

# The others see the files as after a crash.
for name in member client; do
	vs_wait 10 grep -qsx old "$T/m1/$name/replaced" || fail "the old version is not back"
	vs_expect 0 new cat "$T"/m1/.recovered/*/$name/created
done
vs_expect 0 '' cl_admin 1 snapshot create absent
! cl_admin 1 sync >"$T/out" 2>&1 && grep -qE "(node 2|client $session) .*does not answer" "$T/out" ||
	fail "sync beside absent writers: $(cat "$T/out")"

kill -CONT "${pids[@]}"
for directory in m2/member c/client; do
	name=${directory#*/}
	echo "another program" >"$T/$directory/document" || fail "$name cannot save a file"
	vs_expect 1 '' flock -n "$T/m1/$name/created" true
	service_succeeds "$name" "$T/m1/$name"
done
[ -z "$(ls "$T/m1/.recovered")" ] || fail "left in .recovered: $(find "$T/m1/.recovered")"
client_stop c
