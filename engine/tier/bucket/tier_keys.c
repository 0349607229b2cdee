/*
 * Which key encrypts, and what a node does without it.
 *
 * The state names the key for new packs, and the older keys that packs still have.  A node that
 * lacks one of them neither writes to the bucket nor evicts (E46).
 *
 * Each member records the id of the first key in its key file.  Once all have the same, the leader
 * makes it the key for new packs, so no member meets a pack that it cannot read.  Until then the
 * old key is used; if there is none, nothing is uploaded.
 */
#include "engine/tier/tier_keys.h"

#include "engine/tier/tier_int.h"

#include <inttypes.h>
#include <stdio.h>

enum vs_err tier_require_keys(const struct tier_state *st, const struct keyring *keys, char *why)
{
	const bool used = st->mode == TIER_ACTIVE || st->mode == TIER_DETACHING;

	for (const struct tier_key_use *k = st->key; used && k < st->key + TIER_KEYS_MAX; k++) {
		if (!k->id || keyring_has(keys, k->id))
			continue;
		if (why)
			snprintf(why, OBJSTORE_WHY_MAX,
				 "the tier is encrypted with key %016" PRIx64 ", %s", k->id,
				 keys ? "which is not in the key file"
				      : "but no key file was given");
		return VS_ERR_NO_KEY;
	}
	return VS_OK;
}

/* How the first keys of the members compare with that of this node. */
struct poll {
	bool keyed;         /* some member has a key */
	uint32_t dissenter; /* a member with another key, or none; 0: all agree */
	uint32_t announcer; /* one that has recorded another key */
};

static enum vs_err poll_members(struct tier *t, struct poll *out)
{
	const uint64_t own = keyring_id(t->config.keys, 0);
	uint32_t ids[TIER_MEMBERS_MAX];
	uint32_t count = t->group.members ? t->group.members(t->group.arg, ids) : 0;

	*out = (struct poll){.keyed = own != 0};
	for (uint32_t i = 0; i < count; i++) {
		uint64_t first = own;
		enum vs_err err = ids[i] == t->group.self
					  ? VS_OK
					  : tier_number_or_zero(t->store, TIER_KEY, ids[i], &first);

		if (err)
			return err;
		out->keyed |= first != 0;
		if (first != own)
			out->dissenter = ids[i];
		if (first && first != own)
			out->announcer = ids[i];
	}
	return VS_OK;
}

uint32_t tier_other_key_node(struct tier *t)
{
	struct tier_state st;
	struct poll poll;

	if (poll_members(t, &poll) || tier_state_get(t->store, NULL, &st))
		return 0;
	/* A member that has not run yet has no record, which only matters to a rotation. */
	return st.key[0].id == keyring_id(t->config.keys, 0) ? poll.announcer : poll.dissenter;
}

static bool are_older_keys_noted(struct store *s, const struct keyring *keys)
{
	uint64_t first;

	return !tier_number_get(s, TIER_SOLE_KEY, 0, &first) && first == keyring_id(keys, 0);
}

static void note_older_keys(struct tier *t, const struct tier_state *st)
{
	const uint64_t own = keyring_id(t->config.keys, 0);
	struct txn txn;
	uint64_t id;

	if (!own || own != st->key[0].id || t->store->follows ||
	    are_older_keys_noted(t->store, t->config.keys))
		return;
	txn_init(&txn);
	tier_number_put(&txn, TIER_SOLE_KEY, 0, own);
	for (uint32_t n = 1; (id = keyring_id(t->config.keys, n)); n++)
		if (id != own)
			tier_number_put(&txn, TIER_SOLE_KEY, id, UINT64_MAX);
	(void)!tier_commit(t, &txn, st, NULL); /* the next step tries again */
}

bool tier_has_appended_key(struct store *s, const struct keyring *keys)
{
	uint64_t id, number;

	if (!are_older_keys_noted(s, keys))
		return false;
	for (uint32_t n = 1; (id = keyring_id(keys, n)); n++)
		if (id != keyring_id(keys, 0) &&
		    tier_number_get(s, TIER_SOLE_KEY, id, &number) == VS_ERR_NOENT)
			return true;
	return false;
}

enum vs_err tier_write_key(struct tier *t, const struct tier_state *st, uint64_t *key_id)
{
	struct poll poll = {.keyed = false};
	enum vs_err err = tier_require_keys(st, t->config.keys, NULL);

	if (!err && !st->key[0].id)
		err = poll_members(t, &poll);
	if (err || poll.keyed)
		return err ? err : VS_ERR_NO_KEY;
	*key_id = st->key[0].id;
	return VS_OK;
}

static enum vs_err announce(struct tier *t, const struct tier_state *st)
{
	const uint64_t own = keyring_id(t->config.keys, 0);
	uint64_t recorded = 0;
	enum vs_err err = tier_number_or_zero(t->store, TIER_KEY, t->group.self, &recorded);

	if (err || recorded == own || !t->group.members)
		return err;
	/*
	 * The others may retire the old key as soon as they see TIER_KEY.  A start after a crash
	 * checks the keys before it applies the log, so a checkpoint must name the new one by then.
	 */
	if (st->key[0].id && (recorded || own != st->key[0].id)) {
		err = tier_commit_number(t, NULL, TIER_NEXT_KEY, t->group.self, own);
		if (!err)
			err = store_checkpoint(t->store, NULL);
	}
	return err ? err : tier_commit_number(t, NULL, TIER_KEY, t->group.self, own);
}

bool tier_may_have_rotated(struct store *s, uint32_t node, const struct keyring *keys)
{
	struct tier_state st;
	uint64_t announced;

	if (tier_number_get(s, TIER_NEXT_KEY, node, &announced) &&
	    tier_number_get(s, TIER_KEY, node, &announced))
		return false;
	return !tier_state_get(s, NULL, &st) && st.key[0].id && announced &&
	       announced != st.key[0].id && keyring_has(keys, announced);
}

/* Make this node's first key the one for new packs, if every member has it first too. */
static enum vs_err rotate(struct tier *t, struct tier_state *st, const struct poll *poll)
{
	const uint64_t own = keyring_id(t->config.keys, 0);
	struct tier_state next = *st;
	struct txn txn;
	enum vs_err err;

	if (!own || own == st->key[0].id || poll->dissenter || t->store->follows ||
	    !tier_state_set_key(&next, own))
		return VS_OK;
	txn_init(&txn);
	tier_number_put(&txn, TIER_SOLE_KEY, own, UINT64_MAX);
	err = tier_commit(t, &txn, st, &next);
	if (err)
		return err;
	*st = next;
	tier_log(t, TIER_EVENT_INFO, "new packs are encrypted with key %016" PRIx64, own);
	return VS_OK;
}

/* VS_ERR_NO_KEY with why: a member wants encryption, which cannot begin yet. */
static enum vs_err agree(struct tier *t, struct tier_state *st, char *why)
{
	struct poll poll;
	enum vs_err err = poll_members(t, &poll);

	if (!err)
		err = rotate(t, st, &poll);
	if (err || st->key[0].id || !poll.keyed || !poll.dissenter)
		return err;
	snprintf(why, OBJSTORE_WHY_MAX,
		 "uploads wait until all members have the same tier-key=; "
		 "node %" PRIu32 " differs from this one",
		 poll.dissenter);
	return VS_ERR_NO_KEY;
}

/* A member starts from its last checkpoint, which may name a key that the log has retired since. */
static enum vs_err require_present_keys(struct tier *t, struct tier_state *st, char *why)
{
	enum vs_err err = VS_OK;

	if (t->group.prepare && !bucket_failing(t, NULL) &&
	    tier_require_keys(st, t->config.keys, NULL)) {
		err = t->group.prepare(t->group.arg);
		if (!err)
			err = tier_state_get(t->store, NULL, st);
	}
	return err ? err : tier_require_keys(st, t->config.keys, why);
}

enum vs_err tier_keys_step(struct tier *t, struct tier_state *st)
{
	char why[OBJSTORE_WHY_MAX] = "";
	enum vs_err err = require_present_keys(t, st, why);
	const bool writes = !t->read_only && st->mode == TIER_ACTIVE;

	if (!err && writes)
		err = announce(t, st);
	if (!err && writes)
		err = agree(t, st, why);
	if (!err && writes)
		note_older_keys(t, st);
	return err && err != VS_ERR_NO_KEY ? err : bucket_note(t, TIER_KEYING, err, why);
}
