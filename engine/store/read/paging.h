/*
 * paging: supplies what a tree operation lacked under the store's lock.
 *
 * The tree does no I/O.  It answers VS_ERR_MISS (a page is not cached), VS_ERR_BUSY (all frames are
 * dirty) or VS_ERR_NOSPC (no page is free).  The caller unlocks, calls this part and tries again.
 *
 * Thread rule: thread-safe.  Call without the store's lock and the checkpoint flag; it may block.
 */
#ifndef VS_ENGINE_STORE_PAGING_H
#define VS_ENGINE_STORE_PAGING_H

#include "engine/store/store_int.h"

/* Bring a missing page into the cache.  VS_ERR_CORRUPT_PAGE, _IO_*, _NOMEM. */
enum vs_err VS_MUST_USE paging_fault(struct store *s, struct tree_ref miss);
/* Lengthen the tree file by one step.  VS_ERR_NOSPC, _NOMEM, _IO_*. */
enum vs_err VS_MUST_USE paging_grow(struct store *s);
/*
 * Resolve any of the three answers; other errors are passed on.  VS_OK: try again.  If the file
 * cannot grow, one checkpoint is taken to free pages, unless *flushed says that this was done.
 */
enum vs_err VS_MUST_USE paging_resolve(struct store *s, enum vs_err why, struct tree_ref miss,
				       bool *flushed);

#endif
