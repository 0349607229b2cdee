/* commit_marker: the keys that show whether a step has happened. */
#include "fs/draft/step.h"
#include "fs/record/hold.h"

#define MARKERS 128u /* more than the threads that store drafts at one time */
#define TAKEN (UINT64_C(1) << 63)

/* Content ids, or 0.  Like the handle table, they belong to the process. */
static _Atomic uint64_t ids[MARKERS];
static uint64_t expiries[MARKERS]; /* replica_expiries before each key was put; for its taker */

/* Give taken slot n a new key, which is the commit marker of no step.  0: that has failed. */
static uint64_t add_key(struct fs *fs, size_t n, uint64_t file)
{
	struct update u;
	uint64_t id = 0;
	enum vs_err err = keyspace_new_volume_ids(fs->keys, replica_volume(fs->replica), 1, &id);

	ids[n] = id | TAKEN; /* before the sweep can find it */
	update_begin(&u, fs, NULL, NULL);
	do {
		u.txn.use_reserve = true;
		hold_txn_add(fs, &u.txn, KEY_PENDING_CONTENT, id, file, 0);
	} while (update_again(&u, &err));
	return err ? 0 : id;
}

uint64_t commit_marker_take(struct fs *fs, uint64_t file)
{
	const uint64_t now = replica_expiries(fs->replica);

	for (size_t n = 0; n < MARKERS; n++) {
		uint64_t id = atomic_fetch_or(&ids[n], TAKEN);

		if (id & TAKEN)
			continue;
		if (!id || expiries[n] != now)
			id = add_key(fs, n, file);
		expiries[n] = now;
		ids[n] = id ? id | TAKEN : 0;
		return id;
	}
	return 0;
}

static _Atomic uint64_t *find(uint64_t id)
{
	for (_Atomic uint64_t *at = ids; id && at < ids + MARKERS; at++)
		if ((*at & ~TAKEN) == id)
			return at;
	return NULL;
}

void commit_marker_give(uint64_t id, bool may_arrive)
{
	_Atomic uint64_t *at = find(id);

	vs_assert(at && (*at & TAKEN));
	*at = may_arrive ? 0 : id;
}

bool commit_marker_is_in_use(uint64_t id)
{
	return find(id);
}

enum vs_err commit_marker_find(struct fs *fs, uint64_t id, uint64_t file, uint64_t change,
			       bool *has_happened)
{
	uint8_t v[KEY_HOLD_LEN] = {0};
	struct key k;
	enum vs_err err;

	key_u64_u64(&k, KEY_PENDING_CONTENT, fs->session, id);
	err = keyspace_get(fs->keys, &k, v, sizeof v, &(size_t){0});
	*has_happened = !err && get_le64(v) == file && get_le64(v + 8) == change;
	return err == VS_ERR_NOENT ? VS_ERR_LOST : err;
}
