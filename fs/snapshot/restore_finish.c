/* The end of a restore, from its finished copy on, and its place among the unfinished ones. */
#include "fs/ops/ops.h"
#include "fs/snapshot/restore_int.h"

static bool is_at_or_below(struct bytes path, struct bytes dir)
{
	for (struct bytes name; (name = object_path_next(&dir)).len;)
		if (bytes_cmp(name, object_path_next(&path)) != 0)
			return false;
	return true;
}

enum vs_err restore_check_others(const struct restore *r, bool supersedes)
{
	const struct bytes path = bytes_of(r->above.p, r->above.len + r->rest.len);
	struct restore_record other = {.top = 0};
	struct key_pair stored;
	enum vs_err err;

	while (!(err = restore_record_next(r->fs->keys, other.top, &stored, &other))) {
		if (other.snapshot ? r->whole && other.top == r->whole->top
				   : other.volume != r->staging.volume)
			continue;
		if (is_at_or_below(restore_record_path(&other), path))
			err = supersedes ? restore_record_cancel(r->fs->keys, other.top) : VS_OK;
		else if (is_at_or_below(path, restore_record_path(&other)))
			err = VS_ERR_LOCKED;
		if (err)
			return err;
	}
	return err == VS_ERR_END ? VS_OK : err;
}

bool restore_is_refusal(enum vs_err err)
{
	return err == VS_ERR_BUSY || (vs_err_class(err) == VS_CLASS_USER && err != VS_ERR_INTR &&
				      err != VS_ERR_STALE && err != VS_ERR_ROFS);
}

/* Another restore may have replaced a file that was found equal. */
static enum vs_err check_comparison(const struct restore *r)
{
	uint64_t last;
	const enum vs_err err = restore_record_last_change(r->fs->keys, &last);

	return !err && last != r->compared_at ? VS_ERR_CHANGED : err;
}

enum vs_err restore_finish(struct restore *r, enum vs_err err)
{
	struct fs *fs = r->fs;

	if (!err && !r->is_resumed)
		err = restore_check_others(r, true);
	if (!err && !r->copies_all)
		err = check_comparison(r);
	if (!err)
		err = restore_exchange(r);
	/* A caller who hears of a refusal decides what follows. */
	r->result.goes_on = r->is_recorded;
	if (r->is_recorded && (!err || (restore_is_refusal(err) && !r->has_no_caller)))
		r->result.goes_on = restore_record_end(&r->staging) != VS_OK && err;
	if (!err)
		err = replica_sync(fs->replica, replica_last_index(fs->replica));
	/* If these fail, vfs_restore_sweep finishes them. */
	if (!err && r->result.replaced)
		(void)!restore_seal(fs, r->mirror, r->progress);
	if (r->staging.top && err != VS_ERR_NO_QUORUM && !(r->is_recorded && err == VS_ERR_STALE))
		(void)!vfs_restore_discard(fs, r->staging.top, r->progress);
	r->result.partial |= r->has_missed;
	return !err && r->has_missed ? VS_ERR_BUSY : err;
}
