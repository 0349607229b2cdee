/*
 * defrag: files that many small updates in place have torn into pieces are put
 * together again, in the background.
 *
 * Reading such a file is slow, and it may hold much more than its size: a chunk
 * lives until the last extent that shows a part of it goes.  Every 64
 * updates a file is queued (step.c), and its windows (chunk-sized parts) are looked at. One
 * that is in pieces of less than DEFRAG_PIECE in the mean, or that keeps chunks of
 * more than DEFRAG_WASTE times its size alive, is stored again as one chunk.  By
 * then updates have written at least half of it, so this never writes more than
 * twice what the users do.
 *
 * A round takes few windows, from the files in turn; the next goes on where it ended.  What is
 * queued is forgotten when the daemon ends; the next updates queue it again.
 */
#include "fs/background/background.h"
#include "fs/draft/data.h"
#include "fs/record/space.h"

#include <stdlib.h>

enum {

	DEFRAG_LOOKS = 512, /* windows looked at in one round */
	DEFRAG_WRITES = 32, /* windows stored again in one round */
	DEFRAG_PIECE = 8192,
	DEFRAG_WASTE = 3,
	DEFRAG_EXTENTS = 512, /* of the largest chunk in pieces of DEFRAG_PIECE */
};

/* Bytes of the chunks that the extents show parts of, each counted once. */
static enum vs_err VS_MUST_USE held_bytes(struct fs *fs, const struct object_extent *e,
					  uint32_t count, uint64_t *out)
{
	*out = 0;
	for (uint32_t n = 0; n < count; n++) {
		uint32_t k = 0, len;
		enum vs_err err;

		while (e[k].index != e[n].index || e[k].data_off != e[n].data_off)
			k++;
		if (k < n)
			continue;
		err = keyspace_chunk_len(fs->keys, e[n].index, e[n].data_off, &len);
		if (err)
			return err;
		*out += len;
	}
	return VS_OK;
}

/* Reading those would hold up the periodic commits while the bucket is down. */
static bool has_evicted(struct fs *fs, const struct object_extent *e, uint32_t count)
{
	for (uint32_t n = 0; n < count; n++)
		if (replica_chunk_is_evicted(fs->replica, e[n].index, e[n].data_off))
			return true;
	return false;
}

/* Whether [off, end) is worth storing again: torn or wasteful, local, and without holes. */
static enum vs_err VS_MUST_USE look(struct fs *fs, uint64_t content, uint64_t off, uint64_t end,
				    bool *worth)
{
	struct object_extent e[DEFRAG_EXTENTS];
	uint64_t at = off, held = 0;
	uint32_t count;
	bool more, is_torn;
	enum vs_err err =
		object_extents(fs->keys, content, off, end, e, DEFRAG_EXTENTS, &count, &more);

	*worth = false;
	if (err || count < 2)
		return err;
	for (uint32_t n = 0; n < count; n++) {
		if (e[n].start > at)
			return VS_OK;
		at = e[n].end;
	}
	if (!more && at < end)
		return VS_OK;
	is_torn = more || (end - off) / count < DEFRAG_PIECE;
	err = is_torn ? VS_OK : held_bytes(fs, e, count, &held);
	*worth = !err && (is_torn || held > DEFRAG_WASTE * (end - off)) &&
		 !has_evicted(fs, e, count);
	return err;
}

/* Store [off, end) of the claimed object again as one chunk. */
static enum vs_err VS_MUST_USE join(struct fs *fs, uint64_t id, const struct object_raw *raw,
				    struct object *o, uint64_t off, uint64_t end)
{
	struct object_extent e = {.start = off, .end = end};
	size_t len = (size_t)(end - off);
	uint8_t *buf = malloc(len);
	int64_t delta = 0;
	struct txn t;
	enum vs_err err = buf ? space_check_spare(fs, len) : VS_ERR_NOMEM;

	txn_init(&t);
	if (!err)
		err = object_read(fs->keys, o->content, off, buf, len);
	if (!err) {
		t.data = bytes_of(buf, len);
		txn_chunk(&t, 0, (uint32_t)len, 1);
		err = object_txn_extents(fs->keys, &t, o->content, &e, 1, UINT64_MAX, TXN_ITEMS_MAX,
					 &delta);
	}
	if (!err) {
		o->alloc_bytes += (uint64_t)delta;
		record_txn_put(&t, id, o, raw);
		err = record_propose(fs, &t, NULL, NULL);
	}
	txn_fini(&t);
	free(buf);
	return err;
}

/* Deal with the first window from *off on that has data, and move *off behind it. */
static enum vs_err VS_MUST_USE next_window(struct fs *fs, struct inode *i, uint64_t *off,
					   bool *joined)
{
	struct object_raw raw;
	struct object o;
	uint64_t start, end;
	bool worth = false;
	enum vs_err err = record_get(fs, i->id, &raw, &o);

	if (!err && (i->name != NAME_LINKED || !S_ISREG(o.mode) || (o.flags & OBJECT_INLINE) ||
		     draft_is_separate(inode_draft(i))))
		err = VS_ERR_END;
	if (!err)
		err = object_seek(fs->keys, o.content, o.size, *off, false, &start);
	if (err)
		return err;
	start -= start % fs->chunk_bytes;
	*off = start + fs->chunk_bytes;
	end = *off < o.size ? *off : o.size;
	err = look(fs, o.content, start, end, &worth);
	if (!err && worth)
		err = join(fs, i->id, &raw, &o, start, end);
	*joined = !err && worth;
	/* A window that is too much for one transaction of a small cache stays as it is. */
	return err == VS_ERR_TOOBIG ? VS_OK : err;
}

/* False: that slot has no more work in this round. */
static bool step_slot(struct fs *fs, uint32_t slot, bool *joined)
{
	const uint64_t id = fs->fragmented[slot];
	uint64_t *off = &fs->background->defrag_off[slot];
	struct inode *i;
	enum vs_err err;

	if (!id || inode_get(&fs->table, id, &i))
		return false;
	if (!inode_claim_soon(&fs->table, i)) {
		inode_put(&fs->table, i);
		return false;
	}
	err = next_window(fs, i, off, joined);
	inode_give(&fs->table, i);
	if (err) { /* also after the last window */
		*off = 0;
		fs->fragmented[slot] = 0;
	}
	return !err;
}

void defrag_run(struct fs *fs)
{
	struct background *b = fs->background;
	bool is_done[FS_FRAGMENTED_MAX] = {false};
	uint32_t looks = 0, writes = 0, done = 0;

	while (done < FS_FRAGMENTED_MAX && looks < DEFRAG_LOOKS && writes < DEFRAG_WRITES &&
	       !worker_is_stopping(&fs->committer)) {
		const uint32_t slot = b->defrag_slot;
		bool joined = false;

		b->defrag_slot = (slot + 1) % FS_FRAGMENTED_MAX;
		if (is_done[slot])
			continue;
		is_done[slot] = !step_slot(fs, slot, &joined);
		done += is_done[slot];
		looks += !is_done[slot];
		writes += joined;
	}
}
