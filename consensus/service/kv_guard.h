/*
 * kv_guard: keeps clients from the chunks that hold large values of the key-value shell.
 *
 * A client asks for a chunk by its id, and a chunk's record does not name its owner.  A Bloom
 * filter of the log entries that stored such values spares nearly every read a search of the
 * shell's keys.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_CONSENSUS_SERVICE_KV_GUARD_H
#define VS_CONSENSUS_SERVICE_KV_GUARD_H

#include "engine/store/store.h"

#define KV_GUARD_BITS (1u << 20)

/* Starts as all zero. */
struct kv_guard {
	_Atomic uint64_t searched; /* the filter covers the entries up to this one; 0: none */
	_Atomic uint64_t applied;  /* and after a search also those up to this one */
	_Atomic uint8_t filter[KV_GUARD_BITS / 8];
};

/* Call for each transaction, in log order. */
void kv_guard_applied(struct kv_guard *g, uint64_t index, struct bytes meta);
/* For a chunk that exists.  VS_ERR_ACCES: it is the shell's; the errors of keyspace_walk. */
enum vs_err VS_MUST_USE kv_guard_check(struct kv_guard *g, struct store *s, struct chunk_id id);

#endif
