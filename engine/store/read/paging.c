#include "engine/store/read/paging.h"

#include "engine/store/state/checkpoint.h"
#include "engine/store/state/integrity.h"
#include "engine/store/state/state.h"

#include <stdlib.h>

/*
 * Between the miss and the read two checkpoints may have passed and the place
 * been used again: a page is damaged when the same reference fails twice in a
 * row.
 */
static enum vs_err confirm_damage(struct tree_ref miss, enum vs_err err)
{
	static _Thread_local struct tree_ref last;
	bool again = last.page == miss.page && last.sum == miss.sum;

	last = err == VS_ERR_CORRUPT_PAGE ? miss : (struct tree_ref){0, 0};
	return err == VS_ERR_CORRUPT_PAGE && !again ? VS_OK : err;
}

enum vs_err paging_fault(struct store *s, struct tree_ref miss)
{
	uint8_t *buf = malloc(TREE_PAGE);
	enum vs_err err;

	if (!buf)
		return VS_ERR_NOMEM;
	err = tree_page_read(s->tree, miss, buf);
	if (err == VS_ERR_CORRUPT_PAGE) {
		free(buf);
		err = confirm_damage(miss, err);
		if (err)
			integrity_count(s, INTEGRITY_CORRUPT_PAGE);
		return err;
	}
	if (err == VS_ERR_IO_READ)
		integrity_count(s, INTEGRITY_CORRUPT_PAGE);
	(void)confirm_damage(miss, VS_OK);
	while (!err) {
		rwlock_wrlock(&s->lock);
		err = tree_page_install(s->tree, miss, buf);
		rwlock_unlock(&s->lock);
		if (err != VS_ERR_BUSY)
			break;
		err = checkpoint_flush(s);
	}
	free(buf);
	return err;
}

enum vs_err paging_grow(struct store *s)
{
	uint64_t pages;
	enum vs_err err;

	checkpoint_acquire(s);
	err = tree_grow_file(s->tree, &pages);
	if (err == VS_ERR_NOSPC && log_delete_free(s->log))
		err = tree_grow_file(s->tree, &pages);
	if (!err) {
		rwlock_wrlock(&s->lock);
		tree_grow_done(s->tree, pages);
		rwlock_unlock(&s->lock);
	}
	checkpoint_release(s);
	return err;
}

/* Page ids are short and the file cannot grow: a checkpoint frees what died since the last one. */
static enum vs_err free_pages(struct store *s)
{
	uint64_t changed;

	rwlock_rdlock(&s->lock);
	changed = state_backlog(s).records;
	rwlock_unlock(&s->lock);
	return changed ? checkpoint_flush(s) : VS_ERR_NOSPC;
}

enum vs_err paging_resolve(struct store *s, enum vs_err why, struct tree_ref miss, bool *flushed)
{
	enum vs_err err;

	switch (why) {
	case VS_ERR_MISS:
		return paging_fault(s, miss);
	case VS_ERR_BUSY:
		return checkpoint_flush(s);
	case VS_ERR_NOSPC:
		err = paging_grow(s);
		if (err != VS_ERR_NOSPC)
			return err;
		if (*flushed)
			return VS_ERR_NOSPC;
		*flushed = true;
		return free_pages(s);
	default:
		return why;
	}
}
