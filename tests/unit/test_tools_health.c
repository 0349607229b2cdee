/* test_tools_health: for each fault, the state, cause, reason and advice. */
#include "tools/health/health.h"

#include "engine/base/lack.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define NOW UINT64_C(1900000000)
#define DAY UINT64_C(86400)
#define DOWN NODE_FAULT_UNREACHABLE

/* The observer is node 1.  Without `single` there are three voters. */
static const struct row {
	const char *state, *cause, *reason, *advice;
	bool single;
	uint32_t leader;
	struct health_facts facts;
	struct node_health node1, node2, node3;
	uint32_t lacks;
} rows[] = {
	{"healthy", .single = true},
	{"healthy", .single = true, .facts.commit_error = VS_ERR_NOSPC},
	{"healthy", .leader = 2, .facts.commit_error = VS_ERR_NO_QUORUM},
	{"healthy", .leader = 2, .node3.cert_expiry_s = NOW + 31 * DAY},
	{"unavailable", "device-failed", "sync failed", "kernel log", true,
	 .facts.device_error = VS_ERR_IO_SYNC},
	{"degraded", "tier-backup-overdue", "in the future", "tier backup", true,
	 .facts.tier = &(struct tier_status){.backups = {.count = 1, .overdue = true}}},
	{"degraded", "tier-shared", "its running cluster", "without ro", true,
	 .facts.tier = &(struct tier_status){.state.rival = 1, .backups.read_only = true}},
	{"degraded", "call-stuck", "(fsync) has not returned for 31 s", "kernel log", true,
	 .facts.stuck = {"fsync", 31}},
	{"read-only", "no-space", "full", "delete", true, .facts.full = true},
	{"read-only", "mounted-read-only", "-o ro", "without ro", true, .facts.read_only = true},
	{"degraded", "data-damaged", "errors: 2", "backup", true,
	 .facts = {.damaged = 2, .read_only = true}},
	{"degraded", "io-errors", "read failed", "log", true, .facts.commit_error = VS_ERR_IO_READ},
	{"degraded", "io-errors", "free space", "log", true, .facts.space_error = VS_ERR_IO_DIR},
	{"degraded", "node-unreachable", "node 3", "start", .leader = 1, .node3.faults = DOWN},
	{"unavailable", "no-majority", "1 of 3", "force-new-cluster", .leader = 1,
	 .node2.faults = DOWN, .node3.faults = DOWN},
	{"unavailable", "no-majority", "1 of 3", "start", .leader = 2, .node2.faults = DOWN,
	 .node3.faults = DOWN},
	{"unavailable", "no-leader", "no leader", "election", .leader = 2, .node2.faults = DOWN},
	{"unavailable", "unconfirmed-copy", "node 2", "confirm-move",
	 .node2.faults = NODE_FAULT_RESTORED, .node3.faults = DOWN},
	{"unavailable", "log-damaged", "node 2", "start all", .node2.faults = NODE_FAULT_RECOVERING,
	 .node3.faults = DOWN},
	{"read-only", "no-space", "node 3", "delete", .leader = 1, .facts.full = true},
	{"read-only", "no-space", "node 1", "delete", .leader = 1, .facts.full = true,
	 .node1.faults = NODE_FAULT_DISK_FULL},
	{"degraded", "out-of-resources", "node 2", "limits", .leader = 1,
	 .node2.faults = NODE_FAULT_STARVED | NODE_FAULT_TLS_FILES},
	{"degraded", "disk-full", "node 2", "free space", .leader = 1,
	 .node2.faults = NODE_FAULT_DISK_FULL | NODE_FAULT_BEHIND},
	{"read-only", "no-space", "node 2", "start it first", .leader = 1,
	 .node2.faults = NODE_FAULT_DISK_FULL | NODE_FAULT_BEHIND, .node3.faults = DOWN},
	{"degraded", "out-of-resources", "memory", "limits", .leader = 1,
	 .node2.faults = NODE_FAULT_DISK_FULL | NODE_FAULT_STARVED},
	{"degraded", "out-of-resources", "lacks threads", "limits", true, .lacks = LACK_THREADS},
	{"unavailable", "out-of-resources", "lacks memory", "limits", true,
	 .lacks = LACK_MEMORY | LACK_HOLDS_STORE},
	{"unavailable", "out-of-resources", "lacks memory", "limits", .leader = 2,
	 .lacks = LACK_MEMORY, .node1.faults = NODE_FAULT_STARVED | NODE_FAULT_BEHIND},
	{"read-only", "no-space", "even for deleting", "enlarge", true, .facts.full = true,
	 .lacks = LACK_SPACE},
	{"unavailable", "disk-full", "node 1", "free space", .leader = 2,
	 .node1.faults = NODE_FAULT_DISK_FULL | NODE_FAULT_BEHIND},
	{"unavailable", "no-space", "even for", "enlarge", .leader = 2, .lacks = LACK_SPACE},
	{"degraded", "disk-hung", "node 2", "kernel log", .leader = 1,
	 .node2.faults = NODE_FAULT_DISK_HUNG},
	{"degraded", "disk-slow", "node 2", "check the disk", .leader = 1,
	 .node2.faults = NODE_FAULT_DISK_SLOW | NODE_FAULT_BEHIND},
	{"degraded", "link-lossy", "node 3", "MTU", .leader = 1,
	 .node3.faults = NODE_FAULT_LOSSY | NODE_FAULT_BEHIND},
	{"degraded", "node-misconfigured", "node 3", "running", .leader = 2, .node1.undialable = 3},
	{"degraded", "node-behind", "node 3", "restart", .leader = 2,
	 .node3.faults = NODE_FAULT_BEHIND},
	{"degraded", "node-isolated", "node 3", "network", .leader = 2,
	 .node3.faults = NODE_FAULT_ISOLATED},
	{"degraded", "node-recovering", "rebuilding", "running", .leader = 2,
	 .node3.faults = NODE_FAULT_RECOVERING},
	{"degraded", "node-diverged", "node 3", "rebuild", .leader = 2,
	 .node3.faults = NODE_FAULT_DIVERGED},
	{"unavailable", "node-diverged", "node 1", "rebuild", .leader = 2,
	 .node1.faults = NODE_FAULT_DIVERGED},
	{"degraded", "rebuild-held", "node 3", "without ro", .leader = 2,
	 .node3 = {.faults = NODE_FAULT_REBUILD_HELD, .damaged = 1}},
	{"unavailable", "rebuild-held", "node 1", "without ro", .leader = 2,
	 .facts.read_only = true, .node1.faults = NODE_FAULT_REBUILD_HELD | NODE_FAULT_DIVERGED},
	{"degraded", "replica-damaged", "node 3", "peers", .leader = 2, .node3.damaged = 1},
	{"degraded", "replica-damaged", "node 1", "peers", .leader = 2, .facts.damaged = 1},
	{"degraded", "certificate-expiring", "node 3", "cert ID", .leader = 2,
	 .node3.cert_expiry_s = NOW + 29 * DAY},
	{"degraded", "certificate-expired", "2030-03-17", "cert ID", .leader = 2,
	 .node3.cert_expiry_s = NOW},
	{"unavailable", "certificate-expired", "node 1", "cert ID",
	 .node1.cert_expiry_s = NOW - DAY, .node2.faults = DOWN, .node3.faults = DOWN},
	{"degraded", "ca-expiring", "CA", "--renew-ca", .leader = 2,
	 .node2 = {.faults = NODE_FAULT_CA_FIRST, .cert_expiry_s = NOW + DAY}},
	{"degraded", "ca-expired", "CA", "--renew-ca", .leader = 2,
	 .node2 = {.faults = NODE_FAULT_CA_FIRST, .cert_expiry_s = NOW - DAY}},
	{"degraded", "tls-refused", "node 3", "same authority", .leader = 2, .node3.faults = DOWN,
	 .facts.tls_failure[2] = "certificate refused"},
	{"degraded", "certificate-revoked", "node 3", "--new-key", .leader = 2,
	 .node3.faults = DOWN, .facts.revoked[2] = true,
	 .facts.tls_failure[2] = "has a revoked certificate"},
	{"unavailable", "certificate-revoked", "node 1", "--new-key", .node2.faults = DOWN,
	 .node3.faults = DOWN, .facts.revoked[0] = true, .facts.tls_failure[1] = "it refuses"},
	{"healthy", .leader = 2, .facts.tls_failure[2] = "the peer closed the connection"},
	{"degraded", "snapshot-schedule-failing", "too many", "delete", true,
	 .facts.schedule_failure = "too many snapshots"},
	{"degraded", "restore-unfinished", "two versions", "restore that path again", true,
	 .facts.unfinished_restore = "/site"},
	{"degraded", "certificate-unusable", "node 2", "correct", .leader = 2,
	 .node2.faults = NODE_FAULT_TLS_FILES},
};

/* The last node has the least free space. */
static struct node_status cluster_of(uint32_t count, uint32_t leader)
{
	struct node_status s = {.id = 1, .leader = leader, .count = count};

	for (uint32_t i = 0; i < count; i++)
		s.peer[i] = (struct node_peer){.id = i + 1,
					       .member = MEMBER_VOTER,
					       .reported = true,
					       .free_bytes = count - i};
	return s;
}

static void each_fault(void **state)
{
	(void)state;
	for (const struct row *r = rows; r < rows + sizeof rows / sizeof *rows; r++) {
		struct node_status cluster = cluster_of(3, r->leader);
		struct health_facts facts = r->facts;
		struct health h;

		cluster.peer[0].health = r->node1;
		cluster.peer[1].health = r->node2;
		cluster.peer[2].health = r->node3;
		facts.cluster = r->single ? NULL : &cluster;
		facts.now_s = NOW;
		lack_note(r->lacks);
		lack_end_period();
		health_assess(&facts, &h);
		lack_end_period();
		assert_string_equal(h.count ? h.problem[0].cause : "", r->cause ? r->cause : "");
		assert_string_equal(health_state_name(h.state), r->state);
		assert_int_equal(h.attention,
				 r->cause && strcmp(r->cause, "mounted-read-only") != 0);
		if (h.count && (!strstr(h.problem[0].reason, r->reason) ||
				!strstr(h.problem[0].advice, r->advice)))
			fail_msg("%s: %s", h.problem[0].reason, h.problem[0].advice);
	}
}

static void damaged_metadata_needs_a_source(void **state)
{
	struct node_status cluster = cluster_of(3, 1);
	const struct health_facts facts = {.cluster = &cluster, .damaged = 1};
	struct health h;

	(void)state;
	for (uint32_t i = 0; i < 3; i++)
		cluster.peer[i].health.damaged = 1;
	for (uint32_t i = 0; i < 3; i++) {
		cluster.peer[i].damage.other = true;
		health_assess(&facts, &h);
		assert_string_equal(h.problem[0].cause,
				    i < 2 ? "rebuild-waiting" : "metadata-damaged");
	}
}

static void only_voting_members_count(void **state)
{
	struct node_status cluster = cluster_of(3, 1);
	struct health_facts facts = {.cluster = &cluster};
	struct health h;

	(void)state;
	cluster.peer[1].health.faults = DOWN;
	cluster.peer[2].member = MEMBER_LEARNER;
	health_assess(&facts, &h);
	assert_string_equal(h.problem[0].cause, "no-majority");
	cluster.id = 4;
	health_assess(&facts, &h);
	assert_string_equal(h.problem[0].cause, "not-member");
}

static void running_nodes_are_not_given_up(void **state)
{
	struct node_status cluster = cluster_of(3, 0);
	struct health_facts facts = {.cluster = &cluster, .tls_failure[1] = "certificate refused"};
	struct health h;

	(void)state;
	cluster.peer[1].health.faults = cluster.peer[2].health.faults = DOWN;
	health_assess(&facts, &h);
	assert_int_equal(h.count, 3);
	assert_string_equal(h.problem[0].cause, "tls-refused");
	assert_string_equal(h.problem[1].cause, "no-majority");
	assert_null(strstr(h.problem[1].advice, "force-new-cluster"));
	assert_int_equal(h.problem[2].node, 3);
}

static void dropped_problems_still_set_the_state(void **state)
{
	struct node_status cluster = cluster_of(MEMBERS_MAX, 0);
	struct health_facts facts = {.cluster = &cluster, .now_s = NOW};
	struct health h;

	(void)state;
	for (uint32_t i = 0; i < MEMBERS_MAX; i++)
		cluster.peer[i].health.cert_expiry_s = NOW - DAY;
	health_assess(&facts, &h);
	assert_int_equal(h.count, HEALTH_PROBLEMS_MAX);
	assert_int_equal(h.state, HEALTH_UNAVAILABLE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_fault),
		cmocka_unit_test(damaged_metadata_needs_a_source),
		cmocka_unit_test(only_voting_members_count),
		cmocka_unit_test(running_nodes_are_not_given_up),
		cmocka_unit_test(dropped_problems_still_set_the_state),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
