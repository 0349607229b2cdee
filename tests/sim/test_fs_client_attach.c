/* test_fs_client_attach: when a client moves, where it may attach, and what outlasts that. */
#include "consensus/service/history.h"
#include "consensus/wire/wire.h"
#include "engine/tier/tier.h"
#include "fs/background/background.h"
#include "fs/coherence/notify.h"
#include "fs/coherence/refresh.h"
#include "fs/ops/writeback.h"
#include "fs/record/owner.h"
#include "tests/fixtures/records.h"
#include "tests/lib/alloc_fail.h"
#include "tests/lib/objstore_mem.h"
#include "tests/sim/client_group.h"
#include "tests/sim/shelf.h"

static uint64_t now_ms(struct group *g)
{
	return replica_mono_ns(g->fs[B]->replica) / MS;
}

static void delay_links(struct group *g, uint32_t delay_ms)
{
	for (uint32_t id = 1; id <= 3; id++) {
		mesh_set_link(g->m, A, id, &(struct mesh_link){.delay_ms = delay_ms});
		mesh_set_link(g->m, id, A, &(struct mesh_link){.delay_ms = delay_ms});
	}
}

static void a_waiting_client_leaves_a_silent_member_within_a_second(void **state)
{
	struct group g;
	uint64_t began_ms;

	(void)state;
	begin(&g);
	pass_ms(2000);
	mesh_set_link(g.m, g.member, A, &(struct mesh_link){.cut = true});
	began_ms = now_ms(&g); /* virtual time */
	OK(vfs_fresh(g.fs[A]));
	assert_in_range(now_ms(&g) - began_ms, 1, 1000);
	assert_int_not_equal(status_of(&g, A).member, g.member);
	mesh_free(g.m);
}

static void distance_and_elections_cause_no_move(void **state)
{
	struct group g;

	(void)state;
	begin(&g);
	delay_links(&g, 25);
	for (char name[] = "a"; *name < 'k'; ++*name) {
		if (*name == 'f')
			mesh_cut(g.m, mesh_leader(g.m), true);
		(void)write_file(&g, A, OBJECT_ROOT, name, 100000);
		pass_ms(700);
	}
	assert_int_equal(status_of(&g, A).connections, 1);
	mesh_free(g.m);
}

static void a_link_that_becomes_very_slow_stays_usable(void **state)
{
	struct group g;

	(void)state;
	begin(&g);
	delay_links(&g, 450);
	for (uint32_t n = 0; n < 30; n++)
		OK(vfs_fresh(g.fs[A]));
	assert_in_range(status_of(&g, A).connections, 1, 2);
	mesh_free(g.m);
}

static struct objstore_mem bucket;
static uint32_t unrouted; /* a bit for each member that cannot reach the bucket */

static void route(void *arg, const char *name)
{
	(void)arg;
	(void)name;
	bucket.fault = unrouted >> coop_own_group() & 1 ? OBJSTORE_ABSENT : OBJSTORE_WORKS;
}

static const struct tier_config *tier_config(void *arg, uint32_t id)
{
	static const struct tier_config config = {.address.url = "s3://bucket/files",
						  .timeout_ms = 31000,
						  .open = objstore_mem_open,
						  .arg = &bucket};

	(void)arg;
	(void)id;
	return &config;
}

static bool goes_on(void *arg, uint64_t done, uint64_t total)
{
	(void)arg;
	(void)done;
	(void)total;
	return true;
}

/* The member gives up only after the client's own timeout. */
static void a_client_tries_each_member_once_for_the_tier(void **state)
{
	const struct vs_progress progress = {goes_on, NULL};
	struct vfs_handle *h;
	struct group g;
	uint64_t bytes = 0;

	(void)state;
	for (uint32_t all = 0; all < 2; all++) {
		unrouted = 0;
		objstore_mem_init(&bucket);
		bucket.hook = route;
		begin_from(&g, (struct mesh_config){.count = 3, .tier = tier_config}, false);
		h = open_file(&g, A, write_file(&g, B, OBJECT_ROOT, "f", 10000), 0);
		pass_ms(5000);
		for (uint32_t id = 1; id <= 3; id++) {
			struct tier *tier = replica_tier(mesh_enter(g.m, id));

			OK(tier_flush(tier, &progress));
			OK(tier_evict(tier, OBJECT_ROOT, &progress, &bytes));
			mesh_leave(g.m, id);
		}
		unrouted = all ? UINT32_MAX : 1u << g.member;
		assert_int_equal(vfs_read(g.fs[A], h, 0, &(char){0}, 1, &(size_t){0}),
				 all ? VS_ERR_TIER_DOWN : VS_OK);
		assert_int_equal(status_of(&g, A).connections, all ? 3 : 2);
		vfs_release(g.fs[A], h);
		mesh_free(g.m);
		objstore_mem_fini(&bucket);
	}
}

static struct {
	uint32_t member;
	bool has_ended, is_over;
} shortage;

static bool fails_on_member(void)
{
	return coop_own_group() == shortage.member && ++alloc_fail_count == alloc_fail_at;
}

static void end_member(void *arg, uint32_t id, enum vs_err err)
{
	(void)arg;
	vs_assert(id == shortage.member && err == VS_ERR_NOMEM);
	shortage.has_ended = true;
}

/* As a service manager would. */
static void *restart_member(void *mesh)
{
	while (!shortage.has_ended && !shortage.is_over)
		usleep(10000);
	if (shortage.has_ended) {
		mesh_kill(mesh, shortage.member, ENV_MEM_LOSE);
		mesh_start(mesh, shortage.member);
	}
	return NULL;
}

/* False: the member has made fewer allocations than `failing`. */
static bool read_and_write_in_a_shortage(struct group *g, uint64_t failing)
{
	struct vfs_handle *h;
	pthread_t manager;
	char name[32];
	uint64_t file;

	snprintf(name, sizeof name, "f%u", (unsigned)failing);
	file = write_file(g, B, OBJECT_ROOT, name, 20000);
	memset(&shortage, 0, sizeof shortage);
	shortage.member = status_of(g, A).member;
	assert_int_equal(pthread_create(&manager, NULL, restart_member, g->m), 0);
	alloc_fail_count = 0;
	alloc_fail_at = failing;
	alloc_fail_ask = fails_on_member;
	h = open_file(g, A, file, 0);
	expect_byte(g, A, h, 10000, 'f');
	vfs_release(g->fs[A], h);
	*name = 'g';
	(void)write_file(g, A, OBJECT_ROOT, name, 20000);
	alloc_fail_ask = NULL;
	shortage.is_over = true;
	assert_int_equal(pthread_join(manager, NULL), 0);
	return alloc_fail_count >= failing;
}

/* The client moves to another member, or waits for its only one. */
static void a_program_does_not_see_the_shortage_of_a_member(void **state)
{
	(void)state;
	for (uint32_t nodes = 1; nodes <= 3; nodes += 2) {
		uint64_t failing = 1;
		struct group g;

		begin_from(&g, (struct mesh_config){.count = nodes, .failed = end_member}, false);
		while (read_and_write_in_a_shortage(&g, failing))
			failing++;
		assert_true(failing > 10);
		mesh_free(g.m);
	}
}

static void restart_all(struct group *g, uint32_t nodes, bool put_back)
{
	for (uint32_t id = 1; id <= nodes; id++) {
		mesh_kill(g->m, id, ENV_MEM_LOSE);
		if (put_back)
			assert_true(mesh_restore_disk(g->m, id));
		else
			mesh_save_disk(g->m, id);
	}
	for (uint32_t id = 1; id <= nodes; id++)
		mesh_start(g->m, id);
}

/* A only reads.  The other history grows longer, and the session expires, before A returns. */
static void a_client_does_not_attach_to_disks_that_were_put_back(void **state)
{
	struct vfs_attr a;
	struct group g;

	(void)state;
	for (uint32_t nodes = 1; nodes <= 3; nodes += 2) {
		begin_with(&g, nodes, false);
		restart_all(&g, nodes, false);
		(void)make_dir(&g, B, "lost");
		OK(look_up(&g, A, OBJECT_ROOT, "lost", &a));
		mesh_stop(g.m, B);
		mesh_cut(g.m, A, true);
		restart_all(&g, nodes, true);
		mesh_start(g.m, B);
		for (char name[] = "a"; *name < 'z'; ++*name)
			(void)make_dir(&g, B, name);
		pass_ms(2 * SESSION_MS);
		mesh_cut(g.m, A, false);
		assert_int_equal(vfs_fresh(g.fs[A]), VS_ERR_NO_QUORUM);
		assert_non_null(strstr(status_of(&g, A).problem, "restored"));
		mesh_free(g.m);
	}
}

/* The copies are of running members, and all that A sees afterwards is of the next term. */
static void a_client_notices_a_rollback_just_after_an_election(void **state)
{
	struct vfs_attr a;
	struct group g;
	uint32_t leader;

	(void)state;
	begin(&g);
	mesh_stop(g.m, B);
	OK(vfs_fresh(g.fs[A]));
	pass_ms(3000);
	for (uint32_t id = 1; id <= 3; id++)
		mesh_save_disk(g.m, id);
	leader = mesh_leader(g.m);
	OK(node_transfer_leadership(replica_node(mesh_replica(g.m, leader)), leader % 3 + 1));
	(void)make_dir(&g, 1, "lost");
	OK(look_up(&g, A, OBJECT_ROOT, "lost", &a));
	mesh_cut(g.m, A, true);
	restart_all(&g, 3, true);
	(void)make_dir(&g, 1, "other");
	mesh_cut(g.m, A, false);
	assert_int_equal(vfs_fresh(g.fs[A]), VS_ERR_NO_QUORUM);
	assert_non_null(strstr(status_of(&g, A).problem, "restored"));
	mesh_free(g.m);
}

static void a_stored_run_record_is_obeyed(void **state)
{
	struct shelf *f = shelf_new(false);
	struct key k;
	struct txn t;

	(void)state;
	key_set(&k, FIXTURE_BYTES(RUN_1_KEY));
	txn_init(&t);
	txn_put(&t, &k, FIXTURE_BYTES(RUN_1_VALUE));
	OK(store_propose(f->s, &t, &(struct txn_result){0}));
	txn_fini(&t);
	shelf_put(f, 2, SHELF_CHUNK);
	shelf_close(f);
	OK(shelf_open(f));
	for (uint64_t run = 7; run <= 8; run++)
		for (uint64_t index = 1; index <= 2; index++)
			assert_int_equal(
				history_verify_mark(f->s, &(struct history_mark){.run = run,
										 .index = index}),
				run == 7 && index == 1 ? VS_OK : VS_ERR_CONFIG);
	shelf_free(f);
}

static void the_fixture_of_a_former_session_is_read(void **state)
{
	struct shelf *f = shelf_new(false);
	struct session s;
	struct key k;

	(void)state;
	key_set(&k, FIXTURE_BYTES(FORMER_1_KEY));
	OK(keyspace_put_from_reserve(store_keyspace(f->s), &k, FIXTURE_BYTES(FORMER_1_VALUE)));
	OK(session_get_former(store_keyspace(f->s), 9, &s));
	assert_int_equal(s.member, 2);
	assert_int_equal(s.generation, 4);
	assert_string_equal(s.peer.name, "web");
	assert_string_equal(s.peer.address, "::1");
	assert_string_equal(s.label, "/m");
	shelf_free(f);
}

/* A copy of a running member has the record of the term, which then ends at an earlier index. */
static void a_term_ends_where_the_next_one_begins(void **state)
{
	struct history_term before, after;
	struct store *store;
	struct group g;
	uint64_t last;

	(void)state;
	begin_with(&g, 1, false);
	store = replica_store(mesh_replica(g.m, 1));
	OK(history_extend(store, env_mem_env(mesh_disk(g.m, 1)), false, &before));
	last = store_last_index(store);
	restart_all(&g, 1, false);
	(void)make_dir(&g, A, "d");
	store = replica_store(mesh_replica(g.m, 1));
	OK(history_extend(store, env_mem_env(mesh_disk(g.m, 1)), false, &after));
	assert_true(after.term > before.term);
	OK(history_verify(store, &(struct wire_position){before.term, before.nonce, last}));
	assert_int_equal(history_verify(store, &(struct wire_position){before.term, before.nonce,
								       last + 1}),
			 VS_ERR_CONFIG);
	mesh_free(g.m);
}

static void an_open_file_outlasts_the_session_of_its_remover(void **state)
{
	struct vfs_handle *h;
	struct vfs_attr a;
	struct group g;
	uint64_t file;

	(void)state;
	for (uint32_t is_client = 0; is_client < 2; is_client++) {
		begin(&g);
		file = write_file(&g, is_client ? B : g.other, OBJECT_ROOT, "f", 10000);
		h = open_file(&g, A, file, 0);
		coop_pause(A, 9000 * MS);
		OK(vfs_unlink(g.fs[is_client ? B : g.other], &g.c, OBJECT_ROOT, bytes_text("f")));
		if (is_client) {
			OK(session_evict(g.fs[g.other]->keys, status_of(&g, B).session,
					 SESSION_CLOSED));
		} else {
			mesh_stop(g.m, g.other);
			mesh_start(g.m, g.other);
		}
		pass_ms(4 * GRACE_MS);
		expect_byte(&g, A, h, 9000, 'f');
		vfs_release(g.fs[A], h);
		pass_ms(3000);
		assert_int_equal(vfs_getattr(g.fs[g.member], file, &a), VS_ERR_NOENT);
		mesh_free(g.m);
	}
}

/* A drop waits for the reads of those pages, and may do so while a listing locks the directory. */
static void a_move_drops_only_the_pages_of_changed_files(void **state)
{
	struct group g;

	(void)state;
	for (uint32_t changes = 0; changes < 2; changes++) {
		struct vfs_handle *reader, *writer;
		struct vfs_attr a;
		uint64_t file;

		begin(&g);
		file = write_file(&g, B, OBJECT_ROOT, "f", 10000);
		reader = open_file(&g, A, file, 0);
		OK(refresh_open(g.fs[A], reader, &(bool){false}));
		OK(vfs_getattr(g.fs[A], file, &a));
		mesh_set_link(g.m, g.member, A, &(struct mesh_link){.cut = true});
		if (changes) {
			writer = open_file(&g, B, file, VFS_OPEN_WRITE);
			OK(vfs_write(g.fs[B], &g.c, writer, 0, "new", 3, false));
			OK(vfs_flush(g.fs[B], &g.c, writer));
			vfs_release(g.fs[B], writer);
			OK(vfs_setattr(g.fs[B], &g.c, file,
				       &(struct vfs_setattr){.set = VFS_SET_MTIME,
							     .mtime_ns = a.mtime_ns},
				       &a));
		}
		OK(vfs_fresh(g.fs[A]));
		pass_ms(1000);
		assert_int_not_equal(status_of(&g, A).member, g.member);
		OK(vfs_getattr(g.fs[A], file, &a));
		assert_int_equal(refresh_is_needed(g.fs[A], reader->inode), changes);
		vfs_release(g.fs[A], reader);
		mesh_free(g.m);
	}
}

static void a_background_commit_times_out_only_for_a_call_that_waits(void **state)
{
	struct vfs_handle *h;
	struct group g;

	(void)state;
	for (uint32_t waits = 0; waits < 2; waits++) {
		begin_with(&g, 1, false);
		mesh_stop(g.m, A);
		g.commit_ms = 1000;
		mesh_start(g.m, A);
		h = open_file(&g, A, write_file(&g, A, OBJECT_ROOT, "f", 10000), VFS_OPEN_WRITE);
		OK(vfs_write(g.fs[A], &g.c, h, 0, "x", 1, false));
		coop_pause(1, 50000 * MS);
		pass_ms(waits ? 5000 : 55000);
		assert_int_equal(vfs_flush(g.fs[A], &g.c, h), waits ? VS_ERR_NO_QUORUM : VS_OK);
		if (!waits)
			expect_byte(&g, A, h, 0, 'x');
		vfs_release(g.fs[A], h);
		mesh_free(g.m);
	}
}

static void df_keeps_its_figures_without_a_majority(void **state)
{
	struct vfs_statfs before, now;
	struct group g;

	(void)state;
	begin(&g);
	OK(vfs_statfs(g.fs[A], &before));
	for (uint32_t id = 1; id <= 3; id++) {
		mesh_stop(g.m, id);
		pass_ms(5000);
		OK(vfs_statfs(g.fs[A], &now));
		assert_in_range(now.total_bytes, before.total_bytes / 2, before.total_bytes * 2);
		assert_in_range(now.free_bytes, before.free_bytes / 2, now.total_bytes);
	}
	mesh_free(g.m);
}

enum in_outage { STORES, AWAITS_WINDOW, LOCKS, IN_OUTAGE_KINDS };

/* This thread times out, as the committer does while a call waits for it. */
static void meet_outage(struct group *g, struct vfs_handle *h, enum in_outage what)
{
	static const uint8_t zeros[1 << 20];
	const uint32_t window = replica_chunk_bytes(g->fs[A]->replica);
	struct object_lock want = {.flock = true, .write = true, .owner = 1, .end = UINT64_MAX};

	assert_true(window <= sizeof zeros);
	if (what == AWAITS_WINDOW) { /* the next write needs no reply */
		(void)write_file(g, A, OBJECT_ROOT, "other", 1);
		OK(vfs_write(g->fs[A], &g->c, h, window - 1, zeros, 1, false));
	} else { /* the record is no longer cached */
		OK(vfs_setattr(g->fs[B], &g->c, vfs_handle_id(h),
			       &(struct vfs_setattr){.set = VFS_SET_MODE, .mode = 0600},
			       &(struct vfs_attr){0}));
	}
	pass_ms(100); /* the member must not be paused within a channel's mutex */
	coop_pause(1, 100000 * MS);
	if (what == AWAITS_WINDOW)
		OK(vfs_write(g->fs[A], &g->c, h, window, zeros, window, false));
	if (what == LOCKS)
		assert_int_equal(lock_take_with(g->fs[A], &g->c, h, &want), VS_ERR_NO_QUORUM);
	else if (h->flags & VFS_OPEN_TRUNC)
		save_run(g->fs[A]);
	else
		assert_int_equal(writeback_run(g->fs[A], false), VS_ERR_NO_QUORUM);
	assert_false(replica_has_leader(g->fs[A]->replica));
	pass_ms(100000);
}

static void keep_draft_in_outage(uint32_t open_flags, enum in_outage what)
{
	struct vfs_handle *h;
	struct group g;
	uint64_t file;

	begin_sized(&g, (struct mesh_config){.count = 1}, false, 64 << 20);
	mesh_stop(g.m, A);
	g.recovered_s = 3600;
	mesh_start(g.m, A);
	file = write_file(&g, B, OBJECT_ROOT, "f", 10000);
	h = open_file(&g, A, file, open_flags);
	OK(vfs_write(g.fs[A], &g.c, h, 0, "x", 1, false));
	meet_outage(&g, h, what);
	OK(vfs_flush(g.fs[A], &g.c, h));
	vfs_release(g.fs[A], h);
	h = open_file(&g, B, file, 0);
	expect_byte(&g, B, h, 0, 'x');
	vfs_release(g.fs[B], h);
	mesh_free(g.m);
}

/* V11 concerns only the transactions of the draft. */
static void a_draft_outlasts_timeouts_before_its_commit(void **state)
{
	(void)state;
	for (enum in_outage what = 0; what < IN_OUTAGE_KINDS; what++) {
		keep_draft_in_outage(VFS_OPEN_WRITE, what);
		keep_draft_in_outage(VFS_OPEN_WRITE | VFS_OPEN_TRUNC, what);
	}
}

/* A child process that exits closes its copy of the descriptor, and nobody sees that result. */
static void no_close_hides_lost_writes(void **state)
{
	struct vfs_handle *h;
	struct group g;

	(void)state;
	begin_with(&g, 1, false);
	h = open_file(&g, A, write_file(&g, A, OBJECT_ROOT, "f", 10000), VFS_OPEN_WRITE);
	OK(vfs_write(g.fs[A], &g.c, h, 0, "x", 1, false));
	coop_pause(1, 40000 * MS);
	assert_int_equal(vfs_flush(g.fs[A], &g.c, h), VS_ERR_NO_QUORUM);
	pass_ms(20000);
	assert_int_equal(vfs_flush(g.fs[A], &g.c, h), VS_ERR_NO_QUORUM);
	assert_int_equal(vfs_fsync(g.fs[A], &g.c, h), VS_ERR_NO_QUORUM);
	OK(vfs_write(g.fs[A], &g.c, h, 0, "y", 1, false));
	OK(vfs_flush(g.fs[A], &g.c, h));
	vfs_release(g.fs[A], h);
	mesh_free(g.m);
}

static void a_queued_create_times_out_only_for_a_call_that_waits(void **state)
{
	struct vfs_handle *h;
	struct vfs_attr a;
	struct group g;

	(void)state;
	for (uint32_t waits = 0; waits < 2; waits++) {
		uint64_t dir;

		begin(&g);
		dir = make_dir(&g, A, "d");
		burst(&g, A, dir);
		g.c.index = 0;
		OK(vfs_create(g.fs[A], &g.c, dir, bytes_text("f"), 0644, VFS_OPEN_WRITE, &h, &a));
		OK(vfs_write(g.fs[A], &g.c, h, 0, "x", 1, false));
		assert_int_equal(g.c.index, 0);
		for (uint32_t id = 1; id <= 3; id++)
			mesh_cut(g.m, id, true);
		pass_ms(200); /* the create is proposed, and lost */
		for (uint32_t id = 1; id <= 3; id++)
			mesh_kill(g.m, id, ENV_MEM_LOSE);
		pass_ms(waits ? 5000 : 50000);
		for (uint32_t id = 1; id <= 3 && !waits; id++) {
			mesh_cut(g.m, id, false);
			mesh_start(g.m, id);
		}
		assert_int_equal(vfs_flush(g.fs[A], &g.c, h) != VS_OK, waits);
		vfs_release(g.fs[A], h);
		if (!waits) {
			h = open_file(&g, B, a.id, 0);
			expect_byte(&g, B, h, 0, 'x');
			vfs_release(g.fs[B], h);
		}
		mesh_free(g.m);
	}
}

/* The record of a term can commit in the next one, and a member can stop just before it. */
static void a_late_record_is_no_other_history(void **state)
{
	struct history_term latest;
	struct replog_boot log;
	struct wire_position late;
	struct store *store;
	struct mesh *m;
	uint32_t leader;

	(void)state;
	coop_begin(1, 30);
	mesh_new_with(&(struct mesh_config){.count = 3, .timeout_ms = 30000, .seed = 1}, &m);
	OK(mesh_add(m, 1, "n", 1));
	leader = mesh_leader(m);
	mesh_stop(m, leader);
	OK(mesh_add(m, leader % 3 + 1, "n", 1));
	store = replica_store(mesh_replica(m, leader % 3 + 1));
	OK(replog_boot(store, &log));
	assert_true(log.applied_term > 1 && !history_position(store).term);
	late = (struct wire_position){.term = log.applied_term - 1, .nonce = 7};
	assert_false(history_excludes(store, &late));
	/* A peer that applied the record within its term does have another history. */
	assert_true(history_excludes(store, &(struct wire_position){late.term, late.nonce, 2}));
	OK(history_extend(store, env_mem_env(mesh_disk(m, leader % 3 + 1)), true, &latest));
	assert_true(history_excludes(store, &late));
	mesh_free(m);
}

static bool says(void *is_dead, uint64_t session)
{
	(void)session;
	return *(const bool *)is_dead;
}

static void a_client_ends_its_dead_predecessor_but_no_twin(void **state)
{
	struct client_config config;
	char why[CHANNEL_WHY_MAX];
	struct client *twin;
	struct vfs_handle *rival;
	struct group g;
	uint64_t file;

	(void)state;
	begin(&g);
	file = write_file(&g, A, OBJECT_ROOT, "f", 10);
	OK(lock(&g, A, open_file(&g, A, file, 0)));
	rival = open_file(&g, B, file, 0);
	config = mesh_client_config(g.m, A, g.other);
	OK(client_open(&config, &twin, why));
	assert_int_equal(client_end_predecessors(twin, says, &(bool){true}), 0);
	coop_pause(A, 8000 * MS);
	assert_int_equal(client_end_predecessors(mesh_client(g.m, B), says, &(bool){true}), 0);
	assert_int_equal(client_end_predecessors(twin, says, &(bool){false}), 0);
	assert_int_equal(lock(&g, B, rival), VS_ERR_BUSY);
	assert_int_equal(client_end_predecessors(twin, says, &(bool){true}), 1);
	OK(lock(&g, B, rival));
	client_close(twin);
	mesh_free(g.m);
}

/* A reboot often takes longer than a session lasts. */
static void a_client_removes_the_abandoned_files_of_its_expired_predecessor(void **state)
{
	struct client_config config;
	char why[CHANNEL_WHY_MAX];
	struct vfs_handle *h;
	struct client *next;
	struct vfs_attr a;
	struct group g;
	struct key former;

	(void)state;
	begin(&g);
	OK(vfs_create(g.fs[A], &g.c, OBJECT_ROOT, bytes_text("copy"), 0644,
		      VFS_OPEN_WRITE | VFS_OPEN_TRUNC | VFS_OPEN_EXCL, &h, &a));
	OK(look_up(&g, B, OBJECT_ROOT, "copy", &a));
	key_set(&former, bytes_text("Sclient-former/"));
	put_be64(former.b + former.len, g.fs[A]->session);
	former.len += 8;
	coop_pause(A, 200000 * MS);
	pass_ms(60000);
	OK(keyspace_find(g.fs[1]->keys, &former, &(struct key_pair){0}));
	config = mesh_client_config(g.m, A, g.other);
	OK(client_open(&config, &next, why));
	assert_int_equal(client_end_predecessors(mesh_client(g.m, B), says, &(bool){true}), 0);
	assert_int_equal(client_end_predecessors(next, says, &(bool){false}), 0);
	OK(look_up(&g, B, OBJECT_ROOT, "copy", &a));
	assert_int_equal(client_end_predecessors(next, says, &(bool){true}), 1);
	assert_int_equal(look_up(&g, B, OBJECT_ROOT, "copy", &a), VS_ERR_NOENT);
	assert_int_equal(client_end_predecessors(next, says, &(bool){true}), 0);
	client_close(next);
	mesh_free(g.m);
}

static void an_old_client_and_its_exclusion_never_both_succeed(void **state)
{
	struct session old = {.id = WIRE_SESSION_BIT | 7, .generation = 1};
	struct session_slot slots[WIRE_TOKENS];
	struct txn_result result;
	struct keyspace *keys;
	struct group g;
	struct txn t;

	(void)state;
	begin(&g);
	keys = g.fs[g.member]->keys;
	assert_int_equal(replica_feature_level(g.fs[g.member]->replica), CLUSTER_FEATURE_LATEST);
	assert_false(session_has_old_client(keys, status_of(&g, A).session));
	assert_int_equal(session_attach(keys, &old, WIRE_VERSION_OLDEST, slots),
			 VS_ERR_NEWER_FORMAT);

	/* Back to the state before the level rose. */
	txn_init(&t);
	txn_del(&t, &(struct key){.b = "Sclient-old/3", .len = 13});
	OK(keyspace_propose(keys, &t, &result));
	txn_reset(&t);
	OK(session_txn_exclude_old_clients(keys, &t));
	OK(session_attach(keys, &old, WIRE_VERSION_OLDEST, slots));
	assert_true(session_has_old_client(keys, old.id));
	assert_int_equal(keyspace_propose(keys, &t, &result), VS_ERR_COND);
	txn_reset(&t);
	assert_int_equal(session_txn_exclude_old_clients(keys, &t), VS_ERR_EXIST);

	/* A supervised mount keeps its session through the upgrade. */
	old.generation++;
	OK(session_attach(keys, &old, WIRE_VERSION, slots));
	OK(session_txn_exclude_old_clients(keys, &t));
	OK(keyspace_propose(keys, &t, &result));
	txn_fini(&t);
	mesh_free(g.m);
}

static void a_silent_owner_holds_up_no_other_commit(void **state)
{
	enum { OWNED = 3 };
	struct vfs_handle *h[OWNED + 1], *owner[OWNED];
	struct group g;
	uint64_t began_ms;

	(void)state;
	begin(&g);
	for (uint32_t n = 0; n <= OWNED; n++) {
		const uint64_t file =
			write_file(&g, B, OBJECT_ROOT, (char[]){(char)('a' + n), 0}, 1);
		struct txn t;

		h[n] = open_file(&g, B, file, VFS_OPEN_WRITE | VFS_OPEN_APPEND);
		OK(vfs_write(g.fs[B], &g.c, h[n], 0, "x", 1, false));
		/* As when a truncation has passed this appender over. */
		txn_init(&t);
		object_txn_owner(&t, file, g.fs[B]->session, false);
		OK(record_propose(g.fs[B], &t, NULL, NULL));
		txn_fini(&t);
		if (n < OWNED)
			owner[n] = open_file(&g, A, file, VFS_OPEN_WRITE | VFS_OPEN_TRUNC);
	}
	assert_true(writeback_commits(h[0]->inode));
	mesh_set_link(g.m, g.member, A, &(struct mesh_link){.cut = true});
	began_ms = now_ms(&g);
	OK(writeback_run(g.fs[B], false));
	assert_in_range(now_ms(&g) - began_ms, 0, 99); /* less than one callback waits */
	assert_false(writeback_commits(h[OWNED]->inode));

	mesh_set_link(g.m, g.member, A, &(struct mesh_link){0});
	while (!writeback_catch_up(g.fs[B]))
		;
	for (uint32_t n = 0; n < OWNED; n++) {
		assert_false(writeback_commits(h[n]->inode));
		vfs_release(g.fs[A], owner[n]);
	}
	for (uint32_t n = 0; n <= OWNED; n++)
		vfs_release(g.fs[B], h[n]);
	mesh_free(g.m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_waiting_client_leaves_a_silent_member_within_a_second),
		cmocka_unit_test(the_fixture_of_a_former_session_is_read),
		cmocka_unit_test(a_client_removes_the_abandoned_files_of_its_expired_predecessor),
		cmocka_unit_test(an_old_client_and_its_exclusion_never_both_succeed),
		cmocka_unit_test(distance_and_elections_cause_no_move),
		cmocka_unit_test(a_link_that_becomes_very_slow_stays_usable),
		cmocka_unit_test(a_client_tries_each_member_once_for_the_tier),
		cmocka_unit_test(a_program_does_not_see_the_shortage_of_a_member),
		cmocka_unit_test(a_client_does_not_attach_to_disks_that_were_put_back),
		cmocka_unit_test(a_client_notices_a_rollback_just_after_an_election),
		cmocka_unit_test(a_stored_run_record_is_obeyed),
		cmocka_unit_test(a_term_ends_where_the_next_one_begins),
		cmocka_unit_test(an_open_file_outlasts_the_session_of_its_remover),
		cmocka_unit_test(a_move_drops_only_the_pages_of_changed_files),
		cmocka_unit_test(a_background_commit_times_out_only_for_a_call_that_waits),
		cmocka_unit_test(df_keeps_its_figures_without_a_majority),
		cmocka_unit_test(a_draft_outlasts_timeouts_before_its_commit),
		cmocka_unit_test(a_silent_owner_holds_up_no_other_commit),
		cmocka_unit_test(no_close_hides_lost_writes),
		cmocka_unit_test(a_queued_create_times_out_only_for_a_call_that_waits),
		cmocka_unit_test(a_late_record_is_no_other_history),
		cmocka_unit_test(a_client_ends_its_dead_predecessor_but_no_twin),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
