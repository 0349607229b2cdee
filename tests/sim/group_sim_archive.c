/* The writers of /archive, and the checks of its views against the journal. */
#include "tests/sim/group_sim_archive.h"

#include "engine/object/object_session.h"
#include "engine/snapshot/snapshot_file.h"
#include "fs/ops/ops.h"
#include "tests/lib/alloc_sure.h"

#include <stdio.h>
#include <sys/stat.h>

#define OWNER 0x7fff0000u /* no operation has this number */
#define MAGIC 0xa5u       /* the first byte of each word */
#define RECENT_OPS 24u

/* Some records fit the file's own record, and some take two chunks. */
static uint32_t record_words(uint32_t number)
{
	static const uint32_t most[] = {100, 1500, 1500, 1500, 4000, 4000, 4000, 12000};

	return 1 + number * 7919 % most[number % 8];
}

static uint64_t word_of(uint32_t number, uint32_t position)
{
	return (uint64_t)MAGIC << 56 | (uint64_t)position << 32 | number;
}

struct bytes archive_name(uint32_t number, char buf[ARCHIVE_NAME_MAX])
{
	return bytes_of(buf, (size_t)snprintf(buf, ARCHIVE_NAME_MAX, "%u", number));
}

/* --- the journal --- */

void group_archive_new(struct group_sim *s)
{
	s->archive = alloc_zeroed(1, sizeof *s->archive);
	s->archive->op = alloc_zeroed(s->o.ops, sizeof *s->archive->op);
}

void group_archive_free(struct group_sim *s)
{
	for (uint32_t i = 0; i < s->archive->count; i++)
		free(s->archive->op[i].view.has);
	free(s->archive->op);
	free(s->archive);
}

struct archive_op *archive_begin(struct call *u, enum archive_kind kind, uint32_t file)
{
	struct group_archive *a = u->s->archive;

	vs_assert(a->count < u->s->o.ops);
	a->op[a->count] = (struct archive_op){.kind = kind,
					      .number = u->number,
					      .file = file,
					      .begin = u->begin,
					      .end = ARCHIVE_OPEN};
	return &a->op[a->count++];
}

bool archive_end(struct call *u, struct archive_op *op, const char *what, enum vs_err err)
{
	bool known = group_is_answer(u, err);

	group_event(u->s, "%u node %u %s: %s%s", u->number, u->node, what, vs_err_name(err),
		    known ? "" : ", outcome unknown");
	op->acknowledged = known && !err;
	if (known)
		op->end = ++u->s->moment;
	return op->acknowledged;
}

void group_archive_settle(struct group_sim *s)
{
	for (uint32_t i = 0; i < s->archive->count; i++)
		if (s->archive->op[i].end == ARCHIVE_OPEN)
			s->archive->op[i].end = ++s->moment;
}

uint32_t archive_pick_file(struct call *u)
{
	const struct group_archive *a = u->s->archive;

	for (uint32_t tries = 0; tries < 8 && a->count; tries++) {
		uint64_t back = rnd_below(&u->rnd, a->count < RECENT_OPS ? a->count : RECENT_OPS);
		const struct archive_op *op = &a->op[a->count - 1 - back];

		if (op->kind == ARCHIVE_WRITE && op->acknowledged)
			return op->file;
	}
	return 0;
}

static bool covers(const struct archive_op *op, uint32_t file)
{
	return op->file == file || op->dirs & 1u << file % ARCHIVE_DIRS;
}

/* Whether an operation of that kind may have affected the file after `since` began. */
static bool interferes(const struct group_archive *a, enum archive_kind kind, uint32_t file,
		       const struct archive_op *since, uint64_t until)
{
	for (const struct archive_op *op = a->op; op < a->op + a->count; op++)
		if (op != since && op->kind == kind && covers(op, file) && op->end > since->begin &&
		    op->begin < until)
			return true;
	return false;
}

static bool ever_interferes(const struct group_archive *a, enum archive_kind kind, uint32_t file)
{
	return interferes(a, kind, file, &(struct archive_op){.begin = 0}, ARCHIVE_OPEN);
}

/* --- writers --- */

enum vs_err group_archive_make(struct call *u)
{
	char name[ARCHIVE_NAME_MAX];
	struct vfs_attr top, dir;
	enum vs_err err = vfs_make(u->fs, &u->c, OBJECT_ROOT, group_text(ARCHIVE_NAME),
				   S_IFDIR | 0755, 0, &top);

	for (uint32_t d = 0; d < ARCHIVE_DIRS && !err; d++)
		err = vfs_make(u->fs, &u->c, top.id, archive_name(d, name), S_IFDIR | 0755, 0,
			       &dir);
	return err;
}

/* As `cd` does.  A restore may replace the directory before the caller goes on. */
static enum vs_err VS_MUST_USE enter_dir(struct call *u, uint32_t file, struct vfs_attr *dir)
{
	char name[ARCHIVE_NAME_MAX];
	enum vs_err err = vfs_fresh(u->fs);

	u->c.uid = OWNER;
	if (!err)
		err = vfs_lookup(u->fs, OBJECT_ROOT, group_text(ARCHIVE_NAME), dir);
	if (!err)
		err = vfs_lookup(u->fs, dir->id, archive_name(file % ARCHIVE_DIRS, name), dir);
	group_dawdle(u);
	return err;
}

static bool is_replaced(struct call *u, uint64_t id)
{
	struct object o;

	return !object_get(u->fs->keys, id, &(struct object_raw){0}, &o) && object_is_replaced(&o);
}

static enum vs_err VS_MUST_USE write_record(struct call *u, struct vfs_handle *h)
{
	uint32_t count = record_words(u->number);
	uint64_t *words = alloc_sure(count * sizeof *words);
	enum vs_err err;

	for (uint32_t i = 0; i < count; i++)
		words[i] = word_of(u->number, i);
	err = vfs_write(u->fs, &u->c, h, 0, words, count * sizeof *words, false);
	free(words);
	group_dawdle(u);
	if (!err)
		err = vfs_flush(u->fs, &u->c, h);
	/* A restore fails the writers of what it replaces.  Only a fault leaves the outcome open.
	 */
	if (err == VS_ERR_LOST && is_replaced(u, vfs_handle_id(h))) {
		u->s->counts.sealed_out++;
		err = u->s->o.faults || u->s->with & GROUP_DAMAGE ? err : VS_ERR_PERM;
	}
	vfs_release(u->fs, h);
	return err;
}

/* Only a removal or a restore may make an operation on a file fail. */
static void end_file_op(struct call *u, struct archive_op *op, const char *verb, enum vs_err err)
{
	const struct group_archive *a = u->s->archive;
	char what[40];

	snprintf(what, sizeof what, "%s archive file %u", verb, op->file);
	if (archive_end(u, op, what, err) || op->end == ARCHIVE_OPEN)
		return;
	if (!ever_interferes(a, ARCHIVE_RESTORE, op->file) &&
	    !interferes(a, ARCHIVE_REMOVE, op->file, &(struct archive_op){.begin = 0}, op->end))
		group_wrong(u->s, "P3: operation %u fails: %s", u->number, vs_err_name(err));
	u->s->counts.sealed_out += err == VS_ERR_PERM;
}

void group_op_save(struct call *u)
{
	struct archive_op *op = archive_begin(u, ARCHIVE_WRITE, u->number);
	char name[ARCHIVE_NAME_MAX];
	struct vfs_attr dir, a;
	struct vfs_handle *h;
	enum vs_err err = enter_dir(u, op->file, &dir);

	group_dawdle(u); /* a restore may replace the directory */
	if (!err)
		err = vfs_create(u->fs, &u->c, dir.id, archive_name(op->file, name), 0644,
				 VFS_OPEN_WRITE, &h, &a);
	end_file_op(u, op, "create", err ? err : write_record(u, h));
}

void group_op_extend(struct call *u)
{
	uint32_t file = archive_pick_file(u);
	char name[ARCHIVE_NAME_MAX];
	struct archive_op *op;
	struct vfs_handle *h;
	struct vfs_attr a;
	enum vs_err err;

	if (!file)
		return;
	op = archive_begin(u, ARCHIVE_WRITE, file);
	err = enter_dir(u, file, &a);
	if (!err)
		err = vfs_lookup(u->fs, a.id, archive_name(file, name), &a);
	if (!err)
		err = vfs_open(u->fs, &u->c, a.id, VFS_OPEN_WRITE | VFS_OPEN_APPEND, &h);
	end_file_op(u, op, "append to", err ? err : write_record(u, h));
}

void group_op_discard(struct call *u)
{
	uint32_t file = archive_pick_file(u);
	char name[ARCHIVE_NAME_MAX];
	struct archive_op *op;
	struct vfs_attr dir;
	enum vs_err err;

	if (!file)
		return;
	op = archive_begin(u, ARCHIVE_REMOVE, file);
	err = enter_dir(u, file, &dir);
	if (!err)
		err = vfs_unlink(u->fs, &u->c, dir.id, archive_name(file, name));
	end_file_op(u, op, "remove", err);
}

/* --- reading --- */

struct reading {
	struct group_sim *s;
	struct keyspace *keys;
	struct archive_view *view;
};

static const struct archive_op *write_of(const struct group_archive *a, uint32_t number)
{
	for (const struct archive_op *op = a->op; op < a->op + a->count; op++)
		if (op->kind == ARCHIVE_WRITE && op->number == number)
			return op;
	return NULL;
}

/* A write that failed may have left the beginning of its record. */
static void take_records(const struct reading *r, struct bytes path, const uint64_t *word,
			 size_t count)
{
	uint32_t file = 0;

	for (size_t at = 0; at < count;) {
		const struct archive_op *op = write_of(r->s->archive, (uint32_t)word[at]);
		uint32_t len = 0;

		while (op && at + len < count && word[at + len] == word_of(op->number, len))
			len++;
		if (!len || (file && op->file != file) ||
		    (op->acknowledged && len != record_words(op->number))) {
			group_wrong(r->s, "P2: archive file %.*s has wrong data behind word %zu",
				    (int)path.len, (const char *)path.p, at + len);
			return;
		}
		r->view->has[op->number] |= len == record_words(op->number);
		file = op->file;
		at += len;
	}
}

enum vs_err group_is_archive_file(struct keyspace *keys, uint64_t id, bool *is)
{
	struct snapshot_file f;
	uint64_t word = 0;
	size_t got;
	enum vs_err err = snapshot_file_get(keys, id, &f);

	/* A recovered file whose path was not found belongs to root. */
	if (!err && !f.o.uid && S_ISREG(f.o.mode))
		err = snapshot_file_read(keys, &f.o, 0, &word, sizeof word, &got);
	*is = !err && S_ISREG(f.o.mode) && (f.o.uid == OWNER || word >> 56 == MAGIC);
	return err;
}

static enum vs_err read_file(void *arg, struct snapshot_visit *v)
{
	const struct reading *r = arg;
	const struct object *o = &v->file[0].o;
	uint64_t *words;
	size_t got = 0;
	bool ours;
	enum vs_err err = group_is_archive_file(r->keys, v->file[0].id, &ours);

	if (err || !ours)
		return err;
	words = alloc_sure(o->size);
	err = snapshot_file_read(r->keys, o, 0, words, o->size, &got);
	if (!err) {
		take_records(r, v->path, words, got / sizeof *words);
		r->view->digest +=
			checksum_xxh3(v->path.p, v->path.len) * (checksum_xxh3(words, got) | 1);
	}
	free(words);
	return err;
}

static enum vs_err VS_MUST_USE read_tree(struct group_sim *s, struct keyspace *keys, uint64_t dir,
					 struct archive_view *view)
{
	struct reading r = {s, keys, view};

	return snapshot_walk(&(
		struct snapshot_walk){.view = {keys}, .dir = {dir}, .visit = read_file, .arg = &r});
}

enum vs_err archive_read(struct group_sim *s, struct keyspace *keys, struct archive_view *out)
{
	struct snapshot_file top;
	enum vs_err err = snapshot_file_lookup(keys, OBJECT_ROOT, group_text(ARCHIVE_NAME), &top);

	*out = (struct archive_view){.has = alloc_zeroed(s->o.ops + GM_FIRST_TAG, sizeof(bool))};
	return err ? err : read_tree(s, keys, top.id, out);
}

/* --- what a view must hold --- */

static bool precedes(const struct archive_op *op, struct archive_span when)
{
	return op->acknowledged && op->end < when.from;
}

/* Whether op was the last one to decide about the file. */
static bool stands(const struct group_archive *a, const struct archive_op *op, uint32_t file,
		   struct archive_span when)
{
	return precedes(op, when) && covers(op, file) &&
	       !interferes(a, ARCHIVE_REMOVE, file, op, when.to) &&
	       !interferes(a, ARCHIVE_RESTORE, file, op, when.to);
}

/* NULL: the view may have the record, or lack it, as it does. */
static const char *violation(const struct group_archive *a, const struct archive_op *write,
			     bool has, struct archive_span when)
{
	if (has && write->begin > when.to)
		return "was written later";
	if (!has && stands(a, write, write->file, when))
		return "is lost";
	for (const struct archive_op *op = a->op; op < a->op + a->count; op++) {
		if (op->kind == ARCHIVE_REMOVE && has && stands(a, op, write->file, when))
			return "was removed";
		if (op->kind != ARCHIVE_RESTORE || has == op->source->view.has[write->number] ||
		    !stands(a, op, write->file, when))
			continue;
		if (!has)
			return "was not restored";
		if (write->end < op->begin)
			return "was not replaced by a restore";
	}
	return NULL;
}

void archive_check_view(struct group_sim *s, const struct archive_view *v, struct archive_span when,
			const char *what)
{
	const struct group_archive *a = s->archive;

	for (const struct archive_op *op = a->op; op < a->op + a->count; op++) {
		const char *why = op->kind == ARCHIVE_WRITE
					  ? violation(a, op, v->has[op->number], when)
					  : NULL;

		if (why)
			group_wrong(s, "P1: %s: record %u of archive file %u %s", what, op->number,
				    op->file, why);
	}
}

static void check_kept(struct group_sim *s, const struct archive_view *live,
		       const struct archive_view *recovered, struct archive_span when,
		       const char *what)
{
	const struct group_archive *a = s->archive;

	for (const struct archive_op *op = a->op; op < a->op + a->count; op++) {
		if (op->kind != ARCHIVE_WRITE || !precedes(op, when) || live->has[op->number] ||
		    interferes(a, ARCHIVE_REMOVE, op->file, op, when.to))
			continue;
		s->counts.replaced_records += recovered->has[op->number];
		if (!recovered->has[op->number] && !s->recovered_expires)
			group_wrong(s, "P1: %s: record %u of archive file %u is not in /.recovered",
				    what, op->number, op->file);
	}
}

enum vs_err archive_check(struct group_sim *s, struct keyspace *keys, struct archive_span when,
			  const char *what)
{
	struct archive_view live, recovered = {alloc_zeroed(s->o.ops + GM_FIRST_TAG, 1), 0};
	enum vs_err err = archive_read(s, keys, &live);

	if (!err)
		err = read_tree(s, keys, OBJECT_RECOVERED_ROOT, &recovered);
	if (!err) {
		archive_check_view(s, &live, when, what);
		check_kept(s, &live, &recovered, when, what);
	}
	free(live.has);
	free(recovered.has);
	return err;
}

enum vs_err group_archive_check(struct call *u)
{
	return archive_check(u->s, u->fs->keys, (struct archive_span){u->begin, u->begin},
			     "the live files");
}
