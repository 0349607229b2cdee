/*
 * commit: puts one transaction into the log and applies it, or hands it to the group to do so.
 *
 * It does not collect garbage, because the collector commits transactions itself.  If only
 * collecting can make space it reports that, and store_propose collects and runs the commit again.
 *
 * Crash story: before log_order nothing has happened.  Until log_write returns, the record may or
 * may not survive kill -9, and the proposer has no answer.  After log_write it survives kill -9,
 * and after log_sync it survives power loss.
 *
 * Thread rule: one thread per commit.  Call without any lock of the store.
 */
#ifndef VS_ENGINE_STORE_COMMIT_H
#define VS_ENGINE_STORE_COMMIT_H

#include "engine/store/store_int.h"

enum shortage { SHORTAGE_NONE, SHORTAGE_TREE, SHORTAGE_LOG };

struct commit {
	const struct txn *txn;
	uint8_t *table; /* the checksums of txn->data, in small_table or on the heap */
	uint8_t small_table[64];
	bool has_space;         /* space_allows_overwrite, asked before taking the lock */
	bool flushed;           /* see paging_resolve */
	enum shortage shortage; /* what the last run lacked, if collecting garbage may help */
};

struct committer *committer_new(void);

/* Admit t and checksum its data.  On success call commit_fini.  VS_ERR_TOOBIG, _NOSPC, _NOMEM. */
enum vs_err VS_MUST_USE commit_init(struct store *s, const struct txn *t, struct commit *c);
void commit_fini(struct commit *c);
/* Returns as store_propose does.  If it sets c->shortage, it returns VS_ERR_NOSPC. */
enum vs_err VS_MUST_USE commit_run(struct store *s, struct commit *c, struct txn_result *out);
/* store_propose for a transaction with use_reserve, which never waits for the collector. */
enum vs_err VS_MUST_USE commit_reserved(struct store *s, const struct txn *t,
					struct txn_result *out);

#endif
