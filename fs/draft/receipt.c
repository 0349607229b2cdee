#include "fs/draft/receipt.h"

#define RECEIPTS 128u /* more than the threads that store drafts at one time */
#define TAKEN (UINT64_C(1) << 63)

/* Content ids, or 0.  Like the ledger, they belong to the process. */
static _Atomic uint64_t ids[RECEIPTS];

uint64_t receipt_take(struct fs *fs)
{
	for (_Atomic uint64_t *at = ids; at < ids + RECEIPTS; at++) {
		uint64_t id = atomic_fetch_or(at, TAKEN);

		if (id & TAKEN)
			continue;
		if (!id && keyspace_new_ids(fs->keys, 1, &id))
			id = 0;
		*at = id ? id | TAKEN : 0;
		return id;
	}
	return 0;
}

static _Atomic uint64_t *find(uint64_t id)
{
	for (_Atomic uint64_t *at = ids; id && at < ids + RECEIPTS; at++)
		if ((*at & ~TAKEN) == id)
			return at;
	return NULL;
}

void receipt_give(uint64_t id, bool may_arrive)
{
	_Atomic uint64_t *at = find(id);

	vs_assert(at && (*at & TAKEN));
	*at = may_arrive ? 0 : id;
}

bool receipt_is_in_use(uint64_t id)
{
	return find(id);
}

void receipt_txn_put(struct fs *fs, struct txn *t, uint64_t id, uint64_t file, uint64_t change)
{
	uint8_t v[KEY_HOLD_LEN];
	struct key k;

	key_u64_u64(&k, KEY_PENDING_CONTENT, fs->session, id);
	put_le64(v, file);
	put_le64(v + 8, change);
	txn_put(t, &k, bytes_of(v, sizeof v));
}

enum vs_err receipt_find(struct fs *fs, uint64_t id, uint64_t file, uint64_t change)
{
	uint8_t v[KEY_HOLD_LEN] = {0};
	struct key k;
	enum vs_err err;

	key_u64_u64(&k, KEY_PENDING_CONTENT, fs->session, id);
	err = keyspace_get(fs->keys, &k, v, sizeof v, &(size_t){0});
	return err || (get_le64(v) == file && get_le64(v + 8) == change) ? err : VS_ERR_NOENT;
}
