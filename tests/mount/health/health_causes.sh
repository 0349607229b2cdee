#!/bin/bash
# Every cause that health reports is in the runbook, and has a test.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"

# The causes that are in no table of health/health_runbook*.sh.
cat >"$T/elsewhere" <<'END'
starting|mount/health/health_runbook_hosts.sh
mounted-read-only|mount/health/health_runbook.sh
clock-skew|mount/cluster/cluster_clocks.sh
authorities-differ|mount/access/identity_growth.sh
clients-locked-out|mount/health/health_clients.sh
node-misconfigured|mount/health/health_addresses.sh
restore-unfinished|mount/snapshots/snapshot_restore_resume.sh
service-down|mount/health/health_services.sh
s3-certificate|mount/cluster/cluster_own_ca.sh
certificate-revoked|mount/cluster/cluster_revoke.sh
revocation-incomplete|mount/access/revoke_names.sh
no-member|mount/client/client_basic.sh
standby-unreachable|mount/cluster/standby_role.sh
standby-behind|mount/cluster/standby_limits.sh
directory-removed|mount/client/client_subdirectory.sh
call-stuck|unit/test_tools_health.c
backup-failing|mount/backups/backup_schedule.sh
backup-overdue|mount/backups/backup_schedule.sh
space-low|mount/health/health_probes.sh
changes-lost|mount/client/client_queue.py
lock-lost|mount/client/client_lost_flock.sh
directory-replaced|mount/client/client_subdirectory.sh
client-certificate|mount/client/client_access.sh
replica-damaged|mount/cluster/cluster_heal.sh
metadata-damaged|mount/cluster/cluster_damage.sh
tier-unavailable|s3/single.sh
tier-damaged|s3/single.sh
tier-shared|s3/single.sh
tier-keys-differ|mount/manual/tier_manual.sh
out-of-resources|mount/space/store_shortage.sh
restart-would-fail|mount/health/health_restart.sh
tier-backup-overdue|s3/restore.sh
taken-over|mount/cluster/standby_live_majority.sh
writes-lost|mount/cluster/cluster_rolled_back.sh
other-history|mount/cluster/cluster_rollback_terms.sh
tier-certificate|mount/health/health_bucket_certificate.sh
tier-expires|mount/health/health_lifecycle.sh
device-failed|sim/test_tools_runbook.c
io-errors|sim/test_tools_runbook.c
node-diverged|sim/test_tools_runbook.c
rebuild-held|sim/test_tools_runbook.c
rebuild-waiting|sim/test_tools_runbook.c
END
while IFS='|' read -r cause test; do
	grep -qw -- "$cause" "$SRC/tests/$test" || fail "$test lacks $cause"
done <"$T/elsewhere"
grep -zoP '\] =\s*\{"\K[a-z0-9-]+(?=", HEALTH_)' "$SRC/tools/health/health_cause.c" | tr '\0' '\n' | sort -u >"$T/causes"
{
	cut -d'|' -f1 "$T/elsewhere"
	awk -F'|' 'NF == 7 && $3 ~ /^(degraded|read-only|unavailable)$/ {print $4}' "$SRC"/tests/mount/health/health_runbook*.sh
} | sort -u | diff "$T/causes" - || fail "the causes of health_cause.c (<) and of the tests (>) differ"
while read -r cause; do
	grep -q "^|[^|]*\`$cause\`" "$SRC/docs/runbook.md" || fail "$cause is not in the runbook"
done <"$T/causes"
