#include "engine/store/write/load.h"

#include "engine/store/read/paging.h"
#include "engine/store/state/snapshot_save.h"
#include "engine/store/state/state.h"

static enum vs_err try_load(struct store *s, bool replace, struct bytes key,
			    const struct bytes *value, struct tree_ref *miss) REQUIRES(s->lock)
{
	struct bytes old;
	enum vs_err err = tree_touch(s->tree, key, miss);

	if (!err && value && !replace && !tree_get(s->tree, key, &old, miss))
		err = VS_ERR_EXIST;
	if (!err)
		err = tree_reserve(s->tree, 1, 0);
	if (err)
		return err;
	if (value) {
		state_load(s, key, *value);
		snapshot_note_put(s, key, *value);
	} else {
		state_unload(s, key);
	}
	/* paging_resolve takes a checkpoint to free pages only if there is a backlog. */
	state_backlog_add(s, (struct backlog){.records = 1});
	return VS_OK;
}

enum vs_err store_load(struct store *s, struct bytes key, const struct bytes *value, bool replace)
{
	bool flushed = false;

	for (;;) {
		struct tree_ref miss = {0, 0};
		enum vs_err err;

		rwlock_wrlock(&s->lock);
		err = try_load(s, replace, key, value, &miss);
		rwlock_unlock(&s->lock);
		if (!err)
			return VS_OK;
		err = paging_resolve(s, err, miss, &flushed);
		if (err)
			return err;
	}
}
