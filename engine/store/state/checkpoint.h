/*
 * checkpoint: makes the working state durable, and frees what only older checkpoints used.
 * It owns the superblock and the segment tables.  checkpoint.c gives the order of the writes.
 *
 * Thread rule: thread-safe unless said otherwise.  The checkpoint flag admits one writer at a time
 * and is held across I/O.  Functions that write a checkpoint are called without the store's lock.
 * If a write fails they stop the store; they also return VS_ERR_STOPPED and VS_ERR_NOMEM.
 */
#ifndef VS_ENGINE_STORE_CHECKPOINT_H
#define VS_ENGINE_STORE_CHECKPOINT_H

#include "engine/store/store_int.h"
#include "engine/store/superblock.h"

/* --- while the store is opened or closed; the caller is alone --- */

struct checkpointer *checkpointer_new(uint64_t now_ns);
void checkpointer_free(struct checkpointer *c, struct env *env);
/* Create the empty files of a new store.  VS_ERR_NOSPC, _IO_*. */
enum vs_err VS_MUST_USE checkpoint_create(struct store *s);
/* Find the last checkpoint on disk.  VS_ERR_NOENT, _IO_*, and the errors of superblock_read. */
enum vs_err VS_MUST_USE checkpoint_load(struct store *s);
/* The last durable superblock.  A holder of the flag may call it, too. */
const struct superblock *checkpoint_last(struct store *s);
/* Count the age of the last checkpoint from now. */
void checkpoint_reset_age(struct store *s);

/* --- writing --- */

void checkpoint_acquire(struct store *s);
void checkpoint_release(struct store *s);
/* With the flag held.  clean: the store is being closed in order.  out may be NULL. */
enum vs_err VS_MUST_USE checkpoint_write(struct store *s, bool clean,
					 struct store_checkpoint_result *out);
/* The same, taking and releasing the flag. */
enum vs_err VS_MUST_USE checkpoint_take(struct store *s, bool clean,
					struct store_checkpoint_result *out);
/* Make dirty tree frames reusable: wait for the checkpoint under way, or take one. */
enum vs_err VS_MUST_USE checkpoint_flush(struct store *s);
/* Take a checkpoint that records a finished scrub. */
enum vs_err VS_MUST_USE checkpoint_record_scrub(struct store *s, struct superblock_scrub scrub);
/* As store_pin with a fresh checkpoint, but only for its keys: chunks may be freed or moved. */
enum vs_err VS_MUST_USE store_pin_keys(struct store *s, struct store_pin **out);

/* Make the next checkpoints write their segment tables in full. */
void checkpoint_rewrite_segtables(struct store *s);
/* Free no value segment from this id on, even if nothing in it is live.  0: no such limit. */
void checkpoint_keep_values(struct store *s, uint64_t from) REQUIRES(s->lock);

/* --- status --- */

/* Make one due. */
void checkpoint_request(struct store *s);
bool checkpoint_due(struct store *s);
/* When the last checkpoint ended, by the monotonic clock. */
uint64_t checkpoint_time_ns(struct store *s);
/* Fill in the fields about checkpoints. */
void checkpoint_stats(struct store *s, struct store_stats *out);

#endif
