#include "fs/coherence/replace.h"
#include "fs/coherence/cache.h"
#include "fs/coherence/coherence_int.h"
#include "fs/coherence/handover.h"
#include "fs/coherence/mapping.h"
#include "fs/coherence/merge.h"
#include "fs/coherence/usage.h"
#include "fs/coherence/view.h"
#include "fs/draft/draft.h"
#include "fs/draft/guard.h"

static bool creates_whole(const struct fs *fs, uint32_t open_flags)
{
	return coherence_is_shared(fs) &&
	       (open_flags & (VFS_OPEN_TRUNC | VFS_OPEN_APPEND)) == VFS_OPEN_TRUNC;
}

void replace_init_record(struct fs *fs, uint32_t open_flags, struct object *o)
{
	o->session = fs->session;
	if (coherence_is_shared(fs))
		o->flags |= OBJECT_SHOWN;
	if (!replica_knows_owners(fs->replica))
		return;
	if (open_flags & VFS_OPEN_EXCL)
		o->flags |= OBJECT_EXCLUSIVE;
	/* Appends merge in any order, so the usual open of a log makes no owner. */
	if (coherence_is_shared(fs) &&
	    ((open_flags & VFS_OPEN_TRUNC) ||
	     (open_flags & (VFS_OPEN_WRITE | VFS_OPEN_APPEND)) == VFS_OPEN_WRITE))
		o->saver = OBJECT_UNSAVED;
}

enum vs_err replace_created(struct fs *fs, struct inode *i, struct vfs_call *c, uint32_t open_flags,
			    const struct object *o)
{
	const enum vs_err err = creates_whole(fs, open_flags) ? draft_replace(fs, i, c) : VS_OK;

	i->owned_content = o->content;
	if (inode_draft(i))
		inode_draft(i)->mtime_ns = DRAFT_NO_TIME; /* nothing is written yet */
	if (!err && o->saver && creates_whole(fs, open_flags))
		owner_move(i, OWNER_PARTIAL);
	return err;
}

/* *superseded: owner_check refuses this mount's replacement. */
static enum vs_err VS_MUST_USE inspect(struct fs *fs, const struct inode *i, uint64_t *rival,
				       bool *superseded)
{
	struct object_raw raw;
	struct object o;
	const enum vs_err err = record_get(fs, i->id, &raw, &o);

	if (err)
		return err;
	*superseded = owner_check(i, &o) != VS_OK;
	return owner_find_rival(fs, i->id, &o, rival);
}

enum vs_err replace_with_empty(struct fs *fs, struct inode *i, struct vfs_call *c)
{
	view_replacing(fs, i);
	return draft_replace(fs, i, c);
}

/* An owner beside another mount's mapping could not commit, and that mount would wait for it. */
static enum vs_err VS_MUST_USE become_owner(struct fs *fs, struct inode *i, struct vfs_call *c)
{
	uint64_t content = 0;
	struct update u;
	enum vs_err err;

	update_begin(&u, fs, c, i);
	do {
		err = usage_txn_unmapped(fs, &u.txn, i);
		if (!err)
			err = owner_txn_record(fs, &u.txn, i->id, &content);
	} while (update_again(&u, &err));
	if (!err)
		i->owned_content = content;
	return err;
}

enum vs_err replace_begin(struct fs *fs, struct inode *i, struct vfs_call *c)
{
	const struct question q = {.kind = QUESTION_WHOLE, .id = i->id};
	uint8_t rival_is_whole = true; /* unless it answers */
	uint64_t rival = 0;
	enum vs_err err;

	if (!replica_knows_owners(fs->replica) || name_is_unlinked(i))
		return replace_with_empty(fs, i, c);
	err = become_owner(fs, i, c);
	if (!err)
		err = inspect(fs, i, &rival, &(bool){false});
	if (!err)
		err = replace_with_empty(fs, i, c);
	if (err)
		return err;
	if (rival)
		(void)question_ask(fs, rival, &q, &rival_is_whole);
	owner_move(i, OWNER_NONE);
	owner_move(i, rival && rival_is_whole ? OWNER_TRUNCATING : OWNER_PARTIAL);
	return VS_OK;
}

enum vs_err replace_prepare_change(struct fs *fs, struct inode *i, uint32_t view)
{
	mapping_drop_others(fs, i, view);
	merge_await_sibling_append(fs, i, view);
	return inode_draft(i) || name_is_pending(i) ? VS_OK : handover_await_answer(fs, i);
}

void replace_prepare_commit(struct fs *fs, struct inode *i)
{
	const enum vs_err err = i->owner == OWNER_TRUNCATING ? handover_await_answer(fs, i) : VS_OK;

	if (err && i->owner == OWNER_TRUNCATING)
		guard_give_up(fs, i, err);
}

enum vs_err replace_before_change(struct fs *fs, struct inode *i, bool from_start)
{
	bool superseded = false;
	uint64_t rival = 0;
	enum vs_err err;

	if (i->owner == OWNER_OVERTAKEN)
		owner_move(i, OWNER_WHOLE);
	if (i->owner == OWNER_NONE || i->owner >= OWNER_WHOLE)
		return VS_OK;
	owner_move(i, from_start ? OWNER_WHOLE : OWNER_PARTIAL);
	if (from_start)
		return VS_OK;
	/* A rival's commit discards this draft, so it must hold nothing from after that open. */
	err = cache_fresh(fs, i->id, 0, NULL);
	if (!err)
		err = inspect(fs, i, &rival, &superseded);
	return err || (!rival && !superseded) ? err : replace_end(fs, i);
}

/* A truncation must not be undone by the commit of a log that another mount has open. */
enum vs_err replace_before_commit(struct fs *fs, struct inode *i)
{
	const struct draft *d = inode_draft(i);
	bool superseded = false;
	enum vs_err err = VS_OK;

	if (!draft_replaces(d) || d->size || (i->owner && i->owner != OWNER_TRUNCATING))
		return VS_OK;
	if (i->owner) {
		err = cache_fresh(fs, i->id, 0, NULL);
		if (!err)
			err = inspect(fs, i, &(uint64_t){0}, &superseded);
		if (err || superseded)
			return err;
		owner_move(i, OWNER_NONE);
		err = owner_sweep(fs, i);
	}
	if (!err)
		err = handover_await(fs, i->id);
	/* Without an owner record, a later commit would undo what others write meanwhile. */
	if (err)
		guard_give_up(fs, i, err);
	return err;
}

enum vs_err replace_end(struct fs *fs, struct inode *i)
{
	enum vs_err err = VS_OK;

	if (i->owner == OWNER_TRUNCATING || i->owner == OWNER_OVERTAKEN)
		owner_move(i, OWNER_PARTIAL);
	if (draft_replaces(inode_draft(i)) || name_is_pending(i))
		err = commit_all(fs, i, NULL);
	return err ? err : owner_sweep(fs, i);
}

enum vs_err replace_catch_up(struct fs *fs, struct inode *i, bool waits)
{
	const enum vs_err err = replace_before_change(fs, i, false);

	if (err || draft_replaces(inode_draft(i)))
		return err;
	return (waits ? handover_await : handover_try)(fs, i->id);
}

bool replace_awaits_owner(struct fs *fs, const struct inode *i)
{
	uint64_t rival = 0;

	return !draft_replaces(inode_draft(i)) && !inspect(fs, i, &rival, &(bool){false}) && rival;
}
