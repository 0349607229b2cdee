# shellcheck shell=bash
# Three S3 endpoints and their mounts: visibility, races for one key, the leader's death, a replica
# that is replaced, and the loss of the majority.  The cases are in gateway_cluster.py.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need python3 faketime

cases()
{
	python3 -B "$SRC/tests/mount/s3/gateway_cluster.py" "$CL_IP" "$T" "$leader" "$@" || fail "cases $*"
}

CL_COUNT=3
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
for id in 1 2 3; do
	cl_start $id "s3=$CL_IP:900$id"
done
leader=$(cl_leader)
eval "$(cl_admin "$leader" key create test --user "$UID" --env)"
mkdir "$T/m4"
# shellcheck disable=SC2016
vs_mount_client "veristore://$(cl_addr 3)" "$T/m4" timeout=30,commit=1h env FAKETIME=-1h DONT_FAKE_MONOTONIC=1 \
	FAKETIME_FORCE_MONOTONIC_FIX=0 NO_FAKE_STAT=1 LD_PRELOAD="$(vs_libfaketime)"
cases visible moved_directory rotated_directory moved_empty_tree appends
cl_stop 1 2 3
for id in 1 2 3; do
	cl_start $id "s3=$CL_IP:900$id,commit=1h"
done
leader=$(cl_leader)
cases rotated_attributes appends synced_writes moves open_writers many_writers listed_writers shared_new_files mappings slow_clock abandoned_file
cases abandoned_shared_files
vs_expect 0 '' fusermount3 -u "$T/m4"
vs_mount_client "veristore://$(cl_addr 3)" "$T/m4" timeout=30,commit=1h,supervise
cases silent_mapper closed_shared_files
vs_expect 0 '' fusermount3 -u "$T/m4"
cases races buffered_writes linked_writers described_drafts growing_file leader_dies
cl_kill "$leader"
cases member_is_down

cl_start "$leader" "s3=$CL_IP:900$leader,timeout=120"
cl_voters "$leader" 3
vs_wait 120 cl_admin "$leader" rebuild >"$T/out" 2>&1 || fail "no rebuild: $(cat "$T/out")"
cl_logged "$leader" 'rebuilding this node'
cases rebuilt
cl_voters "$leader" 3
cases silent_writer slow_writer lagging_node abandoned_requests slow_reply
cl_stop "$leader"
cl_start "$leader" "s3=$CL_IP:900$leader,timeout=7"
cases slow_failures

cl_stop 1 2 3
cl_start "$leader" "s3=$CL_IP:900$leader,timeout=1"
cases no_majority
cl_stop "$leader"
for id in 1 2 3; do
	vs_expect 0 '' veristore-admin fsck "$T/d$id"
done
