#include "fs/record/space.h"

#include "engine/object/object_reserve.h"
#include "fs/record/aside.h"
#include "fs/record/record_int.h"

#define MARGIN_BYTES (256u << 10) /* kept for the commits themselves */
#define BUDGET_MAX (16u << 20)    /* written between two looks at the free space */
#define EVICT_AHEAD_MAX (256u << 20)

/* Bytes that can be written beside what is dirty or reserved; negative when that does not fit. */
static enum vs_err VS_MUST_USE space_left(struct fs *fs, const struct replica_space *space,
					  int64_t *left)
{
	uint64_t kept = 0, taken = atomic_load(&fs->dirty_bytes) + MARGIN_BYTES;
	enum vs_err err = object_reserve_sum(fs->keys, &kept);

	/* A reservation is a promise: count only space that is certain, and how segments fill. */
	*left = (int64_t)(kept || fs->records->space_overdrawn ? space->sure_bytes
							       : space->avail_bytes) -
		(int64_t)(taken + kept + kept / 16);
	return err;
}

bool space_is_full(struct fs *fs)
{
	struct replica_space space;
	int64_t left;

	return !replica_space(fs->replica, &space) && !space_left(fs, &space, &left) &&
	       left < fs->chunk_bytes;
}

/*
 * Recovered files go somewhat early: the store allocates whole segments, and other nodes report
 * freed space with a delay.
 */
static bool is_short(const struct replica_space *space, int64_t left, uint64_t len)
{
	const uint64_t ahead = space->total_bytes / 6;

	return left < (int64_t)(len + (ahead < EVICT_AHEAD_MAX ? ahead : EVICT_AHEAD_MAX));
}

/*
 * A shortage that has another cure must cost no data.  Writes delete ahead of need, so it is
 * another program that has filled a disk completely, or only one node's.  With a tier, the disk is
 * full only of data that waits for the bucket.
 */
bool space_evicts(struct fs *fs, uint64_t len)
{
	struct replica_space space;
	int64_t left;

	return fs->config.recovered_s && !replica_has_tier(fs->replica) &&
	       !replica_majority_space(fs->replica, &space) && space.avail_bytes &&
	       len < space.total_bytes && !space_left(fs, &space, &left) &&
	       is_short(&space, left, len);
}

/* space_left, after deleting recovered files to make room for len bytes. */
static enum vs_err VS_MUST_USE make_room(struct fs *fs, uint64_t len, int64_t *left)
{
	for (;;) {
		struct replica_space space;
		enum vs_err err = replica_space(fs->replica, &space);

		if (!err)
			err = space_left(fs, &space, left);
		if (err || !is_short(&space, *left, len))
			return err;
		/* The total is small too if this node has evicted all, and another one is full. */
		if (len && (len <= BUDGET_MAX || len < space.total_bytes) &&
		    replica_wait_for_space(fs->replica))
			continue;
		if (!space_evicts(fs, len) || !recovered_evict(fs))
			return VS_OK;
	}
}

enum vs_err space_check(struct fs *fs, uint64_t len)
{
	int64_t left = 0;
	enum vs_err err;

	if (atomic_fetch_sub_explicit(&fs->records->space_budget, (int64_t)len,
				      memory_order_relaxed) >= (int64_t)len)
		return VS_OK;
	err = make_room(fs, len, &left);
	if (err)
		return err;
	fs->records->space_is_ample = left > (int64_t)(2 * fs->config.dirty_bytes + BUDGET_MAX);
	if (left < 0 || (uint64_t)left < len) {
		space_forget(fs);
		replica_kick(fs->replica);
		return VS_ERR_NOSPC;
	}
	fs->records->space_overdrawn = 0;
	left = (left - (int64_t)len) / 2;
	atomic_store_explicit(&fs->records->space_budget, left < BUDGET_MAX ? left : BUDGET_MAX,
			      memory_order_relaxed);
	return VS_OK;
}

enum vs_err space_check_spare(struct fs *fs, uint64_t len)
{
	struct replica_space space;
	int64_t left = 0;
	enum vs_err err = replica_space(fs->replica, &space);

	if (!err)
		err = space_left(fs, &space, &left);
	return !err && is_short(&space, left, len) ? VS_ERR_NOSPC : err;
}

bool space_is_ample(const struct fs *fs)
{
	return fs->records->space_is_ample;
}

bool space_overdraw(struct fs *fs, uint64_t len)
{
	space_forget(fs);
	return len <= MARGIN_BYTES &&
	       atomic_fetch_add(&fs->records->space_overdrawn, len) + len <= MARGIN_BYTES;
}

void space_forget(struct fs *fs)
{
	atomic_store_explicit(&fs->records->space_budget, 0, memory_order_relaxed);
}
