#include "fs/coherence/contest.h"

#include "fs/coherence/coherence_int.h"
#include "fs/coherence/handover.h"
#include "fs/coherence/lock.h"
#include "fs/coherence/mapping.h"
#include "fs/coherence/merge.h"
#include "fs/record/owner.h"

#include <stdlib.h>

#define OPEN_MS 30000u /* the change may wait for a new leader */

struct inquiry {
	struct fs *fs;
	struct question question;
	bool flushes;
	uint8_t found;
};

static uint8_t ask(struct fs *fs, uint64_t session, const struct question *q)
{
	uint8_t answer = 0;
	const enum vs_err err = question_insist(fs, session, q, &answer);

	return !err ? answer : err == VS_ERR_TIMEOUT ? CONTEST_OVERDUE : CONTEST_SILENT;
}

static enum vs_err visit_session(void *arg, uint64_t session)
{
	struct inquiry *q = arg;
	const uint8_t answer = session ? ask(q->fs, session, &q->question) : 0;
	enum vs_err err = VS_OK;

	if (q->flushes && (answer & (CONTEST_DRAFT | CONTEST_MAPPING)) &&
	    !(answer & CONTEST_REPLACEMENT))
		err = handover_flush(q->fs, session, q->question.id);
	else if (q->flushes && answer == CONTEST_SILENT &&
		 handover_may_map(q->fs, q->question.id, session))
		err = VS_ERR_NOENT;
	if (err)
		q->found |= err == VS_ERR_NOENT ? CONTEST_UNFLUSHED : CONTEST_OVERDUE;
	q->found |= answer;
	return VS_OK;
}

static uint8_t ask_all(struct fs *fs, struct question question, bool flushes)
{
	struct inquiry q = {fs, question, flushes, 0};

	if (replica_each_session(fs->replica, visit_session, &q))
		q.found |= CONTEST_SILENT;
	return q.found;
}

/* Without the claim, any draft counts. */
uint8_t contest_own_writers(struct fs *fs, uint64_t id)
{
	struct inode *i = inode_find(&fs->table, id);
	bool is_dirty, has_writer, replaces, maps;

	if (!i)
		return 0;
	is_dirty = inode_draft(i);
	has_writer = handles_write(i);
	replaces = is_dirty && i->owner;
	maps = i->mappable;
	if (inode_try_claim(&fs->table, i)) {
		maps = mapping_may_have_stores(fs, i);
		is_dirty = inode_draft(i) && inode_draft(i)->changed;
		replaces = draft_replaces(inode_draft(i));
		inode_unclaim(&fs->table, i);
	}
	inode_put(&fs->table, i);
	return (uint8_t)((is_dirty ? CONTEST_DRAFT : 0) | (has_writer ? CONTEST_WRITER : 0) |
			 (replaces ? CONTEST_REPLACEMENT : 0) | (maps ? CONTEST_MAPPING : 0));
}

uint8_t contest_find_writers(struct fs *fs, uint64_t id)
{
	return contest_own_writers(fs, id) |
	       ask_all(fs, (struct question){.kind = QUESTION_WRITERS, .id = id}, false);
}

enum vs_err contest_flush(struct fs *fs, struct inode *i)
{
	const struct draft *d;
	struct object_raw raw;
	struct object o;
	uint64_t rival = 0;
	enum vs_err err;

	mapping_drop_stored(fs, i);
	d = inode_draft(i);
	if (!d || !d->changed || draft_replaces(d) ||
	    (i->name != NAME_LINKED && i->name != NAME_APPENDING))
		return VS_OK;
	/* A commit without an answer would cost the writer its draft (V11). */
	if (merge_append_is_split(fs, i) || !replica_has_leader(fs->replica) ||
	    replica_barrier(fs->replica))
		return VS_ERR_TIMEOUT;
	err = record_get(fs, i->id, &raw, &o);
	if (!err)
		err = owner_find_rival(fs, i->id, &o, &rival);
	if (err || rival)
		return err;
	err = commit_all(fs, i, NULL);
	if (err)
		record_note_error(fs, i, err);
	return err;
}

static bool is_known_mapped(struct fs *fs, uint64_t id)
{
	struct inode *i = inode_find(&fs->table, id);
	const bool is_mappable = i && i->mappable;

	if (i)
		inode_put(&fs->table, i);
	return is_mappable || handover_is_mapped(fs, id);
}

static enum vs_err VS_MUST_USE find_mark(struct fs *fs, uint64_t id)
{
	return object_xattr_get(fs->keys, id, bytes_text(OBJECT_XATTR_MAPPABLE), &(uint8_t){0}, 0,
				&(size_t){0});
}

bool contest_may_be_mapped(struct fs *fs, uint64_t id)
{
	return is_known_mapped(fs, id) ||
	       (coherence_is_shared(fs) && find_mark(fs, id) != VS_ERR_NODATA);
}

static uint8_t flush_all(struct fs *fs, uint64_t id)
{
	const struct question q = {.kind = QUESTION_WRITERS, .id = id};
	struct inode *i;

	if (contest_own_writers(fs, id) && !inode_take(&fs->table, id, &i)) {
		const enum vs_err err = contest_flush(fs, i);

		inode_give(&fs->table, i);
		/* After any other error, reads go on (P7). */
		if (err == VS_ERR_TIMEOUT && handover_flush(fs, fs->session, id))
			return CONTEST_OVERDUE;
	}
	return ask_all(fs, q, true);
}

enum vs_err contest_collect_writes(struct fs *fs, uint64_t id)
{
	return flush_all(fs, id) & CONTEST_OVERDUE ? VS_ERR_TIMEOUT : VS_OK;
}

struct id_range {
	uint64_t first, last;
	uint8_t found;
};

static enum vs_err note_writers(void *arg, struct inode *i)
{
	struct id_range *r = arg;

	if (i->id >= r->first && i->id <= r->last)
		r->found |= (uint8_t)((inode_draft(i) ? CONTEST_DRAFT : 0) |
				      (i->mappable ? CONTEST_MAPPING : 0));
	return VS_OK;
}

uint8_t contest_own_range(struct fs *fs, uint64_t first, uint64_t last)
{
	struct id_range r = {first, last, 0};

	if (first == last)
		return contest_own_writers(fs, first);
	return inode_for_each(&fs->table, note_writers, &r) ? CONTEST_DRAFT : r.found;
}

struct survey {
	struct fs *fs;
	struct contest_file **files; /* by ascending id */
	uint32_t count;
	uint8_t sought; /* CONTEST_DRAFT, and perhaps CONTEST_MAPPING */
};

/* A write-back does not tell whether its stores are from before the change. */
static void note_silent(struct fs *fs, uint64_t session, struct contest_file *file)
{
	file->is_unheard = true;
	file->is_written |= session && handover_may_map(fs, file->id, session);
}

/* An answer is one byte, so the range halves while it has a writer, and doubles while it has none.
 */
static enum vs_err survey_session(void *arg, uint64_t session)
{
	const struct survey *s = arg;

	for (uint32_t at = 0, width = s->count; at < s->count;) {
		const uint32_t n = width < s->count - at ? width : s->count - at;
		const struct question q = {.kind = QUESTION_RANGE,
					   .id = s->files[at]->id,
					   .owner = s->files[at + n - 1]->id};
		const uint8_t answer = session ? ask(s->fs, session, &q) : CONTEST_SILENT;

		vs_assert(q.id <= q.owner);
		if (answer == CONTEST_OVERDUE)
			return VS_ERR_TIMEOUT;
		if (!(answer & s->sought)) {
			for (const uint32_t end = at + n; at < end; at++)
				if (answer == CONTEST_SILENT)
					note_silent(s->fs, session, s->files[at]);
			width = 2 * n;
		} else if (n > 1) {
			width = n / 2;
		} else {
			s->files[at]->is_mapped |= (answer & CONTEST_MAPPING) != 0;
			s->files[at++]->is_written = true;
		}
	}
	return VS_OK;
}

/* Only the files that are written remain in the survey: after a failure, all. */
static enum vs_err VS_MUST_USE survey_mounts(struct survey *s)
{
	uint32_t kept = 0;
	enum vs_err err;

	for (uint32_t n = 0; n < s->count; n++) {
		struct contest_file *f = s->files[n];

		f->is_mapped = (s->sought & CONTEST_MAPPING) && is_known_mapped(s->fs, f->id);
		f->is_written = f->is_mapped || (contest_own_writers(s->fs, f->id) & CONTEST_DRAFT);
	}
	err = replica_each_session(s->fs->replica, survey_session, s);
	for (uint32_t n = 0; n < s->count; n++) {
		s->files[n]->is_written |= err != VS_OK;
		if (s->files[n]->is_written)
			s->files[kept++] = s->files[n];
	}
	s->count = kept;
	return err;
}

static int by_id(const void *a, const void *b)
{
	const struct contest_file *const *x = a, *const *y = b;

	return ((*x)->id > (*y)->id) - ((*x)->id < (*y)->id);
}

/* A store shows only when it is written back.  A file for which that fails stays written. */
static void flush_mappings(struct survey *s)
{
	uint32_t kept = 0;

	for (uint32_t n = 0; n < s->count; n++)
		if (!s->files[n]->is_mapped ||
		    !(flush_all(s->fs, s->files[n]->id) & (CONTEST_OVERDUE | CONTEST_UNFLUSHED)))
			s->files[kept++] = s->files[n];
	s->count = kept;
	s->sought = CONTEST_DRAFT;
}

void contest_find_written(struct fs *fs, struct contest_file **files, uint32_t count)
{
	struct survey s = {fs, files, count, CONTEST_DRAFT | CONTEST_MAPPING};
	uint64_t end_ms;

	qsort(files, count, sizeof(struct contest_file *), by_id);
	if (survey_mounts(&s))
		return;
	flush_mappings(&s);
	/* A draft may last until the release, which the kernel sends after close has returned. */
	end_ms = fs_now_ms(fs) + LOCK_LATE_MS;
	for (uint32_t ms = 1; s.count && ms < LOCK_LATE_MS && fs_now_ms(fs) < end_ms; ms *= 2) {
		fs_sleep(ms);
		if (survey_mounts(&s))
			return;
	}
}

enum vs_err contest_collect_many(struct fs *fs, struct contest_file **files, uint32_t count)
{
	struct survey s = {fs, files, count, CONTEST_DRAFT | CONTEST_MAPPING};
	enum vs_err err;

	if (!count)
		return VS_OK;
	qsort(files, count, sizeof(struct contest_file *), by_id);
	err = survey_mounts(&s);
	for (uint32_t n = 0; n < s.count && !err; n++)
		err = contest_collect_writes(fs, files[n]->id);
	/* A mount that has no writes may have committed them just before it was asked. */
	if (!err)
		err = replica_barrier(fs->replica);
	if (err || s.count)
		return err ? err : VS_ERR_CHANGED;
	for (uint32_t n = 0; n < count; n++) {
		struct object_raw raw;
		struct object o;

		if (record_get(fs, files[n]->id, &raw, &o) || o.change != files[n]->change)
			return VS_ERR_CHANGED;
	}
	return VS_OK;
}

static void open_contest(struct fs *fs, uint64_t id)
{
	struct turn *t = &fs->coherence->contest[id % CONTESTS];

	t->until_ms = fs_now_ms(fs) + OPEN_MS;
	t->id = id;
}

bool contest_marks_record(struct fs *fs)
{
	return !fs->grace_ms || replica_knows_owners(fs->replica);
}

/* In every release, the first write removes or empties the digest. */
static bool is_unwritten(struct fs *fs, uint64_t id)
{
	size_t len = 0;

	return !object_xattr_get(fs->keys, id, bytes_text(VFS_XATTR_DIGEST), &(uint8_t){0}, 0,
				 &len) &&
	       len;
}

static enum vs_err VS_MUST_USE txn_mark(struct fs *fs, struct txn *t, uint64_t id)
{
	return object_txn_xattr(fs->keys, t, id, bytes_text(OBJECT_XATTR_MAPPABLE),
				bytes_text("1"));
}

/* The record stays as it is, because release 0.3.0 takes any change of it for one of the pages. */
enum vs_err contest_note_mappable(struct fs *fs, struct inode *i, const struct object *opened)
{
	struct object_raw raw;
	struct object o;
	struct update u;
	struct key k;
	enum vs_err err;

	if (!coherence_is_shared(fs) || !(opened->flags & OBJECT_HAS_XATTR) ||
	    !is_unwritten(fs, i->id) || !find_mark(fs, i->id))
		return VS_OK;
	key_u64(&k, KEY_OBJECT, i->id);
	update_begin(&u, fs, NULL, i);
	do {
		err = record_get(fs, i->id, &raw, &o);
		/* The deletion of a file without a name may have listed its attributes already. */
		if (!err && o.nlink) {
			txn_if_value(&u.txn, &k, bytes_of(raw.b, raw.len));
			err = txn_mark(fs, &u.txn, i->id);
		}
	} while (update_again(&u, &err));
	return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
}

enum vs_err contest_txn_new_digest(struct fs *fs, struct txn *t, uint64_t id)
{
	return coherence_is_shared(fs) && !is_unwritten(fs, id) ? txn_mark(fs, t, id) : VS_OK;
}

/* It keeps the pages at an open, so a mapping shows only once they have been dropped. */
void contest_prepare(struct fs *fs, uint64_t id)
{
	if (!coherence_is_shared(fs))
		mapping_drop_file(fs, id, true);
}

enum vs_err contest_announce(struct fs *fs, const struct inode *i, const struct object *o)
{
	const struct question q = {.kind = QUESTION_CONTEST, .id = i->id};
	uint8_t refusals = CONTEST_DRAFT | CONTEST_MAPPING | CONTEST_OVERDUE;

	if (mapping_may_have_stores(fs, i))
		return VS_ERR_BUSY;
	if (o->nlink > 1 || !contest_marks_record(fs)) {
		if (handles_write(i))
			return VS_ERR_BUSY;
		refusals |= CONTEST_WRITER;
		open_contest(fs, i->id); /* an open may be waiting for the claim */
	}
	if (!contest_marks_record(fs) && !is_unwritten(fs, i->id))
		refusals |= CONTEST_SILENT;
	return ask_all(fs, q, false) & refusals ? VS_ERR_BUSY : VS_OK;
}

/* The contest opens first, so the answer sees the draft or the writer sees the contest. */
uint8_t contest_answer(struct fs *fs, uint64_t id)
{
	open_contest(fs, id);
	return contest_own_writers(fs, id);
}

bool contest_is_open(struct fs *fs, uint64_t id)
{
	const struct turn *t = &fs->coherence->contest[id % CONTESTS];

	return t->id == id && fs_now_ms(fs) < t->until_ms;
}

enum vs_err contest_check_write(struct fs *fs, uint64_t id)
{
	struct object_raw raw;
	struct object o;
	enum vs_err err;

	if (contest_marks_record(fs))
		return VS_OK;
	err = record_get(fs, id, &raw, &o);
	return err || o.nlink ? err : VS_ERR_LOST;
}

bool contest_would_lose_stores(struct fs *fs, struct vfs_handle *h)
{
	struct inode *i = h->inode;
	struct object_raw raw;
	struct object o;
	bool closed;

	if (!i->mappable)
		return false;
	inode_claim(&fs->table, i);
	closed = mapping_is_closed(h);
	inode_unclaim(&fs->table, i);
	if (closed && contest_is_open(fs, i->id))
		(void)!replica_barrier(fs->replica); /* reads go on without a majority */
	return closed && !record_get(fs, i->id, &raw, &o) && (o.flags & OBJECT_SUPERSEDED);
}

void contest_note_close(struct fs *fs, struct vfs_handle *h)
{
	if (!h->maps)
		return;
	inode_claim(&fs->table, h->inode);
	mapping_note_closed(h);
	inode_unclaim(&fs->table, h->inode);
	if (contest_would_lose_stores(fs, h))
		mapping_drop_file(fs, h->inode->id, true);
}
