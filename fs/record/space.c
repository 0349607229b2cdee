#include "fs/record/space.h"

#include "engine/base/timeouts.h"
#include "engine/object/object_removed.h"
#include "engine/object/object_reserve.h"
#include "fs/draft/compact.h"
#include "fs/record/quota.h"
#include "fs/record/record_int.h"
#include "fs/record/saved.h"

#define MARGIN_BYTES (256u << 10) /* kept for the commits themselves */
#define BUDGET_MAX (16u << 20)    /* written between two looks at the free space */
#define BUDGET_MS 100u            /* and the time, because others may fill the disk */
#define EVICT_AHEAD_MAX (256u << 20)
#define USED_SHARE 8
#define HEADROOM_SHARE 12 /* with less of the space free, writers take part in compaction */
#define HEADROOM_MAX (160u << 20)
#define HEADROOM_BUDGET (64u << 10)
#define RETRIES 2u /* of a refused call; other writers may take what it has waited for */
#define POLL_MS 20u
#define RETURN_MS 5000u     /* after the grace period, to sweep, collect and report */
#define WITHHELD_MS 600000u /* for a backup or transfer to end */

/* Bytes that can be written beside what is dirty or reserved; negative when that does not fit. */
struct left {
	struct replica_space space;
	int64_t likely, certain;
	int64_t cheap; /* what is certain with little cleaning */
};

static enum vs_err VS_MUST_USE count_left(struct fs *fs, struct left *left)
{
	const struct replica_space *space = &left->space;
	uint64_t kept = 0;
	enum vs_err err = object_reserve_sum(fs->keys, &kept);
	const int64_t taken = (int64_t)(fs->dirty_bytes + MARGIN_BYTES + kept + kept / 16);

	/* A reservation is a promise: count only space that is certain, and how segments fill. */
	left->likely =
		(int64_t)(kept && space->sure_bytes < space->avail_bytes ? space->sure_bytes
									 : space->avail_bytes) -
		taken;
	/* Dirty bytes count twice, because large records can leave half of each segment unused. */
	left->certain = (int64_t)space->sure_bytes - taken - (int64_t)fs->dirty_bytes;
	if (left->certain > left->likely)
		left->certain = left->likely;
	left->cheap = left->certain - (int64_t)space->costly_bytes;
	return err;
}

static enum vs_err VS_MUST_USE measure(struct fs *fs, struct left *left)
{
	const enum vs_err err = replica_space(fs->replica, &left->space);

	return err ? err : count_left(fs, left);
}

bool space_is_full(struct fs *fs)
{
	struct left left;

	return !measure(fs, &left) && left.likely < fs->chunk_bytes;
}

bool space_is_certain(struct fs *fs, uint64_t len)
{
	struct left left;

	return !measure(fs, &left) && left.certain >= (int64_t)len;
}

/*
 * Recovered files go somewhat early: the store allocates whole segments, and other nodes report
 * freed space with a delay.
 */
static bool is_short(const struct left *left, uint64_t len)
{
	const uint64_t ahead = left->space.total_bytes / 6;

	return left->likely < (int64_t)(len + (ahead < EVICT_AHEAD_MAX ? ahead : EVICT_AHEAD_MAX));
}

/*
 * A shortage that has another cure must cost no data.  Writes delete ahead of need, so it is
 * another program that has filled a disk completely, or only one node's.  With a tier, the disk is
 * full only of data that waits for the bucket.
 */
bool space_evicts(struct fs *fs, uint64_t len)
{
	struct left left = {0};

	return fs->config.recovered_s && !replica_has_tier(fs->replica) &&
	       !replica_majority_space(fs->replica, &left.space) && left.space.avail_bytes &&
	       len < left.space.total_bytes && !count_left(fs, &left) && is_short(&left, len);
}

void space_collect(struct fs *fs)
{
	uint64_t contents = 0;
	bool more = true;

	while (more && !object_gc_step(fs->keys, &more, &contents))
		;
}

/* Deleted data goes before any recovered file. */
static bool must_evict(struct fs *fs, uint64_t len)
{
	if (!space_evicts(fs, len))
		return false;
	space_collect(fs);
	return space_evicts(fs, len);
}

/* The total is small too if this node has evicted all, and another one is full. */
static bool may_come_to_fit(struct fs *fs, uint64_t len)
{
	struct replica_space space;

	return len <= BUDGET_MAX ||
	       (!replica_majority_space(fs->replica, &space) && len < space.total_bytes);
}

/*
 * count_left, after waiting for a shortage to end.  There is no wait either if it has just ended,
 * so a measurement comes last.
 */
static enum vs_err VS_MUST_USE await_room(struct fs *fs, uint64_t len, struct left *left)
{
	for (bool may_wait = len != 0;;) {
		const enum vs_err err = measure(fs, left);

		if (err || !may_wait || !is_short(left, len))
			return err;
		/* The tier may never free more, and all writers share one timeout. */
		if (len > BUDGET_MAX && left->likely >= (int64_t)len)
			return VS_OK;
		may_wait = may_come_to_fit(fs, len) && replica_wait_for_space(fs->replica);
	}
}

/*
 * What compaction goes by: the cheap space, but 0 exactly if len bytes do not fit.  The cleaner
 * would copy dead bytes along, so it is better that compaction empties the segments in time.
 */
static uint64_t usable_for(const struct fs *fs, const struct left *left, uint64_t len)
{
	/* Only that can cleaning really give.  A cluster's likely space has no other. */
	if ((fs->is_shared ? left->likely : left->certain) < (int64_t)len)
		return 0;
	return left->cheap > 0 ? (uint64_t)left->cheap : 1;
}

/* Free space falls by whole segments, so the headroom has to be larger than one. */
static bool is_in_headroom(const struct fs *fs, const struct left *left, uint64_t len)
{
	const uint64_t share = left->space.total_bytes / HEADROOM_SHARE;

	return left->certain < (int64_t)len ||
	       !usable_for(fs, left, len + (share < HEADROOM_MAX ? share : HEADROOM_MAX));
}

/* A write that may lack space. */
struct need {
	uint64_t len;
	bool was_refused;       /* by the store, so the likely space is not to be trusted */
	int64_t refused_likely; /* what it was then, but not below 0 */
	bool has_gained;        /* something was rewritten, given up or waited for */
	struct left *left;
};

static bool is_met(const struct need *n)
{
	if (!n->was_refused)
		return n->left->likely >= (int64_t)n->len;
	return n->left->certain >= (int64_t)n->len ||
	       n->left->likely >= n->refused_likely + (int64_t)(n->len + 4 * MARGIN_BYTES);
}

/*
 * Inside the headroom, writers take one step for each HEADROOM_BUDGET, which slows them down to the
 * pace of compaction.  A write that does not fit takes as many as it needs (V36).
 */
static enum vs_err VS_MUST_USE compact(struct fs *fs, struct need *n)
{
	uint64_t first_pass = 0;
	enum vs_err err = VS_OK;

	if (replica_has_tier(fs->replica) || n->len >= n->left->space.total_bytes ||
	    (!n->was_refused && !is_in_headroom(fs, n->left, n->len)))
		return VS_OK;
	while (!err && compact_for_writer(fs, is_met(n) ? usable_for(fs, n->left, n->len) : 0,
					  &first_pass)) {
		n->has_gained = true;
		err = measure(fs, n->left);
		if (is_met(n) && usable_for(fs, n->left, n->len))
			break;
	}
	return err;
}

/* replica_returning_bytes, without the removed files that are open here. */
static uint64_t returning_bytes(struct fs *fs)
{
	const uint64_t bytes = replica_returning_bytes(fs->replica);
	uint64_t open_bytes = 0;
	struct object o;

	if (!bytes || bytes == REPLICA_WITHHELD)
		return bytes;
	for (struct inode *i = NULL; (i = inode_next(&fs->table, i));)
		if (i->opens && !record_get(fs, i->id, NULL, &o) && !o.nlink)
			open_bytes += object_claimed_bytes(fs->keys, i->id, &o);
	return bytes > open_bytes ? bytes - open_bytes : 0;
}

/*
 * Wait until no backup or transfer withholds space.  False: one still does.  One that has outlasted
 * a wait is not waited for again.
 */
static bool await_release(struct fs *fs, struct need *n)
{
	for (uint32_t ms = 0; returning_bytes(fs) == REPLICA_WITHHELD; ms += POLL_MS) {
		if (ms >= WITHHELD_MS)
			fs->records->is_withheld_long = true;
		if (fs->records->is_withheld_long || !replica_has_leader(fs->replica) ||
		    measure(fs, n->left) || is_met(n))
			return false;
		n->has_gained = true;
		fs_sleep(POLL_MS);
	}
	return true;
}

bool space_may_return(struct fs *fs, int64_t began_ns, uint32_t waited_ms)
{
	const int64_t limit_ms = fs->grace_ms + RETURN_MS;

	return waited_ms < limit_ms * TIMEOUT_GRACE_SLOWDOWN &&
	       (replica_grace_ns(fs->replica) - began_ns) / 1000000 < limit_ms;
}

/* Wait while the need is not met, and what is about to come back would change that. */
static enum vs_err VS_MUST_USE await_return(struct fs *fs, struct need *n)
{
	_Atomic uint64_t *stuck = &fs->records->stuck_bytes;
	const int64_t began_ns = replica_grace_ns(fs->replica);
	uint64_t least = UINT64_MAX;

	for (uint32_t ms = 0; space_may_return(fs, began_ns, ms); ms += POLL_MS) {
		const uint64_t bytes = returning_bytes(fs);
		/* After the estimate, so that what returns between the two is not missed. */
		enum vs_err err = measure(fs, n->left);
		int64_t missing;

		if (!err && bytes == REPLICA_WITHHELD) {
			if (!await_release(fs, n))
				return VS_OK;
			continue;
		}
		fs->records->is_withheld_long = false;
		/* What has come back may be dead bytes, or the room to compact them. */
		if (!err && !is_met(n))
			err = compact(fs, n);
		missing = (int64_t)n->len - (n->was_refused && n->left->likely > 0
						     ? -(int64_t)MARGIN_BYTES
						     : n->left->likely);
		least = bytes < least ? bytes : least;
		if (bytes < *stuck)
			*stuck = bytes;
		if (err || is_met(n) || !replica_has_leader(fs->replica) ||
		    (int64_t)(bytes - *stuck) < missing)
			return err;
		if (!ms)
			replica_kick(fs->replica);
		n->has_gained = true;
		fs_sleep(POLL_MS);
	}
	*stuck = least;
	return VS_OK;
}

/* Steps 3 and 4 of space.h. */
static enum vs_err VS_MUST_USE reclaim(struct fs *fs, struct need *n)
{
	if (replica_is_read_only(fs->replica))
		return VS_OK;
	for (;;) {
		enum vs_err err;

		space_collect(fs);
		err = measure(fs, n->left);
		if (err || is_met(n) || n->len >= n->left->space.total_bytes)
			return err;
		if (!recovered_drop_previous(fs, 0))
			return fs->config.stepped ? VS_OK : await_return(fs, n);
		n->has_gained = true;
	}
}

bool space_retry(struct fs *fs, uint64_t id, enum vs_err err, uint64_t len, uint32_t *attempts)
{
	struct left left;
	struct need need = {.len = len, .was_refused = true, .left = &left};

	if (err == VS_ERR_DQUOT)
		return ++*attempts <= RETRIES && quota_reclaim(fs, id, len);
	if (err != VS_ERR_NOSPC || ++*attempts > RETRIES || replica_has_tier(fs->replica))
		return false;
	/* A store of its own refuses what was admitted if a shortage has begun since. */
	while (!fs->is_shared && replica_wait_for_space(fs->replica))
		need.has_gained = true;
	if (!fs->is_shared || measure(fs, &left))
		return need.has_gained;
	need.refused_likely = left.likely > 0 ? left.likely : 0;
	return !compact(fs, &need) && !reclaim(fs, &need) && need.has_gained;
}

/* count_left, after doing all that can make room for len bytes. */
static enum vs_err VS_MUST_USE make_room(struct fs *fs, uint64_t len, struct left *left)
{
	for (;;) {
		struct need need = {.len = len, .left = left};
		enum vs_err err = await_room(fs, len, left);

		if (!err && len)
			err = compact(fs, &need);
		if (!err && len && !is_met(&need))
			err = reclaim(fs, &need);
		if (err || !is_short(left, len)) {
			fs->records->short_bytes = INT64_MIN;
			return err;
		}
		if (fs->records->short_bytes < 0)
			fs->records->short_bytes = (int64_t)len;
		/* Until writes use up the rest, it may be another program's passing shortage. */
		if (fs->records->short_bytes < left->likely / USED_SHARE || !must_evict(fs, len) ||
		    !recovered_evict(fs, 0))
			return VS_OK;
	}
}

enum vs_err space_admit(struct fs *fs, uint64_t len, enum space_fit *out)
{
	struct records *r = fs->records;
	struct left left;
	/* However few bytes a write has, it may take a block. */
	const int64_t cost = len && len < OBJECT_BLOCK ? OBJECT_BLOCK : (int64_t)len;
	int64_t budget;
	enum vs_err err;

	*out = SPACE_CERTAIN;
	atomic_fetch_add_explicit(&r->short_bytes, (int64_t)len, memory_order_relaxed);
	if (atomic_fetch_sub_explicit(&r->space_budget, cost, memory_order_relaxed) >= cost &&
	    fs_now_ms(fs) < r->space_budget_end_ms)
		return VS_OK;
	err = make_room(fs, len, &left);
	if (err)
		return err;
	r->space_is_ample = left.likely > (int64_t)(2 * fs->config.dirty_bytes + BUDGET_MAX);
	if (left.likely < 0 || (uint64_t)left.likely < len) {
		*out = SPACE_NONE;
		replica_kick(fs->replica);
	} else if (left.certain < (int64_t)len) {
		*out = SPACE_DOUBTFUL;
	}
	budget = *out == SPACE_CERTAIN ? (left.certain - (int64_t)len) / 2 : 0;
	if (budget > HEADROOM_BUDGET && is_in_headroom(fs, &left, len))
		budget = HEADROOM_BUDGET;
	r->space_budget = budget < BUDGET_MAX ? budget : BUDGET_MAX;
	r->space_budget_end_ms = fs_now_ms(fs) + BUDGET_MS;
	return VS_OK;
}

enum vs_err space_check(struct fs *fs, uint64_t len)
{
	enum space_fit fit;
	enum vs_err err = space_admit(fs, len, &fit);

	return !err && fit == SPACE_NONE ? VS_ERR_NOSPC : err;
}

enum vs_err space_check_whole(struct fs *fs, uint64_t len)
{
	struct left left;

	if (must_evict(fs, len) && !measure(fs, &left) &&
	    !recovered_can_free(fs, 0, (int64_t)len - left.likely)) {
		replica_kick(fs->replica);
		return VS_ERR_NOSPC;
	}
	return space_check(fs, len);
}

enum vs_err space_for_compaction(struct fs *fs, uint64_t *free_bytes)
{
	struct left left;
	const enum vs_err err = measure(fs, &left);

	if (err)
		return err;
	if (!replica_has_tier(fs->replica)) {
		*free_bytes = usable_for(fs, &left, fs->chunk_bytes);
		return VS_OK;
	}
	*free_bytes = UINT64_MAX;
	return is_short(&left, fs->chunk_bytes) ? VS_ERR_NOSPC : VS_OK;
}

bool space_is_ample(const struct fs *fs)
{
	return fs->records->space_is_ample;
}

void space_forget(struct fs *fs)
{
	atomic_store_explicit(&fs->records->space_budget, 0, memory_order_relaxed);
	atomic_fetch_add_explicit(&fs->records->quota_epoch, 1, memory_order_relaxed);
}
