# A node whose disk is lost: refused under its old number, taken in under a new
# one; and a backup of a cluster becomes another cluster, node by node.
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

member() # ID ROLE: as node 1 sees it
{
	cl_admin 1 member list 2>/dev/null | grep -q "^  $1  *$2 "
}

healthy()
{
	cl_admin "$1" health >"$T/out" 2>&1
}

cl_form 3
mkdir "$T/m1/dir" && cp -r "$SRC"/tests/mount/. "$T/m1/dir/" || fail "cannot write"

# --- the disk of node 3 is gone
kill -STOP "$(cl_pid 3)"
vs_expect 3 'moving node 2 would leave no majority' cl_admin 1 member add "2@$(cl_addr 8)"
cl_kill 3
rm -rf "$T/d3"
cl_refused 3 "node=3,cluster=$CL_MEMBERS" 'belonged to another data directory'
vs_expect 3 'node 3 is unreachable' cl_admin 1 member remove 2
vs_expect 0 '' cl_admin 1 member add "8@$(cl_addr 8)"
vs_expect 3 'promoting node 8 would leave no majority' cl_admin 1 member promote 8
vs_expect 0 '' cl_admin 1 member remove 8
cl_join 4
vs_wait 120 member 4 follower || fail "node 4 gets no vote: $(cl_admin 1 member list)"
cl_admin 1 member remove 3 || fail "node 3 cannot be removed"
vs_expect 3 'cannot be used again' cl_admin 2 member add "3@$(cl_addr 3)"
vs_expect 0 '' cl_admin 1 member add "7@$(cl_addr 7)"
vs_expect 0 '' cl_admin 1 member remove 7
cl_refused 7 "node=7@$(cl_addr 7),join=$(cl_addr 1)" 'a new id'
vs_wait 60 healthy 1 || fail "not healthy with the new node: $(cat "$T/out")"
vs_wait 60 diff -r "$T/m1/dir" "$T/m4/dir" >/dev/null || fail "node 4 has other files"

# --- a backup becomes a cluster of its own
cl_admin 2 backup "$T/copy" >/dev/null || fail "no backup"
for i in 1 2 4; do
	cl_kill "$i"
done
rm -rf "$T"/d[1-4]
veristore-admin restore "$T/copy" "$T/d1" >/dev/null || fail "no restore"
CL_MEMBERS=1@$(cl_addr 1) CL_COUNT=1
cl_start 1
cl_join 2
cl_join 3
vs_wait 120 member 2 follower && vs_wait 120 member 3 follower ||
	fail "the new cluster has no three nodes: $(cl_admin 1 member list)"
vs_wait 60 diff -r "$SRC/tests/mount" "$T/m3/dir" >/dev/null || fail "node 3 has other files"
cl_kill 1
echo after >"$T/m2/after" || fail "the new cluster does not survive its founder"

# --- the leader removes itself
cl_start 1
vs_wait 120 healthy 1 || fail "not healthy with the founder: $(cat "$T/out")"
vs_expect 0 '' cl_admin 1 transfer-leader 1
vs_expect 0 '' cl_admin 1 member remove 1
vs_wait 120 healthy 2 || fail "not healthy after the removal: $(cat "$T/out")"
! cl_admin 2 member list | grep -qF "$(cl_addr 1)" || fail "node 1 is still a member"
exit 0
