/*
 * test_fs_place: files that appear at once, and objects by path: what is under
 * construction is not there, who has the old one open keeps it, a crash at any
 * moment leaves the old file or the new one.
 */
#include "engine/object/object_api.h"
#include "fs/ops/vfs.h"
#include "fs/record/record.h"
#include "tests/unit/test_fs_util.h"

#define BIG (CHUNK * 2 + 777)

static uint8_t data[BIG];

static void fill(uint64_t seed)
{
	struct rnd r = rnd_of(seed);

	rnd_fill(&r, data, sizeof data);
}

/* A nameless file with len bytes of data. */
static struct vfs_handle *written(struct world *w, size_t len)
{
	struct vfs_handle *h = NULL;
	struct vfs_attr a;

	OK(vfs_tmpfile(w->fs, &w->c, OBJECT_ROOT, 0644, VFS_OPEN_WRITE, &h, &a));
	OK(vfs_write(w->fs, &w->c, h, 0, data, len, false));
	return h;
}

static enum vs_err place_file(struct world *w, struct vfs_handle *h, uint64_t dir, const char *path,
			      uint64_t *replaced)
{
	struct vfs_placement p = {.dir = dir, .path = nm(path), .mode = S_IFREG | 0644, .file = h};
	enum vs_err err = vfs_place(w->fs, &w->c, &p);

	files_let_go(w->fs, p.replaced);
	*replaced = p.replaced;
	return err;
}

static uint64_t place(struct world *w, const char *name, size_t len)
{
	struct vfs_handle *h = written(w, len);
	uint64_t replaced = 0;

	OK(place_file(w, h, OBJECT_ROOT, name, &replaced));
	vfs_release(w->fs, h);
	OK(replica_sync(w->replica, w->c.index));
	return replaced;
}

/* Whether path has exactly len bytes of data (0: is not there). */
static bool has(struct world *w, const char *path, size_t len)
{
	static uint8_t buf[BIG];
	struct object_path p;

	OK(object_api_find(store_keyspace(w->store), nm(path), &p));
	if (!p.id || p.o.size != len)
		return !p.id && !len;
	if (p.o.flags & OBJECT_INLINE)
		return !bytes_cmp(p.o.tail, bytes_of(data, len));
	OK(object_read(store_keyspace(w->store), p.o.content, 0, buf, len));
	return !memcmp(buf, data, len);
}

static void placed_as_a_whole(void **state)
{
	static const size_t lens[] = {1, 2000, 5000, CHUNK, BIG};
	struct vfs_handle *h, *reader;
	struct vfs_attr a, b;
	struct world w;
	uint8_t got[16];
	uint64_t old;
	size_t n;

	(void)state;
	world_new(&w, 1);
	fill(1);
	for (size_t i = 0; i < sizeof lens / sizeof *lens; i++) {
		old = place(&w, "f", lens[i]);
		assert_true(i ? old != 0 : !old);
		assert_true(has(&w, "f", lens[i]));
	}
	/* released without a name: gone */
	h = written(&w, BIG);
	old = vfs_handle_id(h);
	vfs_release(w.fs, h);
	assert_int_equal(vfs_getattr(w.fs, old, &a), VS_ERR_NOENT);
	/* a reader of the old one keeps it */
	OK(vfs_lookup(w.fs, OBJECT_ROOT, nm("f"), &a));
	OK(vfs_open(w.fs, &w.c, a.id, 0, &reader));
	assert_int_equal(place(&w, "f", 3), a.id);
	OK(vfs_read(w.fs, reader, BIG - 16, got, 16, &n));
	assert_true(n == 16 && !memcmp(got, data + BIG - 16, 16));
	vfs_release(w.fs, reader);
	assert_int_equal(vfs_getattr(w.fs, a.id, &b), VS_ERR_NOENT);
	world_free(&w);
}

static void place_keeps_the_rules(void **state)
{
	struct vfs_setattr set = {.set = VFS_SET_MODE | VFS_SET_UID, .mode = 0600, .uid = 7};
	struct vfs_attr a, dir;
	struct vfs_handle *h;
	struct object_path p;
	struct world w;
	uint64_t replaced;

	(void)state;
	world_new(&w, 2);
	fill(2);
	/* owner and mode belong to the name */
	place(&w, "f", 10);
	OK(vfs_lookup(w.fs, OBJECT_ROOT, nm("f"), &a));
	OK(vfs_setattr(w.fs, &w.c, a.id, &set, &a));
	OK(vfs_link(w.fs, &w.c, a.id, OBJECT_ROOT, nm("other"), &a));
	place(&w, "f", 20);
	OK(vfs_lookup(w.fs, OBJECT_ROOT, nm("f"), &a));
	assert_true((a.mode & 07777) == 0600 && a.uid == 7 && a.nlink == 1);
	assert_true(has(&w, "other", 10));
	/* a directory is not replaced */
	OK(vfs_make(w.fs, &w.c, OBJECT_ROOT, nm("d"), S_IFDIR | 0755, 0, &dir));
	h = written(&w, 5);
	assert_int_equal(place_file(&w, h, OBJECT_ROOT, "d", &replaced), VS_ERR_ISDIR);
	assert_int_equal(place_file(&w, h, a.id, "x", &replaced), VS_ERR_NOTDIR);
	assert_int_equal(place_file(&w, h, dir.id, "..", &replaced), VS_ERR_EXIST);
	OK(place_file(&w, h, dir.id, "x", &replaced));
	vfs_release(w.fs, h);
	assert_true(has(&w, "/d//x/", 5));
	/* pending: known to the mount only */
	OK(vfs_create(w.fs, &w.c, dir.id, nm("pending"), 0644, VFS_OPEN_WRITE, &h, &a));
	OK(object_api_find(store_keyspace(w.store), nm("d/pending"), &p));
	assert_true(!p.id && p.bucket == dir.id);
	place(&w, "f", 1);
	OK(vfs_flush(w.fs, &w.c, h));
	OK(object_api_find(store_keyspace(w.store), nm("d/pending"), &p));
	assert_int_equal(p.id, a.id);
	vfs_release(w.fs, h);
	assert_int_equal(object_api_find(store_keyspace(w.store), nm("f/x"), &p), VS_ERR_NOTDIR);
	assert_int_equal(object_api_find(store_keyspace(w.store), nm("no/x"), &p), VS_ERR_NOENT);
	assert_int_equal(object_api_find(store_keyspace(w.store), nm("d/../f"), &p), VS_ERR_INVAL);
	world_free(&w);
}

struct race {
	struct world *world;
	bool is_overtaken, gives_up;
};

static enum vs_err overtake_once(void *arg, const struct vfs_target *target)
{
	struct race *r = arg;

	(void)target;
	if (!r->is_overtaken)
		place(r->world, r->gives_up ? "left" : "kept", 2000);
	r->is_overtaken = true;
	return VS_OK;
}

static bool gives_up(void *race)
{
	return ((const struct race *)race)->gives_up;
}

static void a_conflict_is_repeated_only_for_a_caller_that_waits(void **state)
{
	struct world w;

	(void)state;
	world_new(&w, 9);
	for (int leaves = 0; leaves < 2; leaves++) {
		const char *name = leaves ? "left" : "kept";
		struct race r = {&w, false, leaves};
		struct vfs_call c = {.has_given_up = gives_up, .caller = &r};
		struct vfs_placement p = {.dir = OBJECT_ROOT,
					  .path = nm(name),
					  .mode = S_IFREG | 0644,
					  .data = bytes_of(data, 1),
					  .condition = {.check = overtake_once, .arg = &r}};

		assert_int_equal(vfs_place(w.fs, &c, &p), leaves ? VS_ERR_TIMEOUT : VS_OK);
		files_let_go(w.fs, p.replaced);
		assert_true(has(&w, name, leaves ? 2000 : 1));
	}
	world_free(&w);
}

/* The state after a rename between the reads of the entry and of the record. */
static enum vs_err move_entry(void *arg, const struct vfs_target *target)
{
	struct world *w = arg;
	struct object_entry e;
	struct txn t;

	if (!target)
		return VS_OK;
	OK(object_lookup(w->fs->keys, OBJECT_ROOT, nm("f"), &e));
	txn_init(&t);
	object_txn_unlink(&t, OBJECT_ROOT, nm("f"), &e, 1);
	OK(keyspace_new_ids(w->fs->keys, 1, &e.cookie));
	object_txn_link(&t, OBJECT_ROOT, nm("g"), &e, 1);
	OK(record_propose(w->fs, &t, NULL, NULL));
	txn_fini(&t);
	return VS_OK;
}

static void an_update_follows_no_rename(void **state)
{
	struct world w;
	struct vfs_placement p = {.dir = OBJECT_ROOT,
				  .path = nm("f"),
				  .mode = S_IFREG,
				  .keeps_file = true,
				  .condition = {.check = move_entry, .arg = &w}};

	(void)state;
	world_new(&w, 1);
	place(&w, "f", 1);
	assert_int_equal(vfs_place(w.fs, &w.c, &p), VS_ERR_NOENT);
	world_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(placed_as_a_whole),
		cmocka_unit_test(place_keeps_the_rules),
		cmocka_unit_test(a_conflict_is_repeated_only_for_a_caller_that_waits),
		cmocka_unit_test(an_update_follows_no_rename),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
