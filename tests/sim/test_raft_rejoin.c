/* test_raft_rejoin: a node whose disk was put back from a copy (F41, C15). */
#include "tests/sim/raft_solo.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define RECEIVE(...) assert_int_equal(solo_msg((struct raft_msg){__VA_ARGS__}), VS_OK)

static const uint64_t terms[] = {1, 1, 1, 1};

static void open_node(bool restored)
{
	struct raft_boot b = boot_of(3, 1);

	b.restored = restored;
	solo_open(1, &b, terms, 2);
}

static void restored_vote_makes_no_majority(void **state)
{
	(void)state;
	for (int own = 0; own < 2; own++) {
		uint32_t flags = own ? 0 : MESSAGE_RESTORED;

		open_node(own);
		solo_tick(300);
		RECEIVE(.type = MESSAGE_PREVOTE_RESP, .from = 2, .term = 2, .flags = flags);
		assert_int_equal(solo.r->role, RAFT_PRECANDIDATE);
		RECEIVE(.type = MESSAGE_PREVOTE_RESP, .from = 3, .term = 2);
		solo_durable();
		RECEIVE(.type = MESSAGE_VOTE_RESP, .from = 2, .term = 2, .flags = flags);
		RECEIVE(.type = MESSAGE_VOTE_RESP, .from = 3, .term = 2, .flags = MESSAGE_REJECT);
		assert_int_equal(solo.r->role, RAFT_CANDIDATE);
	}
}

static void unanimous_restored_votes_elect(void **state)
{
	(void)state;
	open_node(true);
	solo_tick(300);
	for (uint32_t id = 2; id <= 3; id++)
		RECEIVE(.type = MESSAGE_PREVOTE_RESP, .from = id, .term = 2,
			.flags = MESSAGE_RESTORED);
	solo_durable();
	for (uint32_t id = 2; id <= 3; id++)
		RECEIVE(.type = MESSAGE_VOTE_RESP, .from = id, .term = 2,
			.flags = MESSAGE_RESTORED);
	assert_int_equal(solo.r->role, RAFT_LEADER);
	assert_int_equal(solo.r->rejoin, REJOIN_NONE);
}

static void cannot_win_a_term_again(void **state)
{
	(void)state;
	open_node(false);
	RECEIVE(.type = MESSAGE_VOTE, .from = 2, .term = 2, .index = 2, .log_term = 1);
	RECEIVE(.type = MESSAGE_PREVOTE, .from = 2, .term = 2, .index = 2, .log_term = 1,
		.flags = MESSAGE_RESTORED);
	assert_int_equal(sent(MESSAGE_PREVOTE_RESP, 0)->flags, MESSAGE_REJECT);
}

static void follows_the_leader_it_voted_for(void **state)
{
	(void)state;
	open_node(true);
	RECEIVE(.type = MESSAGE_VOTE, .from = 2, .term = 2, .index = 2, .log_term = 1);
	solo_durable();
	assert_int_equal(sent(MESSAGE_VOTE_RESP, 0)->flags, MESSAGE_RESTORED);
	RECEIVE(.type = MESSAGE_HEARTBEAT, .from = 2, .term = 2, .index = 3);
	assert_non_null(sent(MESSAGE_HEARTBEAT_RESP, 0));
}

static void notices_lost_entries_and_catches_up(void **state)
{
	uint64_t request;

	(void)state;
	open_node(false);
	RECEIVE(.type = MESSAGE_HEARTBEAT, .from = 2, .term = 1, .index = 4, .commit = 4);
	assert_null(sent(MESSAGE_HEARTBEAT_RESP, 0));
	assert_int_equal(sent(MESSAGE_READ, 0)->flags, MESSAGE_RESTORED);
	request = sent(MESSAGE_READ, 0)->ctx;
	RECEIVE(.type = MESSAGE_READ_RESP, .from = 2, .term = 1, .ctx = request + 1);
	RECEIVE(.type = MESSAGE_READ_RESP, .from = 2, .term = 1, .ctx = request,
		.flags = MESSAGE_REJECT);
	assert_int_equal(solo_append(2, 1, 2, 1, terms, 2, 4), VS_OK);
	assert_int_equal(solo.r->trail.last, 2);

	RECEIVE(.type = MESSAGE_READ_RESP, .from = 2, .term = 1, .ctx = request);
	RECEIVE(.type = MESSAGE_HEARTBEAT, .from = 2, .term = 1, .index = 4, .era = 1);
	assert_int_equal(solo_append(2, 1, 2, 1, terms, 2, 4), VS_OK);
	assert_int_equal(solo.r->rejoin, REJOIN_CATCHING_UP);
	solo_durable();
	assert_int_equal(solo.r->rejoin, REJOIN_NONE);
}

static void leader_proves_itself_without_the_asker(void **state)
{
	(void)state;
	open_node(false);
	solo_lead();
	solo_durable();
	solo_ack(3, 3);
	RECEIVE(.type = MESSAGE_READ, .from = 2, .term = 2, .ctx = 9, .flags = MESSAGE_RESTORED);
	assert_null(sent(MESSAGE_READ_RESP, 0));
	solo_heartbeat_resp(3, solo.r->read_round);
	assert_non_null(sent_to(MESSAGE_READ_RESP, 2));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(restored_vote_makes_no_majority),
		cmocka_unit_test(unanimous_restored_votes_elect),
		cmocka_unit_test(cannot_win_a_term_again),
		cmocka_unit_test(follows_the_leader_it_voted_for),
		cmocka_unit_test(notices_lost_entries_and_catches_up),
		cmocka_unit_test(leader_proves_itself_without_the_asker),
	};

	return cmocka_run_group_tests(tests, NULL, close_solo);
}
