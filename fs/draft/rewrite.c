#include "fs/draft/rewrite.h"

#include "engine/object/object_compact.h"
#include "fs/draft/guard.h"

#include <stdlib.h>

/* --- surveying --- */

static uint64_t hash_of(const struct shared_chunks *s, struct chunk_id id)
{
	const uint64_t words[] = {s->salt, id.index, id.data_off};

	return checksum_xxh3(words, sizeof words);
}

/* The sum of the lengths of all its extents; 0: not known. */
static uint64_t shared_chunks_used(const struct shared_chunks *s, struct chunk_id id)
{
	const struct shared_chunk *slot = &s->slot[hash_of(s, id) % SHARED_CHUNKS_SLOTS];

	return chunk_id_cmp(slot->id, id) || slot->unseen ? 0 : slot->used_bytes;
}

/* Add some extents of a chunk, and the sum of their lengths.  Returns shared_chunks_used. */
static uint64_t shared_chunks_add(struct shared_chunks *s, const struct chunk_status *chunk,
				  uint32_t extents, uint64_t bytes)
{
	const uint64_t hash = hash_of(s, chunk->id);
	struct shared_chunk *slot = &s->slot[hash % SHARED_CHUNKS_SLOTS];

	if (chunk_id_cmp(slot->id, chunk->id)) {
		/* The lowest hash wins, so the winner has had the slot since it was first seen. */
		if (slot->id.index && hash_of(s, slot->id) < hash)
			return 0;
		*slot = (struct shared_chunk){.id = chunk->id, .unseen = chunk->refs};
	}
	slot->unseen -= extents < slot->unseen ? extents : slot->unseen;
	slot->used_bytes += bytes;
	return slot->unseen ? 0 : slot->used_bytes;
}

static uint64_t length_of(const struct object_extent *e)
{
	return e->end - e->start;
}

/* VS_ERR_END. */
static enum vs_err VS_MUST_USE find_extents(struct fs *fs, struct window *w, uint64_t off)
{
	bool more;
	enum vs_err err = object_extents(fs->keys, w->content, off, UINT64_MAX, w->extent, 1,
					 &w->seen, &more);

	if (err || !w->seen)
		return err ? err : VS_ERR_END;
	w->start = w->extent->start;
	w->end = w->start - w->start % fs->chunk_bytes + fs->chunk_bytes;
	if (more && w->extent->end < w->end)
		err = object_extents(fs->keys, w->content, w->start, w->end, w->extent,
				     WINDOW_EXTENTS, &w->seen, &more);
	if (err || !w->seen)
		return err ? err : VS_ERR_STALE;
	w->end = w->extent[w->seen - 1].end;
	return VS_OK;
}

/* Returns the number of different chunks. */
static uint32_t group_by_chunk(struct window *w)
{
	uint32_t chunks = 0;

	for (uint32_t n = 0; n < w->seen; n++) {
		const struct chunk_id id = {w->extent[n].index, w->extent[n].data_off};
		uint32_t c = 0;

		while (c < chunks && chunk_id_cmp(w->chunk[c].id, id))
			c++;
		if (c == chunks) {
			w->chunk[chunks].id = id;
			w->use[chunks++] = (struct chunk_use){0};
		}
		w->chunk_of[n] = (uint16_t)c;
		w->use[c].extents++;
		w->use[c].bytes += length_of(&w->extent[n]);
	}
	return chunks;
}

/* Until all its files have moved their parts, those take space twice.  So it must gain a quarter.
 */
static bool is_jointly_wasteful(const struct chunk_status *chunk, uint64_t used_bytes)
{
	return used_bytes && used_bytes <= chunk->len - chunk->len / 4;
}

/* The space that the window's use of a chunk keeps; 0 if that is not movable. */
static uint64_t held_by(struct window *w, const struct chunk_status *chunk,
			const struct chunk_use *use, struct shared_chunks *tally)
{
	uint64_t used;

	w->has_pinned |= (chunk->flags & CHUNK_PINNED) != 0;
	if (chunk->flags || (!w->volume && chunk->id.index <= w->snapshot_index) ||
	    use->bytes > chunk->len)
		return 0;
	if (use->extents == chunk->refs)
		return chunk->len;
	if (use->bytes == chunk->len)
		return 0;
	used = shared_chunks_used(w->known, chunk->id);
	if (is_jointly_wasteful(chunk, used) && use->bytes <= used)
		return chunk->len * use->bytes / used;
	used = tally ? shared_chunks_add(tally, chunk, use->extents, use->bytes) : 0;
	if (is_jointly_wasteful(chunk, used))
		w->joint_bytes += chunk->len - used;
	return 0;
}

/* A volume is charged for a chunk wherever it is, and until its own references are gone. */
static enum vs_err VS_MUST_USE describe_for_volume(struct fs *fs, struct window *w, uint32_t chunks)
{
	enum vs_err err = VS_OK;

	for (uint32_t c = 0; c < chunks && !err; c++) {
		struct chunk_status *chunk = &w->chunk[c];

		chunk->flags &= CHUNK_DAMAGED;
		if (chunk->refs > w->use[c].extents && w->use[c].bytes < chunk->len)
			err = volume_get_references(fs->keys, w->volume, chunk->id, &chunk->refs);
	}
	return err;
}

enum vs_err window_survey(struct fs *fs, struct window *w, uint64_t off,
			  struct shared_chunks *tally)
{
	uint32_t chunks;
	enum vs_err err = find_extents(fs, w, off);

	w->count = w->runs = 0;
	w->held_bytes = w->dead_bytes = w->joint_bytes = 0;
	w->has_pinned = false;
	/* Most windows are one whole chunk. */
	if (err || (w->seen == 1 && !w->extent->skip && length_of(w->extent) == fs->chunk_bytes))
		return err;
	chunks = group_by_chunk(w);
	err = replica_describe_chunks(fs->replica, w->chunk, chunks);
	if (!err && w->volume)
		err = describe_for_volume(fs, w, chunks);
	if (err)
		return err;
	for (uint32_t c = 0; c < chunks; c++) {
		const uint64_t held = held_by(w, &w->chunk[c], &w->use[c], tally);

		w->held_bytes += held;
		w->dead_bytes += held ? held - w->use[c].bytes : 0;
		if (!held)
			w->use[c].extents = 0;
	}
	for (uint32_t n = 0; n < w->seen; n++) {
		if (!w->use[w->chunk_of[n]].extents)
			continue;
		w->runs += !w->count || w->extent[w->count - 1].end != w->extent[n].start;
		w->extent[w->count++] = w->extent[n];
	}
	return VS_OK;
}

/* --- rewriting --- */

bool rewrite_suits(const struct fs *fs, const struct object *o, bool is_written_here)
{
	if (!S_ISREG(o->mode) || !o->alloc_bytes || (o->flags & OBJECT_INLINE))
		return false;
	if (o->session)
		return o->session == fs->session;
	return is_written_here || (o->nlink && !o->saver);
}

enum vs_err rewrite_content(struct fs *fs, struct inode *i, struct record_copy *r,
			    uint64_t *content)
{
	const struct draft *d = inode_draft(i);
	const struct object *o = &r->o;
	const enum vs_err err = record_load(fs, i, r);

	if (err)
		return err;
	/* A shadow shares all with the record, and is committed soon. */
	if (draft_is_separate(d) ? !draft_replaces(d) : !rewrite_suits(fs, o, handles_write(i)))
		return VS_ERR_END;
	*content = draft_content(d, o);
	return *content ? VS_OK : VS_ERR_END;
}

/* Propose t, which moves extents.  On success, raw and o are the record as it is then. */
static enum vs_err VS_MUST_USE propose(struct fs *fs, struct inode *i, struct txn *t,
				       bool frees_disk, struct object_raw *raw, struct object *o)
{
	struct draft *d = inode_draft(i);
	const uint64_t change = o->change;
	enum vs_err err = draft_replaces(d) ? guard_txn_draft(fs, t, i, o) : VS_OK;

	if (err)
		return err;
	if (!draft_replaces(d))
		record_txn_put(t, i->id, o, raw);
	t->moves_data = frees_disk;
	err = record_propose(fs, t, NULL, i);
	if (err == VS_ERR_NOSPC && frees_disk) {
		t->use_reserve = true;
		err = record_propose(fs, t, NULL, i);
	}
	/* No condition on the record would keep a later step from a rewrite that is in doubt. */
	if (draft_replaces(d))
		return guard_outcome(fs, i, err);
	if (err)
		return err;
	raw->len = object_encode(o, raw->b);
	if (d && d->base == change) /* the bytes that it is based on are the same */
		d->base = o->change;
	return VS_OK;
}

/* Another member's chunks may be larger than this one's. */
static uint32_t buffer_len(const struct fs *fs, const struct window *w)
{
	uint64_t len = fs->chunk_bytes;

	for (uint32_t n = 0; n < w->count; n++)
		if (len < length_of(&w->extent[n]))
			len = length_of(&w->extent[n]);
	return (uint32_t)len;
}

enum vs_err window_rewrite(struct fs *fs, struct inode *i, struct window *w)
{
	struct record_copy r = {0};
	uint8_t *buf;
	uint32_t len;
	enum vs_err err = rewrite_content(fs, i, &r, &w->content);

	if (!err)
		err = object_snapshot_index(fs->keys, w->content, &w->snapshot_index);
	if (!err)
		err = window_survey(fs, w, w->start, NULL);
	if (err || (!w->dead_bytes && w->count == w->runs))
		return err;
	len = buffer_len(fs, w);
	buf = malloc(len);
	err = buf ? VS_OK : VS_ERR_NOMEM;
	for (uint32_t done = 0, moved = 0; !err && done < w->count; done += moved) {
		struct txn t;

		txn_init(&t);
		err = object_txn_move_extents(fs->keys, &t, w->content, w->extent + done,
					      w->count - done, buf, len, &moved);
		if (!err)
			err = propose(fs, i, &t, !w->volume, &r.raw, &r.o);
		txn_fini(&t);
	}
	free(buf);
	return err;
}
