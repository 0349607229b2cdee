/*
 * ids: gives out ids from blocks that it takes from a replicated counter (E6).  store_volume.h has
 * the public functions.
 *
 * Thread rule: thread-safe; it has a mutex of its own.
 */
#ifndef VS_ENGINE_STORE_IDS_H
#define VS_ENGINE_STORE_IDS_H

#include "engine/store/store_int.h"

struct ids *ids_new(void);
void ids_free(struct ids *ids);
/* The key of the counter. */
void store_ids_key(struct key *k);
/* As store_ids_end, and make t fail if more ids are allocated before it is applied. */
enum vs_err VS_MUST_USE store_txn_ids_end(struct store *s, struct txn *t, uint64_t *end);

#endif
