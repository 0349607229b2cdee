/* splice: appending to a temporary file by sharing chunks at any alignment, with split blocks. */
#include "fs/draft/step.h"
#include "fs/ops/ops.h"

/* Add the first extents of a range to the end of `to`.  *len shrinks to what they cover. */
static enum vs_err VS_MUST_USE txn_extents(struct update *u, uint64_t content, uint64_t off,
					   uint64_t *len, struct object *to)
{
	struct object_extent all[STEP_CLONES];
	uint32_t count;
	uint64_t intact;
	bool more;
	enum vs_err err = object_extents(u->fs->keys, content, off, off + *len, all,
					 step_clones_max(u->fs), &count, &more);

	if (err)
		return err;
	if (more && all[count - 1].end < off + *len)
		*len = all[count - 1].end - off;
	intact = *len;
	err = replica_clip_to_intact(u->fs->replica, content, off, &intact);
	if (!err && intact < *len)
		return VS_ERR_NOTSUP; /* vfs_copy reads it */
	for (struct object_extent *e = all; e < all + count && !err; e++) {
		const uint64_t start = e->start > off ? e->start : off;
		int64_t allocated = 0;
		struct key chunk;

		e->skip += (uint32_t)(start - e->start);
		e->start = to->size + (start - off);
		e->end = to->size + (e->end - off < *len ? e->end - off : *len);
		key_chunk(&chunk, e->index, e->data_off);
		txn_ref(&u->txn, &chunk, 1);
		err = object_txn_extent(u->fs->keys, &u->txn, to->content, e->start, e->end, e, 1,
					&allocated);
		to->alloc_bytes += (uint64_t)allocated;
	}
	to->size += *len;
	return err;
}

static enum vs_err VS_MUST_USE txn_splice(struct update *u, uint64_t from, uint64_t off,
					  uint64_t *len)
{
	struct object_raw raw;
	struct object source, o = {0};
	enum vs_err err = record_get(u->fs, from, &raw, &source);

	if (!err)
		err = record_get(u->fs, u->inode->id, &raw, &o);
	if (err || ((source.flags | o.flags) & OBJECT_INLINE))
		return err ? err : VS_ERR_NOTSUP;
	err = txn_extents(u, source.content, off, len, &o);
	record_txn_put(&u->txn, u->inode->id, &o, &raw);
	return err;
}

enum vs_err files_share(struct fs *fs, struct vfs_call *c, struct vfs_handle *from, uint64_t off,
			uint64_t len, struct vfs_handle *to, uint64_t to_off, uint64_t *done)
{
	struct update u;
	enum vs_err err = off % OBJECT_BLOCK == to_off % OBJECT_BLOCK
				  ? VS_ERR_NOTSUP
				  : replica_allow_split_blocks(fs->replica);

	*done = len;
	if (!err) {
		inode_lock(&fs->table, to->inode);
		update_begin(&u, fs, c, to->inode);
		do {
			err = handle_is_lost(to) ? VS_ERR_LOST : commit_all(fs, to->inode, c);
			if (!err)
				err = txn_splice(&u, from->inode->id, off, done);
		} while (update_again(&u, &err));
		inode_unlock(&fs->table, to->inode);
	}
	if (err)
		*done = 0;
	return err == VS_ERR_NOTSUP ? vfs_copy(fs, c, from, off, to, to_off, len, done) : err;
}
