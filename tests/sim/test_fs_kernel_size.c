/* test_fs_kernel_size: what a mount concludes about the size in its kernel when calls overlap. */
#include "fs/coherence/mapping.h"
#include "fs/coherence/notify.h"
#include "fs/coherence/view.h"
#include "fs/coherence/view_size.h"
#include "tests/sim/client_group.h"

static struct group g;
static struct vfs_handle *h; /* of A */
static uint64_t id;

static int setup(void **state)
{
	(void)state;
	begin(&g);
	id = write_file(&g, A, OBJECT_ROOT, "f", 10000);
	return 0;
}

static void open_writer(uint32_t flags)
{
	h = open_file(&g, A, id, VFS_OPEN_WRITE | VFS_OPEN_MAP | flags);
	OK(view_open(g.fs[A], h, 0, true, &(bool){false}));
	OK(mapping_open(g.fs[A], h, 0, &(bool){false}));
}

static int teardown(void **state)
{
	(void)state;
	vfs_set_notify(g.fs[A], NULL);
	vfs_release(g.fs[A], h);
	mesh_free(g.m);
	return 0;
}

static void resize(uint32_t mount, uint64_t size)
{
	OK(vfs_fresh(g.fs[mount]));
	OK(vfs_setattr(g.fs[mount], &g.c, id,
		       &(struct vfs_setattr){.set = VFS_SET_SIZE, .size = size},
		       &(struct vfs_attr){0}));
	OK(vfs_fresh(g.fs[A]));
}

static struct vfs_attr reply(enum view_request request)
{
	struct vfs_attr a;

	OK(vfs_getattr(g.fs[A], id, &a));
	OK(view_attr(g.fs[A], request, &a));
	return a;
}

/* V28: a READ would be answered before the second truncation has lowered the kernel's size. */
static void a_size_from_before_the_last_truncation_does_not_count(void **state)
{
	struct vfs_attr shown;
	uint32_t epoch = 0;

	(void)state;
	open_writer(0);
	resize(A, 100);
	OK(view_check_size(g.fs[A], h, UINT64_MAX, &epoch, &shown));
	resize(A, 10000);
	resize(A, 100);
	OK(view_check_size(g.fs[A], h, 100, &epoch, &shown));
	assert_int_equal(view_largest_size(h), 10000);
	OK(view_check_size(g.fs[A], h, 100, &epoch, &shown));
	assert_int_equal(view_largest_size(h), 100);
}

/* V29: the last reply lowers the kernel's size from 5000, although it was seen at 100. */
static void a_size_from_before_a_larger_one_leaves_writes_guarded(void **state)
{
	struct vfs_attr slow;

	(void)state;
	open_writer(0);
	resize(B, 100);
	slow = reply(VIEW_STAT);
	assert_true(slow.may_erase_write);
	resize(B, 5000);
	(void)reply(VIEW_STAT);
	view_note_lowering(g.fs[A], &slow, 100, false);
	resize(B, 200);
	assert_true(reply(VIEW_STAT).may_erase_write);
}

struct kernel {
	bool has_old_end;
	uint64_t size;
};

/* A fault keeps the first page locked. */
static bool drop_later_pages(void *arg, uint64_t file, uint32_t view, uint64_t off, uint64_t len,
			     bool soon)
{
	(void)file, (void)view, (void)soon;
	if (off >= 4096 && off <= 10000 && (!len || off + len > 10000))
		((struct kernel *)arg)->has_old_end = false;
	return off >= 4096;
}

static bool take_size(void *arg, uint64_t file, uint32_t view, uint64_t size)
{
	struct kernel *k = arg;

	(void)file, (void)view;
	assert_false(k->has_old_end);
	k->size = size;
	return true;
}

/* V33: a mapping would show the zeros behind the old end. */
static void the_old_last_page_goes_before_the_size_rises(void **state)
{
	struct kernel k = {.has_old_end = true};

	(void)state;
	open_writer(VFS_OPEN_DIRECT);
	resize(B, 11000);
	vfs_set_notify(g.fs[A], &(struct vfs_notify){.pages = drop_later_pages,
						     .size = take_size,
						     .arg = &k});
	(void)reply(VIEW_STAT);
	assert_int_equal(k.size, 11000);
}

static bool count_drop(void *drops, uint64_t file, uint32_t view, uint64_t off, uint64_t len,
		       bool soon)
{
	(void)file, (void)view, (void)off, (void)len, (void)soon;
	++*(uint32_t *)drops;
	return true;
}

/* A READ that has such a page waits for the rest, and would at last commit half the append. */
static void the_first_part_of_a_misplaced_append_waits_for_no_page(void **state)
{
	const uint32_t flags = VFS_OPEN_APPEND | VFS_WRITE_CACHED;
	uint32_t drops = 0;

	(void)state;
	resize(B, 8190);
	open_writer(VFS_OPEN_APPEND);
	resize(B, 0);
	vfs_set_notify(g.fs[A], &(struct vfs_notify){.pages = count_drop, .arg = &drops});
	OK(vfs_write_with(g.fs[A], &g.c, h, 8190, bytes_text("li"), flags | VFS_WRITE_PART,
			  &(size_t){0}));
	assert_int_equal(drops, 0);
	OK(vfs_write_with(g.fs[A], &g.c, h, 8192, bytes_text("ne"), flags, &(size_t){0}));
	assert_int_equal(drops, 1);
}

/* Each kernel inode has its own lock.  The rest never comes here, so the calls wait in vain. */
static void calls_through_another_inode_wait_for_the_rest_of_an_append(void **state)
{
	struct vfs_handle *other;

	(void)state;
	open_writer(VFS_OPEN_APPEND);
	other = open_file(&g, A, id, VFS_OPEN_WRITE | VFS_OPEN_APPEND);
	OK(view_open(g.fs[A], other, 1, true, &(bool){false}));
	other->view_number = 1;
	for (uint32_t seeks = 0; seeks < 2; seeks++) {
		uint64_t until_ms;

		OK(vfs_write_with(g.fs[A], &g.c, h, 12286, bytes_text("li"),
				  VFS_OPEN_APPEND | VFS_WRITE_CACHED | VFS_WRITE_PART,
				  &(size_t){0}));
		until_ms = h->inode->append_until_ms;
		OK(seeks ? vfs_seek(g.fs[A], other, 0, true, &(uint64_t){0})
			 : vfs_write(g.fs[A], &g.c, other, 0, "x", 1, false));
		assert_true(until_ms && fs_now_ms(g.fs[A]) >= until_ms);
	}
	vfs_release(g.fs[A], other);
}

static void *append_on_b(void *arg)
{
	struct vfs_handle *other = arg;
	struct vfs_call c = {0};

	OK(vfs_write(g.fs[B], &c, other, 0, "x", 1, false));
	OK(vfs_flush(g.fs[B], &c, other));
	return NULL;
}

/* B has the owner commit before it appends. */
static void an_owner_commits_no_half_of_an_append(void **state)
{
	const uint32_t flags = VFS_OPEN_APPEND | VFS_WRITE_CACHED;
	struct vfs_handle *other = open_file(&g, B, id, VFS_OPEN_WRITE | VFS_OPEN_APPEND);
	char content[8] = "";
	pthread_t thread;

	(void)state;
	open_writer(VFS_OPEN_APPEND | VFS_OPEN_TRUNC);
	OK(vfs_fresh(g.fs[B]));
	OK(vfs_write_with(g.fs[A], &g.c, h, 0, bytes_text("li"), flags | VFS_WRITE_PART,
			  &(size_t){0}));
	assert_int_equal(pthread_create(&thread, NULL, append_on_b, other), 0);
	pass_ms(500);
	OK(vfs_write_with(g.fs[A], &g.c, h, 2, bytes_text("ne"), flags, &(size_t){0}));
	OK(vfs_flush(g.fs[A], &g.c, h));
	assert_int_equal(pthread_join(thread, NULL), 0);
	OK(vfs_fresh(g.fs[A]));
	OK(vfs_read(g.fs[A], h, 0, content, sizeof content - 1, &(size_t){0}));
	assert_string_equal(content, "linex");
	vfs_release(g.fs[B], other);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_size_from_before_the_last_truncation_does_not_count),
		TEST(a_size_from_before_a_larger_one_leaves_writes_guarded),
		TEST(the_old_last_page_goes_before_the_size_rises),
		TEST(the_first_part_of_a_misplaced_append_waits_for_no_page),
		TEST(calls_through_another_inode_wait_for_the_rest_of_an_append),
		TEST(an_owner_commits_no_half_of_an_append),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
