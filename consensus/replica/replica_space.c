/* What a replica with a store tells its mount and its clients, so that they can get space back. */
#include "consensus/replica/replica_int.h"

#include "engine/object/object.h"
#include "engine/tier/tier_readers.h"

#define HOLDS_MAX 4096u /* more count as MUCH_BYTES */
#define MUCH_BYTES (UINT64_C(1) << 60)
#define SAMPLE_MS 1000u /* others have freed and reported the same within one or two of these */

enum vs_err replica_describe_local_chunks(struct replica *replica, struct chunk_status *chunks,
					  uint32_t count)
{
	const struct local_replica *r = local_replica_of(replica);
	const enum vs_err err = store_describe_chunks(r->store, chunks, count);

	for (struct chunk_status *c = chunks; !err && r->tier && c < chunks + count; c++)
		if ((c->flags & CHUNK_EVICTED) && tier_has_damaged_pack(r->tier, c->id))
			c->flags |= CHUNK_DAMAGED;
	return err;
}

struct removed {
	struct keyspace *keys;
	uint64_t session, bytes;
	uint32_t count;
};

/* A hold without a grace period is for an open file, and only its own mount knows when that ends.
 */
static enum vs_err add_hold(void *arg, struct bytes key, struct bytes value)
{
	struct removed *removed = arg;
	struct object_raw raw;
	struct object o;

	if (key.len != 17 || value.len != KEY_HOLD_LEN ||
	    (key_id(key) != removed->session && !get_le64((const uint8_t *)value.p + 8)))
		return VS_OK;
	if (!object_get(removed->keys, get_be64((const uint8_t *)key.p + 9), &raw, &o))
		removed->bytes += o.alloc_bytes;
	return ++removed->count > HOLDS_MAX ? VS_ERR_END : VS_OK;
}

uint64_t replica_returning_to(struct local_replica *r, uint64_t session)
{
	struct removed removed = {.keys = store_keyspace(r->store), .session = session};
	struct store_churn churn;
	struct key prefix, k;
	uint64_t freed;
	int64_t dead;

	if (!r->cluster || keyspace_walk_kind(removed.keys, KEY_UNLINKED, add_hold, &removed))
		return 0;
	/* In this order, a file that is freed meanwhile counts twice rather than not at all. */
	key_kind(&prefix, KEY_GARBAGE);
	k = prefix;
	if (removed.count > HOLDS_MAX || !object_first_key(removed.keys, &prefix, &k))
		return MUCH_BYTES;
	churn = store_churn(r->store);
	freed = r->freed_bytes[0];
	dead = session == r->base.session ? 0 : (int64_t)churn.dead_bytes - r->base.dead_floor;
	return removed.bytes + (churn.freed_bytes > freed ? churn.freed_bytes - freed : 0) +
	       (dead > 0 ? (uint64_t)dead : 0);
}

void replica_sample_freed(struct local_replica *r)
{
	const uint64_t now_ms = store_mono_ns(r->store) / 1000000;

	if (now_ms - r->freed_sampled_ms < SAMPLE_MS)
		return;
	r->freed_sampled_ms = now_ms;
	r->freed_bytes[0] = r->freed_bytes[1];
	r->freed_bytes[1] = store_churn(r->store).freed_bytes;
}
