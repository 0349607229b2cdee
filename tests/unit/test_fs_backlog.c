/* test_fs_backlog: V27, with a pipe in place of /dev/fuse. */
#include "engine/base/clock.h"
#include "fs/fuse/backlog.h"
#include "fs/state/opstats.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <unistd.h>

#include <cmocka.h>

enum { FILE_ID = 7, OTHER_ID = 8, NODE = 70 };

static const struct rawreq nothing;
static const struct rawreq early = {.writes_back = true, .inode = FILE_ID, .unique = 2};
static struct backlog *backlog;
static int device[2];
static uint64_t asked_ns;

static int set_up(void **state)
{
	(void)state;
	backlog = backlog_new();
	asked_ns = clock_mono_ns();
	return !backlog || pipe2(device, O_NONBLOCK);
}

static int tear_down(void **state)
{
	(void)state;
	backlog_free(backlog);
	return close(device[0]) | close(device[1]);
}

static bool is_done(void)
{
	return backlog_is_done(backlog, device[1], FILE_ID, NODE, asked_ns);
}

static void receive(const struct rawreq *raw)
{
	backlog_begin_read(backlog, 0);
	backlog_end_read(backlog, 0, raw);
}

/* Act as the kernel and as reader 0.  A call that is preempted at once sends no marker. */
static void pass_marker(void)
{
	struct {
		struct fuse_out_header head;
		struct fuse_notify_retrieve_out retrieve;
	} m;

	while (read(device[0], &m, sizeof m) != (ssize_t)sizeof m)
		assert_false(is_done());
	assert_true(m.head.error == FUSE_NOTIFY_RETRIEVE && m.head.len == sizeof m);
	assert_true(m.retrieve.nodeid == NODE && !m.retrieve.size);
	receive(&(struct rawreq){.marker = true, .unique = m.retrieve.notify_unique});
}

static void a_write_back_in_the_queue_is_awaited(void **state)
{
	(void)state;
	assert_false(is_done());
	receive(&early);
	pass_marker();
	assert_false(is_done());
	backlog_finish(backlog, &early);
	assert_true(is_done());
}

static void a_write_back_on_its_way_to_a_thread_is_awaited(void **state)
{
	(void)state;
	backlog_begin_read(backlog, 1);
	pass_marker();
	assert_false(is_done());
	backlog_end_read(backlog, 1, &early);
	assert_false(is_done());
	backlog_finish(backlog, &early);
	assert_true(is_done());
}

static void later_reads_and_other_files_are_not_awaited(void **state)
{
	(void)state;
	receive(&(struct rawreq){.writes_back = true, .inode = OTHER_ID, .unique = 2});
	receive(&nothing);
	pass_marker();
	receive(&(struct rawreq){.writes_back = true, .inode = FILE_ID, .unique = 4});
	backlog_begin_read(backlog, 1);
	assert_true(is_done());
}

static void an_earlier_marker_does_not_count(void **state)
{
	(void)state;
	pass_marker();
	assert_true(is_done());
	asked_ns = clock_mono_ns();
	assert_false(is_done());
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_write_back_in_the_queue_is_awaited),
		TEST(a_write_back_on_its_way_to_a_thread_is_awaited),
		TEST(later_reads_and_other_files_are_not_awaited),
		TEST(an_earlier_marker_does_not_count),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
