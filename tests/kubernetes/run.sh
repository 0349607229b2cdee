#!/bin/bash
# run.sh templates|all [CASE...]: test the Helm chart, and count the cases.
#
#   templates   what needs no cluster
#   all         also the chart and build/image/veristore.tar in a Kubernetes cluster; as root
#
# The cases of the cluster build on each other, so a selection must begin with `installs`.  In a shell
# of cluster.sh, each run continues where the last has ended.
set -uo pipefail
export LC_ALL=C
SRC=$(cd "$(dirname "$0")/../.." && pwd)
PATH=${VS_BIN:-$SRC/build/release}:$SRC/build/kubernetes/bin:$PATH:$SRC/build
CHART=$SRC/tools/packaging/helm

[ "${1:?usage: run.sh templates|all [CASE...]}" = templates ] || [ -n "${KUBE_DIR:-}" ] ||
	exec bash "$SRC/tests/kubernetes/cluster.sh" bash "$0" "$@"
if [ -n "${KUBE_DIR:-}" ]; then
	T=$KUBE_DIR/cases
	mkdir -p "$T"
else
	T=$(mktemp -d)
	trap 'rm -rf "$T"' EXIT
fi

. "$SRC/tests/kubernetes/lib.sh"
. "$SRC/tests/kubernetes/template_cases.sh"
. "$SRC/tests/kubernetes/volume_cases.sh"
. "$SRC/tests/kubernetes/member_cases.sh"
. "$SRC/tests/kubernetes/node_cases.sh"
. "$SRC/tests/kubernetes/service_cases.sh"

CASES=(lints refuses_bad_values confines_secrets_and_privileges adapts_to_the_cluster
	restarts_no_member_for_a_key_or_a_schedule monitors)
[ "$1" = templates ] || CASES+=(installs shares_a_volume enforces_the_size restores_a_snapshot mounts_read_only
	applies_fs_group_and_sub_path refuses_a_missing_volume
	writers_start survives_deleted_plugin survives_killed_worker survives_killed_members survives_upgrade
	upgrades_the_mounters drains_each_node holds_a_needed_member replaces_a_lost_volume writers_lost_nothing
	moves_a_database_off_a_dead_node survives_a_power_loss
	keeps_a_second_writer_out fences_a_lost_lock recovers_from_killed_mounter serves_an_external_cluster deletes_a_volume
	reinstalls stops_a_needed_member_on_demand grows_and_shrinks
	serves_s3_and_backs_up restores_everything never_founds_twice)
[ $# = 1 ] || CASES=("${@:2}")

passed=0 failed=0
for name in "${CASES[@]}"; do
	began=$SECONDS
	# Not in a condition, which would turn off -e.
	(
		set -eE
		trap 'echo "failed: ${BASH_SOURCE[0]##*/}:$LINENO: $BASH_COMMAND" >&2' ERR
		"$name"
	) >"$T/case.log" 2>&1 </dev/null
	status=$?
	if [ $status = 0 ]; then
		passed=$((passed + 1))
		echo "ok      $name ($((SECONDS - began)) s)"
	else
		failed=$((failed + 1))
		echo "FAILED  $name ($((SECONDS - began)) s)"
		{ tail -n 30 "$T/case.log" && [ "$1" = all ] && describe_cluster; } 2>&1 | sed 's/^/    /'
		[ "$name" != installs ] || break
	fi
done
echo "$passed passed, $failed failed"
[ $failed = 0 ]
