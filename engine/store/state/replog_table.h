/*
 * replog_table: where a member's log entries are, and its hard state.  This is the part of the
 * replicated log that checkpoints need; replog_int.h has what only the replog's own files use.
 *
 * Thread rule: thread-safe, except replog_new and replog_free.
 */
#ifndef VS_ENGINE_STORE_REPLOG_TABLE_H
#define VS_ENGINE_STORE_REPLOG_TABLE_H

#include "engine/store/store_int.h"
#include "engine/store/superblock.h"

/* Make s a member.  lossy: a damaged log is cut short, not refused.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE replog_new(struct store *s, bool lossy);
/* Make s a store of its own again, if it was a member. */
void replog_free(struct store *s);

/* The newest term that this node knows. */
uint64_t replog_hard_term(struct replog *r);

/* Fill in what a checkpoint of this moment says about the log and the group. */
void replog_freeze(struct store *s, struct superblock *sb) REQUIRES(s->lock);
/* That checkpoint is durable, so the log now begins where it says. */
void replog_frozen(struct store *s, const struct superblock *sb);

#endif
