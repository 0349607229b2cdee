#include "fs/coherence/usage.h"

#include "fs/coherence/coherence_int.h"
#include "fs/coherence/handover.h"
#include "fs/coherence/lock_cache.h"

#define ASK_MS (20 * USAGE_POLL_MS) /* read-ahead that is under way does not yield */

static struct object_lock lock_of(enum object_usage usage)
{
	bool runs = usage == USAGE_EXECUTE;

	return (struct object_lock){
		.usage = true, .owner = usage, .write = !runs, .start = runs, .end = runs};
}

enum vs_err usage_lock(struct fs *fs, struct inode *i, enum object_usage usage, bool is_overdue)
{
	struct object_lock want = lock_of(usage);

	want.is_overdue = is_overdue;
	return i->locked && handles_use(i, usage) ? VS_OK : lock_change(fs, NULL, i, &want, false);
}

void usage_withdraw(struct fs *fs, struct inode *i, enum object_usage usage)
{
	struct object_lock held = lock_of(usage);

	(void)!lock_cache_change(fs, i, &held, true); /* or lock_sweep does it */
}

void usage_end(struct fs *fs, struct inode *i, struct vfs_handle *h)
{
	enum object_usage usage = h->usage;
	struct object_lock held = lock_of(usage);

	h->usage = USAGE_NONE;
	if (usage && !handles_use(i, usage))
		(void)!lock_change(fs, NULL, i, &held, true); /* or lock_sweep does it */
}

struct writing {
	uint64_t session;
	uint32_t usages;
};

static bool excludes(void *arg, const struct object_lock *l)
{
	const struct writing *w = arg;

	return l->usage && l->session != w->session && l->owner <= USAGE_EXECUTE &&
	       (w->usages >> l->owner & 1);
}

enum vs_err usage_check_write(struct fs *fs, uint64_t id, uint32_t usages)
{
	struct writing w = {fs->session, usages};
	struct object_lock l;

	for (uint32_t ms = 0; coherence_is_shared(fs); ms += USAGE_POLL_MS) {
		enum vs_err err = object_lock_find(fs->keys, id, excludes, &w, &l);

		if (err)
			return err == VS_ERR_NOENT ? VS_OK : err;
		if (ms >= LOCK_LATE_MS)
			return l.owner == USAGE_EXECUTE ? VS_ERR_TXTBSY : VS_ERR_BUSY;
		if (ms % ASK_MS == 0)
			handover_mapping(fs, id);
		fs_sleep(USAGE_POLL_MS);
		err = replica_barrier(fs->replica);
		if (err)
			return err;
	}
	return VS_OK;
}

enum vs_err usage_txn_unmapped(struct fs *fs, struct txn *t, const struct inode *i)
{
	struct writing w = {fs->session, 1u << USAGE_MAP};
	struct object_lock l;
	enum vs_err err;

	if (!coherence_is_shared(fs) || (i->locked && handles_use(i, USAGE_MAP)))
		return VS_OK;
	/* The condition first: a mapping that begins between the two reads then fails it. */
	err = object_txn_if_usage_unchanged(fs->keys, t, i->id);
	if (!err)
		err = object_lock_find(fs->keys, i->id, excludes, &w, &l);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	err = usage_check_write(fs, i->id, w.usages);
	return err ? err : VS_ERR_COND;
}
