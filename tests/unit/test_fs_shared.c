/*
 * test_fs_shared: two sessions on one store, as two nodes have them: locks
 * against a model of single bytes, files that another session is making, what
 * the end of a session takes with it.
 */
#include "engine/object/object_lock.h"
#include "fs/background/background.h"
#include "fs/coherence/alias.h"
#include "fs/coherence/lock.h"
#include "fs/coherence/lock_loss.h"
#include "fs/coherence/mapping_int.h"
#include "fs/coherence/notify.h"
#include "fs/coherence/refresh.h"
#include "fs/draft/draft.h"
#include "fs/draft/guard.h"
#include "fs/ops/writeback.h"
#include "fs/record/saved.h"
#include "fs/resume/resume.h"
#include "tests/unit/test_fs_util.h"

#define BYTES 24u
#define OWNERS 4u
#define PAGE UINT64_C(4096)

static struct world w;
static struct fs *other; /* the second session */
static struct vfs_handle *lockers[2];

static int setup(void **state)
{
	struct fs_config fc = {.dirty_bytes = FS_DIRTY_MIN,
			       .recovered_s = 60,
			       .shared = true,
			       .stepped = true};
	struct replica_config rc = {.failed = world_failed, .arg = &w, .stepped = true};
	static struct replica *second;

	(void)state;
	world_new(&w, 5);
	/* No thread may use the store while the second replica is opened on it. */
	w.stepped = true;
	world_remount(&w);
	OK(fs_free(w.fs));
	rc.store = w.store;
	OK(replica_open(&rc, &second));
	fc.replica = w.replica;
	OK(fs_new(&fc, &w.fs));
	fc.replica = second;
	OK(fs_new(&fc, &other));
	lockers[0] = lockers[1] = NULL;
	*state = second;
	return 0;
}

static int teardown(void **state)
{
	OK(fs_free(other));
	replica_close(*state);
	world_free(&w);
	return 0;
}

/* ---- locks ---- */

/* Through a handle that stays open until the end of the test. */
static enum vs_err lock_take(struct fs *fs, struct vfs_call *c, uint64_t id, struct object_lock *l)
{
	struct vfs_handle **h = &lockers[fs == other];

	if (!*h || vfs_handle_id(*h) != id)
		OK(vfs_open(fs, c, id, 0, h));
	return lock_take_with(fs, c, *h, l);
}

/* 0: free, 1: read, 2: write, by owner and byte. */
static uint8_t model[OWNERS][BYTES];

static bool model_free(uint32_t owner, uint64_t start, uint64_t end, bool write)
{
	for (uint32_t o = 0; o < OWNERS; o++)
		for (uint64_t b = start; o != owner && b <= end; b++)
			if (model[o][b] == 2 || (model[o][b] && write))
				return false;
	return true;
}

/* Owners 0 and 1 are of one session, 2 and 3 of the other. */
static struct fs *fs_of(uint32_t owner)
{
	return owner < 2 ? w.fs : other;
}

static void locks_against_model(void **state)
{
	struct rnd r = rnd_of(9);
	uint64_t id = make_file(&w, OBJECT_ROOT, "f", "");

	(void)state;
	for (uint32_t step = 0; step < 20000; step++) {
		uint32_t owner = (uint32_t)rnd_below(&r, OWNERS), what = (uint32_t)rnd_below(&r, 3);
		uint64_t start = rnd_below(&r, BYTES), end = start + rnd_below(&r, BYTES - start);
		struct object_lock l = {.owner = owner % 2,
					.start = start,
					.end = end,
					.write = what == 2};
		struct object_lock there;
		bool free = model_free(owner, start, end, what == 2);

		if (what) {
			assert_int_equal(lock_test(fs_of(owner), id, &l, &there),
					 free ? VS_OK : VS_ERR_BUSY);
			assert_int_equal(lock_take(fs_of(owner), &w.c, id, &l),
					 free ? VS_OK : VS_ERR_BUSY);
		} else {
			OK(lock_drop(fs_of(owner), &w.c, id, &l));
		}
		if (!what || free)
			memset(&model[owner][start], (int)what, end - start + 1);
	}
	/* closing takes the rest; nothing is left of the locks */
	for (uint32_t o = 0; o < OWNERS; o++)
		lock_close(fs_of(o), id, o % 2, false);
	for (uint32_t o = 0; o < OWNERS; o++) {
		struct object_lock all = {.owner = o % 2, .end = UINT64_MAX, .write = true}, there;

		OK(lock_test(fs_of(o), id, &all, &there));
	}
}

static bool count_one(void *arg, struct bytes key, struct bytes value)
{
	(void)key;
	(void)value;
	++*(uint32_t *)arg;
	return true;
}

static void locks_end_with_session(void **state)
{
	struct object_lock l = {.owner = 1, .write = true}, there;
	uint64_t id = make_file(&w, OBJECT_ROOT, "f", "");
	uint32_t left = 0;
	struct key k;

	for (uint64_t n = 0; n < 50; n++) {
		l.start = l.end = n * 2;
		OK(lock_take(other, &w.c, id, &l));
	}
	l.start = 0;
	l.end = UINT64_MAX;
	assert_int_equal(lock_take(w.fs, &w.c, id, &l), VS_ERR_BUSY);
	/* flock does not meet fcntl */
	l.flock = true;
	OK(lock_take(w.fs, &w.c, id, &l));
	l.flock = false;
	OK(object_sweep_session(store_keyspace(w.store), replica_session(*state), NULL));
	OK(lock_test(w.fs, id, &l, &there));
	OK(lock_take(w.fs, &w.c, id, &l));
	lock_close(w.fs, id, 1, false);
	lock_close(w.fs, id, 1, true);
	for (uint32_t i = 0; i < 2; i++) {
		key_kind(&k, i ? KEY_LOCK : KEY_LOCK_HOLDER);
		OK(store_scan(w.store, NULL, &k, &k, count_one, &left));
	}
	assert_int_equal(left, 1); /* the lock epoch of the session that goes on */
}

static void end_session(void)
{
	OK(object_sweep_session(store_keyspace(w.store), w.fs->session, NULL));
}

static struct vfs_handle *hold_lock(uint64_t id, uint32_t pid)
{
	struct object_lock l = {.write = true, .owner = pid, .pid = pid};
	struct vfs_handle *h = open_id(&w, id, 0);

	OK(lock_take_with(w.fs, &w.c, h, &l));
	return h;
}

static void the_first_write_after_a_lost_lock_fails(void **state)
{
	struct object_lock l = {.write = true, .owner = 7, .pid = 7};
	uint64_t id = make_file(&w, OBJECT_ROOT, "f", "old");
	struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE), *later;

	(void)state;
	OK(lock_take_with(w.fs, &w.c, h, &l));
	end_session();
	assert_int_equal(vfs_write(w.fs, &w.c, h, 0, "new", 3, false), VS_ERR_LOST);
	/* Another attempt leaves alone what others have written since. */
	later = open_id(&w, id, VFS_OPEN_WRITE);
	put(&w, later, 0, "g");
	assert_int_equal(vfs_write(w.fs, &w.c, h, 0, "new", 3, false), VS_ERR_LOST);
	close_handle(&w, later);
	vfs_release(w.fs, h);
	expect_text(&w, id, "gld");
}

static void a_lost_lock_spares_the_other_descriptors_of_its_file(void **state)
{
	struct object_lock l = {.write = true, .owner = 8, .pid = 8};
	uint64_t id = make_file(&w, OBJECT_ROOT, "f", "old");

	(void)state;
	for (uint32_t locks = 0; locks < 2; locks++) {
		struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE), *lost = hold_lock(id, 7);

		end_session();
		if (locks)
			OK(lock_take_with(w.fs, &w.c, h, &l));
		put(&w, h, locks, "x");
		close_handle(&w, h);
		assert_int_equal(vfs_read(w.fs, lost, 0, &(char){0}, 1, &(size_t){0}), VS_ERR_LOST);
		vfs_release(w.fs, lost);
	}
	expect_text(&w, id, "xxd");
}

static void writes_under_a_lost_lock_are_dropped(void **state)
{
	uint64_t lock = make_file(&w, OBJECT_ROOT, "lock", "l");
	uint64_t id = make_file(&w, OBJECT_ROOT, "f", "old");
	struct vfs_handle *locked, *h = open_id(&w, id, VFS_OPEN_WRITE), *again;
	size_t got = 0;

	(void)state;
	for (uint32_t locks_again = 0; locks_again < 2; locks_again++) {
		locked = hold_lock(lock, 7);
		put(&w, h, 0, "new");
		end_session();
		again = locks_again ? hold_lock(id_of(&w, OBJECT_ROOT, "later"), 8) : NULL;
		assert_int_equal(vfs_flush(w.fs, &w.c, h), VS_ERR_LOST);
		assert_int_equal(vfs_read(w.fs, locked, 0, &(char){0}, 1, &got), VS_ERR_LOST);
		vfs_release(w.fs, h);
		expect_text(&w, id, "old");
		/* What begins after the loss does not depend on that lock. */
		if (again)
			vfs_release(w.fs, again);
		else
			expect_text(&w, make_file(&w, OBJECT_ROOT, "later", "kept"), "kept");
		vfs_release(w.fs, locked);
		h = open_id(&w, id, VFS_OPEN_WRITE);
	}
	/* Neither does what is written while nobody uses locks. */
	vfs_release(w.fs, hold_lock(lock, 7));
	put(&w, h, 0, "new");
	end_session();
	close_handle(&w, h);
	expect_text(&w, id, "new");
}

static void a_new_file_that_ended_with_the_session_reads_as_lost(void **state)
{
	struct vfs_handle *h = create(&w, OBJECT_ROOT, "f");

	(void)state;
	put(&w, h, 0, "new");
	end_session();
	assert_int_equal(vfs_read(w.fs, h, 0, &(char){0}, 1, &(size_t){0}), VS_ERR_LOST);
	vfs_release(w.fs, h);
}

static struct vfs_call program = {.of_program = true};

/* Each kind of change of a file in the root, which stays there. */
static void expect_changes(const char *name, enum vs_err want)
{
	const uint64_t id = id_of(&w, OBJECT_ROOT, name);
	struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE);
	struct vfs_attr a;

	assert_int_equal(vfs_write(w.fs, &program, h, 0, "x", 1, false), want);
	vfs_release(w.fs, h);
	assert_int_equal(vfs_setattr(w.fs, &program, id, &(struct vfs_setattr){.set = VFS_SET_SIZE},
				     &a),
			 want);
	assert_int_equal(vfs_setxattr(w.fs, &program, id, nm("user.a"), nm("b"), 0), want);
	assert_int_equal(vfs_open(w.fs, &program, id, VFS_OPEN_WRITE | VFS_OPEN_TRUNC, &h), want);
	if (!want)
		vfs_release(w.fs, h);
	assert_int_equal(vfs_link(w.fs, &program, id, OBJECT_ROOT, nm("link"), &a), want);
	assert_int_equal(vfs_unlink(w.fs, &program, OBJECT_ROOT, nm(name)), want);
	if (want)
		(void)make_file(&w, OBJECT_ROOT, "link", "other");
	assert_int_equal(vfs_rename(w.fs, &program, OBJECT_ROOT, nm("link"), OBJECT_ROOT, nm(name),
				    0),
			 want);
	if (want)
		OK(vfs_unlink(w.fs, &w.c, OBJECT_ROOT, nm("link")));
}

/* V17 and V26, also when the next holder has released the lock again. */
static void a_lost_lock_stops_all_changes_until_its_descriptor_is_closed(void **state)
{
	struct object_lock theirs = {.write = true, .owner = 9};
	const uint64_t db = make_file(&w, OBJECT_ROOT, "db", "d");
	const uint64_t journal = make_file(&w, OBJECT_ROOT, "journal", "theirs");
	char path[FS_PATH_TEXT_MAX];
	struct vfs_handle *lost = hold_lock(db, 7);
	struct vfs_attr a;

	(void)state;
	end_session();
	OK(lock_take(other, &w.c, db, &theirs));
	lock_close(other, db, 9, false);
	lock_close(w.fs, db, 7, false); /* of another descriptor */
	expect_changes("journal", VS_ERR_LOST);
	vfs_release(w.fs, hold_lock(db, 7));
	expect_changes("db", VS_ERR_LOST);
	assert_int_equal(vfs_make(w.fs, &program, OBJECT_ROOT, nm("d"), S_IFDIR, 0, &a),
			 VS_ERR_LOST);
	expect_text(&w, journal, "theirs");
	lock_lost_file(w.fs, path);
	assert_string_equal(path, "/db");
	vfs_release(w.fs, lost);
	lock_lost_file(w.fs, path);
	assert_string_equal(path, "");
	expect_changes("journal", VS_OK);
}

static void an_option_limits_the_refusal_to_the_locked_file(void **state)
{
	struct vfs_handle *lost = hold_lock(make_file(&w, OBJECT_ROOT, "db", "d"), 7);

	(void)state;
	(void)make_file(&w, OBJECT_ROOT, "log", "");
	w.fs->config.lost_lock = FS_LOST_LOCK_FILE;
	end_session();
	expect_changes("log", VS_OK);
	expect_changes("db", VS_ERR_LOST);
	vfs_release(w.fs, lost);
}

static void a_released_or_refused_lock_cannot_be_lost(void **state)
{
	struct object_lock mine = {.write = true, .owner = 7}, theirs = {.write = true, .owner = 9};
	const uint64_t db = make_file(&w, OBJECT_ROOT, "db", "d");
	struct vfs_handle *h = hold_lock(db, 7);

	(void)state;
	OK(vfs_unlock(w.fs, &w.c, h, &mine));
	OK(lock_take(other, &w.c, db, &theirs));
	assert_int_equal(lock_take_with(w.fs, &w.c, h, &mine), VS_ERR_BUSY);
	end_session();
	expect_changes("db", VS_OK);
	vfs_release(w.fs, h);
}

/* The kernel derives the owner of a flock from an address, which it uses again after a close. */
static void late_release_keeps_the_next_lock(void **state)
{
	struct object_lock l = {.flock = true, .write = true, .owner = 7, .end = UINT64_MAX}, there;
	struct vfs_handle *closed, *next;
	struct vfs_attr a;

	(void)state;
	OK(vfs_create(w.fs, &w.c, OBJECT_ROOT, nm("f"), 0644, VFS_OPEN_WRITE, &closed, &a));
	OK(lock_take_with(w.fs, &w.c, closed, &l));
	OK(vfs_flush(w.fs, &w.c, closed));
	OK(vfs_open(w.fs, &w.c, a.id, 0, &next));
	OK(lock_take_with(w.fs, &w.c, next, &l));
	vfs_release(w.fs, closed);
	assert_int_equal(lock_test(other, a.id, &l, &there), VS_ERR_BUSY);
	vfs_release(w.fs, next);
	OK(lock_test(other, a.id, &l, &there));
}

static void a_close_announces_the_release(void **state)
{
	struct object_lock l = {.flock = true, .write = true, .owner = 7, .end = UINT64_MAX};
	struct object_lock want = {.flock = true, .write = true, .owner = 8, .end = UINT64_MAX};
	struct vfs_handle *holder, *next;
	struct vfs_attr a;

	(void)state;
	OK(vfs_create(w.fs, &w.c, OBJECT_ROOT, nm("f"), 0644, VFS_OPEN_WRITE, &holder, &a));
	OK(vfs_open(w.fs, &w.c, a.id, 0, &next));
	OK(lock_take_with(w.fs, &w.c, holder, &l));
	assert_false(lock_may_be_released(w.fs, a.id, &want, 0));
	lock_note_close(w.fs, holder);
	assert_true(lock_may_be_released(w.fs, a.id, &want, 0));
	assert_false(lock_may_be_released(w.fs, a.id, &want, LOCK_LATE_MS));
	vfs_release(w.fs, holder);
	OK(lock_take_with(w.fs, &w.c, next, &want));
	vfs_release(w.fs, next);
}

/* ---- files that another session is making ---- */

static void foreign_files(void **state)
{
	struct vfs_handle *h, *h2;
	struct vfs_attr a;
	size_t got;
	char buf[8];

	(void)state;
	OK(vfs_create(other, &w.c, OBJECT_ROOT, nm("new"), 0644, VFS_OPEN_WRITE, &h, &a));
	OK(vfs_write(other, &w.c, h, 0, "half", 4, false));
	assert_int_equal(vfs_rmdir(w.fs, &w.c, OBJECT_ROOT, nm("new")), VS_ERR_NOTDIR);
	assert_int_equal(vfs_create(w.fs, &w.c, OBJECT_ROOT, nm("new"), 0644, 0, &h2, &a),
			 VS_ERR_EXIST);
	OK(vfs_lookup(w.fs, OBJECT_ROOT, nm("new"), &a));
	assert_int_equal(a.size, 0);
	OK(vfs_flush(other, &w.c, h));
	vfs_release(other, h);
	OK(vfs_open(w.fs, &w.c, a.id, 0, &h2));
	OK(vfs_read(w.fs, h2, 0, buf, sizeof buf, &got));
	assert_int_equal(got, 4);
	vfs_release(w.fs, h2);
	/* a name that is being made can be replaced */
	OK(vfs_create(other, &w.c, OBJECT_ROOT, nm("target"), 0644, VFS_OPEN_WRITE, &h, &a));
	OK(vfs_rename(w.fs, &w.c, OBJECT_ROOT, nm("new"), OBJECT_ROOT, nm("target"), 0));
	OK(vfs_lookup(other, OBJECT_ROOT, nm("target"), &a));
	assert_int_equal(a.size, 4);
	vfs_release(other, h);
	OK(vfs_lookup(other, OBJECT_ROOT, nm("target"), &a));
	assert_int_equal(a.size, 4);
}

/* A session that the others have declared dead may still have a write under way. */
static void recovery_meets_late_write(void **state)
{
	static const uint8_t chunk[CHUNK];
	struct txn_result result;
	struct vfs_handle *h;
	struct vfs_attr a;
	struct txn t;

	(void)state;
	OK(vfs_create(other, &w.c, OBJECT_ROOT, nm("f"), 0644, VFS_OPEN_WRITE | VFS_OPEN_TRUNC, &h,
		      &a));
	OK(vfs_write(other, &w.c, h, 0, chunk, CHUNK, false));
	save_run(other);
	txn_init(&t);
	OK(object_txn_recover(store_keyspace(w.store), &t, other->session, a.id, true));
	OK(vfs_write(other, &w.c, h, CHUNK, chunk, CHUNK, false));
	assert_int_equal(store_propose(w.store, &t, &result), VS_ERR_COND);
	txn_fini(&t);
	vfs_release(other, h);
}

/* V11: the commit would give the file a content whose beginning is gone. */
static void a_swept_replacement_is_not_committed(void **state)
{
	static const uint8_t chunk[CHUNK] = {1};
	const uint64_t id = make_file(&w, OBJECT_ROOT, "f", "old");
	struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE | VFS_OPEN_TRUNC);

	(void)state;
	OK(vfs_write(w.fs, &w.c, h, 0, chunk, CHUNK, false));
	writeback_relieve(w.fs, 0, 0);
	assert_true(inode_draft(h->inode)->content);
	OK(vfs_write(w.fs, &w.c, h, CHUNK, "end", 3, false));
	end_session();
	assert_int_equal(vfs_fsync(w.fs, &w.c, h), VS_ERR_LOST);
	vfs_release(w.fs, h);
	assert_int_equal(attr_of(&w, id).size, 3);
}

static void incomplete_tmpfile_gets_no_name(void **state)
{
	struct vfs_handle *writer, *reader;
	struct vfs_attr a;

	(void)state;
	OK(vfs_tmpfile(other, &w.c, OBJECT_ROOT, 0644, VFS_OPEN_WRITE, &writer, &a));
	OK(vfs_write(other, &w.c, writer, 0, "data", 4, false));
	OK(vfs_open(other, &w.c, a.id, 0, &reader));
	inode_lock(&other->table, writer->inode);
	guard_give_up(other, writer->inode, VS_ERR_NO_QUORUM);
	inode_unlock(&other->table, writer->inode);
	vfs_release(other, writer);
	assert_int_equal(vfs_link(other, &w.c, a.id, OBJECT_ROOT, nm("f"), &a), VS_ERR_LOST);
	vfs_release(other, reader);
}

struct overtaken {
	struct vfs_handle *mine, *theirs;
	uint32_t calls;
};

/* Shrink the file.  The first time, the other session commits a write before this one can. */
static enum vs_err shrink_overtaken(void *arg)
{
	struct overtaken *o = arg;
	struct inode *i = o->mine->inode;
	enum vs_err err = draft_resize(w.fs, i, inode_draft(i), &w.c, 2);

	if (!o->calls++) {
		OK(vfs_write(other, &w.c, o->theirs, 0, "NEW", 3, false));
		OK(vfs_fsync(other, &w.c, o->theirs));
	}
	return err;
}

/* A rebase keeps only writes, so any other change is made again. */
static void an_overtaken_truncation_is_repeated(void **state)
{
	uint64_t id = make_file(&w, OBJECT_ROOT, "f", "old text");
	struct overtaken o = {.mine = open_id(&w, id, VFS_OPEN_WRITE)};

	(void)state;
	OK(vfs_open(other, &w.c, id, VFS_OPEN_WRITE, &o.theirs));
	inode_lock(&w.fs->table, o.mine->inode);
	OK(commit_at_once(w.fs, o.mine->inode, &w.c, shrink_overtaken, &o));
	inode_unlock(&w.fs->table, o.mine->inode);
	assert_int_equal(o.calls, 2);
	expect_text(&w, id, "NE");
	vfs_release(other, o.theirs);
	close_handle(&w, o.mine);
}

/* A keyspace that lets the other session rename "a" to "b" just before "b" is first read. */
static struct keyspace *plain_keys;
static bool renamed;

static enum vs_err get_after_rename(void *self, const struct key *k, void *buf, size_t cap,
				    size_t *len)
{
	struct key b;

	(void)self;
	key_u64_name(&b, KEY_ENTRY, OBJECT_ROOT, nm("b"));
	if (!renamed && !bytes_cmp(key_bytes(k), key_bytes(&b))) {
		renamed = true;
		OK(vfs_rename(other, &w.c, OBJECT_ROOT, nm("a"), OBJECT_ROOT, nm("b"), 0));
	}
	return keyspace_get(plain_keys, k, buf, cap, len);
}

static void an_overtaken_rename_is_not_one_between_hard_links(void **state)
{
	struct keyspace_ops ops = *w.fs->keys->ops;
	struct keyspace keys = {&ops, w.fs->keys->self};
	struct vfs_attr a;
	enum vs_err err;

	(void)state;
	OK(vfs_make(w.fs, &w.c, OBJECT_ROOT, nm("a"), S_IFREG | 0644, 0, &a));
	ops.get = get_after_rename;
	plain_keys = w.fs->keys;
	w.fs->keys = &keys;
	err = vfs_rename(w.fs, &w.c, OBJECT_ROOT, nm("a"), OBJECT_ROOT, nm("b"), 0);
	w.fs->keys = plain_keys;
	assert_true(renamed);
	assert_int_equal(err, VS_ERR_NOENT);
}

static void a_change_sets_back_the_times_of_a_fast_clock(void **state)
{
	const uint64_t ids[] = {OBJECT_ROOT, make_file(&w, OBJECT_ROOT, "f", "old")};
	struct vfs_handle *h = open_id(&w, ids[1], VFS_OPEN_WRITE);
	struct txn t;
	struct key k;

	(void)state;
	txn_init(&t);
	for (uint32_t n = 0; n < 2; n++) {
		key_u64(&k, KEY_OBJECT, ids[n]);
		txn_max(&t, &k, OBJECT_OFF_MTIME, INT64_MAX / 2);
		txn_max(&t, &k, OBJECT_OFF_CTIME, INT64_MAX / 2);
	}
	OK(record_propose(other, &t, NULL, NULL));
	txn_fini(&t);
	(void)make_file(&w, OBJECT_ROOT, "g", "");
	put(&w, h, 0, "new");
	close_handle(&w, h);
	for (uint32_t n = 0; n < 2; n++) {
		assert_in_range(attr_of(&w, ids[n]).mtime_ns, 1, fs_now(w.fs));
		assert_in_range(attr_of(&w, ids[n]).ctime_ns, 1, fs_now(w.fs));
	}
}

/* ---- the kernel's pages ---- */

/* The first open may be preempted before the kernel has dropped the pages of an earlier version. */
static void an_open_keeps_pages_only_after_a_read(void **state)
{
	uint64_t id = make_file(&w, OBJECT_ROOT, "f", "old");
	struct vfs_handle *readers[3];
	bool keep_pages;

	(void)state;
	for (int n = 0; n < 3; n++) {
		readers[n] = open_id(&w, id, 0);
		if (n == 2)
			refresh_note_fill(readers[0]->inode);
		OK(refresh_open(w.fs, readers[n], &keep_pages));
		assert_int_equal(keep_pages, n == 2);
	}
	for (int n = 0; n < 3; n++)
		vfs_release(w.fs, readers[n]);
}

static bool count_drop(void *drops, const struct notice *n)
{
	if (n->kind != NOTICE_PAGES_UNTIL)
		return n->kind < NOTICE_PRUNE;
	++*(uint32_t *)drops;
	return true;
}

/* A fault may be waiting for the next holder by then, and its page would hold up all requests. */
static void a_late_request_to_give_way_drops_no_pages(void **state)
{
	struct vfs_handle *h =
		open_id(&w, make_file(&w, OBJECT_ROOT, "f", "0"), VFS_OPEN_WRITE | VFS_OPEN_MAP);
	uint32_t drops = 0;

	(void)state;
	OK(mapping_open(w.fs, h, &(bool){false}));
	OK(mapping_begin(w.fs, h, USE_MAP, false));
	vfs_set_notify(w.fs, count_drop, &drops);
	for (int request = 0; request < 2; request++) {
		inode_lock(&w.fs->table, h->inode);
		mapping_yield(w.fs, h->inode);
		inode_unlock(&w.fs->table, h->inode);
		assert_int_equal(h->use, USE_NONE);
		assert_int_equal(drops, 1);
	}
	vfs_set_notify(w.fs, NULL, NULL);
	vfs_release(w.fs, h);
}

static bool note_dropped_pages(void *bits, const struct notice *n)
{
	if (n->kind != NOTICE_PAGES_UNTIL)
		return n->kind < NOTICE_PRUNE;
	for (uint64_t page = 0; page < 4; page++)
		if ((page + 1) * PAGE > n->off && (!n->len || page * PAGE < n->off + n->len))
			*(uint32_t *)bits |= 1u << page;
	return true;
}

/* Its page is locked until another mount gives way, which may be waiting for this drop. */
static void a_drop_passes_over_a_waiting_fault(void **state)
{
	struct vfs_handle *h =
		open_id(&w, make_file(&w, OBJECT_ROOT, "f", "0"), VFS_OPEN_WRITE | VFS_OPEN_MAP);
	uint32_t dropped = 0;

	(void)state;
	OK(mapping_open(w.fs, h, &(bool){false}));
	vfs_set_notify(w.fs, note_dropped_pages, &dropped);
	mapping_note_wait(w.fs, h, (struct span){PAGE, 2 * PAGE}, true);
	assert_true(mapping_drop_older(w.fs, h->inode));
	mapping_note_wait(w.fs, h, (struct span){PAGE, 2 * PAGE}, false);
	vfs_set_notify(w.fs, NULL, NULL);
	vfs_release(w.fs, h);
	assert_int_equal(dropped, 1 | 4 | 8);
}

struct fragmented_files {
	struct vfs_handle *h[2];
	uint32_t drops;
};

static bool read_during_drop(void *arg, const struct notice *notice)
{
	struct fragmented_files *f = arg;

	if (notice->kind != NOTICE_PAGES_UNTIL)
		return notice->kind < NOTICE_PRUNE;
	if (++f->drops == 1)
		for (size_t n = 0; n < 2; n++)
			mapping_drop_file(w.fs, vfs_handle_id(f->h[n]), false);
	return true;
}

/* Each drop keeps a thread of the mount, and may wait for a READ that needs another. */
static void fragmented_pages_are_dropped_in_one_thread(void **state)
{
	struct fragmented_files f = {0};

	(void)state;
	for (size_t n = 0; n < 2; n++) {
		f.h[n] = open_id(&w, make_file(&w, OBJECT_ROOT, n ? "g" : "f", "0"),
				 VFS_OPEN_WRITE | VFS_OPEN_MAP);
		OK(mapping_open(w.fs, f.h[n], &(bool){false}));
		for (uint64_t span = 0; span <= PAGES_SPANS_MAX; span++)
			pages_bypass(&f.h[n]->inode->mappable->pages, 2 * span, 2 * span + 1);
	}
	vfs_set_notify(w.fs, read_during_drop, &f);
	for (uint32_t n = 0; n < 2; n++) {
		mapping_drop_file(w.fs, vfs_handle_id(f.h[n]), false);
		assert_int_equal(f.drops, n + 1);
		assert_false(pages_are_fragmented(&f.h[n]->inode->mappable->pages));
	}
	vfs_set_notify(w.fs, NULL, NULL);
	vfs_release(w.fs, f.h[0]);
	vfs_release(w.fs, f.h[1]);
}

static bool deliver_write_back(void *handle, const struct notice *n)
{
	size_t written;

	if (n->kind != NOTICE_AWAIT_WRITE_BACKS)
		return n->kind < NOTICE_PRUNE;
	OK(vfs_write_with(w.fs, &w.c, handle, 0, bytes_text("1"), VFS_WRITE_BACK, &written));
	return true;
}

/* V27: the drop of the pages does not wait for a write-back that munmap has begun. */
static void a_mapping_gives_way_with_its_queued_write_back(void **state)
{
	const uint64_t id = make_file(&w, OBJECT_ROOT, "f", "0");
	struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE | VFS_OPEN_MAP), *theirs;
	char byte = 0;

	(void)state;
	OK(mapping_open(w.fs, h, &(bool){false}));
	OK(mapping_begin(w.fs, h, USE_MAP, false));
	vfs_set_notify(w.fs, deliver_write_back, h);
	inode_lock(&w.fs->table, h->inode);
	mapping_yield(w.fs, h->inode);
	inode_unlock(&w.fs->table, h->inode);
	assert_int_equal(h->use, USE_NONE);
	OK(vfs_open(other, &w.c, id, 0, &theirs));
	OK(vfs_read(other, theirs, 0, &byte, 1, &(size_t){0}));
	assert_int_equal(byte, '1');
	vfs_release(other, theirs);
	vfs_set_notify(w.fs, NULL, NULL);
	vfs_release(w.fs, h);
}

/* The kernel sends a page up to its own size, which can be from before another mount's cut. */
static void a_write_back_adds_no_zeros_to_the_file(void **state)
{
	const uint64_t id = make_file(&w, OBJECT_ROOT, "f", "old");
	struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE | VFS_OPEN_MAP);
	char text[8] = {0};
	size_t len;

	(void)state;
	OK(mapping_open(w.fs, h, &(bool){false}));
	OK(vfs_write_with(w.fs, &w.c, h, 0, bytes_of("new\0", 5), VFS_WRITE_BACK, &len));
	assert_int_equal(len, 5);
	OK(vfs_write_with(w.fs, &w.c, h, 4096, bytes_of("\0", 2), VFS_WRITE_BACK, &len));
	OK(vfs_fsync(w.fs, &w.c, h));
	assert_int_equal(attr_of(&w, id).size, 3);
	OK(vfs_read(w.fs, h, 0, text, sizeof text, &len));
	assert_string_equal(text, "new");
	OK(vfs_write_with(w.fs, &w.c, h, 0, bytes_text("stored"), VFS_WRITE_BACK, &len));
	assert_int_equal(attr_of(&w, id).size, 6);
	vfs_release(w.fs, h);
}

/* V12.  The kernel writes a page back through any handle, also one from after the loss. */
static void a_page_from_before_a_foreign_write_is_refused(void **state)
{
	const uint64_t id = make_file(&w, OBJECT_ROOT, "f", "old");
	struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE | VFS_OPEN_MAP), *theirs, *later;
	char text[4] = {0};
	size_t len;

	(void)state;
	OK(mapping_open(w.fs, h, &(bool){false}));
	OK(mapping_begin(w.fs, h, USE_MAP, false));
	(void)mapping_fill(w.fs, h, 0, 0, PAGE);
	end_session();
	guard_check_locks(w.fs, h->inode);
	OK(vfs_open(other, &w.c, id, VFS_OPEN_WRITE, &theirs));
	OK(vfs_write(other, &w.c, theirs, 0, "new", 3, false));
	OK(vfs_fsync(other, &w.c, theirs));
	h->inode->foreign_changes++; /* as a cluster reports it */
	later = open_id(&w, id, VFS_OPEN_WRITE | VFS_OPEN_MAP);
	OK(mapping_open(w.fs, later, &(bool){false}));
	assert_int_equal(vfs_write_with(w.fs, &w.c, later, 0, bytes_text("olD"), VFS_WRITE_BACK,
					&len),
			 VS_ERR_LOST);
	vfs_release(w.fs, later);
	vfs_release(w.fs, h);
	OK(vfs_read(other, theirs, 0, text, 3, &len));
	assert_string_equal(text, "new");
	vfs_release(other, theirs);
}

static struct {
	struct keyspace *keys;
	struct vfs_handle *handle;
	uint32_t attempts;
} late_mapping;

static char first_byte(struct fs *fs, struct vfs_handle *h)
{
	char byte = 0;

	OK(vfs_read(fs, h, 0, &byte, 1, &(size_t){0}));
	return byte;
}

/* The other session maps the file after the first attempt's check, and ends before the second. */
static enum vs_err propose_beside_mapping(void *self, const struct txn *t, struct txn_result *out)
{
	if (late_mapping.attempts++)
		return late_mapping.keys->ops->propose(self, t, out);
	OK(mapping_begin(other, late_mapping.handle, USE_MAP, false));
	assert_int_equal(late_mapping.keys->ops->propose(self, t, out), VS_ERR_COND);
	assert_int_equal(first_byte(other, late_mapping.handle), '0');
	vfs_release(other, late_mapping.handle);
	return VS_ERR_COND;
}

static void no_write_is_committed_under_a_new_mapping(void **state)
{
	const uint64_t id = make_file(&w, OBJECT_ROOT, "f", "0");
	struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE);
	struct keyspace_ops ops = *w.fs->keys->ops;
	struct keyspace keys = {&ops, w.fs->keys->self};
	enum vs_err err;

	(void)state;
	OK(vfs_open(other, &w.c, id, VFS_OPEN_WRITE | VFS_OPEN_MAP, &late_mapping.handle));
	OK(vfs_write(w.fs, &w.c, h, 0, "1", 1, false));
	late_mapping.keys = w.fs->keys;
	ops.propose = propose_beside_mapping;
	w.fs->keys = &keys;
	err = vfs_fsync(w.fs, &w.c, h);
	w.fs->keys = late_mapping.keys;
	OK(err);
	assert_int_equal(late_mapping.attempts, 2);
	assert_int_equal(first_byte(w.fs, h), '1');
	vfs_release(w.fs, h);
}

/* The end of a session removes its markers.  A worker that crashes then tells no successor. */
static void a_step_without_its_marker_is_not_repeated(void **state)
{
	const uint64_t id = make_file(&w, OBJECT_ROOT, "f", "log");
	const uint64_t marker = commit_marker_take(w.fs, id);
	const struct handle_entry under_way = {
		.redo = {.id = id, .proposed = attr_of(&w, id).change, .marker = marker}};
	struct handle_entry log = under_way;
	uint64_t own_change = UINT64_MAX;

	(void)state;
	OK(replay_settle(w.fs, &log, &own_change)); /* that change was another mount's */
	assert_int_equal(own_change, 0);
	end_session();
	log = under_way;
	assert_int_equal(replay_settle(w.fs, &log, &own_change), VS_ERR_LOST);
	commit_marker_give(marker, true);
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
	const struct CMUnitTest tests[] = {
		T(locks_against_model),
		T(locks_end_with_session),
		T(the_first_write_after_a_lost_lock_fails),
		T(a_lost_lock_spares_the_other_descriptors_of_its_file),
		T(writes_under_a_lost_lock_are_dropped),
		T(a_new_file_that_ended_with_the_session_reads_as_lost),
		T(a_lost_lock_stops_all_changes_until_its_descriptor_is_closed),
		T(an_option_limits_the_refusal_to_the_locked_file),
		T(a_released_or_refused_lock_cannot_be_lost),
		T(a_change_sets_back_the_times_of_a_fast_clock),
		T(late_release_keeps_the_next_lock),
		T(a_close_announces_the_release),
		T(foreign_files),
		T(an_overtaken_rename_is_not_one_between_hard_links),
		T(an_overtaken_truncation_is_repeated),
		T(an_open_keeps_pages_only_after_a_read),
		T(a_late_request_to_give_way_drops_no_pages),
		T(a_drop_passes_over_a_waiting_fault),
		T(fragmented_pages_are_dropped_in_one_thread),
		T(a_mapping_gives_way_with_its_queued_write_back),
		T(a_write_back_adds_no_zeros_to_the_file),
		T(a_page_from_before_a_foreign_write_is_refused),
		T(no_write_is_committed_under_a_new_mapping),
		T(recovery_meets_late_write),
		T(a_swept_replacement_is_not_committed),
		T(a_step_without_its_marker_is_not_repeated),
		T(incomplete_tmpfile_gets_no_name)};
#undef T

	return cmocka_run_group_tests(tests, NULL, NULL);
}
