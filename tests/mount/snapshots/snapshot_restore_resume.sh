#!/bin/bash
# The leader finishes a restore whose node has crashed, and health shows it meanwhile.
# tests/crash/test_fs_restore_resume.c has the single node.
# test-suite: long
# shellcheck disable=SC2317 # conditions are called by vs_wait
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need python3

fill() # TEXT
{
	python3 -c 'import sys
for i in range(1500): open(f"{sys.argv[1]}/{i}", "w").write(sys.argv[2] + "\n")' "$T/m1/site" "$1" || fail "cannot write"
}

is_unfinished()
{
	cl_admin 2 status --json | grep -q '"restore-unfinished"'
}

is_finished()
{
	cl_admin 2 status --json >"$T/status" && ! grep -q restore-unfinished "$T/status"
}

cl_form 3 durability=fsync
mkdir "$T/m1/site"
fill old
vs_expect 0 '' cl_admin 1 snapshot create monday

# On a busy machine, the restore can be over before node 1 is stopped.
caught=
for _ in 1 2 3 4 5; do
	fill new
	cl_admin 1 snapshot restore monday site >/dev/null 2>&1 &
	until is_unfinished || vs_gone $!; do :; done
	cl_pause 1
	vs_wait 60 cl_admin 2 snapshot list >/dev/null 2>&1 || fail "no majority"
	is_unfinished && caught=yes && break
	cl_go 1
	wait $!
done
[ -n "$caught" ] || fail "health never shows the restore"
cl_kill 1
cl_start 1
vs_wait 120 is_finished || fail "the restore does not finish: $(cat "$T/status")"
[ "$(cat "$T"/m3/site/* | uniq -c | xargs)" = '1500 old' ] || fail "a mixture is left"
[ "$(find "$T/m3/.recovered" -type f -exec cat {} + | grep -c new)" -ge 1500 ] || fail "replaced files are lost"
