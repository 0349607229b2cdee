# shellcheck shell=bash
# A versioned bucket on three nodes and a client: races, and the leader's death.  The cases are in
# gateway_versions_cluster.py.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need python3 linear-key

cases()
{
	python3 -B "$SRC/tests/mount/s3/gateway_versions_cluster.py" "$CL_IP" "$T" "$@" || fail "cases $*"
}

start() # ID OPTIONS
{
	cl_start "$1" "s3=$CL_IP:900$1,s3-lock=2d${2:+,$2}"
}

CL_COUNT=3
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
start 1 feature-level=5
start 2
start 3
leader=$(cl_leader)
eval "$(cl_admin "$leader" key create test --user "$UID" --env)"
cases before_upgrade
cl_stop 1
start 1
mkdir "$T/m4"
vs_mount_client "veristore://$(cl_addr 3)" "$T/m4" timeout=30
cases enabling
vs_expect 0 '' fusermount3 -u "$T/m4"
leader=$(cl_leader)
LEADER_PID=$(cl_pid "$leader") cases leader_dies
cl_kill "$leader"
start "$leader"
cl_stop 1 2 3
vs_expect 0 '' veristore-admin fsck "$T/d$leader"
