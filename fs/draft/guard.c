#include "fs/draft/guard.h"

#include "engine/object/object_owner.h"
#include "fs/coherence/lock_loss.h"
#include "fs/coherence/notify.h"
#include "fs/record/atime.h"
#include "fs/record/hold.h"

static enum vs_err VS_MUST_USE require(struct fs *fs, struct txn *t, enum key_kind kind,
				       uint64_t id)
{
	const enum vs_err err = hold_txn_require(fs, t, kind, id);

	return err == VS_ERR_NOENT ? VS_ERR_LOST : err;
}

static bool depends_on_locks(const struct inode *i, const struct vfs_handle *h)
{
	return h->locks || h->use || (inode_draft(i) && h->written && !h->closed);
}

/* Without the inode lock, this may be true while the last file lock is being given up. */
static bool locks_are_gone(struct fs *fs, const struct inode *i)
{
	struct key k;

	return i->has_locks && hold_find(fs, &k, KEY_LOCK_HOLDER, i->id) == VS_ERR_NOENT;
}

enum vs_err guard_txn_locks(struct fs *fs, struct txn *t, struct inode *i)
{
	enum vs_err err = locks_are_gone(fs, i) ? lock_reclaim(fs) : VS_OK;

	if (!err && i->has_locks)
		err = require(fs, t, KEY_LOCK_HOLDER, i->id);
	if (err == VS_ERR_LOST) {
		const bool was_mapped = handles_use(i, USE_MAP);

		for (struct vfs_handle *h = i->handles; h; h = h->next) {
			/* The kernel writes mapped pages back through any handle. */
			if (was_mapped || depends_on_locks(i, h))
				loss_move(h, LOSS_FENCED);
			if (h->use == USE_MAP)
				h->use = USE_NONE;
		}
		/* Others may have changed the file without having those pages dropped (V23). */
		if (was_mapped && i->mappable) {
			i->kernel.fills++;
			i->kernel.forced++;
		}
		i->has_locks = false;
	}
	return err;
}

/* Others may have taken over the locks, also on other files, that the draft was written under. */
static enum vs_err VS_MUST_USE require_session(struct fs *fs, struct txn *t, struct inode *i)
{
	const struct draft *d = inode_draft(i);
	uint64_t epoch = 0;
	enum vs_err err;

	if (!d || !d->incarnation)
		return VS_OK;
	t->incarnation = d->incarnation;
	err = d->lock_epoch ? object_lock_epoch(fs->keys, t, fs->session, &epoch) : VS_OK;
	if (err || (epoch == d->lock_epoch && d->incarnation == replica_incarnation(fs->replica)))
		return err;
	for (struct vfs_handle *h = i->handles; h; h = h->next)
		if (h->written && !h->closed)
			loss_move(h, LOSS_FENCED);
	return VS_ERR_LOST;
}

/* The usual open of a log makes no owner, and its appends merge at any time. */
static bool creates_as_owner(const struct inode *i)
{
	for (const struct vfs_handle *h = i->handles; h && i->name == NAME_APPENDING; h = h->next)
		if ((h->flags & VFS_OPEN_CREATED) && (h->flags & (VFS_OPEN_TRUNC | VFS_OPEN_EXCL)))
			return true;
	return i->name == NAME_PENDING;
}

static bool creator_has_expired(struct fs *fs, const struct inode *i)
{
	struct key k;

	/* After an absence, the session has its owner record only if it may go on. */
	return creates_as_owner(i) && i->expiries != replica_expiries(fs->replica) &&
	       hold_find(fs, &k, KEY_LOCK_HOLDER, i->id | OBJECT_OWNER_BIT);
}

/* While the record is pending, the end of the session removes or abandons it. */
enum vs_err guard_check_creator(struct fs *fs, const struct inode *i, const struct object *o)
{
	return object_is_abandoned(o) || (!o->session && creator_has_expired(fs, i)) ? VS_ERR_LOST
										     : VS_OK;
}

void guard_check_locks(struct fs *fs, struct inode *i)
{
	if (!locks_are_gone(fs, i))
		return;
	inode_lock(&fs->table, i);
	guard_check_session(fs, i);
	inode_unlock(&fs->table, i);
}

void guard_check_session(struct fs *fs, struct inode *i)
{
	struct object o;
	struct txn unused;
	enum vs_err err;

	txn_init(&unused);
	err = guard_txn_locks(fs, &unused, i);
	if (!err && creates_as_owner(i) && !record_get(fs, i->id, NULL, &o))
		err = guard_check_creator(fs, i, &o);
	/* Without unsaved changes, the other handles have nothing to report. */
	if (inode_draft(i) || creates_as_owner(i) || i->name == NAME_TEMPORARY)
		(void)!guard_unproposed(fs, i, NULL, err ? err : require_session(fs, &unused, i));
	txn_fini(&unused);
}

enum vs_err guard_txn_draft(struct fs *fs, struct txn *t, struct inode *i, const struct object *o)
{
	const struct draft *d = inode_draft(i);
	enum vs_err err = guard_txn_locks(fs, t, i);
	struct key k;

	if (!err)
		err = guard_check_creator(fs, i, o);
	if (!err)
		err = object_is_replaced(o) ? VS_ERR_LOST : require_session(fs, t, i);
	if (!err && d->changed && (o->flags & OBJECT_LINK_EPOCH) != i->link_epoch)
		return VS_ERR_LOST;
	if (!err && draft_merges(d) && o->change != d->base) /* V10 */
		return VS_ERR_CHANGED;
	if (err || !d->content)
		return err;
	err = require(fs, t, KEY_PENDING_CONTENT, d->content);
	/* Count the change, so that a recovery that has read the content starts over. */
	key_u64_u64(&k, KEY_PENDING_CONTENT, fs->session, d->content);
	txn_add(t, &k, 8, 1);
	return err;
}

enum vs_err guard_check_users(struct fs *fs, uint64_t id, uint32_t rights)
{
	const enum vs_err err =
		capability_recall(fs, id, capability_conflicts(RIGHT_WRITE) & rights, RECALL_USE);

	return err == VS_ERR_BUSY && capability_is_held(fs, id, rights & RIGHT_EXECUTE)
		       ? VS_ERR_TXTBSY
		       : err;
}

enum vs_err guard_txn_unmapped(struct fs *fs, struct txn *t, const struct inode *i)
{
	struct capability mapper = {0};
	enum vs_err err;

	if (!fs->is_shared || (i->has_locks && handles_use(i, USE_MAP)))
		return VS_OK;
	/* The condition first: a mapping that begins between the two reads then fails it. */
	err = object_txn_if_uses_unchanged(fs->keys, t, i->id);
	if (!err)
		err = capability_find(fs, i->id, RIGHT_MAP, &mapper);
	if (err || !mapper.session)
		return err;
	err = guard_check_users(fs, i->id, RIGHT_MAP);
	return err ? err : VS_ERR_COND;
}

bool guard_ends_draft(enum vs_err err)
{
	return err == VS_ERR_NOENT || err == VS_ERR_LOST || err == VS_ERR_NO_QUORUM ||
	       err == VS_ERR_QUEUED || err == VS_ERR_DIVERGED;
}

enum vs_err guard_outcome(struct fs *fs, struct inode *i, enum vs_err err)
{
	if (err == VS_ERR_NOENT)
		err = VS_ERR_LOST;
	if (guard_ends_draft(err))
		guard_give_up(fs, i, err); /* V11 */
	return err;
}

enum vs_err guard_unproposed(struct fs *fs, struct inode *i, const struct vfs_call *c,
			     enum vs_err err)
{
	return err == VS_ERR_NO_QUORUM && !c ? err : guard_outcome(fs, i, err);
}

bool guard_is_new_version(const struct inode *i)
{
	return i->name == NAME_PENDING || i->name == NAME_TEMPORARY ||
	       draft_is_separate(inode_draft(i));
}

void guard_give_up(struct fs *fs, struct inode *i, enum vs_err err)
{
	const struct draft *d = inode_draft(i);

	err = err == VS_ERR_QUEUED ? VS_ERR_NOSPC : err;
	for (struct vfs_handle *h = i->handles; h; h = h->next)
		if (!h->loss)
			h->shortage = err == VS_ERR_DQUOT || err == VS_ERR_NOSPC ? (uint8_t)err : 0;
	/* The sweep removes what is stored of it. */
	if (guard_is_new_version(i) || creator_has_expired(fs, i)) {
		for (struct vfs_handle *h = i->handles; h; h = h->next)
			loss_move(h, LOSS_INCOMPLETE);
		name_settle(&fs->table, i);
		i->has_saved = false;
	}
	if (d) {
		for (struct vfs_handle *h = i->handles; h; h = h->next)
			if (d->changed && h->written && !h->closed)
				loss_move(h, LOSS_DROPPED);
		if (d->changed) {
			if (fs->config.discarding)
				fs->config.discarding(i->id, err);
			unreported_add(fs, i);
			i->lacks_stores = true;
			notify_inode(fs, i->id);
		}
		data_discard(fs, i);
	}
	atime_unlist(fs, i);
	record_note_error(fs, i, err);
}
