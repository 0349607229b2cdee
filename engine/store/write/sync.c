/* Durability of transactions.  In a group, what is applied is already durable on a majority. */
#include "engine/store/state/state.h"

enum vs_err store_sync(struct store *s, uint64_t index)
{
	enum vs_err err = s->replog ? VS_OK : log_sync(s->log, index);

	if (err)
		return store_stop(s, err);
	/* another file of the store may have failed: nothing is acknowledged any more (F54) */
	return atomic_load(&s->stopped) ? VS_ERR_STOPPED : VS_OK;
}

void store_sync_async(struct store *s, struct sync_waiter *w)
{
	if (atomic_load(&s->stopped))
		w->done(w, VS_ERR_STOPPED);
	else if (s->replog)
		w->done(w, VS_OK);
	else
		log_sync_async(s->log, w);
}

static uint64_t applied_index(struct store *s)
{
	uint64_t index;

	rwlock_rdlock(&s->lock);
	index = state_applied(s);
	rwlock_unlock(&s->lock);
	return index;
}

uint64_t store_last_index(struct store *s)
{
	return s->replog ? applied_index(s) : log_last_index(s->log);
}
