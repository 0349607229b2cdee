/*
 * test_raft_edges: what random schedules do not bring about: bad input, limits, peers that
 * contradict themselves, and answers that come at the one wrong moment.
 */
#include "tests/sim/raft_solo.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)
#define MSG(...) solo_msg((struct raft_msg){__VA_ARGS__})
#define EVENT(...) solo_step(&(struct raft_event){__VA_ARGS__})
#define COUNT(a) (sizeof(a) / sizeof *(a))

static const uint64_t terms[] = {1, 1, 2, 2, 2, 2, 2};
static const uint64_t later[] = {4, 4};

/* Node 1 of three in term 4, with so many entries of `terms`. */
static void follower(uint32_t entries)
{
	struct raft_boot b = boot_of(3, 4);

	solo_open(1, &b, terms, entries);
}

static void leader(void)
{
	follower(0);
	solo_lead();
	solo_durable();
	solo_ack(2, 1);
}

static void damage(uint64_t from, uint64_t to)
{
	OK(EVENT(.type = RAFT_DAMAGE, .u.damage = {from, to}));
}

static void compact(uint64_t index)
{
	struct raft_snapshot s = {.index = index, .id = 1, .members = solo.r->members};

	assert_true(raft_term_of(solo.r, index, &s.term));
	OK(EVENT(.type = RAFT_APPLIED, .u.applied.index = index));
	OK(EVENT(.type = RAFT_SNAPSHOT_TAKEN, .u.snapshot = &s));
	OK(EVENT(.type = RAFT_COMPACT, .u.compact.index = index));
}

/* Node 2 sends a configuration of term 2 that follows the last entry. */
static void append_config(const void *data, size_t len)
{
	struct raft_entry e = {.term = 2,
			       .type = RAFT_ENTRY_CONFIG,
			       .data = data,
			       .len = (uint32_t)len};

	OK(MSG(.type = MESSAGE_APPEND, .from = 2, .term = 4, .index = solo.r->trail.last,
	       .log_term = 2, .count = 1, .entries = &e));
}

static void append_voters(uint32_t voters)
{
	struct raft_boot b = boot_of(voters, 0);
	uint8_t buf[MEMBERSHIP_ENCODED_MAX];

	append_config(buf, membership_encode(&b.snapshot.members, buf, sizeof buf));
}

/* --- the start --- */

static void bad_configurations(void **state)
{
	struct raft_config c;
	const struct {
		uint32_t *field, value;
	} bad[] = {{&c.id, 0},
		   {&c.heartbeat_ms, 0},
		   {&c.election_ms, 59},
		   {&c.disk_ms, 0},
		   {&c.append_bytes, 0},
		   {&c.append_bytes, UINT32_MAX},
		   {&c.inflight_bytes, 0},
		   {&c.uncommitted_bytes, 0},
		   {&c.snapshot_chunk, 0},
		   {&c.snapshot_chunk, UINT32_MAX},
		   {&c.entries_max, 8},
		   {&c.entries_max, 17},
		   {&c.terms_max, 7}};
	struct raft *r;

	(void)state;
	for (size_t i = 0; i < COUNT(bad); i++) {
		c = solo_config;
		c.id = 1;
		*bad[i].field = bad[i].value;
		assert_int_equal(raft_new(&c, &r), VS_ERR_CONFIG);
	}
}

static void a_disk_that_contradicts_itself(void **state)
{
	static const struct raft_boot boots[] = {{.base_term = 1},
						 {.snapshot = {.index = 1, .term = 1}},
						 {.snapshot.index = 1},
						 {.damage_from = 1}};
	static const struct raft_entry entries[] = {{.term = 1},
						    {.term = 5},
						    {.term = 2, .len = UINT32_MAX}};
	struct raft_entry e = {.type = RAFT_ENTRY_CONFIG};

	(void)state;
	follower(0);
	assert_int_equal(raft_restore_entry(solo.r, 1, &e), VS_ERR_CORRUPT_LOG);
	follower(3);
	for (size_t i = 0; i < COUNT(boots); i++)
		assert_int_equal(raft_restore(solo.r, &boots[i]), VS_ERR_CORRUPT_LOG);
	for (size_t i = 0; i < COUNT(entries); i++)
		assert_int_equal(raft_restore_entry(solo.r, 4, &entries[i]), VS_ERR_CORRUPT_LOG);
	e.term = 2;
	assert_int_equal(raft_restore_entry(solo.r, 5, &e), VS_ERR_CORRUPT_LOG);
	assert_int_equal(raft_restore_entry(solo.r, 4, &e), VS_ERR_CORRUPT_VALUE);
	e.data = "";
	assert_int_equal(raft_restore_entry(solo.r, 4, &e), VS_ERR_CORRUPT_VALUE);
}

static void damage_beyond_both_ends_of_the_log(void **state)
{
	struct raft_boot b = boot_of(3, 4);

	(void)state;
	b.snapshot.index = 2;
	b.snapshot.term = 1;
	b.damage_from = 1;
	b.damage_to = 9;
	solo_open(1, &b, terms, 5);
	assert_true(solo.r->hole_from == 3 && solo.r->hole_to == 5 && solo.r->hard.damage_to == 9);
	damage(1, 2);
	damage(6, 7);
	assert_int_equal(solo.r->hard.era, 1);
	damage(1, 3);
	assert_true(solo.r->hole_from == 3 && solo.r->hard.era == 2);
}

/* The clock began less than an election ago. */
static void leader_lost_at_once(void **state)
{
	(void)state;
	follower(0);
	solo.now = solo.r->now_ms = 50;
	OK(MSG(.type = MESSAGE_HEARTBEAT, .from = 2, .term = 4));
	OK(EVENT(.type = RAFT_LOST, .u.lost.target = 2));
	solo_tick(11);
	assert_string_equal(raft_role_name(solo.r->role), "pre-candidate");
}

static void split_vote_is_retried_soon_once(void **state)
{
	(void)state;
	follower(0);
	solo_tick(300);
	for (uint64_t term = 5; term <= 6; term++) {
		OK(MSG(.type = MESSAGE_PREVOTE_RESP, .from = 2, .term = term));
		solo_durable();
		OK(MSG(.type = MESSAGE_VOTE, .from = 2, .term = term));
		assert_string_equal(raft_role_name(solo.r->role), "candidate");
		solo_tick(solo_config.election_ms / 5);
		assert_string_equal(raft_role_name(solo.r->role),
				    term == 5 ? "pre-candidate" : "candidate");
	}
}

/* --- a follower's own proposals (C16) --- */

/* The leader has entry 2 from node 2 on its disk, and no acknowledgement of it. */
static void leader_acknowledges(void)
{
	struct raft_entry e = {.type = RAFT_ENTRY_DATA, .len = 10};

	leader();
	OK(EVENT(.type = RAFT_PROPOSE, .u.propose = {.entries = &e, .count = 1, .origin = 2}));
	assert_null(sent(MESSAGE_APPEND_RESP, 0));
	solo_durable();
	assert_int_equal(sent_to(MESSAGE_APPEND_RESP, 2)->index, 2);
	assert_null(sent_to(MESSAGE_APPEND_RESP, 3));
	assert_int_equal(solo.r->commit, 1);
}

static void propose_from(uint32_t origin, uint32_t len)
{
	struct raft_entry e = {.type = RAFT_ENTRY_DATA, .len = len};

	OK(EVENT(.type = RAFT_PROPOSE,
		 .u.propose = {.entries = &e, .count = 1, .alone = !origin, .origin = origin}));
}

/* Entries 2 and 3 are committed, and node 3 has not got them. */
static void begin_batch(void)
{
	leader();
	solo_ack(3, 1);
	for (uint64_t index = 2; index <= 3; index++) {
		propose_from(2, 10);
		assert_int_equal(sent_to(MESSAGE_APPEND, 2)->count, 1);
		assert_null(sent_to(MESSAGE_APPEND, 3));
		solo_durable();
		solo_ack(2, index);
	}
	assert_int_equal(solo.r->commit, 3);
}

static void assert_batch_sent(void **state, uint32_t count)
{
	assert_non_null(sent_to(MESSAGE_APPEND, 3));
	assert_int_equal(sent_to(MESSAGE_APPEND, 3)->count, count);
	close_solo(state);
}

static void third_node_gets_a_batch_when_it_is_due(void **state)
{
	begin_batch();
	solo_tick(1);
	assert_batch_sent(state, 2);

	begin_batch();
	propose_from(2, 64 << 10);
	assert_batch_sent(state, 2);

	begin_batch();
	propose_from(3, 10);
	assert_batch_sent(state, 3);

	begin_batch();
	propose_from(0, 10);
	assert_batch_sent(state, 3);

	begin_batch();
	OK(MSG(.type = MESSAGE_READ, .from = 3, .term = 5, .ctx = 7));
	assert_batch_sent(state, 2);

	begin_batch();
	OK(EVENT(.type = RAFT_TRANSFER, .u.transfer.target = 3));
	assert_batch_sent(state, 2);
}

static void C16_follower_commits_what_both_disks_have(void **state)
{
	(void)state;
	follower(3);
	OK(solo_append(2, 4, 3, 2, later, 0, 0));
	OK(MSG(.type = MESSAGE_APPEND_RESP, .from = 2, .term = 4, .index = 4));
	assert_int_equal(solo.r->commit, 0); /* entry 3 is of an earlier term */
	OK(solo_append(2, 4, 3, 2, later, 2, 0));
	assert_int_equal(solo.r->commit, 0);
	solo_durable();
	assert_int_equal(solo.r->commit, 4);
	OK(MSG(.type = MESSAGE_APPEND_RESP, .from = 3, .term = 4, .index = 5));
	assert_int_equal(solo.r->commit, 4);
	OK(MSG(.type = MESSAGE_HEARTBEAT, .from = 2, .term = 4, .index = 5, .commit = 3));
	assert_int_equal(sent(MESSAGE_HEARTBEAT_RESP, 0)->flags, MESSAGE_REJECT);
}

static void C16_acknowledgement_ends_with_its_term(void **state)
{
	(void)state;
	follower(0);
	OK(MSG(.type = MESSAGE_HEARTBEAT, .from = 2, .term = 4));
	OK(MSG(.type = MESSAGE_APPEND_RESP, .from = 2, .term = 4, .index = 1));
	OK(solo_append(3, 5, 0, 0, (const uint64_t[]){5}, 1, 0));
	solo_durable();
	assert_int_equal(solo.r->commit, 0);
}

static void C16_read_waits_for_a_follower_that_is_ahead(void **state)
{
	(void)state;
	leader_acknowledges();
	OK(MSG(.type = MESSAGE_READ, .from = 3, .term = 5, .ctx = 7));
	assert_null(sent(MESSAGE_READ_RESP, 0));
	solo_heartbeat_resp(3, solo.r->read_round);
	assert_null(sent(MESSAGE_READ_RESP, 0));
	OK(MSG(.type = MESSAGE_HEARTBEAT_RESP, .from = 2, .term = 5, .ctx = solo.r->read_round,
	       .flags = MESSAGE_REJECT));
	assert_null(sent(MESSAGE_READ_RESP, 0));
	solo_ack(2, 2);
	assert_int_equal(sent_to(MESSAGE_READ_RESP, 3)->index, 2);
}

/* It may have committed entry 2 by itself before the restart. */
static void C16_restarted_follower_does_not_vouch_for_its_commit_index(void **state)
{
	const struct raft_boot boot = boot_of(3, 4);

	(void)state;
	solo_open(1, &boot, (const uint64_t[]){4, 4}, 2);
	OK(solo_append(2, 4, 2, 4, later, 0, 1));
	OK(MSG(.type = MESSAGE_HEARTBEAT, .from = 2, .term = 4, .index = 2, .commit = 1));
	assert_int_equal(sent(MESSAGE_HEARTBEAT_RESP, 0)->flags, MESSAGE_REJECT);
	OK(solo_read(7));
	assert_int_equal(sent(MESSAGE_READ, 0)->flags, MESSAGE_RESTORED);
	OK(MSG(.type = MESSAGE_HEARTBEAT, .from = 2, .term = 4, .index = 2, .commit = 2));
	assert_int_equal(sent(MESSAGE_HEARTBEAT_RESP, 0)->flags, 0);
}

/* P7: the disks of both followers are full. */
static void C16_read_passes_a_proposal_that_cannot_commit(void **state)
{
	(void)state;
	leader_acknowledges();
	OK(solo_read(7));
	solo_heartbeat_resp(2, solo.r->read_round);
	assert_int_equal(solo.up.read_count, 1);
	assert_int_equal(solo.up.reads[0].index, 1);
}

/* --- limits (C14) --- */

static void a_full_trail(void **state)
{
	struct raft_entry e = {.term = 4, .type = RAFT_ENTRY_DATA};

	(void)state;
	follower(0);
	for (uint64_t i = 0; i <= solo_config.entries_max; i++)
		OK(solo_append(2, 4, i, i ? 4 : 0, later, 1, 0));
	assert_true(solo.r->trail.last == solo_config.entries_max && !solo.up.write.count);
	assert_int_equal(raft_restore_entry(solo.r, solo.r->trail.last + 1, &e), VS_ERR_NOMEM);
	solo_durable();
	solo_tick(300);
	assert_int_equal(solo.r->role, RAFT_FOLLOWER);

	leader();
	assert_int_equal(solo_propose(1, 9000), RAFT_ACCEPTED);
	assert_int_equal(solo_propose(1, 9000), RAFT_BUSY);
	while (solo_propose(1, 1) == RAFT_ACCEPTED)
		;
	/* what is left is for changes of the group */
	for (int i = 0; i <= 8; i++) {
		solo_durable();
		solo_ack(2, solo.r->trail.last);
		assert_int_equal(solo_change(i % 2, 4, MEMBER_LEARNER),
				 i < 8 ? RAFT_ACCEPTED : RAFT_BUSY);
	}
}

static void too_many_reads(void **state)
{
	(void)state;
	leader();
	for (uint32_t i = 0; i <= RAFT_READS_MAX; i++)
		OK(solo_read(i));
	assert_int_equal(solo.up.verdict, RAFT_BUSY);
	OK(MSG(.type = MESSAGE_READ, .from = 9, .term = 5));
	assert_int_equal(sent(MESSAGE_READ_RESP, 0)->flags, MESSAGE_REJECT);
	solo_heartbeat_resp(2, 2); /* a round that has not begun */
	assert_int_equal(solo.up.read_count, 0);
}

/* --- peers that are wrong --- */

static void F44_messages_that_make_no_sense(void **state)
{
	struct membership m = {0};
	const struct raft_msg bad[] = {
		{.type = MESSAGE_HEARTBEAT, .from = 1},
		{.type = MESSAGE_TYPE_END, .from = 2},
		{.type = MESSAGE_SNAPSHOT, .from = 2, .members = &m},
		{.type = MESSAGE_SNAPSHOT, .from = 2, .index = 9},
		{.type = MESSAGE_SNAPSHOT, .from = 2, .index = 9, .commit = 10, .members = &m},
	};

	(void)state;
	follower(3);
	for (size_t i = 0; i < COUNT(bad); i++) {
		struct raft_msg msg = bad[i];

		msg.term = 4;
		OK(solo_msg(msg));
		assert_int_equal(solo.up.verdict, RAFT_DROPPED);
	}
	OK(EVENT(.type = RAFT_MESSAGE, .u.message = &bad[0])); /* of no cluster */
	assert_int_equal(solo.up.verdict, RAFT_DROPPED);
	OK(MSG(.from = 2, .term = 4));
	OK(EVENT(.type = 99));
	assert_false(solo.up.msg_count || solo.up.write.seq);
	assert_string_equal(raft_role_name(99), "?");
	append_config(NULL, 0);
	append_config("?", 1);
	assert_int_equal(solo.r->trail.last, 3);
	leader();
	solo_ack(3, 2);
	assert_int_equal(solo.up.verdict, RAFT_DROPPED);
	OK(MSG(.type = MESSAGE_TIMEOUT_NOW, .from = 2, .term = 5));
	assert_int_equal(solo_change(false, 2, MEMBER_VOTER),
			 RAFT_REFUSED); /* it leads, and that is so */
}

static void stops(enum vs_err err, enum raft_evidence_type why)
{
	assert_int_equal(err, VS_ERR_INTERNAL);
	assert_int_equal(solo.up.evidence.type, why);
	assert_int_equal(EVENT(.type = RAFT_TICK), VS_ERR_STOPPED);
	raft_check(solo.r);
}

static void F14_F30_contradictions_stop_the_node(void **state)
{
	(void)state;
	for (int how = 0; how < 3; how++) {
		follower(4);
		OK(solo_append(2, 4, 4, 2, NULL, 0, 4));
		if (how == 2)
			damage(4, 4);
		stops(how ? solo_append(2, 4, 3, 2, later, 1, 0)
			  : solo_append(2, 4, 4, 3, NULL, 0, 0),
		      RAFT_EVIDENCE_COMMITTED);
	}
	/* the second configuration shows that the first was committed */
	follower(3);
	append_voters(4);
	append_voters(5);
	stops(solo_append(2, 4, 3, 2, later, 1, 0), RAFT_EVIDENCE_COMMITTED);
	for (int how = 0; how < 2; how++) {
		leader();
		stops(MSG(.type = how ? MESSAGE_HEARTBEAT : MESSAGE_SNAPSHOT, .from = 2, .term = 5),
		      RAFT_EVIDENCE_TWO_LEADERS);
	}
}

/* --- leaders --- */

/* Leader of term 5 whose log begins behind entry 4; node 3 has not answered yet. */
static void compacted_leader(void)
{
	follower(6);
	solo_lead();
	solo_durable();
	solo_ack(2, 7);
	compact(4);
}

/* Found by the simulator: a follower says how little is verified before it has seen the probe. */
static void F22_low_acknowledgement_is_no_reason_for_a_snapshot(void **state)
{
	(void)state;
	compacted_leader();
	solo_ack(3, 2);
	assert_null(sent(MESSAGE_SNAPSHOT, 0));
	solo_heartbeat_resp(3, 0);
	assert_int_equal(sent_to(MESSAGE_APPEND, 3)->index, 6);
}

static void answers_about_another_snapshot(void **state)
{
	(void)state;
	compacted_leader();
	OK(MSG(.type = MESSAGE_APPEND_RESP, .from = 3, .term = 5, .index = 6,
	       .flags = MESSAGE_REJECT));
	OK(EVENT(.type = RAFT_SNAPSHOT_ABORTED, .u.aborted.target = 9));
	for (uint64_t wrong = 0; wrong <= 4; wrong++) {
		assert_int_equal(raft_peer(solo.r, 3)->state, PROGRESS_SNAPSHOT);
		OK(MSG(.type = MESSAGE_SNAPSHOT_RESP, .from = 3, .term = 5, .flags = MESSAGE_DONE,
		       .index = 4 + (wrong == 0), .log_term = 2 + (wrong == 1),
		       .ctx = 1 + (wrong == 2), .commit = wrong == 3 ? 8 : 4));
	}
	assert_int_equal(raft_peer(solo.r, 3)->match, 4);
	OK(EVENT(.type = RAFT_SNAPSHOT_ABORTED, .u.aborted.target = 3));
	assert_int_equal(raft_peer(solo.r, 3)->next, 5);
}

static void F40_removed_leader_names_an_heir(void **state)
{
	(void)state;
	leader();
	assert_int_equal(solo_change(true, 1, MEMBER_VOTER), RAFT_ACCEPTED);
	solo_ack(2, 2);
	solo_ack(3, 2);
	assert_int_equal(solo.r->role, RAFT_FOLLOWER);
	assert_non_null(sent(MESSAGE_TIMEOUT_NOW, 0));
}

/* --- snapshots and holes at a follower --- */

static void stored(uint64_t term)
{
	OK(EVENT(.type = RAFT_SNAPSHOT_STORED, .u.stored = {.index = 4, .term = term, .id = 99}));
}

static void F73_nothing_comes_between_an_install(void **state)
{
	(void)state;
	follower(2);
	stored(2);
	solo_offer(2);
	OK(EVENT(.type = RAFT_SNAPSHOT_STORED, .u.stored = {.index = 4, .term = 2, .id = 98}));
	assert_false(solo.up.install);
	stored(3);
	assert_false(solo.up.install);
	stored(2);
	OK(EVENT(.type = RAFT_SNAPSHOT_ABORTED, .u.aborted.target = 1));
	OK(solo_append(2, 4, 2, 1, terms + 2, 1, 0));
	solo_tick(300);
	assert_true(solo.r->role == RAFT_FOLLOWER && solo.r->trail.last == 2);
}

static void chunk_is_stored_when_this_node_leads(void **state)
{
	(void)state;
	follower(2);
	OK(MSG(.type = MESSAGE_SNAPSHOT, .from = 2, .term = 4, .index = 4, .log_term = 2, .ctx = 99,
	       .members = &solo.r->members));
	solo_lead();
	stored(2);
	assert_null(sent(MESSAGE_SNAPSHOT_RESP, 0));
}

static void needless_snapshot_is_answered_when_that_is_durable(void **state)
{
	(void)state;
	follower(0);
	OK(solo_append(2, 4, 0, 0, terms, 4, 0));
	solo_offer(2);
	assert_null(sent(MESSAGE_SNAPSHOT_RESP, 0));
	compact(4); /* a checkpoint has the entries before the log has */
	solo_offer(2);
	assert_int_equal(sent(MESSAGE_SNAPSHOT_RESP, 0)->commit, 4);
}

/* The entry could be read after all. */
static void F69_applied_while_the_snapshot_came(void **state)
{
	struct raft_snapshot snap;

	(void)state;
	follower(6);
	OK(solo_append(2, 4, 6, 2, NULL, 0, 6));
	damage(3, 3);
	snap = solo_offer(2);
	OK(EVENT(.type = RAFT_APPLIED, .u.applied.index = 6));
	assert_false(solo_installs(&snap));
}

/* A repair under way outlives a compaction before it, but no truncation of its entries. */
static void repair_meets_compaction_and_truncation(void **state)
{
	(void)state;
	follower(7);
	OK(solo_append(2, 4, 2, 1, NULL, 0, 2));
	damage(4, 6);
	OK(solo_append(2, 4, 3, 2, terms + 3, 3, 2));
	compact(2);
	assert_int_equal(solo.r->repair_to, 6);
	OK(solo_append(3, 5, 5, 2, later, 1, 2));
	assert_true(!solo.r->repair_to && solo.r->hole_from == 4 && solo.r->hole_to == 5);
}

static void F20_completion_that_names_another_entry(void **state)
{
	(void)state;
	follower(0);
	OK(solo_append(2, 4, 0, 0, terms, 1, 0));
	OK(EVENT(.type = RAFT_DURABLE,
		 .u.durable = {.seq = solo.r->write_seq, .last_index = 1, .last_term = 2}));
	assert_int_equal(solo.r->durable, 0);
}

static void a_repeated_probe_has_no_entries(void **state)
{
	const struct raft_boot b = boot_of(3, 1);

	(void)state;
	solo_open(1, &b, NULL, 0);
	solo_lead();
	assert_int_equal(solo_propose(1, 100), RAFT_ACCEPTED);
	for (uint32_t n = 0; n < 3; n++) {
		solo_heartbeat_resp(2, 0);
		assert_non_null(sent_to(MESSAGE_APPEND, 2));
		assert_int_equal(sent_to(MESSAGE_APPEND, 2)->count, 0);
	}
	solo_ack(2, 0); /* the first was lost */
	assert_non_null(sent_to(MESSAGE_APPEND, 2));
	assert_int_equal(sent_to(MESSAGE_APPEND, 2)->count, 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(bad_configurations),
		cmocka_unit_test(a_disk_that_contradicts_itself),
		cmocka_unit_test(damage_beyond_both_ends_of_the_log),
		cmocka_unit_test(leader_lost_at_once),
		cmocka_unit_test(split_vote_is_retried_soon_once),
		cmocka_unit_test(C16_follower_commits_what_both_disks_have),
		cmocka_unit_test(C16_acknowledgement_ends_with_its_term),
		cmocka_unit_test(third_node_gets_a_batch_when_it_is_due),
		cmocka_unit_test(C16_read_waits_for_a_follower_that_is_ahead),
		cmocka_unit_test(C16_read_passes_a_proposal_that_cannot_commit),
		cmocka_unit_test(C16_restarted_follower_does_not_vouch_for_its_commit_index),
		cmocka_unit_test(a_full_trail),
		cmocka_unit_test(too_many_reads),
		cmocka_unit_test(F44_messages_that_make_no_sense),
		cmocka_unit_test(F14_F30_contradictions_stop_the_node),
		cmocka_unit_test(F22_low_acknowledgement_is_no_reason_for_a_snapshot),
		cmocka_unit_test(answers_about_another_snapshot),
		cmocka_unit_test(F40_removed_leader_names_an_heir),
		cmocka_unit_test(F73_nothing_comes_between_an_install),
		cmocka_unit_test(chunk_is_stored_when_this_node_leads),
		cmocka_unit_test(needless_snapshot_is_answered_when_that_is_durable),
		cmocka_unit_test(F69_applied_while_the_snapshot_came),
		cmocka_unit_test(repair_meets_compaction_and_truncation),
		cmocka_unit_test(F20_completion_that_names_another_entry),
		cmocka_unit_test(a_repeated_probe_has_no_entries),
	};

	return cmocka_run_group_tests(tests, NULL, close_solo);
}
