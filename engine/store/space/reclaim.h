/*
 * reclaim: gets back the space of data that is already deleted, by checkpoints, by shrinking the
 * tree file and by cleaning (P7).  It proposes no transaction.
 *
 * Thread rule: thread-safe.  It takes the mover's mutex; call without any lock of the store.
 */
#ifndef VS_ENGINE_STORE_RECLAIM_H
#define VS_ENGINE_STORE_RECLAIM_H

#include "engine/store/store_int.h"

struct reclaimer *reclaimer_new(void);
/* Return the free pages of the tree file to the disk: if they are most of it, or with force. */
enum vs_err VS_MUST_USE reclaim_tree(struct store *s, bool force, bool *shrunk);
/*
 * Take one step toward free space: a checkpoint, then shrinking the tree file (if allowed) or
 * cleaning a segment.  VS_ERR_NOSPC: the last step gained nothing, and nothing was freed since.
 *
 * A caller may retry for as long as this succeeds.  A step counts as a gain only if the caller's
 * retry cannot undo it: the log has one more spare or one less used segment, or live data has left
 * a segment for good.
 */
enum vs_err VS_MUST_USE reclaim_space(struct store *s, bool shrink_tree);
/* Take such steps until the log can grow by `bytes` without using the reserve. */
enum vs_err VS_MUST_USE reclaim_log_space(struct store *s, uint64_t bytes);

#endif
