/*
 * cleaner: moves the live chunks out of segments that are mostly garbage.  The next checkpoint
 * frees those segments.
 *
 * Only segments below the checkpoint are cleaned, so truncation of the log never meets the cleaner
 * (F78-F80), and only the log module changes files (F79).
 *
 * Thread rule: thread-safe.  It takes the mover's mutex; call without any lock of the store.
 */
#ifndef VS_ENGINE_STORE_CLEANER_H
#define VS_ENGINE_STORE_CLEANER_H

#include "engine/store/store_int.h"

/*
 * Clean one segment if that is worth it; with force, because space is needed.  Adds the emptied
 * segments to *cleaned and the copied bytes to *moved.
 */
enum vs_err VS_MUST_USE cleaner_step(struct store *s, bool force, uint64_t *cleaned,
				     uint64_t *moved);
/* Whether a forced step has a segment to clean, while no other is empty already. */
bool cleaner_is_next(struct store *s);
/*
 * Clean every segment that is worth it or has damaged headers, adding to *out.  VS_ERR_NOSPC: take
 * a checkpoint.
 */
enum vs_err VS_MUST_USE cleaner_run(struct store *s, const struct vs_progress *p,
				    struct store_gc_result *out);
/*
 * The last resort: clean segments with little garbage too, each at most once, until one is free.
 * VS_ERR_NOSPC: they do not add up to one.
 */
enum vs_err VS_MUST_USE cleaner_scrape(struct store *s);
/* Clean one such segment, and free it.  VS_ERR_NOSPC: there is none. */
enum vs_err VS_MUST_USE cleaner_scrape_step(struct store *s);

#endif
