/* stat: the attributes of an object, with what is not committed yet. */
#include "engine/object/object_reserve.h"
#include "fs/draft/draft.h"
#include "fs/record/hold.h"
#include "fs/record/owner.h"

/* Laid over the record: what the draft has changed, and the access time not yet written. */
static void overlay(struct fs *fs, const struct draft *d, const struct object *o,
		    struct vfs_attr *out)
{
	out->size = d->size;
	if (draft_is_separate(d))
		out->content = 0;
	if (d->mtime_ns != DRAFT_NO_TIME)
		out->mtime_ns = d->mtime_ns;
	if (time_supersedes(fs, d->ctime_ns, out->ctime_ns))
		out->ctime_ns = d->ctime_ns;
	if (d->atime_ns != DRAFT_NO_TIME)
		out->atime_ns = d->atime_ns;
	if (draft_unstored(d, o) && d->size <= OBJECT_INLINE_MAX) {
		out->blocks = (d->size + 511) / 512;
	} else {
		uint64_t dirty = 0;

		for (uint32_t n = 0; n < d->buf.count; n++)
			dirty += d->buf.v[n].len;
		out->blocks = (o->alloc_bytes + dirty + 511) / 512;
	}
	out->volatile_ |= d->changed;
}

static void add_inode_state(struct inode *i, struct vfs_attr *out)
{
	int64_t at = atomic_load_explicit(&i->atime_ns, memory_order_relaxed);

	if (at && at > out->atime_ns)
		out->atime_ns = at;
	out->volatile_ |= i->crashed_readers != 0;
}

/* d: the draft of the locked inode, or NULL. */
static enum vs_err VS_MUST_USE read_attr(struct fs *fs, uint64_t id, const struct draft *d,
					 struct vfs_attr *out)
{
	struct reserve r;
	struct object o;
	enum vs_err err = d ? record_get(fs, id, NULL, &o) : hold_get_version(fs, id, 0, NULL, &o);

	if (err)
		return err;
	record_attr(&o, id, out);
	out->volatile_ |= owner_is_possible(fs, &o);
	if (draft_is_separate(d))
		o.alloc_bytes = d->alloc_bytes;
	if (d)
		overlay(fs, d, &o, out);
	out->volatile_ |= unreported_has_updates(fs, id);
	if ((o.flags & OBJECT_RESERVED) && !object_reserve_get(fs->keys, id, &r) &&
	    out->blocks < (o.alloc_bytes + r.held + 511) / 512)
		out->blocks = (o.alloc_bytes + r.held + 511) / 512;
	return VS_OK;
}

enum vs_err draft_stat(struct fs *fs, struct inode *i, struct vfs_attr *out)
{
	enum vs_err err = draft_rebase(fs, i);

	if (!err)
		err = read_attr(fs, i->id, inode_draft(i), out);
	if (!err)
		add_inode_state(i, out);
	if (err != VS_ERR_NOENT || !i->ghost)
		return err;
	record_attr(&i->ghost->ghost.attributes, i->id, out);
	return VS_OK;
}

enum vs_err vfs_getattr(struct fs *fs, uint64_t id, struct vfs_attr *out)
{
	struct inode *i = inode_find(&fs->table, id);
	enum vs_err err = i && inode_draft(i) ? VS_ERR_NOENT : read_attr(fs, id, NULL, out);

	/* It has a draft, is being removed, or is a removed directory that is still in use. */
	if (err == VS_ERR_NOENT && (i || (i = inode_find(&fs->table, id)))) {
		inode_lock(&fs->table, i);
		err = draft_stat(fs, i, out);
		inode_unlock(&fs->table, i);
	} else if (!err && i) {
		add_inode_state(i, out);
	}
	inode_put(&fs->table, i);
	return err;
}
