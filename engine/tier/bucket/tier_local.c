/*
 * The tier's files in the data directory, and the mark of a copied store.
 *
 *   veristore.tier-stamp  empty.  No file copy keeps its change time, which the store records for
 *                         each node.  A leader with another stamp marks the store as a copy.
 *   veristore.tier-place  little-endian u64: the first tier_config.place.  An image keeps change
 *                         times, so the distance from that place is added to the stamp.
 *   veristore.tier        a state record with only the id, the address and the ids of the keys, and
 *                         its CRC32C, for a repair that has lost the record in the tree, and for
 * the start of a member.
 */
#include "engine/tier/tier_int.h"

#define STAMP_FILE "veristore.tier-stamp"
#define PLACE_FILE "veristore.tier-place"
#define ADDRESS_FILE "veristore.tier"
#define FOLLOW_NS (3 * TIER_NS_PER_S)

uint64_t tier_rival(struct tier *t, const struct tier_state *st)
{
	return st->rival || !t->read_only ? st->rival : t->rival;
}

bool tier_is_copy(struct tier *t)
{
	uint64_t epoch;

	return tier_number_get(t->store, TIER_COPY, 0, &epoch) != VS_ERR_NOENT;
}

bool tier_is_shared(struct tier *t, const struct tier_state *st)
{
	return tier_rival(t, st) || tier_is_copy(t);
}

void tier_txn_copy(struct txn *txn, const struct tier_state *st)
{
	tier_number_put(txn, TIER_COPY, 0, st->epoch + 1);
}

enum vs_err tier_mark_copy(struct store *s)
{
	struct txn_result result;
	struct tier_state st;
	struct txn txn;
	enum vs_err err = tier_state_get(s, NULL, &st);

	if (err || st.mode == TIER_NONE)
		return err;
	txn_init(&txn);
	txn.use_reserve = true;
	tier_txn_copy(&txn, &st);
	err = store_propose(s, &txn, &result);
	txn_fini(&txn);
	return err ? err : store_sync(s, result.index);
}

static enum vs_err read_displacement(struct tier *t)
{
	uint8_t first[8];
	size_t len = 0;
	enum vs_err err = env_read_file(t->store->env, PLACE_FILE, first, sizeof first, 0, &len);

	if (!err && len == sizeof first)
		t->displacement = t->config.place - get_le64(first);
	if (err != VS_ERR_NOENT)
		return err;
	put_le64(first, t->config.place);
	err = env_replace_file(t->store->env, PLACE_FILE, &(struct iovec){first, sizeof first}, 1);
	return err == VS_ERR_NOSPC ? VS_OK : err; /* the next start tries again */
}

static enum vs_err read_stamp(struct tier *t, uint64_t durable, uint64_t *stamp)
{
	struct env *env = t->store->env;
	struct env_file *f;
	enum vs_err err = t->config.place && !durable ? read_displacement(t) : VS_OK;

	if (!err)
		err = env->ops->open(env, STAMP_FILE, ENV_WRITE | ENV_CREATE, &f);
	if (err)
		return err;
	err = env->ops->change_id(f, stamp);
	*stamp += env->subvolume + t->displacement; /* a snapshot keeps the change time */
	/* A stamp that is recorded and then lost with the power would look like a copy. */
	if (!err && *stamp != durable)
		err = env->ops->sync(f);
	env->ops->close(f);
	return err || *stamp == durable ? err : env->ops->dir_sync(env, "");
}

/*
 * A copy that follows a leader is a member that was moved to another disk.  But a node that waits
 * for an election counts as a follower too, and the winner needs a moment to check its own stamp.
 */
static enum vs_err has_followed(struct tier *t, bool *followed)
{
	uint64_t since_ns = t->following_ns;
	enum vs_err err = VS_OK;

	*followed = since_ns && store_mono_ns(t->store) - since_ns >= FOLLOW_NS;
	if (*followed || !since_ns)
		err = t->group.prepare(t->group.arg);
	if (err || !since_ns)
		t->following_ns = err ? 0 : store_mono_ns(t->store);
	*followed &= !err && t->store->follows;
	return err;
}

enum vs_err tier_check_stamp(struct tier *t, const struct tier_state *st)
{
	const uint32_t self = t->group.self;
	const bool leads = !t->group.prepare || !t->store->follows;
	const uint64_t known = t->stamp;
	uint64_t stamp = 0, recorded = 0, node = self;
	enum vs_err err = read_stamp(t, known, &stamp);
	bool changed, followed = true;
	struct txn txn;

	/* Uploading is what frees a full disk, and an existing stamp needs no space. */
	if (err && !known)
		return err == VS_ERR_NOSPC ? VS_OK : err;
	if (err)
		stamp = known;
	err = tier_number_or_zero(t->store, TIER_STAMP, node, &recorded);
	if (!err && !recorded) {
		node = 0; /* a single node that has become a cluster */
		err = tier_number_or_zero(t->store, TIER_STAMP, node, &recorded);
	}
	if (!known || recorded == stamp)
		t->stamp = stamp;
	if (err || (recorded == stamp && node == self))
		return err;
	/* A change under a running node, as by chmod -R, makes no copy. */
	changed = recorded && recorded != stamp && recorded != known &&
		  recorded != stamp - t->store->env->subvolume; /* as earlier releases record it */
	if (changed && !leads)
		err = has_followed(t, &followed);
	if (err || !followed)
		return err;
	txn_init(&txn);
	tier_number_expect(&txn, TIER_STAMP, node, recorded);
	if (node != self)
		tier_number_expect(&txn, TIER_STAMP, self, 0);
	if (node != self && recorded && (leads || !changed))
		tier_number_del(&txn, TIER_STAMP, node);
	tier_number_put(&txn, TIER_STAMP, self, stamp);
	if (changed && leads)
		tier_txn_copy(&txn, st);
	err = tier_commit(t, &txn, st, NULL);
	if (!err)
		t->stamp = stamp;
	return err;
}

enum vs_err tier_address_load(struct env *env, struct tier_state *out)
{
	uint8_t buf[TREE_VALUE_MAX + 4];
	size_t len = 0;
	const enum vs_err err = env_read_file(env, ADDRESS_FILE, buf, sizeof buf, 0, &len);

	if (err || len < 4 || checksum_crc32c(buf, len - 4) != get_le32(buf + len - 4))
		return err ? err : VS_ERR_CORRUPT_VALUE;
	return tier_state_decode(bytes_of(buf, len - 4), out);
}

enum vs_err tier_require_keys_of(struct env *env, const struct keyring *keys, char *why)
{
	struct tier_state st;

	return tier_address_load(env, &st) ? VS_OK : tier_require_keys(&st, keys, why);
}

enum vs_err tier_state_at_start(struct store *s, struct tier_state *out)
{
	struct store_stats stats;
	enum vs_err err;

	store_stats(s, &stats);
	if (stats.applied_index == stats.last_index)
		return tier_state_get(s, NULL, out);
	*out = (struct tier_state){.mode = TIER_NONE};
	err = tier_address_load(s->env, out);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

static struct bytes encode_address(const struct tier_state *st, uint8_t *buf)
{
	struct tier_state kept = {.mode = TIER_ACTIVE,
				  .id = st->id,
				  .address = st->address,
				  .framed = st->framed};

	for (uint32_t i = 0; i < TIER_KEYS_MAX; i++)
		kept.key[i].id = st->key[i].id;
	return tier_state_encode(&kept, buf);
}

static enum vs_err write_address(struct env *env, uint8_t *buf, size_t len)
{
	put_le32(buf + len, checksum_crc32c(buf, len));
	return env_replace_file(env, ADDRESS_FILE, &(struct iovec){buf, len + 4}, 1);
}

enum vs_err tier_address_save(struct tier *t, const struct tier_state *st)
{
	const bool wanted = st->mode == TIER_ACTIVE || st->mode == TIER_DETACHING;
	struct env *env = t->store->env;
	uint8_t buf[TREE_VALUE_MAX + 4];
	size_t len = encode_address(st, buf).len;
	uint64_t hash = wanted ? checksum_xxh3(buf, len) : 1;
	enum vs_err err;

	if (hash == t->saved_address)
		return VS_OK;
	err = wanted ? write_address(env, buf, len) : env->ops->unlink(env, ADDRESS_FILE);
	if (err && err != VS_ERR_NOENT)
		return err == VS_ERR_NOSPC ? VS_OK : err; /* the next step tries again */
	t->saved_address = hash;
	return VS_OK;
}
