/*
 * test_fs_client_delegation: queued changes, with holders that stall and die (V37, V38).
 *
 * Most tests run on a client, a confined client and a member, with and without durability=fsync.
 *
 * test-suite: long, ci
 */
#include "engine/snapshot/snapshots.h"
#include "fs/api/files.h"
#include "fs/coherence/broadcast.h"
#include "fs/snapshot/restore.h"
#include "tests/sim/holder.h"

/* --- sharing --- */

/* The other mount has the file's id already. */
static void see_by_xattr(uint32_t id)
{
	size_t len;
	char value;

	OK(delegation_flush(g->fs[holder]));
	g->c.index = 0;
	OK(vfs_setxattr(g->fs[holder], &g->c, file, bytes_text("user.a"), bytes_text("c"), 0));
	assert_int_equal(g->c.index, 0);
	OK(cache_fresh(g->fs[id], file, 0, NULL));
	OK(vfs_getxattr(g->fs[id], file, bytes_text("user.a"), &value, 1, &len));
	assert_int_equal(value, 'c');
}

/* As the S3 gateway calls. */
static void see_by_creating(uint32_t id)
{
	struct vfs_handle *h;

	OK(vfs_fresh(g->fs[id]));
	assert_int_equal(vfs_create(g->fs[id], &(struct vfs_call){0}, dir, bytes_text("f"), 0644,
				    VFS_OPEN_WRITE | VFS_OPEN_EXCL, &h, &(struct vfs_attr){0}),
			 VS_ERR_EXIST);
}

/* The S3 endpoint's calls. */
static void see_by_finding(uint32_t id)
{
	struct files_attr a;

	OK(files_catch_up(g->fs[id]));
	OK(files_find(g->fs[id], dir, bytes_text("done"), &a));
	assert_int_equal(a.size, FILE_LEN);
}

static void see_by_next_name(uint32_t id)
{
	struct vfs_name name;

	OK(files_catch_up(g->fs[id]));
	OK(files_next_name(g->fs[id], dir, bytes_text("e"), &name));
	assert_int_equal(name.id, file);
}

static void see_by_stat(uint32_t id)
{
	struct files_attr a;

	OK(files_catch_up(g->fs[id]));
	OK(files_stat(g->fs[id], dir, &a));
	assert_int_equal(a.size, 3);
}

static void other_mounts_see_the_queue_at_once(void **state)
{
	static void (*const ways[])(
		uint32_t id) = {see_by_lookup,  see_by_listing,   see_by_getattr,
				see_by_reading, see_by_xattr,     see_by_creating,
				see_by_finding, see_by_next_name, see_by_stat};

	(void)state;
	for (uint32_t n = 0; n < 2 * sizeof ways / sizeof *ways; n++) {
		const uint32_t id = n % 2 ? B : g->other;

		new_dir();
		cover(g, id, dir);
		fill();
		ways[n / 2](id);
		OK(finish());
		expect_complete(QUEUED_MODE);
	}
}

static void the_holder_sees_its_queue_without_storing_it(void **state)
{
	(void)state;
	queue();
	see_by_lookup(holder);
	see_by_listing(holder);
	see_by_getattr(holder);
	assert_int_equal(object_get(stored_keys(), file, &(struct object_raw){0},
				    &(struct object){0}),
			 VS_ERR_NOENT);
	see_by_reading(holder);
	OK(finish());
}

static void a_change_of_another_mount_follows_the_queue(void **state)
{
	(void)state;
	queue();
	assert_true(exists(B, "f"));
	OK(set_mode(B, LATER_MODE));
	OK(finish());
	expect_complete(LATER_MODE);
}

/* The leader's duties propose like this. */
static void a_transaction_without_a_read_follows_the_queue(void **state)
{
	const struct object_entry stranger = {.object = 1, .cookie = 1};
	struct txn txn;

	(void)state;
	queue();
	txn_init(&txn);
	object_txn_link(&txn, dir, bytes_text("f"), &stranger, 0);
	assert_int_equal(keyspace_propose(stored_keys(), &txn, &(struct txn_result){0}),
			 VS_ERR_COND);
	txn_fini(&txn);
	OK(finish());
	expect_complete(QUEUED_MODE);
}

static void other_changes_of_the_holder_follow_the_queue(void **state)
{
	struct fs *fs = g->fs[holder];
	struct vfs_attr a = {0};

	(void)state;
	queue();
	OK(vfs_rename(fs, &(struct vfs_call){0}, dir, bytes_text("f"), t.own.id, bytes_text("f"),
		      0));
	OK(finish());
	OK(look_up(g, B, t.own.id, "f", &a));
	assert_int_equal(a.mode, S_IFREG | QUEUED_MODE);
	assert_false(exists(B, "f"));
	queue();
	OK(vfs_unlink(fs, &g->c, dir, bytes_text("f")));
	OK(vfs_getattr(fs, file, &a));
	assert_int_equal(a.mode, S_IFREG | QUEUED_MODE);
	OK(finish());
	assert_false(exists(B, "f"));
}

static void unused_delegations_go_back(void **state)
{
	(void)state;
	queue();
	assert_int_not_equal(keys_of(g->fs[holder]->session).delegations, 0);
	pass_ms(2 * DELEGATION_IDLE_MS);
	assert_int_equal(keys_of(g->fs[holder]->session).delegations, 0);
	coop_pause(holder, 1000 * MS);
	see_by_lookup(B);
	OK(finish());
}

static uint64_t take_snapshot(void)
{
	char culprit[REPLICA_MOUNT_NAME_MAX];
	struct snapshot_record record;

	OK(broadcast_run(g->fs[g->other], CALLBACK_SAVE_ALL, 0, culprit));
	OK(snapshot_create(replica_store(mesh_replica(g->m, g->other)), 0, bytes_text("s"),
			   SNAPSHOT_MANUAL, true, &record));
	return record.id;
}

static void a_snapshot_has_the_queue(void **state)
{
	struct replica *r = mesh_replica(g->m, g->other);
	struct keyspace *view;
	struct object o;

	(void)state;
	queue();
	OK(replica_snapshot_open(r, take_snapshot(), &view));
	OK(object_lookup(view, dir, bytes_text("done"), &(struct object_entry){0}));
	OK(object_get(view, file, &(struct object_raw){0}, &o));
	assert_int_equal(o.mode, S_IFREG | QUEUED_MODE);
	replica_snapshot_close(r, view);
	OK(finish());
}

static void a_snapshot_waits_for_a_stalled_holder(void **state)
{
	struct replica *r = mesh_replica(g->m, g->other);
	struct keyspace *view;

	(void)state;
	new_dir();
	burst(g, holder, dir);
	OK(delegation_flush(g->fs[holder]));
	OK(make_in_dir(holder, "last"));
	coop_pause(holder, 4000 * MS);
	OK(replica_snapshot_open(r, take_snapshot(), &view));
	OK(object_lookup(view, dir, bytes_text("last"), &(struct object_entry){0}));
	replica_snapshot_close(r, view);
}

static void a_restore_replaces_the_queue_too(void **state)
{
	struct restore_result result;
	struct vfs_attr a = {0};
	uint64_t snapshot;

	(void)state;
	new_dir();
	snapshot = take_snapshot();
	fill();
	OK(finish());
	OK(vfs_fresh(g->fs[g->other]));
	OK(vfs_restore(g->fs[g->other], snapshot, bytes_text("own/d0"), NULL, &result));
	assert_true(result.replaced);
	OK(cache_fresh(g->fs[B], file, 0, NULL));
	OK(vfs_getattr(g->fs[B], file, &a)); /* in .recovered */
	assert_int_equal(a.nlink, 1);
	assert_int_equal(a.size, 1);
	OK(look_up(g, holder, t.own.id, "d0", &a));
	assert_int_equal(a.size, 0);
	dir = a.id;
	assert_false(exists(holder, "done"));
}

/* --- failures --- */

static void a_stalled_holder_is_waited_for(void **state)
{
	(void)state;
	queue();
	coop_pause(holder, 4000 * MS);
	see_by_lookup(B);
	OK(finish());
	expect_complete(QUEUED_MODE);
}

static void lose_power(struct mesh *m, uint32_t id)
{
	mesh_kill(m, id, ENV_MEM_LOSE);
}

static void the_queue_outlasts_a_power_loss_of_all_members(void **state)
{
	(void)state;
	queue();
	restart_members(g, lose_power);
	see_by_lookup(B);
	OK(finish());
	expect_complete(QUEUED_MODE);
}

/* Its member or the leader dies before it has got the batch, or before its answer arrives. */
static void a_batch_in_flight_takes_effect_once(void **state)
{
	(void)state;
	for (uint32_t n = 0; n < 4; n++) {
		const uint32_t leader = mesh_leader(g->m);
		const uint32_t member = holder == A ? status_of(g, A).member : holder;
		const uint32_t near = n < 2 && holder == A ? A : member;
		const uint32_t far = near == A ? member : leader;
		const uint32_t from = n % 2 ? near : far, to = n % 2 ? far : near;

		if (far == holder)
			continue;
		queue();
		mesh_set_link(g->m, from, to, &(struct mesh_link){.cut = true});
		pass_ms(100);
		kill_mount(far);
		mesh_set_link(g->m, from, to, &(struct mesh_link){0});
		OK(finish());
		expect_complete(QUEUED_MODE);
		restart_mount(far);
	}
}

/* Each step replaces "target" with the next letter, and then makes a directory of that name. */
static void a_dead_holder_leaves_a_prefix(void **state)
{
	const struct mesh_link slow = {.delay_ms = 3};
	char name[] = "a", last;

	(void)state;
	new_dir();
	burst(g, holder, dir);
	for (uint32_t id = 1; id <= 3; id++)
		mesh_set_link(g->m, holder, id, &slow);
	for (; *name <= 'z'; ++*name) {
		(void)write_file(g, holder, dir, name, FILE_LEN);
		OK(vfs_rename(g->fs[holder], &g->c, dir, bytes_text(name), dir,
			      bytes_text("target"), 0));
		OK(make_in_dir(holder, name));
		if (*name == 'c')
			OK(fs_sync(g->fs[holder]));
		usleep(*name < 'x' ? 2000 : 0);
	}
	create("pending", VFS_OPEN_EXCL);
	kill_mount(holder);
	assert_false(exists(B, "pending"));
	last = letter_of(B, "target", FILE_LEN);
	assert_in_range(last, queues_all ? 'c' : 'z', queues_all ? 'y' : 'z');
	for (*name = 'a'; *name <= 'z'; ++*name)
		if (*name < last || *name > last + 1 || !queues_all)
			assert_int_equal(exists(B, name), *name <= last);
	OK(make_in_dir(B, "later"));
}

/* --- the end of a session --- */

static uint64_t store_a_batch(void)
{
	const uint64_t session = g->fs[holder]->session;

	queue();
	OK(finish());
	OK(delegation_flush(g->fs[holder]));
	assert_int_equal(keys_of(session).numbers, 1);
	assert_int_not_equal(keys_of(session).delegations, 0);
	return session;
}

static void expect_no_keys(uint64_t session)
{
	pass_ms(5000); /* less than an absence takes */
	assert_int_equal(keys_of(session).delegations, 0);
	pass_ms(3 * GRACE_MS);
	assert_int_equal(keys_of(session).numbers, 0);
}

static void an_unmount_stores_the_queue_and_leaves_no_keys(void **state)
{
	const uint64_t session = store_a_batch();

	(void)state;
	OK(make_in_dir(holder, "last"));
	mesh_stop(g->m, holder);
	assert_int_equal(keys_of(session).delegations, 0);
	assert_true(exists(B, "last"));
	mesh_start(g->m, holder);
	expect_no_keys(session);
}

/* The number that the earlier session has left says nothing about this batch. */
static void the_first_batch_of_a_new_session_outlasts_an_outage(void **state)
{
	const uint64_t session = store_a_batch();

	(void)state;
	pass_ms(2 * DELEGATION_IDLE_MS);
	OK(session_evict(stored_keys(), session, SESSION_EVICTED));
	expect_no_keys(session);
	pass_ms(3000);
	queue();
	mesh_cut(g->m, holder, true);
	assert_int_equal(delegation_flush(g->fs[holder]), VS_ERR_NO_QUORUM);
	mesh_cut(g->m, holder, false);
	pass_ms(3000);
	OK(delegation_flush(g->fs[holder]));
	OK(finish());
	expect_complete(QUEUED_MODE);
}

static void a_restart_or_an_eviction_leaves_no_keys(void **state)
{
	const uint64_t session = store_a_batch();

	(void)state;
	kill_mount(holder);
	if (holder == A)
		OK(session_evict(stored_keys(), session, SESSION_EVICTED));
	else
		restart_mount(holder);
	expect_no_keys(session);
	expect_complete(QUEUED_MODE);
}

/* Suspending the first session takes a name out of the directory that the second one holds. */
static void die_together(uint32_t creator, uint32_t second)
{
	const uint64_t session = g->fs[second]->session;

	holder = creator;
	new_dir();
	create("pending", 0);
	pass_ms(DELEGATION_SHARED_MS + 1000);
	burst(g, second, dir);
	mesh_cut(g->m, second, true);
	kill_mount(creator);
	kill_mount(second);
	pass_ms(AWAY_MS);
	assert_int_equal(keys_of(session).delegations, 0);
	assert_false(exists(g->other, "pending"));
	restart_mount(creator);
	restart_mount(second);
}

static void a_dead_holder_does_not_block_the_duties_of_the_leader(void **state)
{
	(void)state;
	die_together(A, B);
	die_together(B, A);
	die_together(g->member, B);
	die_together(B, g->member);
}

/* --- limits --- */

static void write_until_refused(enum vs_err refusal)
{
	static const uint8_t data[256 << 10];
	uint32_t count = 0, queued = 0;
	enum vs_err err = VS_OK;
	char name[16];

	new_dir();
	while (!err) {
		struct vfs_attr a = {0};
		enum vs_err closed;

		assert_true(count < 1000);
		snprintf(name, sizeof name, "%u", count);
		g->c.index = 0;
		err = vfs_create(g->fs[holder], &g->c, dir, bytes_text(name), 0644, VFS_OPEN_WRITE,
				 &handle, &a);
		if (err)
			break;
		queued += !g->c.index;
		err = vfs_write(g->fs[holder], &g->c, handle, 0, data, sizeof data, false);
		closed = finish();
		err = err ? err : closed;
		count += !err;
	}
	assert_int_equal(err, refusal);
	assert_int_not_equal(queued, 0);
	OK(delegation_flush(g->fs[holder]));
	while (count--) {
		struct vfs_attr a = {0};

		snprintf(name, sizeof name, "%u", count);
		OK(look_up(g, B, dir, name, &a));
		assert_int_equal(a.size, sizeof data);
	}
}

static void a_quota_refuses_a_call_and_no_batch(void **state)
{
	(void)state;
	t.own.limit = (struct volume_usage){.bytes = 8u << 20, .files = 1u << 20};
	OK(volume_resize(stored_keys(), &t.own));
	write_until_refused(VS_ERR_DQUOT);
}

static void a_queue_is_stored_although_a_neighbour_has_taken_its_room(void **state)
{
	struct keyspace *keys = replica_keyspace(mesh_replica(g->m, g->other));
	struct object hog = {.mode = S_IFREG, .nlink = 1};
	struct volume_usage used;
	struct key k;
	struct txn txn;
	uint64_t id;

	(void)state;
	OK(keyspace_new_volume_ids(keys, t.own.id, 1, &id));
	queue();
	OK(volume_get_usage(stored_keys(), t.own.id, &used));
	hog.alloc_bytes = t.own.limit.bytes - used.bytes;
	txn_init(&txn);
	object_txn_put(&txn, id, &hog, NULL);
	OK(keyspace_propose(keys, &txn, &(struct txn_result){0}));

	OK(delegation_flush(g->fs[holder]));
	OK(volume_get_usage(stored_keys(), t.own.id, &used));
	assert_in_range(used.bytes, t.own.limit.bytes + 1,
			t.own.limit.bytes + UINT64_C(2) * FILE_LEN + 3 * OBJECT_BLOCK);
	OK(finish());
	expect_complete(QUEUED_MODE);
	pass_ms(1000);
	assert_int_equal(make_in_dir(holder, "more"), VS_ERR_DQUOT);

	txn_reset(&txn);
	key_u64(&k, KEY_OBJECT, id);
	txn_del(&txn, &k);
	OK(keyspace_propose(keys, &txn, &(struct txn_result){0}));
	txn_fini(&txn);
	OK(make_in_dir(holder, "more"));
}

static void a_full_disk_refuses_a_call_and_no_batch(void **state)
{
	(void)state;
	for (uint32_t id = 1; id <= 3; id++)
		env_mem_set_capacity(mesh_disk(g->m, id), 48u << 20);
	pass_ms(3000);
	write_until_refused(VS_ERR_NOSPC);
}

static void resize_disks(uint64_t bytes)
{
	for (uint32_t id = 1; id <= 3; id++)
		env_mem_set_capacity(mesh_disk(g->m, id), bytes);
	pass_ms(5000);
}

/* Another program fills the disks.  The data of a confined client may not use the reserve. */
static void a_queue_waits_for_space(void **state)
{
	(void)state;
	queue();
	mesh_cut(g->m, holder, true);
	resize_disks(1);
	mesh_cut(g->m, holder, false);
	pass_ms(3000);
	assert_int_equal(delegation_flush(g->fs[holder]), VS_ERR_NOSPC);
	resize_disks(0);
	OK(delegation_flush(g->fs[holder]));
	OK(finish());
	expect_complete(QUEUED_MODE);
}

static void *fill_disks_and_reconnect(void *unused)
{
	resize_disks(1);
	mesh_cut(g->m, holder, false);
	return unused;
}

static void a_close_that_waits_for_space_says_so(void **state)
{
	char data[FILE_LEN];
	pthread_t thread;

	(void)state;
	memset(data, 'x', sizeof data);
	queue();
	OK(vfs_write(g->fs[holder], &g->c, handle, 0, data, sizeof data, false));
	mesh_cut(g->m, holder, true);
	assert_int_equal(pthread_create(&thread, NULL, fill_disks_and_reconnect, NULL), 0);
	assert_int_equal(vfs_flush(g->fs[holder], &g->c, handle), VS_ERR_NOSPC);
	assert_int_equal(pthread_join(thread, NULL), 0);
	resize_disks(0);
	assert_int_equal(finish(), VS_ERR_NOSPC);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		ON_ALL(other_mounts_see_the_queue_at_once),
		ON_ALL(the_holder_sees_its_queue_without_storing_it),
		ON_ALL(a_change_of_another_mount_follows_the_queue),
		ON_ALL(a_transaction_without_a_read_follows_the_queue),
		ON_ALL(other_changes_of_the_holder_follow_the_queue),
		ON_ALL(unused_delegations_go_back),
		ON_ALL(a_snapshot_has_the_queue),
		ON(a_snapshot_waits_for_a_stalled_holder, CLIENT | FSYNC),
		ON_ALL(a_restore_replaces_the_queue_too),
		ON_ALL(a_stalled_holder_is_waited_for),
		BOTH_WAYS(the_queue_outlasts_a_power_loss_of_all_members, CLIENT),
		ON_ALL(a_batch_in_flight_takes_effect_once),
		ON_ALL(a_dead_holder_leaves_a_prefix),
		BOTH_WAYS(an_unmount_stores_the_queue_and_leaves_no_keys, CLIENT),
		BOTH_WAYS(an_unmount_stores_the_queue_and_leaves_no_keys, CONFINED),
		ON_ALL(a_restart_or_an_eviction_leaves_no_keys),
		BOTH_WAYS(the_first_batch_of_a_new_session_outlasts_an_outage, CLIENT),
		ON(a_dead_holder_does_not_block_the_duties_of_the_leader, CLIENT),
		BOTH_WAYS(a_quota_refuses_a_call_and_no_batch, CONFINED),
		BOTH_WAYS(a_queue_is_stored_although_a_neighbour_has_taken_its_room, CONFINED),
		BOTH_WAYS(a_full_disk_refuses_a_call_and_no_batch, CLIENT),
		ON(a_full_disk_refuses_a_call_and_no_batch, MEMBER | FSYNC),
		ON(a_queue_waits_for_space, CONFINED | FSYNC),
		ON(a_close_that_waits_for_space_says_so, CONFINED),
	};

	cmocka_set_test_filter(getenv("VS_CASE"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
