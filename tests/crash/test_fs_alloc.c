/*
 * test_fs_alloc: allocation number k of a change to a file fails, for k = 1..n.
 *
 * The change reports an error or does without.  Each byte is then its old or its new
 * one, nothing shows up behind the end, the file can be committed, and the same
 * change made again succeeds.
 */
#include "tests/lib/alloc_fail.h"
#include "tests/unit/test_fs_util.h"

enum { OLD = 3 * 65536 + 1077, MAX = 1 << 20 };

struct play {
	struct world w;
	struct vfs_handle *file, *source; /* 'o' and 's', OLD bytes each */
};

static enum vs_err write_at(struct play *p, uint64_t off, size_t len)
{
	static char b[MAX];

	memset(b, 'n', len);
	return vfs_write(p->w.fs, &p->w.c, p->file, off, b, len, false);
}

static enum vs_err copy_to(struct play *p, uint64_t from, uint64_t to, uint64_t len)
{
	enum vs_err err = VS_OK;

	for (uint64_t done = 0, n; !err && done < len; done += n)
		err = vfs_copy(p->w.fs, &p->w.c, p->source, from + done, p->file, to + done,
			       len - done, &n);
	return err;
}

static enum vs_err do_write(struct play *p)
{
	return write_at(p, 50, 3000);
}
static enum vs_err do_append(struct play *p)
{
	return write_at(p, OLD, 100000);
}
static enum vs_err do_write_behind(struct play *p)
{
	return write_at(p, OLD + 70000, 200000);
}
static enum vs_err do_copy(struct play *p)
{
	return copy_to(p, 5, OLD - 100, 190000);
}
static enum vs_err do_share(struct play *p)
{
	return copy_to(p, 4096, 65536, 131072);
}
static enum vs_err do_punch(struct play *p)
{
	return vfs_fallocate(p->w.fs, &p->w.c, p->file,
			     VFS_FALLOC_PUNCH_HOLE | VFS_FALLOC_KEEP_SIZE, 5000, 90000);
}
static enum vs_err do_cut(struct play *p)
{
	struct vfs_setattr s = {.set = VFS_SET_SIZE, .size = 70001};
	struct vfs_attr a;

	return vfs_setattr(p->w.fs, &p->w.c, vfs_handle_id(p->file), &s, &a);
}

static const struct change {
	const char *what;
	enum vs_err (*run)(struct play *p);
	uint64_t off, len, size; /* what it changes, and the size after it */
	char with;
} changes[] = {
	{"write", do_write, 50, 3000, OLD, 'n'},
	{"append", do_append, OLD, 100000, OLD + 100000, 'n'},
	{"write behind the end", do_write_behind, OLD + 70000, 200000, OLD + 270000, 'n'},
	{"copy bytes", do_copy, OLD - 100, 190000, OLD + 189900, 's'},
	{"share blocks", do_share, 65536, 131072, OLD, 's'},
	{"punch a hole", do_punch, 5000, 90000, OLD, 0},
	{"truncate", do_cut, 70001, OLD - 70001, 70001, 0},
};

static struct vfs_handle *filled(struct world *w, const char *name, char with)
{
	static char b[OLD];
	struct vfs_handle *h = create(w, OBJECT_ROOT, name);

	memset(b, with, sizeof b);
	OK(vfs_write(w->fs, &w->c, h, 0, b, sizeof b, false));
	w->c.index = 0;
	OK(vfs_flush(w->fs, &w->c, h));
	return h;
}

/* Each byte is the old or the new one; done: the new one.  Read far behind the end, made longer. */
static void check(struct play *p, const struct change *c, uint64_t k, bool done)
{
	static char b[MAX];
	struct vfs_setattr s = {.set = VFS_SET_SIZE, .size = MAX};
	uint64_t id = vfs_handle_id(p->file), size = attr_of(&p->w, id).size;
	struct vfs_attr a;
	size_t got;

	if (done)
		assert_int_equal(size, c->size);
	OK(vfs_setattr(p->w.fs, &p->w.c, id, &s, &a));
	OK(vfs_read(p->w.fs, p->file, 0, b, MAX, &got));
	assert_int_equal(got, MAX);
	for (uint64_t i = 0; i < MAX; i++) {
		char old = i < OLD && i < size ? 'o' : 0;
		char new = i - c->off < c->len &&i < size ? c->with : old;

		if (b[i] != new && (done || b[i] != old))
			fail_msg("%s, allocation %llu: byte %llu of %llu is %d", c->what,
				 (unsigned long long)k, (unsigned long long)i,
				 (unsigned long long)size, b[i]);
	}
	s.size = size;
	OK(vfs_setattr(p->w.fs, &p->w.c, id, &s, &a));
}

/* False: the change needs fewer than k allocations. */
static bool once(const struct change *c, uint64_t k)
{
	struct play p = {.w = {.env = env_mem_new(k), .stepped = true}};
	enum vs_err err;

	assert_non_null(p.w.env);
	world_up(&p.w);
	p.file = filled(&p.w, "file", 'o');
	p.source = filled(&p.w, "source", 's');
	put(&p.w, p.file, 0, "o"); /* something else is dirty, too */
	alloc_fail_count = 0;
	alloc_fail_at = k;
	alloc_fail_armed = true;
	err = c->run(&p);
	if (!err)
		err = vfs_fsync(p.w.fs, &p.w.c, p.file);
	alloc_fail_armed = false;
	if (err) {
		assert_int_equal(err, VS_ERR_NOMEM);
		(void)!vfs_fsync(p.w.fs, &p.w.c, p.file); /* tells of the error, too */
		OK(vfs_fsync(p.w.fs, &p.w.c, p.file));
		check(&p, c, k, false);
		OK(c->run(&p));
		OK(vfs_fsync(p.w.fs, &p.w.c, p.file));
	}
	check(&p, c, k, true);
	close_handle(&p.w, p.file);
	close_handle(&p.w, p.source);
	world_free(&p.w);
	return alloc_fail_count >= k;
}

static void allocation_k_fails(void **state)
{
	(void)state;
	for (size_t n = 0; n < sizeof changes / sizeof *changes; n++) {
		uint64_t k = 1;

		while (once(&changes[n], k))
			k++;
		assert_true(k > 1);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(allocation_k_fails)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
