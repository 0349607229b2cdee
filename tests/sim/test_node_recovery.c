/*
 * test_node_recovery: damage on several nodes.  While every byte has a good copy, the cluster comes
 * back by itself and loses nothing.
 */
#include "engine/store/read/read.h"
#include "engine/store/replog_int.h"
#include "tests/lib/diverge.h"
#include "tests/sim/chunk_group.h"

#define SEEDS 3u

/* --- damage --- */

static void flip(uint32_t id, struct log_place place)
{
	struct log_segment segment;
	char name[32];

	OK(log_segment_get(store_of(id)->log, place.segment, &segment));
	snprintf(name, sizeof name, "log/%08x", segment.slot);
	assert_true(env_mem_flip(mesh_disk(g.m, id), name, place.off, 0x10));
}

static void damage_chunk(uint32_t id, uint32_t number)
{
	uint8_t value[CHUNK_VALUE_MAX];
	struct chunk_record c;

	OK(replica_barrier(mesh_replica(g.m, id)));
	OK(store_chunk_get(store_of(id), g.index[number], 0, value, &c));
	flip(id, (struct log_place){c.place.segment, c.place.off + 5000});
}

/* Damage that only a rebuild cures, and a scrub that finds it. */
static void damage_segment_header(uint32_t id, uint32_t number)
{
	uint8_t value[CHUNK_VALUE_MAX];
	struct store_scrub_result scrub;
	struct chunk_record c;

	OK(replica_barrier(mesh_replica(g.m, id)));
	OK(store_chunk_get(store_of(id), g.index[number], 0, value, &c));
	flip(id, (struct log_place){c.place.segment, 16});
	OK(store_scrub(store_of(id), NULL, &scrub));
	assert_int_equal(scrub.errors, 1);
}

/* Nodes 1 and 2 give up the log that node 3 lacks. */
static void drop_log(void)
{
	run(3);
	for (uint32_t id = 1; id <= 2; id++)
		OK(store_checkpoint(store_of(id), NULL));
	run(2);
}

/* --- damaged chunks --- */

/* The node that was away needs the chunk either in a snapshot or in an entry. */
static void lost_chunk_costs_only_itself(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 2 * SEEDS; seed++) {
		uint64_t term;

		begin(seed, seed % 2 ? 600000 : 0);
		mesh_stop(g.m, 3);
		put_many(1, 80);
		damage_chunk(1, 20);
		damage_chunk(2, 20);
		drop_log();
		for (uint32_t id = 1; id <= 2; id++) { /* The entry has to be read from the disk. */
			mesh_stop(g.m, id);
			mesh_start(g.m, id);
		}
		term = status_of(mesh_leader(g.m)).term;
		mesh_start(g.m, 3);
		run(30);
		assert_int_equal(unreadable(3), 1);
		assert_in_range(status_of(3).term, term, term + 3);
		mesh_free(g.m);
	}
}

static void blocks_come_from_several_nodes(void **state)
{
	/* The damaged blocks of each node; the last block is intact on node 1 only. */
	static const uint32_t blocks[][2] = {{0, 3}, {0, 15}, {7, 15}};

	(void)state;
	begin(1, 0);
	put_many(1, 2);
	for (uint32_t id = 1; id <= 3; id++) {
		uint8_t value[CHUNK_VALUE_MAX];
		struct chunk_record c;

		OK(replica_barrier(mesh_replica(g.m, id)));
		OK(store_chunk_get(store_of(id), g.index[1], 0, value, &c));
		for (size_t i = 0; i < 2; i++)
			flip(id,
			     (struct log_place){c.place.segment,
						c.place.off + blocks[id - 1][i] * CHECKSUM_BLOCK});
	}
	end_healthy();
}

/* The sender's request for the chunk fails, as it does if the receiver is slow to answer. */
static enum vs_err no_answer(void *arg, uint64_t index, uint32_t data_off, void *buf, uint32_t len)
{
	(void)arg;
	(void)index;
	(void)data_off;
	(void)buf;
	(void)len;
	return VS_ERR_TIMEOUT;
}

static void snapshot_keeps_the_receivers_good_chunk(void **state)
{
	(void)state;
	begin(1, 0);
	put_many(1, 4);
	assert_int_equal(unreadable(3), 0);
	mesh_cut(g.m, 3, true);
	put_many(1, 40);
	damage_chunk(1, 2);
	damage_chunk(2, 2);
	drop_log();
	store_set_fetch(store_of(1), no_answer, NULL);
	mesh_cut(g.m, 3, false);
	mesh_renew(g.m, 3);
	store_set_fetch(store_of(1), node_fetch, node_of(1));
	run(5);
	end_healthy();
}

static void a_chunk_that_is_lost_everywhere_holds_up_no_rebuild(void **state)
{
	struct store_scrub_result scrub;

	(void)state;
	for (uint32_t last_copy = 0; last_copy < 2; last_copy++) {
		begin(1, 0);
		put_many(1, 80);
		damage_segment_header(3, 2);
		for (uint32_t id = 1; id <= 3 - last_copy; id++)
			damage_chunk(id, 70);
		for (uint32_t id = 1; id <= 2; id++)
			OK(store_scrub(store_of(id), NULL, &scrub));
		run(200);
		assert_true(g.rebuilds[3] == 1 && !g.rebuilds[1] && !g.rebuilds[2]);
		assert_int_equal(unreadable(3), !last_copy);
		mesh_free(g.m);
	}
}

/* --- damaged logs --- */

enum harm {
	INTACT,
	META,
	DATA,
	HEADER_BYTE, /* it can be corrected */
	HEADER,
};

struct wound {
	enum harm harm;
	uint32_t chunk; /* whose entry it is in */
};

struct spot {
	char file[32];
	uint32_t off, bytes;
};

static struct spot spot_of(uint32_t id, uint64_t index, enum harm harm)
{
	struct spot spot = {.bytes = harm == HEADER ? 8 : 1};
	struct log_segment segment;
	struct replog_slot slot;

	assert_true(replog_find(store_of(id)->replog, index, &slot));
	OK(log_segment_get(store_of(id)->log, slot.segment, &segment));
	snprintf(spot.file, sizeof spot.file, "log/%08x", segment.slot);
	spot.off = slot.off + (harm == META ? LOG_RECORD_HEADER + 1 : harm == DATA ? 5000 : 28);
	return spot;
}

static void strike(uint32_t id, const struct spot *spot)
{
	for (uint32_t i = 0; i < spot->bytes; i++)
		assert_true(env_mem_flip(mesh_disk(g.m, id), spot->file, spot->off + i, 0x58));
}

/* All nodes lose power, and are found with these wounds. */
static void crash_all(const struct wound wounds[3])
{
	struct spot spots[3];

	for (uint32_t id = 1; id <= 3; id++) {
		if (wounds[id - 1].harm != INTACT)
			spots[id - 1] =
				spot_of(id, g.index[wounds[id - 1].chunk], wounds[id - 1].harm);
		else
			spots[id - 1].bytes = 0;
		env_mem_power_off(mesh_disk(g.m, id));
	}
	for (uint32_t id = 1; id <= 3; id++) {
		if (mesh_is_up(g.m, id))
			mesh_kill(g.m, id, ENV_MEM_KEEP);
		else
			env_mem_kill(mesh_disk(g.m, id));
		strike(id, &spots[id - 1]);
	}
}

/* Each entry reaches all disks in a write of its own. */
static void put_on_all(uint32_t count)
{
	while (count--) {
		OK(put(1));
		usleep(2000);
	}
}

static void F59_logs_damaged_on_several_nodes(void **state)
{
	static const struct wound rows[][3] = {
		{{META, 1}, {META, 2}, {INTACT, 0}},
		{{META, 1}, {META, 1}, {INTACT, 0}},
		{{META, 1}, {META, 2}, {META, 3}},
		{{META, 3}, {DATA, 2}, {META, 2}},
		{{HEADER_BYTE, 1}, {HEADER_BYTE, 2}, {HEADER_BYTE, 3}},
		{{HEADER, 1}, {HEADER, 2}, {INTACT, 0}},
		{{HEADER, 2}, {META, 1}, {META, 3}},
		{{META, 5}, {META, 5}, {INTACT, 0}},
		{{DATA, 5}, {HEADER, 5}, {META, 1}},
		{{META, 5}, {HEADER, 2}, {INTACT, 0}},
	};

	(void)state;
	for (uint32_t i = 0; i < 3 * sizeof rows / sizeof *rows; i++) {
		const struct wound *row = rows[i / 3];

		begin(i, 600000);
		put_on_all(6);
		crash_all((struct wound[]){row[i % 3], row[(i + 1) % 3], row[(i + 2) % 3]});
		for (uint32_t id = 1; id <= 3; id++) {
			mesh_start(g.m, id);
			run(3);
		}
		run(20);
		end_healthy();
	}
}

/* No node has the whole entry, but each part of it is intact somewhere. */
static void F59_one_entry_damaged_on_every_node(void **state)
{
	enum { META_AT = LOG_RECORD_HEADER + 1, TABLE_AT = 1, NONE = 0 };
	/* The damaged bytes of each node's record.  The last two rows need a vote on each byte. */
	static const uint32_t rows[][3][2] = {
		{{5000}, {10000}, {60000}},
		{{META_AT}, {TABLE_AT}, {5000}},
		{{META_AT, 5000}, {META_AT, 10000}, {5000, 10000}},
		{{TABLE_AT}, {TABLE_AT, 5000}, {META_AT, 5000}},
		{{META_AT}, {META_AT + 1}, {META_AT + 2}},
		{{META_AT, 10000}, {10001}, {10002}},
	};

	(void)state;
	for (uint32_t row = 0; row < sizeof rows / sizeof *rows; row++) {
		struct spot spots[3][2] = {0};

		begin(row, 600000);
		put_on_all(6);
		for (uint32_t i = 0; i < 6; i++) {
			const uint32_t id = 1 + i / 2, at = rows[row][id - 1][i % 2];
			struct spot *spot = &spots[id - 1][i % 2];
			struct replog_slot slot;

			if (at == NONE)
				continue;
			assert_true(replog_find(store_of(id)->replog, g.index[2], &slot));
			*spot = spot_of(id, g.index[2], DATA);
			spot->off = slot.off + at + (at == TABLE_AT ? META_AT + slot.meta_len : 0);
		}
		crash_all((struct wound[]){{INTACT, 0}, {INTACT, 0}, {INTACT, 0}});
		for (uint32_t i = 0; i < 6; i++)
			strike(1 + i / 2, &spots[i / 2][i % 2]);
		for (uint32_t id = 1; id <= 3; id++)
			mesh_start(g.m, id);
		run(30);
		end_healthy();
	}
}

/* Copies that agree on a wrong byte are not taken for a good one. */
static void F59_entry_without_a_good_copy_is_not_invented(void **state)
{
	(void)state;
	begin(1, 600000);
	put_on_all(6);
	crash_all((struct wound[]){{META, 2}, {META, 2}, {META, 2}});
	for (uint32_t id = 1; id <= 3; id++)
		mesh_start(g.m, id);
	run(30);
	for (uint32_t id = 1; id <= 3; id++) {
		assert_int_equal(status_of(id).leader, 0);
		assert_false(node_is_whole(node_of(id)));
	}
	mesh_free(g.m);
}

/* Node 3 lacks the entries, so nothing may happen until node 1 brings the good copy. */
static void F59_no_leader_without_the_last_good_copy(void **state)
{
	(void)state;
	for (enum harm harm = META; harm <= HEADER; harm += HEADER - META) {
		begin(harm, 600000);
		mesh_stop(g.m, 3);
		put_on_all(6);
		crash_all((struct wound[]){{INTACT, 0}, {harm, 2}, {INTACT, 0}});
		mesh_start(g.m, 2);
		mesh_start(g.m, 3);
		run(60);
		assert_int_equal(status_of(2).leader, 0);
		assert_int_equal(status_of(3).leader, 0);
		mesh_start(g.m, 1);
		run(20);
		end_healthy();
	}
}

/* The only copy of an entry that was never committed is damaged.  The others do without it. */
static void F59_damaged_uncommitted_entry_is_replaced(void **state)
{
	(void)state;
	for (enum harm harm = META; harm <= HEADER; harm++) {
		struct spot spot;
		uint64_t index;

		begin(harm, 600000);
		put_on_all(2);
		mesh_cut(g.m, 1, true);
		index = status_of(1).last + 1;
		assert_int_equal(put(1), VS_ERR_NO_QUORUM);
		spot = spot_of(1, index, harm);
		mesh_stop(g.m, 1);
		mesh_start(g.m, 1); /* Its first record vouches for the entry. */
		crash_all((struct wound[]){{INTACT, 0}, {META, 0}, {INTACT, 0}});
		strike(1, &spot);
		mesh_cut(g.m, 1, false);
		for (uint32_t id = 1; id <= 3; id++)
			mesh_start(g.m, id);
		run(20);
		end_healthy();
	}
}

/* --- rebuilds --- */

static void two_damaged_nodes_rebuild_from_the_third(void **state)
{
	(void)state;
	for (uint32_t intact = 1; intact <= 3; intact++) {
		begin(intact, 0);
		put_many(1, 60);
		drop_log();
		for (uint32_t id = 1; id <= 3; id++)
			if (id != intact)
				damage_segment_header(id, id * 16);
		run(60);
		for (uint32_t id = 1; id <= 3; id++)
			assert_int_equal(g.rebuilds[id], id != intact);
		end_healthy();
	}
}

static void F75_diverged_node_hands_over_its_good_chunk(void **state)
{
	(void)state;
	for (uint32_t wrong = 1; wrong <= 2; wrong++) {
		begin(wrong, 0);
		put_many(1, 4);
		damage_chunk(3 - wrong, 2);
		damage_chunk(3, 2);
		drop_log();
		diverge(store_of(wrong));
		put_many(3, 1);
		run(40);
		assert_int_equal(g.rebuilds[wrong], 1);
		end_healthy();
	}
}

/* Damaged or diverged, as the leader or a follower.  The others go on meanwhile. */
static void read_only_node_keeps_its_store(void **state)
{
	(void)state;
	for (uint32_t how = 0; how < 4; how++) {
		const uint32_t id = 1 + how % 2;

		begin(how, 0);
		put_many(1, 60);
		drop_log();
		replica_set_read_only(mesh_replica(g.m, id), true);
		if (how < 2)
			damage_segment_header(id, 16);
		else
			diverge(store_of(id));
		put_many(3, 1);
		run(90);
		put_many(3, 1);
		assert_int_equal(g.rebuilds[id], 0);
		assert_true(status_of(3).peer[id - 1].health.faults & NODE_FAULT_REBUILD_HELD);
		replica_set_read_only(mesh_replica(g.m, id), false);
		run(40);
		assert_int_equal(g.rebuilds[id], 1);
		end_healthy();
	}
}

static void read_only_node_holds_up_no_other_rebuild(void **state)
{
	(void)state;
	begin(1, 0);
	put_many(1, 60);
	drop_log();
	replica_set_read_only(mesh_replica(g.m, 2), true);
	damage_segment_header(2, 16);
	run(10);
	damage_segment_header(3, 32);
	run(60);
	assert_true(g.rebuilds[3] == 1 && !g.rebuilds[2]);
	mesh_free(g.m);
}

/*
 * Both followers need a snapshot.  The restored one ignores the leader until a majority without
 * it has confirmed that leader, so its transfer must not keep the other one waiting.
 */
static void stalled_transfer_makes_way_for_another(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 2 * SEEDS; seed++) {
		const uint32_t restored = 2 + seed % 2, behind = 5 - restored;

		begin(seed, 0);
		mesh_stop(g.m, restored);
		mesh_save_disk(g.m, restored);
		mesh_start(g.m, restored);
		mesh_stop(g.m, behind);
		put_many(1, 60);
		run(3);
		OK(store_checkpoint(store_of(1), NULL));
		run(2);
		mesh_stop(g.m, restored);
		assert_true(mesh_restore_disk(g.m, restored));
		run(5);
		mesh_start(g.m, restored);
		mesh_start(g.m, behind);
		run(60);
		end_healthy();
	}
}

/* Its maintenance waits for a leader that is gone, and must not be needed to record this. */
static void caught_up_node_still_votes_after_a_crash(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 2 * SEEDS; seed++) {
		begin(seed, 0);
		mesh_stop(g.m, 2);
		mesh_save_disk(g.m, 2);
		assert_true(mesh_restore_disk(g.m, 2));
		mesh_set_link(g.m, 2, 1, &(struct mesh_link){.late_ms = 300});
		mesh_start(g.m, 2);
		for (uint32_t ms = 0; !g.caught_up; ms++) {
			assert_true(ms < 60000);
			usleep(1000);
		}
		mesh_cut(g.m, 2, true);
		mesh_kill_process(g.m, 1);
		usleep(300000);
		mesh_kill_process(g.m, 2);
		mesh_start(g.m, 2);
		mesh_cut(g.m, 2, false);
		run(10);
		OK(put(2));
		mesh_start(g.m, 1);
		run(10);
		end_healthy();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(lost_chunk_costs_only_itself),
		cmocka_unit_test(blocks_come_from_several_nodes),
		cmocka_unit_test(a_chunk_that_is_lost_everywhere_holds_up_no_rebuild),
		cmocka_unit_test(snapshot_keeps_the_receivers_good_chunk),
		cmocka_unit_test(F59_logs_damaged_on_several_nodes),
		cmocka_unit_test(F59_one_entry_damaged_on_every_node),
		cmocka_unit_test(F59_entry_without_a_good_copy_is_not_invented),
		cmocka_unit_test(F59_no_leader_without_the_last_good_copy),
		cmocka_unit_test(F59_damaged_uncommitted_entry_is_replaced),
		cmocka_unit_test(two_damaged_nodes_rebuild_from_the_third),
		cmocka_unit_test(F75_diverged_node_hands_over_its_good_chunk),
		cmocka_unit_test(read_only_node_keeps_its_store),
		cmocka_unit_test(read_only_node_holds_up_no_other_rebuild),
		cmocka_unit_test(stalled_transfer_makes_way_for_another),
		cmocka_unit_test(caught_up_node_still_votes_after_a_crash),
	};

	if (getenv("ONLY"))
		cmocka_set_test_filter(getenv("ONLY"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
