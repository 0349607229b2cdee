/*
 * space_int: what store_space.c provides to the rest of the store.
 *
 * Thread rule: thread-safe; the functions that take a writable store need no lock held.
 */
#ifndef VS_ENGINE_SPACE_INT_H
#define VS_ENGINE_SPACE_INT_H

#include "engine/store/store_int.h"

/* The tree pages that a transaction must leave free. */
uint64_t store_tree_reserve(bool use_reserve);
/* Whether this many pages are free, or the file can grow to have them. */
bool store_tree_has_room(struct store *s, uint64_t pages);
/* Whether the tree is so near its largest size that only deletes are accepted. */
bool store_tree_at_limit(const struct store *s, uint64_t used_pages);
/*
 * Deleting what a snapshot keeps takes tree pages instead of freeing them.  VS_ERR_NOSPC if t
 * would use those that deleting the snapshot needs.
 */
enum vs_err VS_MUST_USE store_admit_delete(struct store *s, const struct txn *t);
/* The bytes of used segments that are neither live nor still to be written. */
uint64_t store_garbage(const struct store *s, const struct log_stats *log, uint64_t live);
/* Return the free pages of the tree file to the disk: if they are most of it, or with force. */
enum vs_err VS_MUST_USE store_shrink_tree(struct store *s, bool force, bool *shrunk);

#endif
