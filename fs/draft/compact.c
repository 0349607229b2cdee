#include "fs/draft/compact.h"

#include "engine/object/object_compact.h"
#include "fs/draft/rewrite.h"
#include "fs/record/delegation.h"
#include "fs/record/space.h"

#include <stdlib.h>

/* Shares of dead bytes. */
#define WHOLE 1024u
#define SHARE_CHANGING (WHOLE / 3)
#define SHARE_IDLE (WHOLE / 4)
#define SHARE_SHORT (WHOLE / 8)
#define SHARE_MIN (WHOLE / 32)

#define SMALL_PIECE 8192u /* a window whose extents average less is slow to read */
#define PIECES_MIN 8u     /* and worth a rewrite if that saves so many */

/* For so long after its last change, a file counts as being changed. */
#define CHANGING_NS INT64_C(5000000000)

#define STEP_KEYS 2048u
#define FILE_BATCH 256u
#define ILOCK_MS (8 * ILOCK_SOON_MS) /* for a rewrite */
#define IDLE_MS 500u
#define SCAN_PAUSE_MS 5u
#define KEYS_PER_MS 10u   /* of the rest after a pass: it takes a few percent of the time */
#define BYTES_PER_KEY 64u /* so much has to die before a writer pays for another pass */

/* A client asks its member about each open file, so for every so many, that much has to die. */
#define REMOTE_FILES 32u
#define REMOTE_BYTES (512u << 10)

/* What a pass has found. */
struct findings {
	uint64_t dead_counter;                     /* at its beginning */
	uint64_t keys;                             /* that it has read */
	uint64_t wasteful_bytes;                   /* held by the windows that reach SHARE_MIN */
	uint64_t left_held_bytes, left_dead_bytes; /* those of them below the threshold */
	bool has_gained, was_cut_short;            /* by some rewrite; a file, by one that failed */
	bool has_pinned;
	bool is_unfinished; /* a later pass can do more, even if no more bytes die */
};

struct compactor {
	struct mutex mutex; /* guards the rest, for a whole step */
	bool is_passing;
	uint64_t passes;    /* that have begun */
	uint64_t ended_ms;  /* the last one */
	uint64_t exhausted; /* the last one that has left nothing for a writer */
	uint64_t freed_bytes;
	uint64_t crowded_bytes; /* the stored bytes of the crowded volumes, at the last look */
	struct findings now, last;
	struct shared_chunks tally[2]; /* of this pass and the last, by `passes` */

	uint64_t ids[FILE_BATCH]; /* the next files */
	uint32_t id_count, next_id;
	uint64_t file; /* the last one that was begun */
	bool is_in_file, is_changing, is_written_here;
	uint64_t off;
	struct window window;
};

/* --- the files of a pass --- */

static bool add_record(void *arg, struct bytes key, struct bytes value)
{
	struct compactor *c = arg;

	(void)value;
	c->ids[c->id_count++] = key_id(key);
	return c->id_count < FILE_BATCH;
}

/* Keep the lowest ids behind the last file, in order. */
static void add_open_file(struct compactor *c, const struct inode *i)
{
	uint32_t n;

	if (!handles_write(i) || i->id <= c->file ||
	    (c->id_count == FILE_BATCH && i->id > c->ids[FILE_BATCH - 1]))
		return;
	c->id_count += c->id_count < FILE_BATCH;
	for (n = c->id_count - 1; n && c->ids[n - 1] > i->id; n--)
		c->ids[n] = c->ids[n - 1];
	c->ids[n] = i->id;
}

/* VS_ERR_END. */
static enum vs_err VS_MUST_USE list_files(struct fs *fs, struct compactor *c)
{
	uint64_t next = c->file + 1;
	struct key prefix, first;
	enum vs_err err = VS_OK;

	c->id_count = c->next_id = 0;
	if (replica_is_remote(fs->replica)) {
		for (struct inode *i = NULL; (i = inode_next(&fs->table, i));)
			add_open_file(c, i);
	} else {
		key_kind(&prefix, KEY_OBJECT);
		key_u64(&first, KEY_OBJECT, next);
		err = keyspace_scan(fs->keys, &prefix, &first, add_record, c);
	}
	return c->id_count ? VS_OK : err ? err : VS_ERR_END;
}

/* A file that this mount replaces has its bytes in the draft's content.  VS_ERR_END, _BUSY. */
static enum vs_err VS_MUST_USE find_content(struct fs *fs, struct compactor *c,
					    const struct object *o)
{
	struct inode *i = inode_find(&fs->table, c->file);
	enum vs_err err = rewrite_suits(fs, o, c->is_written_here) ? VS_OK : VS_ERR_END;

	c->window.content = o->content;
	if (!i)
		return err;
	if (inode_draft(i) && inode_trylock(&fs->table, i, ILOCK_SOON_MS)) {
		err = rewrite_content(fs, i, &(struct record_copy){0}, &c->window.content);
		inode_unlock(&fs->table, i);
	} else if (inode_draft(i)) {
		c->now.is_unfinished = true;
	}
	inode_put(&fs->table, i);
	return err;
}

/* Its stored bytes if they are over half of its ceiling; else 0. */
static uint64_t crowded_bytes(struct fs *fs, const struct volume *v)
{
	struct volume_usage used;

	return !volume_get_usage(fs->keys, v->id, &used) && used.stored > v->limit.stored / 2
		       ? used.stored
		       : 0;
}

/* The volume of the file, if that is crowded; else 0. */
static uint64_t crowded_volume_of(struct fs *fs, uint64_t id)
{
	struct volume v = {0};

	return !volume_of(fs->keys, id, &v.id) && v.id && !volume_get(fs->keys, v.id, &v) &&
			       crowded_bytes(fs, &v)
		       ? v.id
		       : 0;
}

static void begin_file(struct fs *fs, struct compactor *c, uint64_t id)
{
	struct window *w = &c->window;
	struct object o;
	int64_t now;

	c->file = id;
	c->off = 0;
	c->now.keys++;
	if (delegation_is_foreign(fs, id) || record_get(fs, id, NULL, &o) || !S_ISREG(o.mode))
		return;
	w->volume = o.alloc_bytes ? crowded_volume_of(fs, id) : 0;
	now = fs_now(fs);
	c->is_changing = o.ctime_ns > now - CHANGING_NS && o.ctime_ns < now + CHANGING_NS;
	c->is_written_here = inode_is_open(&fs->table, id, true);
	c->is_in_file = !find_content(fs, c, &o) &&
			!object_snapshot_index(fs->keys, w->content, &w->snapshot_index);
	/* Its owner may finish without another byte dying. */
	c->now.is_unfinished |= !c->is_in_file && c->is_changing && o.saver && o.nlink;
}

/* --- the rule --- */

struct pressure {
	uint64_t threshold; /* before the upper limits */
	bool is_urgent;     /* somebody may be waiting */
};

static struct pressure pressure_of(const struct compactor *c, uint64_t free_bytes)
{
	const struct findings *f = &c->last;
	const uint64_t left_share =
		f->left_held_bytes ? f->left_dead_bytes * WHOLE / f->left_held_bytes : 0;
	const uint64_t least = free_bytes ? SHARE_SHORT : SHARE_MIN;
	uint64_t share = free_bytes ? WHOLE : 0;

	if (free_bytes < f->wasteful_bytes)
		share = 2 * free_bytes * WHOLE / f->wasteful_bytes;
	/* However short the space is, the windows with the most dead bytes go first. */
	if (share < left_share / 2)
		share = left_share / 2;
	return (struct pressure){share > least ? share : least, !free_bytes};
}

static bool is_in_pieces(const struct window *w)
{
	return w->count >= w->runs + PIECES_MIN &&
	       w->held_bytes - w->dead_bytes < (uint64_t)(w->count - w->runs) * SMALL_PIECE;
}

/* Whether to rewrite the surveyed window now.  It notes what is left for later. */
static bool is_worth_rewriting(struct fs *fs, struct compactor *c, struct pressure p)
{
	const struct window *w = &c->window;
	const uint64_t share =
		w->dead_bytes >= OBJECT_BLOCK ? w->dead_bytes * WHOLE / w->held_bytes : 0;
	const bool is_plentiful = !p.is_urgent && p.threshold > SHARE_IDLE;
	const uint64_t limit = is_plentiful && c->is_changing ? SHARE_CHANGING : SHARE_IDLE;
	const bool is_worth =
		share >= p.threshold || share >= limit || (is_plentiful && is_in_pieces(w));
	/* Another mount's writer would lose its caches, or a race, with each rewrite. */
	const bool is_for_writer =
		!p.is_urgent && c->is_changing && fs->is_shared && !c->is_written_here;

	c->now.has_pinned |= w->has_pinned;
	c->now.is_unfinished |= w->has_pinned || w->joint_bytes;
	c->now.wasteful_bytes += share >= SHARE_MIN ? w->held_bytes : 0;
	c->now.left_held_bytes += w->joint_bytes;
	c->now.left_dead_bytes += w->joint_bytes;
	if (is_worth && !is_for_writer)
		return true;
	c->now.is_unfinished |= is_worth || share >= SHARE_IDLE;
	if (share >= SHARE_MIN) {
		c->now.left_held_bytes += w->held_bytes;
		c->now.left_dead_bytes += w->dead_bytes;
	}
	return false;
}

/* --- a pass --- */

/* VS_ERR_BUSY: another thread has the inode lock. */
static enum vs_err VS_MUST_USE rewrite(struct fs *fs, struct compactor *c)
{
	struct inode *i;
	enum vs_err err = inode_get(&fs->table, c->file, &i);

	if (err)
		return err;
	err = VS_ERR_BUSY;
	if (inode_trylock(&fs->table, i, ILOCK_MS)) {
		err = window_rewrite(fs, i, &c->window);
		inode_unlock(&fs->table, i);
	}
	inode_put(&fs->table, i);
	if (!err)
		c->freed_bytes += c->window.dead_bytes;
	return err;
}

/* Another mount is at work on the file, or a failure concerns more than one window. */
static bool ends_file(enum vs_err err)
{
	return vs_err_class(err) != VS_CLASS_DAMAGE && err != VS_ERR_IO_READ &&
	       err != VS_ERR_TOOBIG;
}

/* Deal with the next window of the file.  True: it has tried to rewrite it. */
static bool next_window(struct fs *fs, struct compactor *c, struct pressure p)
{
	struct window *w = &c->window;
	enum vs_err err = window_survey(fs, w, c->off, &c->tally[c->passes % 2]);

	c->is_in_file = !err;
	if (err)
		return false;
	c->now.keys += w->seen;
	c->off = w->end;
	if (!is_worth_rewriting(fs, c, p))
		return false;
	err = rewrite(fs, c);
	if (!err && p.threshold <= SHARE_IDLE) /* cleaning has to keep up */
		replica_kick(fs->replica);
	c->now.has_gained |= !err;
	if (err && ends_file(err)) {
		c->now.was_cut_short = true;
		c->is_in_file = false;
		c->now.is_unfinished = true;
	}
	return true;
}

static void begin_pass(struct fs *fs, struct compactor *c)
{
	c->is_passing = true;
	c->passes++;
	c->now = (struct findings){.dead_counter = replica_dead_counter(fs->replica)};
	c->file = c->id_count = c->next_id = 0;
	memset(&c->tally[c->passes % 2], 0, sizeof *c->tally);
	c->tally[c->passes % 2].salt = c->passes;
	c->window.known = &c->tally[(c->passes + 1) % 2];
}

static void end_pass(struct fs *fs, struct compactor *c)
{
	c->is_passing = false;
	c->last = c->now;
	c->ended_ms = fs_now_ms(fs);
	/* A rewrite that has found no space may fit once the earlier ones have been cleaned. */
	if (!c->last.left_dead_bytes && !(c->last.was_cut_short && c->last.has_gained))
		c->exhausted = c->passes;
	replica_set_reclaimable(fs->replica, c->last.dead_counter, c->last.left_dead_bytes);
}

/* Go on until one window is rewritten or STEP_KEYS are read.  True: the former. */
static bool advance(struct fs *fs, struct compactor *c, struct pressure p)
{
	/* Until it is collected, a deleted content keeps its chunks shared. */
	if (!c->is_passing && p.is_urgent)
		space_collect(fs);
	if (!c->is_passing)
		begin_pass(fs, c);
	for (const uint64_t until = c->now.keys + STEP_KEYS; c->now.keys < until;) {
		if (c->is_in_file && next_window(fs, c, p))
			return true;
		if (c->is_in_file)
			continue;
		if (c->next_id == c->id_count && list_files(fs, c)) {
			end_pass(fs, c);
			break;
		}
		begin_file(fs, c, c->ids[c->next_id++]);
	}
	return false;
}

/* The counter begins again with a new store. */
static uint64_t died_since_last_pass(struct fs *fs, const struct compactor *c)
{
	const uint64_t counter = replica_dead_counter(fs->replica);

	return counter < c->last.dead_counter ? UINT64_MAX : counter - c->last.dead_counter;
}

/* Whether a pass at the least threshold can be expected to gain anything. */
static bool has_more_for_writer(struct fs *fs, const struct compactor *c)
{
	return !c->passes || c->exhausted != c->passes ||
	       died_since_last_pass(fs, c) > c->last.keys * BYTES_PER_KEY;
}

static bool has_rest_ended(struct fs *fs, const struct compactor *c)
{
	return fs_now_ms(fs) - c->ended_ms >= IDLE_MS + c->last.keys / KEYS_PER_MS;
}

/*
 * The last pass is no reason to refuse a write if a pin has hindered it, or if it is old: room,
 * the end of a snapshot and another mount's changes can all come without a byte dying here.
 */
static bool is_worth_another_look(struct fs *fs, const struct compactor *c)
{
	return has_more_for_writer(fs, c) || c->last.has_pinned ||
	       (!fs->config.stepped && has_rest_ended(fs, c));
}

static bool is_due(struct fs *fs, const struct compactor *c, uint64_t free_bytes)
{
	const uint64_t died = died_since_last_pass(fs, c);
	const bool has_rested = fs->config.stepped || has_rest_ended(fs, c);

	if (!free_bytes) /* a client's writer may be waiting */
		return has_more_for_writer(fs, c) || (c->last.is_unfinished && has_rested);
	if (died > free_bytes / 8 + fs->chunk_bytes / 8 && died > c->last.keys * BYTES_PER_KEY)
		return true;
	if (replica_is_remote(fs->replica) &&
	    died < fs->table.handles / REMOTE_FILES * REMOTE_BYTES)
		return false;
	return (died || c->last.is_unfinished) && has_rested;
}

struct crowding {
	struct fs *fs;
	uint64_t bytes;
};

static enum vs_err add_if_crowded(void *arg, const struct volume *v)
{
	struct crowding *sum = arg;

	sum->bytes += crowded_bytes(sum->fs, v);
	return VS_OK;
}

/* What a snapshot or a clone keeps does not die for the disk, so it makes no pass due. */
static void look_at_volumes(struct fs *fs, struct compactor *c)
{
	struct crowding sum = {fs, 0};

	if (c->is_passing || replica_is_remote(fs->replica) ||
	    volume_each(fs->keys, add_if_crowded, &sum))
		return;
	c->last.is_unfinished |= sum.bytes > c->crowded_bytes;
	c->crowded_bytes = sum.bytes;
}

uint32_t compact_step(struct fs *fs)
{
	struct compactor *c = fs->compactor;
	uint32_t wait_ms = IDLE_MS;
	uint64_t free_bytes;

	if (!replica_may_discard(fs->replica))
		return IDLE_MS;
	mutex_lock(&c->mutex);
	look_at_volumes(fs, c);
	/* A client has to ask for the free space, so an idle one does not get that far. */
	if ((c->is_passing || c->last.is_unfinished || has_more_for_writer(fs, c) ||
	     died_since_last_pass(fs, c)) &&
	    !space_for_compaction(fs, &free_bytes) &&
	    (c->is_passing || is_due(fs, c, free_bytes))) {
		const struct pressure p = pressure_of(c, free_bytes);

		wait_ms = advance(fs, c, p) || p.threshold <= SHARE_IDLE ? 1 : SCAN_PAUSE_MS;
	}
	mutex_unlock(&c->mutex);
	return wait_ms;
}

void compact_pass(struct fs *fs)
{
	while (compact_step(fs) != IDLE_MS && fs->compactor->is_passing)
		;
}

bool compact_for_writer(struct fs *fs, uint64_t free_bytes, uint64_t *first_pass)
{
	struct compactor *c = fs->compactor;
	bool goes_on;

	if (!replica_may_discard(fs->replica))
		return false;
	mutex_lock(&c->mutex);
	if (!*first_pass)
		*first_pass = c->passes + 1;
	/* Others may let bytes die all the time, so one whole pass that leaves none is enough. */
	goes_on = free_bytes ? c->is_passing || is_due(fs, c, free_bytes)
			     : c->exhausted < *first_pass && is_worth_another_look(fs, c);
	if (goes_on)
		(void)advance(fs, c, pressure_of(c, free_bytes));
	mutex_unlock(&c->mutex);
	return goes_on;
}

enum vs_err compact_all(struct fs *fs, const struct vs_progress *progress, uint64_t *freed_bytes)
{
	enum { PASSES_MAX = 16 }; /* for shared chunks, and after failures */
	struct compactor *c = fs->compactor;
	uint64_t first = 0, steps = 0, free_bytes;

	for (bool is_done = false; !is_done; steps++) {
		uint64_t before;

		if (progress && !progress->step(progress->arg, steps, 0))
			return VS_ERR_INTR;
		if (!replica_may_discard(fs->replica) || space_for_compaction(fs, &free_bytes))
			break;
		mutex_lock(&c->mutex);
		first = first ? first : c->passes + 1;
		before = c->freed_bytes;
		(void)advance(fs, c, (struct pressure){SHARE_MIN, true});
		*freed_bytes += c->freed_bytes - before;
		is_done = c->exhausted >= first || c->passes >= first + PASSES_MAX;
		mutex_unlock(&c->mutex);
	}
	return VS_OK;
}

enum vs_err compactor_new(struct fs *fs)
{
	struct compactor *c = fs->compactor = calloc(1, sizeof *c);

	if (!c)
		return VS_ERR_NOMEM;
	mutex_init(&c->mutex);
	c->last.is_unfinished = true;
	c->ended_ms = fs_now_ms(fs);
	return VS_OK;
}

void compactor_free(struct fs *fs)
{
	if (!fs->compactor)
		return;
	mutex_fini(&fs->compactor->mutex);
	free(fs->compactor);
}
