/*
 * Three files that users on all nodes write at once (F94).  They are made of 32-bit
 * words, each the mark of the operation that wrote it, so a reader can tell whose
 * writes are there, and whether they are whole.
 *
 *   log      appended to: each acknowledged record once, whole, in the order of time
 *   table    slots that share blocks, each with one writer at a time: none loses its last
 *            acknowledged write to the writer of another
 *   counter  read, raised and written under a lock: no number is given out twice.  With
 *            odd seeds the lock is on the table, because a lock can protect any file (V17)
 */
#include "tests/sim/group_sim_int.h"

#include "engine/base/assert.h"
#include "fs/coherence/coherence_int.h"
#include "fs/coherence/lock.h"
#include "fs/ops/vfs.h"
#include "tests/lib/alloc_sure.h"
#include "tests/lib/coop.h"

#include <stdlib.h>

#define RECORD_WORDS_MAX 20000u
#define LOG_WORDS_MAX (GROUP_ROUND * RECORD_WORDS_MAX)

/* In words: the first ones fit the file's record, one is longer than a chunk. */
static const uint32_t slot_at[GROUP_SLOTS + 1] = {0, 30, 200, 700, 1500, 2048, 4096, 34000, 34100};

static uint32_t mark_of(const struct call *u)
{
	return 1 + u->number % GROUP_ROUND;
}

static uint32_t record_words(uint32_t mark)
{
	return mark % 29 ? 1 + mark * mark % 400 : RECORD_WORDS_MAX;
}

/* As `veristore-admin object put` does. */
static enum vs_err VS_MUST_USE put_empty(struct call *u, const char *name, uint64_t *id)
{
	struct vfs_placement p = {.dir = u->s->work,
				  .path = bytes_text(name),
				  .mode = S_IFREG | 0644};
	enum vs_err err = vfs_place(u->fs, &u->c, &p);

	files_let_go(u->fs, p.replaced);
	*id = p.attr.id;
	return err;
}

enum vs_err group_data_begin(struct call *u)
{
	struct group_data *d = &u->s->data;
	enum vs_err err;

	memset(d, 0, sizeof *d);
	err = put_empty(u, "log", &d->log);
	if (!err)
		err = put_empty(u, "table", &d->table);
	return err ? err : put_empty(u, "counter", &d->counter);
}

/* --- writing --- */

static bool acknowledged(struct call *u, const char *what, uint64_t which, enum vs_err err)
{
	bool known = group_is_write_answer(u, err);

	group_event(u->s, "%u node %u %s %llu, mark %u: %s%s", u->number, u->node, what,
		    (unsigned long long)which, mark_of(u), vs_err_name(err),
		    known ? "" : ", outcome unknown");
	if (known && err)
		group_wrong(u->s, "F94: operation %u fails: %s", u->number, vs_err_name(err));
	u->s->known += known;
	u->s->unknown += !known;
	return known && !err;
}

/* Open, write count marks at word `at`, close. */
static enum vs_err VS_MUST_USE write_marks(struct call *u, uint64_t file, uint32_t flags,
					   uint64_t at, uint64_t count)
{
	struct vfs_handle *h;
	uint32_t *words;
	enum vs_err err = group_access(u, file)
				  ? vfs_open(u->fs, &u->c, file, VFS_OPEN_WRITE | flags, &h)
				  : VS_ERR_NO_QUORUM;

	if (err)
		return err;
	words = alloc_sure(count * 4);
	for (uint32_t i = 0; i < count; i++)
		words[i] = mark_of(u);
	if (!(flags & VFS_OPEN_APPEND) && rnd_chance(&u->rnd, 1, 5))
		err = vfs_fallocate(u->fs, &u->c, h, 0, at * 4, count * 4);
	if (!err)
		err = vfs_write(u->fs, &u->c, h, at * 4, words, count * 4, false);
	group_dawdle(u);
	if (!err)
		err = (rnd_chance(&u->rnd, 1, 2) ? vfs_flush : vfs_fsync)(u->fs, &u->c, h);
	vfs_release(u->fs, h);
	free(words);
	return err;
}

void group_op_append(struct call *u)
{
	struct group_data *d = &u->s->data;
	struct group_write *w = &d->write[mark_of(u) - 1];
	uint32_t count = record_words(mark_of(u));

	*w = (struct group_write){.file = d->log, .begin = u->begin};
	if (acknowledged(u, "append of", count, write_marks(u, d->log, VFS_OPEN_APPEND, 0, count)))
		w->end = ++u->s->moment;
}

void group_op_update(struct call *u)
{
	struct group_data *d = &u->s->data;
	struct group_write *w = &d->write[mark_of(u) - 1];
	uint32_t slot = (uint32_t)rnd_below(&u->rnd, rnd_between(&u->rnd, 3, GROUP_SLOTS));

	if (d->slot_busy[slot])
		return;
	d->slot_busy[slot] = true;
	*w = (struct group_write){.file = d->table, .begin = ++u->s->moment, .slot = slot};
	if (acknowledged(u, "update of slot", slot,
			 write_marks(u, d->table, 0, slot_at[slot],
				     slot_at[slot + 1] - slot_at[slot])))
		w->end = ++u->s->moment;
	d->slot_busy[slot] = false;
}

/* Under the lock: *count is what was written. */
static enum vs_err VS_MUST_USE raise_count(struct call *u, struct vfs_handle *h, uint64_t *count)
{
	size_t got;
	enum vs_err err = vfs_read(u->fs, h, 0, count, sizeof *count, &got);

	++*count;
	group_dawdle(u);
	return err ? err : vfs_write(u->fs, &u->c, h, 0, count, sizeof *count, false);
}

static enum vs_err VS_MUST_USE raise_under_lock(struct call *u, struct vfs_handle *locked,
						uint64_t *count)
{
	const uint64_t counter = u->s->data.counter;
	struct vfs_handle *h;
	enum vs_err err;

	if (vfs_handle_id(locked) == counter)
		return raise_count(u, locked, count);
	(void)coop_group(u->node);
	err = vfs_open(u->fs, &u->c, counter, VFS_OPEN_WRITE, &h);
	if (err)
		return err;
	err = raise_count(u, h, count);
	if (!err)
		err = vfs_flush(u->fs, &u->c, h);
	vfs_release(u->fs, h);
	return err;
}

/* With an OFD lock, which only the kernel's late RELEASE ends. */
static enum vs_err VS_MUST_USE count_and_exit(struct call *u, struct vfs_handle *h,
					      struct object_lock *l, uint64_t *count)
{
	enum vs_err err = km_try_lock(&u->kc, &u->c, h, l), closed;

	if (!err)
		err = raise_under_lock(u, h, count);
	closed = km_close(&u->kc, &u->c, h, (uint32_t)rnd_below(&u->rnd, 5000));
	return err ? err : closed;
}

static enum vs_err VS_MUST_USE count_and_unlock(struct call *u, struct vfs_handle *h,
						struct object_lock *l, uint64_t *count)
{
	const uint64_t id = vfs_handle_id(h);
	enum vs_err err = lock_take_with(u->fs, &u->c, h, l);

	/* An owner that locks again and again gets a cached lock. */
	for (uint32_t n = rnd_chance(&u->rnd, 1, 4) ? 6 : 0; n && !err; n--) {
		err = vfs_unlock(u->fs, &u->c, h, l);
		if (!err)
			err = lock_take_with(u->fs, &u->c, h, l);
	}
	u->s->counts.cached_locks += !err && u->fs->coherence->cached_locks[id % LOCK_CACHES] == id;
	if (!err)
		err = raise_under_lock(u, h, count);
	if (!err)
		err = vfs_unlock(u->fs, &u->c, h, l);
	lock_close(u->fs, id, l->owner, false);
	vfs_release(u->fs, h);
	return err;
}

void group_op_count(struct call *u)
{
	struct object_lock l = {.write = true, .owner = u->number, .end = UINT64_MAX};
	struct group_data *d = &u->s->data;
	const uint64_t locked = u->s->o.seed % 2 ? d->table : d->counter;
	uint64_t count = 0, before = d->count;
	struct vfs_handle *h;
	enum vs_err err;

	if (!group_access(u, locked) || vfs_open(u->fs, &u->c, locked, VFS_OPEN_WRITE, &h))
		return;
	err = (u->number % 4 ? count_and_unlock : count_and_exit)(u, h, &l, &count);
	if (err == VS_ERR_BUSY || !acknowledged(u, "count", count, err))
		return;
	if (count <= before || count > GROUP_ROUND || d->counted[count]) {
		group_wrong(u->s, "P4: two had the lock: operation %u counts %llu", u->number,
			    (unsigned long long)count);
		return;
	}
	d->counted[count] = true;
	d->count = count > d->count ? count : d->count;
}

/* --- reading --- */

/* The write to file that has this mark; NULL: there was none. */
static const struct group_write *write_of(const struct group_data *d, uint64_t file, uint32_t mark)
{
	return mark && mark <= GROUP_ROUND && d->write[mark - 1].file == file ? &d->write[mark - 1]
									      : NULL;
}

static bool came_before(const struct group_write *w, uint64_t moment)
{
	return w && w->end && w->end < moment;
}

static void check_log(struct call *u, const uint32_t *word, size_t count)
{
	const struct group_data *d = &u->s->data;
	bool there[GROUP_ROUND + 1] = {false};
	uint64_t latest = 0;

	for (size_t at = 0, end = 0; at < count; at = end) {
		const struct group_write *w = write_of(d, d->log, word[at]);

		while (end < count && word[end] == word[at])
			end++;
		if (!w || there[word[at]] || end - at != record_words(word[at]) ||
		    came_before(w, latest)) {
			group_wrong(u->s,
				    "F94: node %u: %zu words of mark %u do not belong at %zu of "
				    "the log",
				    u->node, end - at, word[at], at);
			return;
		}
		there[word[at]] = true;
		latest = w->begin > latest ? w->begin : latest;
	}
	for (uint32_t mark = 1; mark <= GROUP_ROUND; mark++)
		if (came_before(write_of(d, d->log, mark), u->begin) && !there[mark])
			group_wrong(u->s, "P1: node %u: the append with mark %u is lost", u->node,
				    mark);
}

static void check_slot(struct call *u, uint32_t slot, const uint32_t *word, size_t count)
{
	const struct group_data *d = &u->s->data;
	uint64_t last = 0; /* when the last write began that must be seen */

	for (uint32_t mark = 1; mark <= GROUP_ROUND; mark++) {
		const struct group_write *w = write_of(d, d->table, mark);

		if (came_before(w, u->begin) && w->slot == slot && w->begin > last)
			last = w->begin;
	}
	for (uint32_t at = slot_at[slot]; at < slot_at[slot + 1]; at++) {
		uint32_t mark = at < count ? word[at] : 0;
		const struct group_write *w = write_of(d, d->table, mark);

		if (w ? w->slot != slot || came_before(w, last) : mark || last)
			group_wrong(u->s, "P1: node %u: slot %u has mark %u at %u", u->node, slot,
				    mark, at);
		while (at + 1 < slot_at[slot + 1] && (at + 1 < count ? word[at + 1] : 0) == mark)
			at++;
	}
}

static enum vs_err VS_MUST_USE read_words(struct call *u, uint64_t file, uint32_t *word,
					  size_t *count)
{
	struct vfs_handle *h;
	enum vs_err err = vfs_open(u->fs, &u->c, file, 0, &h);

	if (err)
		return err;
	err = vfs_read(u->fs, h, 0, word, LOG_WORDS_MAX * sizeof *word, count);
	*count /= sizeof *word;
	vfs_release(u->fs, h);
	return err;
}

enum vs_err group_data_check(struct call *u)
{
	uint32_t *word = alloc_sure(LOG_WORDS_MAX * sizeof *word);
	size_t count = 0;
	enum vs_err err;

	err = read_words(u, u->s->data.log, word, &count);
	if (!err) {
		check_log(u, word, count);
		err = read_words(u, u->s->data.table, word, &count);
	}
	for (uint32_t slot = 0; slot < GROUP_SLOTS && !err; slot++)
		check_slot(u, slot, word, count);
	free(word);
	return err;
}
