/* test_fs_client_grants: which of a kernel's own changes recall its caches, and when (P4). */
#include "tests/sim/client_group.h"

enum { CALLER = 100, OTHER_CALLER, NAMES = 20 };

static struct group group, *const g = &group;
static struct fs *fs;
static uint32_t mount, names;
static uint64_t dir;

/* The kernel's cache of one object.  Each request for its attributes is counted. */
static struct {
	uint64_t id, until_ms;
	uint32_t requests;
} cached;

static bool drop_attributes(void *arg, uint64_t id)
{
	(void)arg;
	if (id == cached.id)
		cached.until_ms = 0;
	return true;
}

static bool is_cached(void)
{
	return fs_now_ms(fs) < cached.until_ms;
}

static void get_attributes(uint32_t caller)
{
	struct vfs_attr a = {0};

	cache_note_request(fs, dir, caller);
	OK(cache_fresh(fs, dir, caller, NULL));
	OK(cache_getattr(fs, dir, caller, &a));
	cached.id = dir;
	cached.until_ms = a.grant.attr_ms;
	cached.requests++;
}

static int set_up(void **state)
{
	begin(g);
	mount = *(const bool *)*state ? g->member : A;
	mesh_stop(g->m, mount);
	g->durability = FS_DURABILITY_FSYNC;
	mesh_start(g->m, mount);
	fs = g->fs[mount];
	OK(vfs_fresh(fs));
	pass_ms(2000);
	cache_set_kernel(fs, &(struct grant_kernel){drop_attributes, NULL});
	dir = make_dir(g, mount, "dir");
	cover(g, mount, dir);
	g->c.thread = CALLER;
	cached.id = cached.requests = names = 0;
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	cache_set_kernel(fs, NULL);
	mesh_free(g->m);
	return 0;
}

/* A MKDIR up to its reply. */
static struct vfs_attr serve_mkdir(bool succeeds)
{
	struct vfs_attr a = {0};
	char name[16];

	snprintf(name, sizeof name, "n%u", names++);
	cache_note_request(fs, dir, g->c.thread);
	cache_begin_change(fs, dir, g->c.view, g->c.thread);
	OK(vfs_make(fs, &g->c, dir, bytes_text(name), S_IFDIR | 0755, 0, &a));
	cache_grant_created(fs, &g->c, dir, bytes_text(name), &a);
	cache_end_changes(fs, succeeds);
	return a;
}

static void delegate_and_cache(uint32_t caller)
{
	burst(g, mount, dir);
	OK(delegation_flush(fs));
	cover(g, mount, dir);
	get_attributes(caller);
	assert_true(is_cached());
}

/* The reply may still be on its way, so the kernel has the old link count. */
static void defer_recall(void)
{
	delegate_and_cache(CALLER);
	(void)serve_mkdir(true);
	assert_true(is_cached());
}

/* --- the directory --- */

static void a_burst_of_names_asks_once_for_their_directory(void **state)
{
	(void)state;
	delegate_and_cache(CALLER);
	for (uint32_t n = 0; n < NAMES; n++) {
		if (!is_cached())
			get_attributes(CALLER);
		(void)serve_mkdir(true);
	}
	assert_int_equal(cached.requests, 1);
}

static void without_a_delegation_it_is_recalled(void **state)
{
	(void)state;
	get_attributes(CALLER);
	assert_true(is_cached());
	(void)serve_mkdir(true);
	assert_false(is_cached());
}

/* `other` asks between the renewal and the reply, unless it is 0. */
static void renew(uint32_t other)
{
	enum { OWN_THREAD = 200 };

	g->c.of_program = false; /* which takes no delegation */
	do {
		assert_true(names < NAMES);
		cover(g, mount, dir);
		get_attributes(CALLER);
		(void)serve_mkdir(true);
		assert_false(is_cached());
	} while (!cache_want_renewal(fs, dir));
	cover(g, mount, dir);
	get_attributes(OWN_THREAD);
	if (other)
		get_attributes(other);
	cache_end_renewal(fs, dir, OWN_THREAD);
	assert_true(is_cached());
}

static void after_a_renewal_only_another_mount_recalls_it(void **state)
{
	(void)state;
	renew(0);
	(void)serve_mkdir(true);
	assert_true(is_cached());
	assert_false(cache_want_renewal(fs, dir));
	OK(vfs_make(g->fs[B], &g->c, dir, bytes_text("other"), S_IFDIR | 0755, 0,
		    &(struct vfs_attr){0}));
	assert_int_equal(cached.until_ms, 0);
}

static void a_reply_to_another_thread_spoils_a_renewal(void **state)
{
	(void)state;
	renew(OTHER_CALLER);
	(void)serve_mkdir(true);
	assert_false(is_cached());
}

static void it_is_recalled_before_another_mount_sees_the_change(void **state)
{
	uint64_t until_ms;

	(void)state;
	defer_recall();
	until_ms = cached.until_ms;
	OK(look_up(g, B, dir, "n0", &(struct vfs_attr){0}));
	assert_true(until_ms && !cached.until_ms);
}

static void it_is_recalled_before_another_thread_sees_the_change(void **state)
{
	(void)state;
	defer_recall();
	cache_note_request(fs, dir, OTHER_CALLER);
	OK(look_up(g, mount, dir, "n0", &(struct vfs_attr){0}));
	assert_false(is_cached());
}

static void a_reply_to_another_thread_is_voided(void **state)
{
	(void)state;
	delegate_and_cache(OTHER_CALLER);
	get_attributes(CALLER);
	(void)serve_mkdir(true);
	assert_false(is_cached());
}

static void a_reply_to_an_unknown_thread_is_voided(void **state)
{
	(void)state;
	delegate_and_cache(0);
	g->c.thread = 0;
	(void)serve_mkdir(true);
	assert_false(is_cached());
}

static void a_failed_call_recalls_it(void **state)
{
	(void)state;
	delegate_and_cache(CALLER);
	(void)serve_mkdir(false);
	assert_false(is_cached());
}

static void a_change_through_an_alias_recalls_it(void **state)
{
	(void)state;
	delegate_and_cache(CALLER);
	g->c.view = 1;
	(void)serve_mkdir(true);
	assert_false(is_cached());
}

static void a_change_without_the_kernel_recalls_it(void **state)
{
	(void)state;
	defer_recall();
	cache_note_request(fs, dir, CALLER);
	OK(vfs_rmdir(fs, &g->c, dir, bytes_text("n0")));
	assert_false(is_cached());
}

/* --- the new object --- */

static struct vfs_handle *serve_create(void)
{
	struct vfs_handle *h;
	struct vfs_attr a = {0};

	OK(vfs_create(fs, &g->c, dir, bytes_text("f"), 0644, VFS_OPEN_WRITE, &h, &a));
	cache_grant_created(fs, &g->c, dir, bytes_text("f"), &a);
	cached.id = a.id;
	cached.until_ms = fs_now_ms(fs) + cache_timeouts(fs, &a).attr_ms;
	return h;
}

/* Returns how long that took. */
static uint64_t append_elsewhere(void)
{
	const uint64_t began_ms = fs_now_ms(fs);
	struct vfs_attr a = {0};
	struct vfs_handle *h;

	OK(look_up(g, B, dir, "f", &a));
	h = open_file(g, B, a.id, VFS_OPEN_WRITE | VFS_OPEN_APPEND);
	OK(vfs_write(g->fs[B], &g->c, h, 0, "x", 1, false));
	OK(vfs_flush(g->fs[B], &g->c, h));
	vfs_release(g->fs[B], h);
	return fs_now_ms(fs) - began_ms;
}

static void only_a_delegated_object_is_born_with_a_grant(void **state)
{
	struct vfs_attr a;

	(void)state;
	a = serve_mkdir(true);
	assert_false(a.grant.attr_ms || a.grant.name_ms);
	burst(g, mount, dir);
	a = serve_mkdir(true);
	assert_true(a.grant.attr_ms && a.grant.name_ms);
}

static void another_writer_recalls_a_new_file(void **state)
{
	struct vfs_handle *h;

	(void)state;
	burst(g, mount, dir);
	h = serve_create();
	assert_true(is_cached());
	cache_note_request(fs, cached.id, CALLER);
	(void)append_elsewhere();
	assert_int_equal(cached.until_ms, 0);
	vfs_release(fs, h);
}

/* A notification would not void that reply. */
static void another_writer_waits_out_a_reply_that_may_be_under_way(void **state)
{
	struct vfs_handle *h;

	(void)state;
	burst(g, mount, dir);
	h = serve_create();
	assert_true(append_elsewhere() >= LEASE_MS - 1);
	vfs_release(fs, h);
}

static void the_next_change_in_its_directory_does_not_wait(void **state)
{
	struct vfs_handle *h;

	(void)state;
	burst(g, mount, dir);
	h = serve_create();
	cache_begin_change(fs, dir, 0, OTHER_CALLER);
	OK(vfs_unlink(fs, &g->c, dir, bytes_text("f")));
	cache_end_changes(fs, true);
	assert_int_equal(cached.until_ms, 0);
	vfs_release(fs, h);
}

#define ON(test, where, is_member) \
	((struct CMUnitTest){#test " " where, test, set_up, tear_down, &(bool){is_member}})
#define ON_BOTH(test) ON(test, "client", false), ON(test, "member", true)

int main(void)
{
	const struct CMUnitTest tests[] = {
		ON_BOTH(a_burst_of_names_asks_once_for_their_directory),
		ON_BOTH(without_a_delegation_it_is_recalled),
		ON_BOTH(after_a_renewal_only_another_mount_recalls_it),
		ON_BOTH(a_reply_to_another_thread_spoils_a_renewal),
		ON_BOTH(it_is_recalled_before_another_mount_sees_the_change),
		ON_BOTH(it_is_recalled_before_another_thread_sees_the_change),
		ON_BOTH(a_reply_to_another_thread_is_voided),
		ON_BOTH(a_reply_to_an_unknown_thread_is_voided),
		ON_BOTH(a_failed_call_recalls_it),
		ON_BOTH(a_change_through_an_alias_recalls_it),
		ON_BOTH(a_change_without_the_kernel_recalls_it),
		ON_BOTH(only_a_delegated_object_is_born_with_a_grant),
		ON_BOTH(another_writer_recalls_a_new_file),
		ON_BOTH(another_writer_waits_out_a_reply_that_may_be_under_way),
		ON_BOTH(the_next_change_in_its_directory_does_not_wait),
	};

	cmocka_set_test_filter(getenv("VS_CASE"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
