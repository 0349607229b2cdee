/* test_fs_recall: a mount that is asked to commit does so before it says that it has. */
#include "fs/coherence/coherence_int.h"
#include "fs/ops/vfs.h"
#include "tests/sim/client_group.h"

#include <pthread.h>

static void cut_from_leader(struct group *g, bool cut)
{
	const uint32_t leader = 6 - g->member - g->other;

	if (cut) /* as each S3 request does first */
		OK(vfs_fresh(g->fs[g->other]));
	mesh_set_link(g->m, leader, g->member, &(struct mesh_link){.cut = cut});
	mesh_set_link(g->m, g->member, leader, &(struct mesh_link){.cut = cut});
}

static void *reconnect_later(void *g)
{
	pass_ms(1000);
	cut_from_leader(g, false);
	return NULL;
}

static void lose_leader(struct group *g, pthread_t *thread)
{
	cut_from_leader(g, true);
	while (replica_has_leader(g->fs[g->member]->replica))
		pass_ms(100);
	assert_int_equal(pthread_create(thread, NULL, reconnect_later, g), 0);
}

/* g->member writes three bytes to a file of one, and then has no leader for a second. */
static uint64_t write_and_lose_leader(struct group *g, uint32_t flags, pthread_t *thread)
{
	uint64_t file;

	begin(g);
	file = write_file(g, g->member, OBJECT_ROOT, "f", 1);
	OK(vfs_write(g->fs[g->member], &g->c, open_file(g, g->member, file, flags), 0, "new", 3,
		     false));
	lose_leader(g, thread);
	return file;
}

static void end_with_the_write_visible(struct group *g, uint64_t file, pthread_t thread)
{
	struct vfs_attr a;

	OK(vfs_fresh(g->fs[g->other]));
	OK(vfs_getattr(g->fs[g->other], file, &a));
	assert_int_equal(pthread_join(thread, NULL), 0);
	mesh_free(g->m);
	assert_int_equal(a.size, 3);
}

static void collect(bool at_writer)
{
	pthread_t thread;
	struct group g;
	const uint64_t file = write_and_lose_leader(&g, VFS_OPEN_WRITE, &thread);

	OK(files_collect_writes(g.fs[at_writer ? g.member : g.other], file));
	end_with_the_write_visible(&g, file, thread);
}

static void a_get_waits_for_a_writer_without_a_leader(void **state)
{
	(void)state;
	collect(false);
}

static void a_get_waits_for_its_own_mount_without_a_leader(void **state)
{
	(void)state;
	collect(true);
}

static void a_writer_that_stays_without_a_leader_fails_the_get(void **state)
{
	struct group g;
	uint64_t file;
	enum vs_err err;

	(void)state;
	begin(&g);
	file = write_file(&g, g.member, OBJECT_ROOT, "f", 1);
	OK(vfs_write(g.fs[g.member], &g.c, open_file(&g, g.member, file, VFS_OPEN_WRITE), 0, "new",
		     3, false));
	cut_from_leader(&g, true);
	assert_true(files_prepare_removal(g.fs[g.other], file));
	err = files_collect_writes(g.fs[g.other], file);
	cut_from_leader(&g, false);
	mesh_free(g.m);
	assert_int_equal(err, VS_ERR_TIMEOUT);
}

/* The writer has not noticed the cut yet, and it lasts longer than a commit would wait. */
static void a_get_costs_a_writer_without_a_majority_nothing(void **state)
{
	struct vfs_handle *h;
	struct group g;
	uint64_t file;
	enum vs_err err;

	(void)state;
	begin_from(&g, (struct mesh_config){.count = 3, .absent_ms = 600000}, false);
	file = write_file(&g, g.member, OBJECT_ROOT, "f", 1);
	h = open_file(&g, g.member, file, VFS_OPEN_WRITE);
	OK(vfs_write(g.fs[g.member], &g.c, h, 0, "new", 3, false));
	cut_from_leader(&g, true);
	assert_int_equal(files_collect_writes(g.fs[g.other], file), VS_ERR_TIMEOUT);
	pass_ms(30000);
	cut_from_leader(&g, false);
	pass_ms(3000);
	err = vfs_flush(g.fs[g.member], &g.c, h);
	mesh_free(g.m);
	OK(err);
}

static void a_writer_that_has_recovered_is_waited_for_again(void **state)
{
	struct vfs_handle *h;
	pthread_t thread;
	struct group g;
	uint64_t file;

	(void)state;
	begin(&g);
	file = write_file(&g, g.member, OBJECT_ROOT, "f", 1);
	h = open_file(&g, g.member, file, VFS_OPEN_WRITE);
	OK(vfs_write(g.fs[g.member], &g.c, h, 0, "n", 1, false));
	cut_from_leader(&g, true);
	assert_int_equal(files_collect_writes(g.fs[g.other], file), VS_ERR_TIMEOUT);
	cut_from_leader(&g, false);
	pass_ms(3000);
	OK(vfs_write(g.fs[g.member], &g.c, h, 0, "new", 3, false));
	lose_leader(&g, &thread);
	OK(files_collect_writes(g.fs[g.other], file));
	end_with_the_write_visible(&g, file, thread);
}

static void a_get_reaches_a_writer_around_a_broken_link(void **state)
{
	struct vfs_attr a[2];
	struct group g;

	(void)state;
	begin(&g);
	mesh_set_link(g.m, g.other, g.member, &(struct mesh_link){.cut = true});
	mesh_set_link(g.m, g.member, g.other, &(struct mesh_link){.cut = true});
	for (uint32_t n = 0; n < 2; n++) {
		const uint32_t writer = n ? A : g.member;
		const uint64_t file = write_file(&g, writer, OBJECT_ROOT, n ? "a" : "m", 1);

		OK(vfs_write(g.fs[writer], &g.c, open_file(&g, writer, file, VFS_OPEN_WRITE), 0,
			     "new", 3, false));
		OK(vfs_fresh(g.fs[g.other]));
		OK(files_collect_writes(g.fs[g.other], file));
		OK(vfs_fresh(g.fs[g.other]));
		OK(vfs_getattr(g.fs[g.other], file, &a[n]));
	}
	mesh_free(g.m);
	assert_int_equal(a[0].size, 3);
	assert_int_equal(a[1].size, 3);
}

static void *admit_client_later(void *arg)
{
	const struct group *g = arg;

	pass_ms(3000);
	mesh_cut(g->m, A, false);
	mesh_cut(g->m, g->member, true);
	return NULL;
}

static void a_get_waits_for_a_client_that_moves(void **state)
{
	pthread_t thread;
	struct vfs_attr a;
	struct group g;
	uint64_t file;

	(void)state;
	begin(&g);
	file = write_file(&g, A, OBJECT_ROOT, "f", 1);
	OK(vfs_write(g.fs[A], &g.c, open_file(&g, A, file, VFS_OPEN_WRITE), 0, "new", 3, false));
	OK(vfs_fresh(g.fs[g.other]));
	mesh_cut(g.m, A, true);
	assert_int_equal(pthread_create(&thread, NULL, admit_client_later, &g), 0);
	mesh_cut(g.m, g.member, true);
	OK(files_collect_writes(g.fs[g.other], file));
	OK(vfs_getattr(g.fs[g.other], file, &a));
	assert_int_equal(pthread_join(thread, NULL), 0);
	/* One that does not come back fails requests only until its session ends (P6). */
	mesh_cut(g.m, A, true);
	pass_ms(2 * SESSION_MS);
	OK(files_collect_writes(g.fs[g.other], file));
	mesh_free(g.m);
	assert_int_equal(a.size, 3);
}

static void *interrupt_writer(void *arg)
{
	const struct group *g = arg;

	pass_ms(300);
	mesh_cut(g->m, g->member, true);
	g->fs[g->member]->coherence->recall_count = 0;
	pass_ms(800);
	mesh_cut(g->m, g->member, true); /* after reconnect_later */
	pass_ms(2000);
	mesh_cut(g->m, g->member, false);
	return NULL;
}

/* A new worker is silent for a while, and has the writes but not the request. */
static void a_get_outlasts_a_restart_of_the_writer(void **state)
{
	pthread_t thread, interrupter;
	struct group g;
	const uint64_t file = write_and_lose_leader(&g, VFS_OPEN_WRITE, &thread);
	enum vs_err err;

	(void)state;
	assert_int_equal(pthread_create(&interrupter, NULL, interrupt_writer, &g), 0);
	err = files_collect_writes(g.fs[g.other], file);
	assert_int_equal(pthread_join(interrupter, NULL), 0);
	end_with_the_write_visible(&g, file, thread);
	OK(err);
}

static enum vs_err check_listed(struct group *g, const struct vfs_attr *listed)
{
	return files_collect_since(g->fs[g->other], listed->id, listed->change);
}

static void a_listing_notices_a_commit_before_its_callback(void **state)
{
	struct vfs_handle *h;
	struct vfs_attr listed = {0};
	struct group g;

	(void)state;
	begin(&g);
	(void)write_file(&g, A, OBJECT_ROOT, "f", 1);
	OK(look_up(&g, g.other, OBJECT_ROOT, "f", &listed));
	OK(check_listed(&g, &listed));
	h = open_file(&g, A, listed.id, VFS_OPEN_WRITE);
	OK(vfs_write(g.fs[A], &g.c, h, 0, "new", 3, false));
	OK(vfs_flush(g.fs[A], &g.c, h));
	OK(vfs_fresh(g.fs[g.other]));
	assert_int_equal(check_listed(&g, &listed), VS_ERR_CHANGED);
	mesh_free(g.m);
}

/* As by logrotate's copytruncate, which would lose the lines that it does not see. */
static void an_open_waits_for_an_owner_without_a_leader(void **state)
{
	pthread_t thread;
	struct group g;
	const uint64_t file = write_and_lose_leader(&g, VFS_OPEN_WRITE | VFS_OPEN_TRUNC, &thread);

	(void)state;
	(void)open_file(&g, g.other, file, VFS_OPEN_WRITE | VFS_OPEN_MAP);
	end_with_the_write_visible(&g, file, thread);
}

/* As for SEEK_END, after which the program would write over the owner's bytes. */
static void a_mount_without_a_leader_still_recalls_the_owner(void **state)
{
	pthread_t thread;
	struct vfs_handle *h;
	struct vfs_attr a;
	struct group g;
	uint64_t file;

	(void)state;
	begin(&g);
	file = write_file(&g, g.member, OBJECT_ROOT, "f", 1);
	h = open_file(&g, g.member, file, VFS_OPEN_WRITE);
	OK(vfs_write(g.fs[g.other], &g.c, open_file(&g, g.other, file, VFS_OPEN_WRITE), 0, "new", 3,
		     false));
	OK(vfs_fresh(g.fs[g.member]));
	lose_leader(&g, &thread);
	OK(vfs_catch_up(g.fs[g.member], h, true));
	OK(vfs_getattr(g.fs[g.member], file, &a));
	assert_int_equal(pthread_join(thread, NULL), 0);
	mesh_free(g.m);
	assert_int_equal(a.size, 3);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_get_waits_for_a_writer_without_a_leader),
		cmocka_unit_test(a_get_waits_for_its_own_mount_without_a_leader),
		cmocka_unit_test(a_writer_that_stays_without_a_leader_fails_the_get),
		cmocka_unit_test(a_writer_that_has_recovered_is_waited_for_again),
		cmocka_unit_test(a_get_costs_a_writer_without_a_majority_nothing),
		cmocka_unit_test(a_get_reaches_a_writer_around_a_broken_link),
		cmocka_unit_test(a_get_waits_for_a_client_that_moves),
		cmocka_unit_test(an_open_waits_for_an_owner_without_a_leader),
		cmocka_unit_test(a_mount_without_a_leader_still_recalls_the_owner),
		cmocka_unit_test(a_get_outlasts_a_restart_of_the_writer),
		cmocka_unit_test(a_listing_notices_a_commit_before_its_callback),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
