/*
 * replog_open: how a store becomes a member when it is opened or built, and how it stops being one.
 *
 * Thread rule: the caller is alone with the store.
 */
#ifndef VS_ENGINE_STORE_REPLOG_OPEN_H
#define VS_ENGINE_STORE_REPLOG_OPEN_H

#include "engine/store/replog.h"
#include "engine/store/superblock.h"

/*
 * The store is new, with the state as of where its log begins: make it a member
 * with hard state *hard.  VS_ERR_NOMEM.
 */
enum vs_err VS_MUST_USE replog_start(struct store *s, const struct replog_hard *hard);

/*
 * Open the log behind checkpoint sb, whose state is restored; nothing is
 * applied.  Sets s->log.  Errors of log_open.
 */
enum vs_err VS_MUST_USE replog_recover(struct store *s, const struct log_config *config,
				       const struct superblock *sb, const struct log_segment *segs,
				       struct log_report *report);
/* Whether the last run, which left checkpoint sb, ended in order. */
bool replog_clean(struct store *s, const struct superblock *sb);
/*
 * The store is whole: what was found is made durable, then a record that never
 * was there before ends the log (log.h).  fresh: there is no checkpoint yet.
 */
enum vs_err VS_MUST_USE replog_begin(struct store *s, bool fresh);
/* Apply everything and become a store of its own; s->term is set. */
enum vs_err VS_MUST_USE replog_leave(struct store *s);

#endif
