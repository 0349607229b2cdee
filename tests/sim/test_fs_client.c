/*
 * test_fs_client: failover, sessions and access of network clients, each promise with a schedule of
 * its own.  The simulator (group_sim.h) mixes them with everything else.
 */
#include "consensus/node/node_free_space.h"
#include "consensus/wire/wire.h"
#include "engine/object/object_delegation.h"
#include "engine/store/write/commit.h"
#include "tests/sim/client_group.h"

/* --- failover --- */

static void isolate(struct group *g, uint32_t member, bool cut)
{
	for (uint32_t id = 1; id <= 3; id++) {
		mesh_set_link(g->m, member, id, &(struct mesh_link){.cut = cut});
		mesh_set_link(g->m, id, member, &(struct mesh_link){.cut = cut});
	}
}

/* C19, C21 */
static void a_proposal_whose_reply_is_lost_happens_once(void **state)
{
	struct vfs_attr a;
	struct group g;

	(void)state;
	begin(&g);
	(void)make_dir(&g, A, "first");
	assert_int_equal(look_up(&g, A, OBJECT_ROOT, "d", &a), VS_ERR_NOENT);
	mesh_set_link(g.m, g.member, A, &(struct mesh_link){.cut = true});
	(void)make_dir(&g, A, "d"); /* a second attempt would find the name */
	assert_int_equal(status_of(&g, A).connections, 2);
	OK(vfs_getattr(g.fs[A], OBJECT_ROOT, &a));
	assert_int_equal(a.size, 2);
	mesh_free(g.m);
}

static void a_proposal_that_is_late_does_not_happen_again(void **state)
{
	struct vfs_attr a;
	struct group g;

	(void)state;
	begin(&g);
	(void)make_dir(&g, A, "first");
	assert_int_equal(look_up(&g, A, OBJECT_ROOT, "d", &a), VS_ERR_NOENT);
	isolate(&g, g.member, true);
	(void)make_dir(&g, A, "d");
	OK(vfs_rmdir(g.fs[A], &g.c, OBJECT_ROOT, bytes_text("d")));
	isolate(&g, g.member, false);
	pass_ms(5000);
	assert_int_equal(look_up(&g, B, OBJECT_ROOT, "d", &a), VS_ERR_NOENT);
	mesh_free(g.m);
}

static void locks_and_unsaved_data_outlive_each_member(void **state)
{
	struct vfs_handle *h, *rival;
	struct group g;
	uint64_t file;

	(void)state;
	begin(&g);
	file = write_file(&g, A, OBJECT_ROOT, "f", 10000);
	h = open_file(&g, A, file, VFS_OPEN_WRITE);
	rival = open_file(&g, B, file, 0);
	OK(lock(&g, A, h));
	for (uint32_t n = 0; n < 3; n++) {
		const uint32_t member = status_of(&g, A).member;

		OK(vfs_write(g.fs[A], &g.c, h, n, "x", 1, false));
		mesh_kill(g.m, member, ENV_MEM_LOSE);
		pass_ms(3 * SESSION_MS);
		assert_int_equal(lock(&g, B, rival), VS_ERR_BUSY);
		mesh_start(g.m, member);
		OK(vfs_fresh(g.fs[mesh_leader(g.m)]));
		pass_ms(3000);
		while (mesh_wants_renewal(g.m, member)) {
			mesh_renew(g.m, member);
			pass_ms(3000);
		}
	}
	OK(vfs_flush(g.fs[A], &g.c, h));
	vfs_release(g.fs[A], h);
	OK(lock(&g, B, rival));
	expect_byte(&g, B, rival, 2, 'x');
	expect_byte(&g, B, rival, 3, 'f');
	vfs_release(g.fs[B], rival);
	assert_int_equal(status_of(&g, A).sessions_lost, 0);
	mesh_free(g.m);
}

static void a_file_removed_during_a_failover_stays_open(void **state)
{
	struct vfs_handle *h;
	struct group g;

	(void)state;
	begin(&g);
	h = open_file(&g, A, write_file(&g, B, OBJECT_ROOT, "f", 10000), 0);
	mesh_cut(g.m, A, true);
	OK(vfs_unlink(g.fs[B], &g.c, OBJECT_ROOT, bytes_text("f")));
	pass_ms(4000);
	mesh_cut(g.m, A, false);
	pass_ms(4 * GRACE_MS);
	expect_byte(&g, A, h, 9000, 'f');
	vfs_release(g.fs[A], h);
	mesh_free(g.m);
}

static void a_file_stays_open_while_the_session_lasts(void **state)
{
	struct vfs_handle *h;
	struct group g;

	(void)state;
	begin(&g);
	h = open_file(&g, A, write_file(&g, B, OBJECT_ROOT, "f", 10000), 0);
	coop_pause(A, (SESSION_MS + 2000) * MS);
	OK(vfs_unlink(g.fs[B], &g.c, OBJECT_ROOT, bytes_text("f")));
	pass_ms(SESSION_MS + 4 * GRACE_MS);
	assert_int_equal(status_of(&g, A).sessions_lost, 0);
	expect_byte(&g, A, h, 9000, 'f');
	vfs_release(g.fs[A], h);
	mesh_free(g.m);
}

enum mishap {
	CLIENT_STALLS,
	MEMBER_DIES,
	MEMBER_RESTARTS,
	ALL_CRASH,
	ALL_CHECKPOINT_AND_CRASH,
	ALL_STOP,
	MISHAPS
};

static void checkpoint_all(struct group *g)
{
	for (uint32_t id = 1; id <= 3; id++)
		OK(store_checkpoint(replica_store(mesh_replica(g->m, id)), NULL));
}

static void an_exclusive_create_has_one_winner(void **state)
{
	(void)state;
	for (enum mishap what = 0; what < MISHAPS; what++) {
		const uint32_t flags = VFS_OPEN_WRITE | VFS_OPEN_EXCL;
		const struct bytes name = bytes_text("user.by");
		struct vfs_handle *h, *second;
		struct vfs_attr a, b;
		struct group g;
		uint64_t dir;
		size_t len;
		char by;

		begin(&g);
		dir = make_dir(&g, A, "d");
		(void)write_file(&g, B, OBJECT_ROOT, "ids", 1);
		burst(&g, A, dir);
		g.c.index = 0;
		OK(vfs_create(g.fs[A], &g.c, dir, bytes_text("f"), 0644, flags, &h, &a));
		OK(vfs_setattr(g.fs[A], &g.c, a.id,
			       &(struct vfs_setattr){.set = VFS_SET_MODE, .mode = 0600}, &a));
		OK(vfs_setxattr(g.fs[A], &g.c, a.id, name, bytes_text("A"), VFS_XATTR_CREATE));
		assert_int_equal(g.c.index, 0); /* all of it is queued */
		coop_pause(A, 2500 * MS);
		if (what >= ALL_CRASH) {
			for (uint32_t n = 0; n < 3; n++)
				OK(mesh_add(g.m, g.other, "later", 1));
			pass_ms(100);
			if (what == ALL_CHECKPOINT_AND_CRASH)
				checkpoint_all(&g);
			restart_members(&g, what == ALL_STOP ? mesh_stop : mesh_kill_process);
		} else if (what != CLIENT_STALLS) {
			mesh_kill_process(g.m, g.member);
		}
		if (what == MEMBER_RESTARTS)
			mesh_start(g.m, g.member);
		OK(vfs_fresh(g.fs[B]));
		assert_int_equal(vfs_create(g.fs[B], &g.c, dir, bytes_text("f"), 0644, flags,
					    &second, &b),
				 VS_ERR_EXIST);
		OK(look_up(&g, B, dir, "f", &b));
		assert_int_equal(b.mode, S_IFREG | 0600);
		OK(vfs_setxattr(g.fs[B], &g.c, a.id, name, bytes_text("B"), VFS_XATTR_REPLACE));
		OK(vfs_write(g.fs[A], &g.c, h, 0, "x", 1, false));
		OK(vfs_flush(g.fs[A], &g.c, h));
		vfs_release(g.fs[A], h);
		OK(look_up(&g, B, dir, "f", &b));
		assert_int_equal(b.id, a.id);
		assert_int_equal(b.size, 1);
		OK(vfs_getxattr(g.fs[B], a.id, name, &by, 1, &len));
		assert_int_equal(by, 'B');
		mesh_free(g.m);
	}
}

/* The member returns with the connection, and has not seen that the batch is stored (V38, C20). */
static void a_late_member_does_not_bring_back_a_removed_file(void **state)
{
	struct vfs_handle *h;
	struct vfs_attr a;
	struct group g;
	uint64_t dir;

	(void)state;
	begin(&g);
	dir = make_dir(&g, A, "d");
	burst(&g, A, dir);
	g.c.index = 0;
	OK(vfs_create(g.fs[A], &g.c, dir, bytes_text("f"), 0644, VFS_OPEN_WRITE | VFS_OPEN_EXCL, &h,
		      &a));
	assert_int_equal(g.c.index, 0); /* it is queued */
	coop_pause(g.member, 5000 * MS);
	isolate(&g, g.member, true);
	mesh_set_link(g.m, A, g.member, &(struct mesh_link){.cut = true});
	OK(vfs_flush(g.fs[A], &g.c, h));
	vfs_release(g.fs[A], h);
	OK(vfs_unlink(g.fs[A], &g.c, dir, bytes_text("f")));
	pass_ms(SESSION_MS + GRACE_MS);
	isolate(&g, g.member, false);
	for (uint32_t n = 0; n < 500; n++) {
		usleep(10000);
		assert_int_equal(record_lookup(g.fs[g.other], dir, bytes_text("f"),
					       &(struct object_entry){0}),
				 VS_ERR_NOENT);
	}
	mesh_free(g.m);
}

static void a_cluster_of_one_serves_clients_across_its_restart(void **state)
{
	struct vfs_handle *h;
	struct vfs_attr a = {0};
	struct group g;

	(void)state;
	begin_with(&g, 1, false);
	h = open_file(&g, A, write_file(&g, A, OBJECT_ROOT, "f", 10000), VFS_OPEN_WRITE);
	OK(vfs_write(g.fs[A], &g.c, h, 10000, "x", 1, false));
	mesh_kill(g.m, 1, ENV_MEM_LOSE);
	pass_ms(2 * SESSION_MS);
	mesh_start(g.m, 1);
	OK(vfs_flush(g.fs[A], &g.c, h));
	vfs_release(g.fs[A], h);
	OK(look_up(&g, B, OBJECT_ROOT, "f", &a));
	assert_int_equal(a.size, 10001);
	assert_int_equal(status_of(&g, A).sessions_lost, 0);
	mesh_free(g.m);
}

static void a_client_leaves_a_member_whose_disk_alone_is_full(void **state)
{
	struct group g;

	(void)state;
	begin(&g);
	env_mem_set_capacity(mesh_disk(g.m, g.member), 1);
	pass_ms(30000); /* until the others go on without it */
	(void)write_file(&g, g.other, OBJECT_ROOT, "member", 2000000);
	(void)write_file(&g, A, OBJECT_ROOT, "client", 2000000);
	assert_int_not_equal(status_of(&g, A).member, g.member);
	env_mem_set_capacity(mesh_disk(g.m, g.member), 0);
	mesh_free(g.m);
}

/* The rest of the open segment counts as available, but no proposal is admitted on it. */
static void a_client_leaves_a_member_that_has_only_its_open_segment(void **state)
{
	struct store_space space;
	struct store *store;
	struct group g;

	(void)state;
	begin_from(&g, (struct mesh_config){.count = 3, .segment_bytes = 8u << 20}, false);
	store = replica_store(mesh_replica(g.m, g.member));
	env_mem_set_capacity(mesh_disk(g.m, g.member), 256u << 20);
	pass_ms(3000);
	OK(store_space(store, &space));
	env_mem_set_capacity(mesh_disk(g.m, g.member), space.disk_bytes - space.sure_bytes);
	pass_ms(5000); /* until the others go on without it */
	OK(store_space(store, &space));
	assert_true(!space.sure_bytes && space.avail_bytes >= NODE_CHUNK_COST);
	(void)write_file(&g, A, OBJECT_ROOT, "client", 2000000);
	assert_int_not_equal(status_of(&g, A).member, g.member);
	mesh_free(g.m);
}

static void hang(void *arg, const char *name)
{
	(void)name;
	while (*(const bool *)arg)
		usleep(100000);
}

static void a_client_leaves_a_member_whose_disk_hangs(void **state)
{
	bool hangs = true;
	uint64_t began_ns;
	struct group g;

	(void)state;
	begin(&g);
	(void)make_dir(&g, A, "first");
	env_mem_set_sync_hook(mesh_disk(g.m, g.member), hang, &hangs);
	began_ns = coop_now_ns();
	(void)make_dir(&g, A, "d");
	assert_true(coop_now_ns() - began_ns < 6000 * MS);
	hangs = false;
	mesh_free(g.m);
}

static void an_unmount_fails_over_to_save_its_files(void **state)
{
	struct vfs_handle *h;
	struct group g;

	(void)state;
	begin(&g);
	h = open_file(&g, A, write_file(&g, A, OBJECT_ROOT, "f", 10), VFS_OPEN_WRITE);
	OK(vfs_write(g.fs[A], &g.c, h, 0, "x", 1, false));
	coop_pause(g.member, 20000 * MS);
	client_hurry(mesh_client(g.m, A), 0);
	OK(vfs_flush(g.fs[A], &g.c, h));
	vfs_release(g.fs[A], h);
	mesh_free(g.m);
}

static void a_directory_opens_without_a_member(void **state)
{
	struct replica_ids end;
	struct group g;

	(void)state;
	begin(&g);
	mesh_cut(g.m, A, true);
	pass_ms(5000);
	OK(vfs_dir_end(g.fs[A], OBJECT_ROOT, &end));
	mesh_free(g.m);
}

/* --- sessions --- */

static void a_client_that_returns_has_lost_only_locks_and_unsaved_data(void **state)
{
	struct vfs_handle *locked, *plain, *rival, *unsaved, *reader;
	size_t got;
	char byte;
	struct group g;
	uint64_t file;

	(void)state;
	for (uint32_t member_dies = 0; member_dies < 2; member_dies++) {
		begin(&g);
		file = write_file(&g, A, OBJECT_ROOT, "f", 10000);
		locked = open_file(&g, A, file, VFS_OPEN_WRITE);
		plain = open_file(&g, A, write_file(&g, A, OBJECT_ROOT, "g", 10000), 0);
		rival = open_file(&g, B, file, 0);
		OK(lock(&g, A, locked));
		OK(vfs_write(g.fs[A], &g.c, locked, 0, "x", 1, false));
		file = write_file(&g, A, OBJECT_ROOT, "u", 10000);
		unsaved = open_file(&g, A, file, VFS_OPEN_WRITE);
		OK(vfs_write(g.fs[A], &g.c, unsaved, 0, "x", 1, false));
		reader = open_file(&g, A, write_file(&g, A, OBJECT_ROOT, "r", 10000), 0);
		OK(lock(&g, A, reader));
		coop_pause(A, 3 * SESSION_MS * MS);
		if (member_dies)
			mesh_kill(g.m, g.member, ENV_MEM_LOSE);
		pass_ms(SESSION_MS - 1000);
		assert_int_equal(lock(&g, B, rival), VS_ERR_BUSY);
		pass_ms(SESSION_MS);
		OK(lock(&g, B, rival));
		pass_ms(2 * SESSION_MS);
		assert_int_equal(status_of(&g, A).sessions_lost, 1);
		expect_byte(&g, A, plain, 9000, 'g');
		assert_int_equal(vfs_flush(g.fs[A], &g.c, locked), VS_ERR_LOST);
		expect_byte(&g, B, rival, 0, 'f');
		OK(vfs_read(g.fs[A], reader, 0, &byte, 1, &got)); /* nobody has had its lock */
		assert_int_equal(vfs_flush(g.fs[A], &g.c, unsaved), VS_ERR_LOST);
		vfs_release(g.fs[A], reader);
		reader = open_file(&g, A, file, 0);
		expect_byte(&g, A, reader, 0, 'u');
		vfs_release(g.fs[A], reader);
		vfs_release(g.fs[A], unsaved);
		(void)write_file(&g, A, OBJECT_ROOT, "h", 10);
		vfs_release(g.fs[A], locked);
		vfs_release(g.fs[A], plain);
		vfs_release(g.fs[B], rival);
		mesh_free(g.m);
	}
}

static void a_client_cannot_read_a_value_of_the_shell(void **state)
{
	static uint8_t value[4 * CHECKSUM_BLOCK];
	struct group g;

	(void)state;
	begin(&g);
	/* The first value is found by a search, and the second when it is applied. */
	for (uint64_t n = 0; n < 4; n++) {
		struct keyspace *member = replica_keyspace(mesh_replica(g.m, g.member));
		struct txn_result result;
		struct key k;
		struct txn t;

		key_u64_name(&k, n % 2 ? KEY_XATTR : KEY_KV, OBJECT_ROOT, bytes_text("user.a"));
		txn_init(&t);
		OK(object_txn_value(member, &t, &k, bytes_of(value, sizeof value)));
		OK(keyspace_propose(member, &t, &result));
		txn_fini(&t);
		assert_int_equal(keyspace_chunk_read(replica_keyspace(fs_config(g.fs[A])->replica),
						     result.index, 0, 0, value, sizeof value),
				 n % 2 ? VS_OK : VS_ERR_ACCES);
	}
	mesh_free(g.m);
}

static void a_session_expires_although_its_member_has_a_full_disk(void **state)
{
	struct vfs_handle *h, *rival;
	struct group g;
	uint64_t file;

	(void)state;
	begin(&g);
	file = write_file(&g, A, OBJECT_ROOT, "f", 10);
	h = open_file(&g, A, file, 0);
	rival = open_file(&g, B, file, 0);
	OK(lock(&g, A, h));
	mesh_cut(g.m, A, true);
	env_mem_set_capacity(mesh_disk(g.m, g.member), 1);
	mesh_fill(g.m, mesh_leader(g.m), 5u << 20);
	pass_ms(6 * SESSION_MS);
	OK(lock(&g, B, rival));
	env_mem_set_capacity(mesh_disk(g.m, g.member), 0);
	mesh_cut(g.m, A, false);
	vfs_release(g.fs[A], h);
	vfs_release(g.fs[B], rival);
	mesh_free(g.m);
}

static void the_address_of_a_member_with_a_full_disk_is_enough(void **state)
{
	struct group g;

	(void)state;
	begin_from(&g, (struct mesh_config){.count = 3, .one_address = true}, false);
	mesh_stop(g.m, A);
	env_mem_set_capacity(mesh_disk(g.m, g.member), 1);
	mesh_fill(g.m, mesh_leader(g.m), 5u << 20);
	pass_ms(SESSION_MS);
	OK(mesh_try_start(g.m, A));
	assert_int_not_equal(status_of(&g, A).member, g.member);
	env_mem_set_capacity(mesh_disk(g.m, g.member), 0);
	mesh_free(g.m);
}

/* It answers the leader, but can neither use its locks nor release them. */
static void a_member_that_stays_stalled_loses_its_locks(void **state)
{
	struct vfs_handle *h, *rival;
	struct group g;
	uint64_t file;

	(void)state;
	begin(&g);
	file = write_file(&g, g.member, OBJECT_ROOT, "f", 10);
	h = open_file(&g, g.member, file, 0);
	rival = open_file(&g, B, file, 0);
	OK(lock(&g, g.member, h));
	env_mem_set_capacity(mesh_disk(g.m, g.member), 1);
	mesh_fill(g.m, mesh_leader(g.m), 5u << 20);
	assert_int_equal(lock(&g, B, rival), VS_ERR_BUSY);
	pass_ms(3 * SESSION_MS);
	OK(lock(&g, B, rival));
	env_mem_set_capacity(mesh_disk(g.m, g.member), 0);
	pass_ms(2 * SESSION_MS);
	assert_int_equal(vfs_read(g.fs[g.member], h, 0, &(char){0}, 1, &(size_t){0}), VS_ERR_LOST);
	(void)write_file(&g, g.member, OBJECT_ROOT, "later", 10);
	vfs_release(g.fs[g.member], h);
	vfs_release(g.fs[B], rival);
	mesh_free(g.m);
}

static void sessions_last_while_most_disks_are_full(void **state)
{
	static const uint8_t data[64u << 10];
	struct replica *leader;
	struct txn_result result;
	struct vfs_handle *h;
	struct group g;
	struct txn t;

	(void)state;
	begin(&g);
	h = open_file(&g, g.member, write_file(&g, g.member, OBJECT_ROOT, "f", 10), 0);
	OK(lock(&g, g.member, h));
	env_mem_set_capacity(mesh_disk(g.m, g.member), 1);
	env_mem_set_capacity(mesh_disk(g.m, g.other), 1);
	leader = mesh_replica(g.m, mesh_leader(g.m));
	txn_init(&t);
	t.data = bytes_of(data, sizeof data);
	t.use_reserve = true;
	txn_chunk(&t, 0, sizeof data, 1);
	while (!commit_reserved(replica_store(leader), &t, &result))
		;
	txn_fini(&t);
	assert_false(replica_has_leader(mesh_replica(g.m, g.member)));
	pass_ms(10 * SESSION_MS);
	env_mem_set_capacity(mesh_disk(g.m, g.member), 0);
	env_mem_set_capacity(mesh_disk(g.m, g.other), 0);
	pass_ms(2 * SESSION_MS);
	OK(vfs_fresh(g.fs[A]));
	OK(vfs_fresh(g.fs[B]));
	assert_int_equal(status_of(&g, A).sessions_lost + status_of(&g, B).sessions_lost, 0);
	OK(vfs_read(g.fs[g.member], h, 0, &(char){0}, 1, &(size_t){0}));
	vfs_release(g.fs[g.member], h);
	mesh_free(g.m);
}

static void an_unmount_ends_the_session_at_once(void **state)
{
	struct session s;
	struct group g;
	uint64_t id, ended = 0;

	(void)state;
	begin(&g);
	id = status_of(&g, A).session;
	(void)write_file(&g, A, OBJECT_ROOT, "f", 10);
	mesh_stop(g.m, A);
	pass_ms(100);
	OK(vfs_fresh(g.fs[1]));
	assert_int_equal(session_get(g.fs[1]->keys, id, &s), VS_ERR_NOENT);
	assert_int_equal(session_next_ended(g.fs[1]->keys, &ended), VS_ERR_END);
	mesh_free(g.m);
}

static void a_client_does_not_attach_to_a_restored_cluster(void **state)
{
	struct txn_result result;
	struct group g;
	struct key k;
	struct txn t;

	(void)state;
	begin(&g);
	key_set(&k, bytes_text("S" SESSION_KEYS "-history")); /* as cluster_forget */
	txn_init(&t);
	txn_del(&t, &k);
	OK(replica_propose(g.fs[1]->replica, &t, &result));
	txn_fini(&t);
	mesh_stop(g.m, B);
	mesh_start(g.m, B);
	OK(session_evict(g.fs[1]->keys, status_of(&g, A).session, SESSION_EVICTED));
	assert_int_equal(vfs_fresh(g.fs[A]), VS_ERR_NO_QUORUM);
	mesh_kill(g.m, g.other % 3 + 1, ENV_MEM_LOSE); /* that is not the cause */
	for (uint32_t n = 0; n < 100; n++) {
		assert_non_null(strstr(status_of(&g, A).problem, "restored"));
		pass_ms(100);
	}
	OK(vfs_fresh(g.fs[B]));
	mesh_free(g.m);
}

/* --- who may do what --- */

static void a_read_only_client_locks_and_keeps_files_but_changes_none(void **state)
{
	const struct vfs_setattr chmod = {.set = VFS_SET_MODE, .mode = 0600};
	struct vfs_handle *h;
	struct vfs_attr a;
	struct group g;
	uint64_t file;

	(void)state;
	begin_with(&g, 3, true);
	assert_false(status_of(&g, A).may_write);
	file = write_file(&g, B, OBJECT_ROOT, "f", 10000);
	h = open_file(&g, A, file, 0);
	assert_int_equal(vfs_setattr(g.fs[A], &g.c, file, &chmod, &a), VS_ERR_ROFS);
	assert_int_equal(vfs_unlink(g.fs[A], &g.c, OBJECT_ROOT, bytes_text("f")), VS_ERR_ROFS);
	assert_int_equal(vfs_make(g.fs[A], &g.c, OBJECT_ROOT, bytes_text("d"), S_IFDIR, 0, &a),
			 VS_ERR_ROFS);
	OK(lock(&g, A, h));
	OK(look_up(&g, B, OBJECT_ROOT, "f", &a));
	assert_int_equal(a.mode & 0777, 0644);
	OK(vfs_unlink(g.fs[B], &g.c, OBJECT_ROOT, bytes_text("f")));
	pass_ms(4 * GRACE_MS);
	expect_byte(&g, A, h, 9000, 'f');
	vfs_release(g.fs[A], h);
	pass_ms(3000);
	OK(vfs_fresh(g.fs[1]));
	assert_int_equal(vfs_getattr(g.fs[1], file, &a), VS_ERR_NOENT);
	mesh_free(g.m);
}

static enum vs_err propose(struct group *g, uint32_t id, struct txn *t)
{
	struct txn_result result;
	const enum vs_err err = replica_propose(g->fs[id]->replica, t, &result);

	txn_reset(t);
	return err;
}

/* Such locks would outlast the session, or let two other mounts take the same one. */
static void a_read_only_client_cannot_put_locks_in_disorder(void **state)
{
	struct object_lock want = {.write = true, .owner = 1, .end = 9};
	struct key version, mark, odd;
	struct vfs_handle *h;
	struct txn take, t;
	struct group g;
	uint64_t file;

	(void)state;
	begin_with(&g, 3, true);
	file = write_file(&g, B, OBJECT_ROOT, "f", 10);
	h = open_file(&g, B, file, 0);
	OK(lock(&g, B, h));
	OK(vfs_fresh(g.fs[A]));
	want.session = status_of(&g, A).session;
	key_u64(&version, KEY_LOCK, file);
	key_u64_u64(&mark, KEY_LOCK_HOLDER, want.session, file);
	txn_init(&t);
	txn_init(&take);
	OK(object_txn_lock(g.fs[A]->keys, &take, file, &want, false, &(bool){false}));

	txn_append(&t, &take, &mark);
	assert_int_equal(propose(&g, A, &t), VS_ERR_COND);
	txn_append(&t, &take, &version);
	assert_int_equal(propose(&g, A, &t), VS_ERR_COND);
	txn_del(&t, &version);
	assert_int_equal(propose(&g, A, &t), VS_ERR_COND);
	odd = version; /* a lock of no known class */
	memset(odd.b + 9, 3, 25);
	put_be64(odd.b + 10, want.session);
	odd.len = 34;
	txn_append(&t, &take, NULL);
	txn_put(&t, &odd, bytes_text("thirteen byte"));
	assert_int_equal(propose(&g, A, &t), VS_ERR_ACCES);
	key_u64(&odd, KEY_LOCK, file + 1);
	txn_append(&t, &take, NULL);
	txn_del(&t, &odd);
	assert_int_equal(propose(&g, A, &t), VS_ERR_ACCES);

	OK(propose(&g, A, &take));
	txn_put_self(&t, &version, bytes_text("12345678"), 0);
	txn_del(&t, &mark);
	assert_int_equal(propose(&g, A, &t), VS_ERR_COND);
	OK(object_txn_lock(g.fs[A]->keys, &t, file, &want, true, &(bool){false}));
	OK(propose(&g, A, &t));
	txn_fini(&t);
	txn_fini(&take);
	vfs_release(g.fs[B], h);
	mesh_free(g.m);
}

static void another_client_cannot_keep_a_session_alive(void **state)
{
	struct wire_message *m = wire_message_new(WIRE_ATTACH, 36 + WIRE_POSITION_LEN);
	_Atomic uint64_t queued_bytes = 0;
	struct client_config config;
	char why[CHANNEL_WHY_MAX];
	struct channel *channel;
	struct session session;
	struct wire *wire;
	struct group g;
	uint64_t id;

	(void)state;
	begin(&g);
	id = status_of(&g, A).session;
	config = mesh_client_config(g.m, B, g.member);
	OK(config.dialer.dial(config.dialer.arg, config.seed[0], &channel, why));
	OK(wire_new(channel, &queued_bytes, &wire));
	assert_non_null(m);
	writer_le32(&m->body, WIRE_VERSION);
	writer_le64(&m->body, 0);
	writer_le64(&m->body, id);
	writer_le64(&m->body, 1000);
	writer_le64(&m->body, 0);
	wire_position_encode(&m->body, &(struct wire_position){0});
	wire_queue(wire, m);
	mesh_cut(g.m, A, true);
	for (uint32_t ms = 0; ms < 3 * SESSION_MS; ms += 500) {
		wire_queue(wire, wire_message_new(WIRE_HEARTBEAT, 0));
		wire_flush(wire);
		pass_ms(500);
	}
	assert_int_equal(session_get(g.fs[g.member]->keys, id, &session), VS_ERR_NOENT);
	wire_free(wire);
	mesh_cut(g.m, A, false);
	mesh_free(g.m);
}

static void system_keys_and_other_sessions_are_out_of_reach(void **state)
{
	struct key forbidden[6];
	struct txn_result result;
	struct key_pair pair;
	struct group g;
	struct txn t;

	(void)state;
	begin(&g);
	key_set(&forbidden[0], bytes_text("Scluster"));
	key_set(&forbidden[1], bytes_text("Kkey"));
	key_u64(&forbidden[2], KEY_SESSION, 1);
	key_kind(&forbidden[3], KEY_LEASE); /* a client scans this kind for its delegations */
	key_u64_u64(&forbidden[4], KEY_UNLINKED, status_of(&g, B).session, 5000);
	key_u64(&forbidden[5], KEY_OBJECT, 5000); /* with a value that is no record */
	for (uint32_t n = 0; n < 6; n++) {
		if (n < 3)
			assert_int_equal(keyspace_find(g.fs[A]->keys, &forbidden[n], &pair),
					 VS_ERR_ACCES);
		txn_init(&t);
		txn_put(&t, &forbidden[n], bytes_text("planted"));
		assert_int_equal(replica_propose(g.fs[A]->replica, &t, &result), VS_ERR_ACCES);
		txn_fini(&t);
		OK(vfs_fresh(g.fs[1]));
		assert_true(keyspace_find(g.fs[1]->keys, &forbidden[n], &pair) ||
			    bytes_cmp(pair_value(&pair), bytes_text("planted")) != 0);
	}
	assert_int_equal(service_of(&g, g.member).refused_requests, 9);
	mesh_free(g.m);
}

static void a_truncation_on_a_client_passes_a_silent_owner_over(void **state)
{
	struct vfs_handle *silent, *h;
	struct group g;
	uint64_t file;

	(void)state;
	begin(&g);
	file = write_file(&g, B, OBJECT_ROOT, "a", 1);
	silent = open_file(&g, B, file, VFS_OPEN_WRITE);
	OK(vfs_write(g.fs[B], &g.c, silent, 0, "s", 1, false));
	coop_pause(B, SESSION_MS / 2 * MS);
	h = open_file(&g, A, file, VFS_OPEN_WRITE | VFS_OPEN_TRUNC);
	OK(vfs_write(g.fs[A], &g.c, h, 0, "t", 1, false));
	OK(vfs_flush(g.fs[A], &g.c, h));
	pass_ms(SESSION_MS);
	vfs_release(g.fs[B], silent);
	OK(vfs_fresh(g.fs[A]));
	expect_byte(&g, A, h, 0, 't');
	vfs_release(g.fs[A], h);
	mesh_free(g.m);
}

static bool count_pair(void *count, struct bytes key, struct bytes value)
{
	(void)value;
	*(uint32_t *)count += key.len == 17;
	return true;
}

/* A new worker looks for its own among them. */
static void a_client_lists_the_delegations_of_many_objects(void **state)
{
	enum { COUNT = 300 };
	uint32_t count = 0;
	struct key prefix;
	struct group g;
	struct txn t;

	(void)state;
	begin(&g);
	txn_init(&t);
	for (uint64_t n = 0; n < COUNT; n++) {
		delegation_txn_set(&t, 1000000 + n, g.fs[B]->session, true);
		OK(propose(&g, B, &t));
	}
	OK(vfs_fresh(g.fs[A]));
	key_set(&prefix, bytes_of(&(uint8_t){KEY_LEASE}, 1));
	OK(keyspace_scan(replica_keyspace(g.fs[A]->replica), &prefix, &prefix, count_pair, &count));
	assert_int_equal(count, COUNT);
	txn_fini(&t);
	mesh_free(g.m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_truncation_on_a_client_passes_a_silent_owner_over),
		cmocka_unit_test(a_client_lists_the_delegations_of_many_objects),
		cmocka_unit_test(a_proposal_whose_reply_is_lost_happens_once),
		cmocka_unit_test(a_proposal_that_is_late_does_not_happen_again),
		cmocka_unit_test(locks_and_unsaved_data_outlive_each_member),
		cmocka_unit_test(a_file_removed_during_a_failover_stays_open),
		cmocka_unit_test(a_file_stays_open_while_the_session_lasts),
		cmocka_unit_test(an_exclusive_create_has_one_winner),
		cmocka_unit_test(a_late_member_does_not_bring_back_a_removed_file),
		cmocka_unit_test(a_cluster_of_one_serves_clients_across_its_restart),
		cmocka_unit_test(a_client_leaves_a_member_whose_disk_alone_is_full),
		cmocka_unit_test(a_client_leaves_a_member_that_has_only_its_open_segment),
		cmocka_unit_test(a_client_leaves_a_member_whose_disk_hangs),
		cmocka_unit_test(an_unmount_fails_over_to_save_its_files),
		cmocka_unit_test(a_directory_opens_without_a_member),
		cmocka_unit_test(a_client_that_returns_has_lost_only_locks_and_unsaved_data),
		cmocka_unit_test(a_client_cannot_read_a_value_of_the_shell),
		cmocka_unit_test(a_session_expires_although_its_member_has_a_full_disk),
		cmocka_unit_test(the_address_of_a_member_with_a_full_disk_is_enough),
		cmocka_unit_test(a_member_that_stays_stalled_loses_its_locks),
		cmocka_unit_test(sessions_last_while_most_disks_are_full),
		cmocka_unit_test(an_unmount_ends_the_session_at_once),
		cmocka_unit_test(a_client_does_not_attach_to_a_restored_cluster),
		cmocka_unit_test(a_read_only_client_locks_and_keeps_files_but_changes_none),
		cmocka_unit_test(a_read_only_client_cannot_put_locks_in_disorder),
		cmocka_unit_test(another_client_cannot_keep_a_session_alive),
		cmocka_unit_test(system_keys_and_other_sessions_are_out_of_reach),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
