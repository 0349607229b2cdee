/* test_fs_client_reads: how often a request reads the same keys. */
#include "engine/object/object_owner.h"
#include "fs/coherence/refresh.h"
#include "tests/sim/client_group.h"

static struct group group, *const g = &group;
static struct fs *fs;
static uint64_t dir, file;

static struct keyspace *keys, counting;
static struct keyspace_ops counting_ops;
static pthread_t counted_thread;
static struct reads {
	uint32_t entries, records, owners;
} reads;

static void count(const struct key *k)
{
	const uint64_t id = k->len > 8 ? key_id(key_bytes(k)) : 0;

	if (!pthread_equal(pthread_self(), counted_thread))
		return;
	reads.entries += k->b[0] == KEY_ENTRY;
	reads.records += k->b[0] == KEY_OBJECT && id == file;
	reads.owners += k->b[0] == KEY_LOCK && id == (file | OBJECT_OWNER_BIT);
}

static enum vs_err get(void *self, const struct key *k, void *buf, size_t cap, size_t *len)
{
	count(k);
	return keys->ops->get(self, k, buf, cap, len);
}

static enum vs_err scan(void *self, const struct key *prefix, const struct key *first,
			keyspace_scan_fn each, void *arg)
{
	count(prefix);
	return keys->ops->scan(self, prefix, first, each, arg);
}

static bool drop_attributes(void *arg, uint64_t id)
{
	(void)arg;
	(void)id;
	return true;
}

static int set_up(void **state)
{
	(void)state;
	begin(g);
	fs = g->fs[A];
	g->c.of_program = true;
	dir = make_dir(g, A, "dir");
	file = write_file(g, A, dir, "f", 10000);
	pass_ms(2000);
	cover(g, A, dir);
	cover(g, A, file);
	cache_set_kernel(fs, &(struct grant_kernel){drop_attributes, NULL});
	keys = fs->keys;
	counting_ops = *keys->ops;
	counting_ops.get = get;
	counting_ops.scan = scan;
	counting = (struct keyspace){&counting_ops, keys->self};
	counted_thread = pthread_self();
	fs->keys = &counting;
	reads = (struct reads){0};
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	fs->keys = keys;
	cache_set_kernel(fs, NULL);
	mesh_free(g->m);
	return 0;
}

static struct reads take_reads(const char *what)
{
	const struct reads r = reads;

	print_message("%s: %u entry reads, %u record reads, %u searches for owners\n", what,
		      r.entries, r.records, r.owners);
	reads = (struct reads){0};
	return r;
}

static void a_lookup_reads_its_entry_twice(void **state)
{
	struct lookup l = {.dir = dir, .name = bytes_text("f"), .caller = 1};
	struct vfs_attr a = {0};

	(void)state;
	OK(cache_fresh_entry(fs, dir, l.name, NULL, &l.expected));
	OK(vfs_lookup_cached(fs, &l, &a));
	assert_true(a.id == file && a.grant.attr_ms);
	assert_int_equal(take_reads("a lookup").entries, 2);
	l.is_listed = true;
	OK(vfs_lookup_cached(fs, &l, &a));
	assert_int_equal(take_reads("an entry of a listing").entries, 1);
}

static void a_lookup_does_not_trust_what_it_expects(void **state)
{
	const struct lookup l = {.dir = dir, .name = bytes_text("g"), .expected = file};
	struct vfs_attr a = {0};
	uint64_t other;

	(void)state;
	assert_int_equal(vfs_lookup_cached(fs, &l, &a), VS_ERR_NOENT);
	other = write_file(g, A, dir, "g", 1);
	OK(vfs_lookup_cached(fs, &l, &a));
	assert_true(a.id == other && a.size == 1);
}

static void a_first_write_reads_its_record_twice(void **state)
{
	struct vfs_handle *h = open_file(g, A, file, VFS_OPEN_WRITE);
	struct reads first, next;

	(void)state;
	reads = (struct reads){0};
	OK(vfs_write(fs, &g->c, h, 100, "x", 1, false));
	first = take_reads("the first write");
	OK(vfs_write(fs, &g->c, h, 200, "y", 1, false));
	next = take_reads("the next write");
	OK(vfs_flush(fs, &g->c, h));
	vfs_release(fs, h);
	assert_in_range(first.records, 1, 2);
	assert_in_range(first.owners, 0, 1);
	assert_int_equal(next.records, 1);
	assert_int_equal(next.owners, 0);
}

static void a_new_journal_costs_the_next_lock_no_thread(void **state)
{
	struct vfs_handle *h;

	(void)state;
	OK(vfs_create(fs, &g->c, dir, bytes_text("journal"), 0644, VFS_OPEN_WRITE | VFS_OPEN_MAP,
		      &h, &(struct vfs_attr){0}));
	OK(refresh_open(fs, h, &(bool){false}));
	OK(vfs_write(fs, &g->c, h, 0, "x", 1, false));
	OK(vfs_fsync(fs, &g->c, h));
	assert_false(refresh_is_due(fs));
	vfs_release(fs, h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_lookup_reads_its_entry_twice, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_lookup_does_not_trust_what_it_expects, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(a_first_write_reads_its_record_twice, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(a_new_journal_costs_the_next_lock_no_thread, set_up,
						tear_down),
	};

	cmocka_set_test_filter(getenv("VS_CASE"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
