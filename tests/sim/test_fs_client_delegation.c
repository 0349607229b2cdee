/* test_fs_client_delegation: queued attributes, with holders that stall and die (V37). */
#include "engine/repair/object_check.h"
#include "engine/volume/volume.h"
#include "fs/coherence/rollcall.h"
#include "fs/record/delegation.h"
#include "tests/fixtures/records.h"
#include "tests/sim/tenant.h"

enum { FIRST_MODE = 0644, QUEUED_MODE = 0600, LATER_MODE = 0640, OWNER = 7, MTIME_NS = 12345 };
enum { AWAY_MS = SESSION_MS + 10000, PAUSE_MS = AWAY_MS + 10000 };

static struct tenant t;
static struct group *const g = &t.g;
static uint32_t holder;
static uint64_t dir, file;
static struct vfs_handle *handle;

static int set_up(bool is_member, bool is_confined)
{
	begin(g);
	g->c.of_program = true;
	holder = is_member ? g->member : A;
	t.store = replica_store(mesh_replica(g->m, 1));
	t.keys = g->fs[1]->keys;
	add_volume(&t, "own", &t.own); /* it is so small that no create is deferred */
	dir = t.own.id;
	if (is_confined) {
		mesh_stop(g->m, A);
		mesh_confine_client(g->m, A, volume_tag(t.own.id, t.own.created_ns));
		mesh_start(g->m, A);
	}
	OK(vfs_fresh(g->fs[holder]));
	return 0;
}

static int on_client(void **state)
{
	(void)state;
	return set_up(false, false);
}

static int on_confined_client(void **state)
{
	(void)state;
	return set_up(false, true);
}

static int on_member(void **state)
{
	(void)state;
	return set_up(true, false);
}

static void say(void *arg, const char *text)
{
	(void)arg;
	fail_msg("%s", text);
}

static void check_store(void)
{
	OK(vfs_fresh(g->fs[g->other]));
	OK(object_check(replica_store(mesh_replica(g->m, g->other)),
			&(struct object_check_config){.say = say},
			&(struct object_check_result){0}));
}

static int tear_down(void **state)
{
	(void)state;
	check_store();
	mesh_free(g->m);
	return 0;
}

static enum vs_err set(uint32_t id, struct vfs_setattr s)
{
	OK(cache_fresh(g->fs[id], file, 0, NULL));
	return vfs_setattr(g->fs[id], &g->c, file, &s, &(struct vfs_attr){0});
}

static enum vs_err set_mode(uint32_t id, uint32_t mode)
{
	return set(id, (struct vfs_setattr){.set = VFS_SET_MODE, .mode = mode});
}

/* As tar does.  True: all attributes are queued. */
static bool extract(const char *name)
{
	struct vfs_attr a;
	uint64_t index;

	cover(g, holder, dir);
	OK(vfs_create(g->fs[holder], &g->c, dir, bytes_text(name), FIRST_MODE,
		      VFS_OPEN_WRITE | VFS_OPEN_TRUNC | VFS_OPEN_EXCL, &handle, &a));
	file = a.id;
	OK(vfs_write(g->fs[holder], &g->c, handle, 0, "x", 1, false));
	index = g->c.index;
	OK(set(holder, (struct vfs_setattr){.set = VFS_SET_MTIME, .mtime_ns = MTIME_NS}));
	OK(set(holder, (struct vfs_setattr){.set = VFS_SET_UID, .uid = OWNER}));
	OK(set_mode(holder, QUEUED_MODE));
	return g->c.index == index;
}

static enum vs_err finish(void)
{
	const enum vs_err err = vfs_flush(g->fs[holder], &g->c, handle);

	vfs_release(g->fs[holder], handle);
	return err;
}

/* Leave the file "f" open, with a queue. */
static void queue(void)
{
	assert_false(extract("first"));
	OK(finish());
	assert_true(extract("f"));
}

static struct vfs_attr expect(uint32_t id, const char *name, uint32_t mode, uint32_t uid)
{
	struct vfs_attr a = {0};

	OK(look_up(g, id, dir, name, &a));
	assert_int_equal(a.mode, S_IFREG | mode);
	assert_int_equal(a.uid, uid);
	return a;
}

static void expect_complete(const char *name, uint32_t mode)
{
	const struct vfs_attr a = expect(B, name, mode, OWNER);

	assert_int_equal(a.size, 1);
	assert_int_equal(a.mtime_ns, MTIME_NS);
}

static struct object stored(void)
{
	struct object o = {0};

	OK(vfs_fresh(g->fs[B]));
	OK(object_get(g->fs[B]->keys, file, &(struct object_raw){0}, &o));
	return o;
}

static void the_commit_carries_the_queue(void **state)
{
	uint64_t change;

	(void)state;
	queue();
	(void)expect(holder, "f", QUEUED_MODE, OWNER);
	assert_int_equal(stored().mode, S_IFREG | FIRST_MODE);
	change = stored().change;
	check_store();
	OK(finish());
	assert_int_equal(stored().change, change + 1);
	assert_false(stored().flags & OBJECT_DELEGATED);
	expect_complete("f", QUEUED_MODE);
}

static void another_mount_sees_the_queue_and_its_change_comes_later(void **state)
{
	(void)state;
	queue();
	(void)expect(B, "f", QUEUED_MODE, OWNER);
	OK(finish());
	assert_true(extract("g"));
	OK(set_mode(g->other, LATER_MODE));
	OK(finish());
	expect_complete("g", LATER_MODE);
}

static void other_changes_of_the_holder_keep_the_queue(void **state)
{
	struct fs *fs = g->fs[holder];
	struct vfs_attr a;

	(void)state;
	queue();
	OK(vfs_setxattr(fs, &g->c, file, bytes_text("user.a"), bytes_text("b"), 0));
	OK(finish());
	expect_complete("f", QUEUED_MODE);
	assert_true(extract("g"));
	OK(vfs_rename(fs, &g->c, dir, bytes_text("g"), dir, bytes_text("moved"), 0));
	OK(finish());
	expect_complete("moved", QUEUED_MODE);
	assert_true(extract("h"));
	OK(vfs_unlink(fs, &g->c, dir, bytes_text("h")));
	OK(vfs_getattr(fs, file, &a));
	assert_int_equal(a.mode, S_IFREG | QUEUED_MODE);
	OK(finish());
}

static void a_file_that_stays_open_is_given_back(void **state)
{
	(void)state;
	queue();
	pass_ms(2 * DELEGATION_MS);
	assert_false(stored().flags & OBJECT_DELEGATED);
	assert_int_equal(stored().mode, S_IFREG | QUEUED_MODE);
	OK(finish());
	expect_complete("f", QUEUED_MODE);
}

static void a_snapshot_has_the_queue(void **state)
{
	char culprit[REPLICA_MOUNT_NAME_MAX];

	(void)state;
	queue();
	OK(rollcall_run(g->fs[g->other], QUESTION_SAVE_ALL, dir, culprit));
	assert_int_equal(stored().mode, S_IFREG | QUEUED_MODE);
	OK(finish());
}

static void a_stalled_holder_is_waited_for(void **state)
{
	(void)state;
	queue();
	coop_pause(holder, 4000 * MS);
	(void)expect(B, "first", QUEUED_MODE, OWNER);
	(void)expect(B, "f", QUEUED_MODE, OWNER);
	OK(finish());
	expect_complete("f", QUEUED_MODE);
}

static void the_queue_outlasts_a_power_loss_of_all_members(void **state)
{
	(void)state;
	queue();
	for (uint32_t id = 1; id <= 3; id++)
		mesh_cut(g->m, id, true);
	for (uint32_t id = 1; id <= 3; id++)
		mesh_kill(g->m, id, ENV_MEM_LOSE);
	for (uint32_t id = 1; id <= 3; id++) {
		mesh_cut(g->m, id, false);
		mesh_start(g->m, id);
	}
	(void)expect(B, "f", QUEUED_MODE, OWNER);
	OK(finish());
	expect_complete("f", QUEUED_MODE);
}

static void a_dead_holder_is_waited_for_until_it_is_absent(void **state)
{
	(void)state;
	queue();
	mesh_cut(g->m, holder, true);
	mesh_kill(g->m, holder, ENV_MEM_LOSE);
	assert_int_equal(expect(B, "f", FIRST_MODE, 0).size, 0);
	assert_true(stored().flags & OBJECT_ABANDONED);
	OK(vfs_unlink(g->fs[B], &g->c, dir, bytes_text("f")));
}

static void leave(void)
{
	queue();
	coop_pause(holder, PAUSE_MS * MS);
	pass_ms(AWAY_MS);
	(void)expect(B, "f", FIRST_MODE, 0);
}

static void come_back(void)
{
	pass_ms(PAUSE_MS - AWAY_MS + 5000);
	OK(vfs_fresh(g->fs[holder]));
}

static void absence_alone_loses_nothing(void **state)
{
	(void)state;
	leave();
	come_back();
	(void)expect(B, "f", QUEUED_MODE, OWNER);
	OK(finish());
	expect_complete("f", QUEUED_MODE);
}

static void a_change_during_the_absence_fails_the_commit(void **state)
{
	(void)state;
	leave();
	OK(set_mode(B, LATER_MODE));
	come_back();
	assert_int_equal(finish(), VS_ERR_LOST);
	assert_int_equal(expect(B, "f", LATER_MODE, 0).size, 0);
}

static void the_mark_keeps_its_format(void **state)
{
	struct object o;

	(void)state;
	OK(object_decode(FIXTURE_BYTES(DELEGATED_FILE_1_VALUE), &o));
	assert_true(object_is_delegated(&o));
	assert_int_equal(o.session, 7);
}

#define ON(test, where)                                        \
	{                                                      \
#test "_" #where, test, where, tear_down, NULL \
	}
#define ON_ALL(test) ON(test, on_client), ON(test, on_confined_client), ON(test, on_member)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_mark_keeps_its_format),
		ON_ALL(the_commit_carries_the_queue),
		ON_ALL(another_mount_sees_the_queue_and_its_change_comes_later),
		ON(other_changes_of_the_holder_keep_the_queue, on_confined_client),
		ON(a_file_that_stays_open_is_given_back, on_client),
		ON_ALL(a_snapshot_has_the_queue),
		ON_ALL(a_stalled_holder_is_waited_for),
		ON(the_queue_outlasts_a_power_loss_of_all_members, on_client),
		ON_ALL(a_dead_holder_is_waited_for_until_it_is_absent),
		ON_ALL(absence_alone_loses_nothing),
		ON_ALL(a_change_during_the_absence_fails_the_commit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
