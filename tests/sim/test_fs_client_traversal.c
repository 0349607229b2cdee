/* test_fs_client_traversal: with durability=fsync, chown -R and cp -al are queued. */
#include "tests/sim/client_group.h"

enum { OWNER = 7, ENTRIES_MAX = 300 };

static struct group group, *const g = &group;
static uint64_t parent, top, neighbour;
static uint32_t calls, waits;

static uint64_t make(uint64_t dir, const char *name, uint32_t type)
{
	struct vfs_attr a = {0};

	OK(vfs_make(g->fs[A], &g->c, dir, bytes_text(name), type | 0755, 0, &a));
	return a.id;
}

static void fill(uint64_t dir, uint32_t files, uint32_t dirs, uint32_t depth)
{
	for (uint32_t n = 0; n < files + (depth ? dirs : 0); n++) {
		char name[16];
		uint64_t id;

		snprintf(name, sizeof name, "n%u", n);
		id = make(dir, name, n < files ? S_IFREG : S_IFDIR);
		if (n >= files)
			fill(id, files, dirs, depth - 1);
	}
}

static void begin_tree(uint32_t files, uint32_t dirs, uint32_t depth)
{
	begin(g);
	mesh_stop(g->m, A);
	g->durability = FS_DURABILITY_FSYNC;
	mesh_start(g->m, A);
	g->c.of_program = true;
	parent = make_dir(g, A, "parent");
	cover(g, A, parent);
	top = make(parent, "top", S_IFDIR);
	neighbour = make(parent, "neighbour", S_IFDIR);
	fill(top, files, dirs, depth);
	while (!delegation_is_idle(g->fs[A]))
		pass_ms(100);
	cover(g, A, top);
	calls = waits = 0;
}

static int tear_down(void **state)
{
	(void)state;
	mesh_free(g->m);
	return 0;
}

struct entries {
	uint32_t count;
	uint64_t id[ENTRIES_MAX];
	bool is_dir[ENTRIES_MAX];
};

static bool add_entry(void *arg, const struct vfs_dirent *d)
{
	struct entries *e = arg;

	assert_true(e->count < ENTRIES_MAX);
	e->id[e->count] = d->id;
	e->is_dir[e->count++] = d->type == S_IFDIR >> 12;
	return true;
}

static void list(uint32_t mount, uint64_t dir, struct entries *e)
{
	e->count = 0;
	OK(cache_fresh(g->fs[mount], dir, 0, NULL));
	OK(vfs_readdir(g->fs[mount], dir, 2, NULL, false, add_entry, e));
}

/* As fts(3) in postorder. */
static void traverse(uint32_t mount, uint64_t dir, void (*visit)(uint64_t id, bool is_dir))
{
	struct entries e;

	list(mount, dir, &e);
	for (uint32_t n = 0; n < e.count; n++) {
		if (e.is_dir[n])
			traverse(mount, e.id[n], visit);
		else
			visit(e.id[n], false);
	}
	visit(dir, true);
}

static void count_call(void)
{
	calls++;
	waits += g->c.index != 0;
	assert_false(delegation_is_held(g->fs[A], neighbour));
}

static void change_owner(uint64_t id, bool is_dir)
{
	(void)is_dir;
	OK(cache_fresh(g->fs[A], id, 0, NULL));
	OK(vfs_setattr(g->fs[A], &g->c, id, &(struct vfs_setattr){.set = VFS_SET_UID, .uid = OWNER},
		       &(struct vfs_attr){0}));
	count_call();
}

static void expect_owner(uint64_t id, bool is_dir)
{
	struct vfs_attr a = {0};

	(void)is_dir;
	OK(cache_fresh(g->fs[B], id, 0, NULL));
	OK(vfs_getattr(g->fs[B], id, &a));
	assert_int_equal(a.uid, OWNER);
}

static void link_file(uint64_t id, bool is_dir)
{
	char name[24];

	if (is_dir)
		return;
	snprintf(name, sizeof name, "l%u", calls);
	OK(cache_fresh(g->fs[A], id, 0, NULL));
	OK(vfs_link(g->fs[A], &g->c, id, parent, bytes_text(name), &(struct vfs_attr){0}));
	count_call();
}

static void expect_link(uint64_t id, bool is_dir)
{
	struct vfs_attr a = {0};

	OK(cache_fresh(g->fs[B], id, 0, NULL));
	OK(vfs_getattr(g->fs[B], id, &a));
	assert_true(is_dir || a.nlink == 2);
}

static void expect_few_waits(void)
{
	print_message("%u of %u calls have waited\n", waits, calls);
	assert_true(calls >= 180);
	assert_in_range(waits, 1, calls / 10);
}

static void chown_of_a_wide_directory_is_queued(void **state)
{
	(void)state;
	begin_tree(200, 0, 0);
	traverse(A, top, change_owner);
	expect_few_waits();
	traverse(B, top, expect_owner);
}

static void chown_of_a_deep_tree_is_queued(void **state)
{
	(void)state;
	begin_tree(2, 2, 5);
	traverse(A, top, change_owner);
	expect_few_waits();
	traverse(B, top, expect_owner);
}

static void links_to_a_deep_tree_are_queued(void **state)
{
	(void)state;
	begin_tree(3, 2, 5);
	traverse(A, top, link_file);
	expect_few_waits();
	traverse(B, top, expect_link);
}

static uint32_t count_held(const struct entries *e)
{
	uint32_t held = 0;

	for (uint32_t n = 0; n < e->count; n++)
		held += delegation_is_held(g->fs[A], e->id[n]);
	return held;
}

static void nothing_is_taken_ahead_without_a_listing(void **state)
{
	struct entries e;

	(void)state;
	begin_tree(40, 0, 0);
	list(B, top, &e);
	for (uint32_t n = 0; n < 4; n++)
		change_owner(e.id[n], false);
	assert_in_range(count_held(&e), 1, 4);
}

static void a_wrong_forecast_stays_short(void **state)
{
	struct entries e;

	(void)state;
	begin_tree(200, 0, 0);
	list(A, top, &e);
	for (uint32_t n = 0; n < 5; n++)
		change_owner(e.id[n * 40], false);
	assert_in_range(count_held(&e), 5, 25);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(chown_of_a_wide_directory_is_queued, tear_down),
		cmocka_unit_test_teardown(chown_of_a_deep_tree_is_queued, tear_down),
		cmocka_unit_test_teardown(links_to_a_deep_tree_are_queued, tear_down),
		cmocka_unit_test_teardown(nothing_is_taken_ahead_without_a_listing, tear_down),
		cmocka_unit_test_teardown(a_wrong_forecast_stays_short, tear_down),
	};

	cmocka_set_test_filter(getenv("VS_CASE"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
