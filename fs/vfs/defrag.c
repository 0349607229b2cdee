/*
 * defrag: files that many small updates in place have torn into pieces are put
 * together again, in the background.
 *
 * Reading such a file is slow, and it may hold much more than its size: a chunk
 * lives until the last extent that shows a part of it goes.  Every TIDY_EVERY
 * updates a file is queued, and its windows (chunk-sized parts) are looked at. One
 * that is in pieces of less than TIDY_PIECE in the mean, or that keeps chunks of
 * more than TIDY_WASTE times its size alive, is stored again as one chunk.  By
 * then updates have written at least half of it, so this never writes more than
 * twice what the users do.
 *
 * A round takes few windows, the next goes on where it ended.  What is queued is
 * forgotten when the daemon ends; the next updates queue it again.
 */
#include "fs/vfs/fs_int.h"

#include <stdlib.h>

enum {
	TIDY_EVERY = 64,  /* updates */
	TIDY_LOOKS = 512, /* windows looked at in one round */
	TIDY_WRITES = 32, /* windows stored again in one round */
	TIDY_PIECE = 8192,
	TIDY_WASTE = 3,
	TIDY_EXTENTS = 512, /* of the largest chunk in pieces of TIDY_PIECE */
};

void tidy_note(struct fs *fs, uint64_t id, uint64_t change, uint32_t runs)
{
	uint32_t k = 0;

	if (change % TIDY_EVERY >= runs)
		return;
	mutex_lock(&fs->lock);
	while (k < fs->tidy_count && fs->tidy[k].id != id)
		k++;
	/* Full: a later update tries again. */
	if (k == fs->tidy_count && k < FS_TIDY_MAX)
		fs->tidy[fs->tidy_count++] = (struct tidy_file){.id = id};
	mutex_unlock(&fs->lock);
}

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

/* Whether [off, end) is worth storing again: torn or wasteful, and without holes. */
static enum vs_err VS_MUST_USE look(struct fs *fs, uint64_t content, uint64_t off, uint64_t end,
				    bool *worth)
{
	struct object_extent e[TIDY_EXTENTS];
	uint64_t at = off, held;
	uint32_t count;
	bool more;
	enum vs_err err = commit_extents(fs, content, off, end, e, TIDY_EXTENTS, &count, &more);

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
	*worth = more || (end - off) / count < TIDY_PIECE;
	if (*worth)
		return VS_OK;
	err = held_bytes(fs, e, count, &held);
	*worth = !err && held > TIDY_WASTE * (end - off);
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
	enum vs_err err = buf ? fs_space_check(fs, len) : VS_ERR_NOMEM;

	txn_init(&t);
	if (!err)
		err = object_read(fs->keys, o->content, off, buf, len);
	if (!err) {
		t.data = bytes_of(buf, len);
		txn_chunk(&t, 0, (uint32_t)len, 1);
		err = object_txn_extents(fs->keys, &t, o->content, &e, 1, false, TXN_ITEMS_MAX,
					 &delta);
	}
	if (!err) {
		o->alloc_bytes += (uint64_t)delta;
		o->change++;
		object_txn_put(&t, id, o, raw);
		err = fs_propose(fs, &t, NULL, NULL);
	}
	txn_fini(&t);
	free(buf);
	return err;
}

/* Deal with the next window of f; VS_ERR_END behind the last, or when f is not for us now. */
static enum vs_err VS_MUST_USE next_window(struct fs *fs, struct tidy_file *f, bool *joined)
{
	struct object_raw raw;
	struct object o;
	struct inode *i;
	uint64_t end = f->off + fs->chunk_bytes;
	bool worth = false;
	enum vs_err err = inode_take(&fs->table, f->id, &i);

	if (err)
		return err;
	err = fs_get(fs, f->id, &raw, &o);
	if (!err && (i->pending || i->unlinked || !S_ISREG(o.mode) || (o.flags & OBJECT_INLINE) ||
		     (inode_draft(i) && inode_draft(i)->replace) || f->off >= o.size))
		err = VS_ERR_END;
	if (!err && end > o.size)
		end = o.size;
	if (!err)
		err = look(fs, o.content, f->off, end, &worth);
	if (!err && worth)
		err = join(fs, f->id, &raw, &o, f->off, end);
	inode_give(&fs->table, i);
	*joined = !err && worth;
	f->off += fs->chunk_bytes;
	return err;
}

void tidy_run(struct fs *fs)
{
	uint32_t looks = 0, writes = 0;
	struct tidy_file f;

	mutex_lock(&fs->lock);
	while (fs->tidy_count && looks < TIDY_LOOKS && writes < TIDY_WRITES && !fs->stop) {
		enum vs_err err = VS_OK;

		f = fs->tidy[0];
		mutex_unlock(&fs->lock);
		while (!err && looks++ < TIDY_LOOKS && writes < TIDY_WRITES) {
			bool joined = false;

			err = next_window(fs, &f, &joined);
			writes += joined;
			/* Too much for one transaction of a small cache: it stays as it is. */
			if (err == VS_ERR_TOOBIG)
				err = VS_OK;
		}
		mutex_lock(&fs->lock);
		/* Only this thread takes from the queue. */
		fs->tidy[0] = f;
		if (err) {
			fs->tidy_count--;
			memmove(fs->tidy, fs->tidy + 1, fs->tidy_count * sizeof f);
		}
	}
	mutex_unlock(&fs->lock);
}
