/*
 * object_compact: storing extents again, so that the chunks which they leave are freed.
 *
 * A chunk lives until no extent refers to any part of it.  Its other bytes are *dead*.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_OBJECT_COMPACT_H
#define VS_ENGINE_OBJECT_COMPACT_H

#include "engine/object/object.h"

/*
 * The newest named snapshot has the chunks of this content up to log entry *index; 0: none.  Their
 * reference counts do not show that, because a snapshot takes its reference at the first change.
 */
enum vs_err VS_MUST_USE object_snapshot_index(struct keyspace *ks, uint64_t content,
					      uint64_t *index);

/*
 * Add to t the move of the first *moved extents of e[0..count) into new chunks, one for each run
 * of adjacent extents.  It takes at least one, and then as many as fit the transaction and buf.
 * buf has cap bytes, which is at least the length of any extent, and becomes the data of t.
 * t must be conditional on the content being unchanged.  The errors of object_read.
 */
enum vs_err VS_MUST_USE object_txn_move_extents(struct keyspace *ks, struct txn *t,
						uint64_t content, const struct object_extent *e,
						uint32_t count, uint8_t *buf, uint32_t cap,
						uint32_t *moved);

#endif
