/*
 * test_fs_states: the transitions of a file's name and data, each caused by the operation that
 * should cause it.  Every operation also asserts V13 and V14 when it releases the inode lock.
 */
#include "fs/draft/guard.h"
#include "fs/ops/writeback.h"
#include "tests/unit/test_fs_util.h"

static struct world w;
static const uint8_t chunks[2 * CHUNK];

static int setup(void **state)
{
	(void)state;
	world_new(&w, 1);
	w.stepped = true;
	world_remount(&w);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	world_free(&w);
	return 0;
}

static enum data_state data_of(const struct vfs_handle *h)
{
	const struct draft *d = inode_draft(h->inode);

	return d ? d->state : DATA_CLEAN;
}

static bool exists(uint64_t id)
{
	struct vfs_attr a;

	return vfs_getattr(w.fs, id, &a) != VS_ERR_NOENT;
}

static void a_commit_ends_pending(void **state)
{
	struct vfs_handle *file = create(&w, OBJECT_ROOT, "file"), *log;
	struct vfs_attr a;

	(void)state;
	OK(vfs_create(w.fs, &w.c, OBJECT_ROOT, nm("log"), 0644, VFS_OPEN_WRITE | VFS_OPEN_APPEND,
		      &log, &a));
	assert_int_equal(log->inode->name, NAME_APPENDING);
	put(&w, file, 0, "text");
	put(&w, log, 0, "line");
	fs_step(w.fs);
	assert_int_equal(file->inode->name, NAME_PENDING);
	assert_int_equal(data_of(file), DATA_IN_PLACE);
	assert_int_equal(log->inode->name, NAME_LINKED);
	OK(vfs_fsync(w.fs, &w.c, file));
	assert_int_equal(file->inode->name, NAME_LINKED);
	assert_int_equal(data_of(file), DATA_CLEAN);
	close_handle(&w, file);
	close_handle(&w, log);
}

/* V3: nothing could commit or remove the object after its inode has gone. */
static void the_last_release_ends_pending(void **state)
{
	struct vfs_handle *creator = create(&w, OBJECT_ROOT, "file");
	uint64_t id = vfs_handle_id(creator);
	struct vfs_handle *reader = open_id(&w, id, 0);
	struct object_raw raw;
	struct object o;

	(void)state;
	vfs_release(w.fs, creator);
	OK(record_get(w.fs, id, &raw, &o));
	assert_int_equal(o.session, w.fs->session);
	assert_int_equal(reader->inode->name, NAME_PENDING);
	vfs_release(w.fs, reader);
	OK(record_get(w.fs, id, &raw, &o));
	assert_int_equal(o.session, 0);
}

static void a_link_ends_temporary(void **state)
{
	struct vfs_handle *h;
	struct vfs_attr a;

	(void)state;
	OK(vfs_tmpfile(w.fs, &w.c, OBJECT_ROOT, 0644, VFS_OPEN_WRITE, &h, &a));
	assert_int_equal(h->inode->name, NAME_TEMPORARY);
	OK(vfs_link(w.fs, &w.c, a.id, OBJECT_ROOT, nm("f"), &a));
	assert_int_equal(h->inode->name, NAME_LINKED);
	OK(vfs_unlink(w.fs, &w.c, OBJECT_ROOT, nm("f")));
	assert_int_equal(h->inode->name, NAME_UNLINKED);
	assert_int_equal(vfs_link(w.fs, &w.c, a.id, OBJECT_ROOT, nm("f"), &a), VS_ERR_NOENT);
	close_handle(&w, h);
	assert_false(exists(a.id));
}

/* V9: it goes with the later of the last release and the forget. */
static void a_replaced_file_is_kept(void **state)
{
	(void)state;
	for (int forget_first = 0; forget_first < 2; forget_first++) {
		uint64_t id = make_file(&w, OBJECT_ROOT, forget_first ? "a" : "b", "old");
		struct vfs_handle *h = open_id(&w, id, 0);

		make_file(&w, OBJECT_ROOT, "new", "new");
		OK(vfs_rename(w.fs, &w.c, OBJECT_ROOT, nm("new"), OBJECT_ROOT,
			      nm(forget_first ? "a" : "b"), 0));
		assert_int_equal(h->inode->name, NAME_KEPT);
		if (forget_first) {
			vfs_forget(w.fs, id);
			assert_int_equal(h->inode->name, NAME_UNLINKED);
		}
		close_handle(&w, h);
		assert_int_equal(exists(id), !forget_first);
		vfs_forget(w.fs, id);
		assert_false(exists(id));
	}
}

static void a_truncation_replaces_a_shadow(void **state)
{
	struct vfs_handle *h = create(&w, OBJECT_ROOT, "f"), *truncator;

	(void)state;
	OK(vfs_write(w.fs, &w.c, h, 0, chunks, sizeof chunks, false));
	OK(vfs_fsync(w.fs, &w.c, h));
	OK(vfs_write(w.fs, &w.c, h, 0, chunks, sizeof chunks, false));
	writeback_relieve(w.fs, 0, 0);
	assert_int_equal(data_of(h), DATA_SHADOW);
	truncator = open_id(&w, vfs_handle_id(h), VFS_OPEN_WRITE | VFS_OPEN_TRUNC);
	assert_int_equal(data_of(h), DATA_REPLACING);
	fs_step(w.fs);
	assert_int_equal(data_of(h), DATA_REPLACING);
	close_handle(&w, truncator);
	assert_int_equal(data_of(h), DATA_CLEAN);
	close_handle(&w, h);
}

static enum vs_err no_ids(void *self, uint32_t count, uint64_t *first)
{
	(void)self;
	(void)count;
	*first = 0;
	return VS_ERR_NOSPC;
}

/* A shadow needs the id of a new content. */
static void without_a_shadow_it_goes_in_steps(void **state)
{
	uint64_t id = make_file(&w, OBJECT_ROOT, "f", "");
	struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE);
	struct keyspace *real = w.fs->keys;
	struct keyspace_ops ops = *real->ops;
	char end[4];
	size_t got;

	(void)state;
	OK(vfs_write(w.fs, &w.c, h, 0, chunks, sizeof chunks, false));
	put(&w, h, sizeof chunks, "end");
	OK(vfs_fsync(w.fs, &w.c, h));
	ops.new_ids = no_ids;
	w.fs->keys = &(struct keyspace){&ops, real->self};
	OK(vfs_write(w.fs, &w.c, h, 0, chunks, sizeof chunks, false));
	writeback_relieve(w.fs, 0, 0);
	w.fs->keys = real;
	assert_int_equal(data_of(h), DATA_IN_STEPS);
	OK(vfs_fsync(w.fs, &w.c, h));
	OK(vfs_read(w.fs, h, sizeof chunks, end, sizeof end, &got));
	assert_int_equal(got, 3);
	assert_memory_equal(end, "end", 3);
	close_handle(&w, h);
}

static void a_lost_draft_begins_again(void **state)
{
	uint64_t id = make_file(&w, OBJECT_ROOT, "f", "old");
	struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE | VFS_OPEN_TRUNC), *next;

	(void)state;
	assert_int_equal(data_of(h), DATA_REPLACING);
	put(&w, h, 0, "lost");
	inode_lock(&w.fs->table, h->inode);
	assert_int_equal(guard_outcome(w.fs, h->inode, VS_ERR_NO_QUORUM), VS_ERR_NO_QUORUM);
	inode_unlock(&w.fs->table, h->inode);
	assert_int_equal(data_of(h), DATA_LOST);
	assert_int_equal(vfs_flush(w.fs, &w.c, h), VS_ERR_LOST);
	next = open_id(&w, id, VFS_OPEN_WRITE);
	put(&w, next, 3, "er");
	assert_int_equal(data_of(next), DATA_IN_PLACE);
	vfs_release(w.fs, h);
	close_handle(&w, next);
	expect_text(&w, id, "older");
}

/* As when a background commit gets no answer. */
static void the_next_write_reports_dropped_appends(void **state)
{
	uint64_t id = make_file(&w, OBJECT_ROOT, "f", "old");
	struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE | VFS_OPEN_APPEND);
	struct vfs_handle *idle = open_id(&w, id, VFS_OPEN_WRITE | VFS_OPEN_APPEND);

	(void)state;
	put(&w, h, 0, "lost");
	inode_lock(&w.fs->table, h->inode);
	guard_give_up(w.fs, h->inode, VS_ERR_NO_QUORUM);
	inode_unlock(&w.fs->table, h->inode);
	put(&w, idle, 0, "e");
	assert_int_equal(vfs_write(w.fs, &w.c, h, 0, "gap", 3, false), VS_ERR_NO_QUORUM);
	put(&w, h, 0, "r");
	assert_int_equal(vfs_flush(w.fs, &w.c, h), VS_ERR_NO_QUORUM);
	vfs_release(w.fs, h);
	vfs_release(w.fs, idle);
	expect_text(&w, id, "older");
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
	const struct CMUnitTest tests[] = {
		T(a_commit_ends_pending),          T(the_last_release_ends_pending),
		T(a_link_ends_temporary),          T(a_replaced_file_is_kept),
		T(a_truncation_replaces_a_shadow), T(without_a_shadow_it_goes_in_steps),
		T(a_lost_draft_begins_again),      T(the_next_write_reports_dropped_appends)};
#undef T

	return cmocka_run_group_tests(tests, NULL, NULL);
}
