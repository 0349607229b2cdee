# A node that is away for longer than its lease loses its locks; it comes back, can
# lock again, and what it then has is released when it dies.
# test-suite: long
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

# held FILE TAG: lock it and keep it
held()
{
	flock "$1" sh -c "echo >'$T/held.$2'; exec sleep 600" &
	vs_wait 100 test -e "$T/held.$2" || fail "no lock on $1"
}

cl_form 3
touch "$T/m1/a" "$T/m1/b" || fail "cannot write"
held "$T/m3/a" a
cl_pause 3
timeout 200 flock "$T/m1/a" true
freed=$?
# before anything else: nothing that touches the mount of a stopped node comes back
cl_go 3
[ "$freed" = 0 ] || fail "the lock of a node that is away stays"
back()
{
	grep -q 'away too long' "$T/d3/veristore.log"
}
vs_wait 100 back || fail "the node does not come back"
cl_logged 3 'error cluster VS3011'
held "$T/m3/b" b
flock -n "$T/m1/b" true && fail "two nodes have the lock"
cl_kill 3
timeout 200 flock "$T/m1/b" true || fail "what it had after it came back stays locked"
exit 0
