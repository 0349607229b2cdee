#include "consensus/node/node_space.h"

#include "consensus/node/node_log.h"
#include "consensus/raft/quorum.h"
#include "engine/base/assert.h"
#include "engine/store/snapshot_catalog.h"
#include "engine/store/store_tier.h"

#include <stdlib.h>

#define UNLIMITED (UINT64_C(1) << 62)
#define FULL_BYTES (1u << 20) /* with less, no file is written any more */
#define CLEAN_MS 10000u       /* for the nodes to clean, and to report it */
#define POLL_MS 10u
#define SPARE_SEGMENTS 5u    /* the reserve of a store, and one to write to */
#define NO_BYTES (64u << 10) /* a disk that was filled to the end has less left */
#define SQUEEZED_MS 2000u    /* longer than a segment that is being created looks foreign */
#define OVERFULL_MS 5000u    /* for applying and cleaning to free space */
#define SURPLUS_MS 30000u    /* for other nodes to free what this one has freed */
#define REPORTED_MS (3 * NODE_REPORT_MS) /* for the leader to act on a report */

struct node_space {
	struct node_capacity own, published;
	uint64_t reserved;  /* by this node's proposals in flight */
	uint32_t full;      /* a node whose disk is full; 0: none */
	uint64_t share;     /* the store's files plus the free space, before a shortage */
	uint64_t used_min;  /* the least data that the store has had since then */
	uint64_t share_min; /* see node_disk_share; 0: as in the last run */
	uint64_t squeezed;  /* that sum when another program had filled the disk */
	uint64_t data_max;  /* the file data that would fit the present share */
	uint64_t recent_share, recent_free_bytes; /* when the disk was last not full */
	uint64_t surplus[2], surplus_ms; /* the least since that time, and in the period before */
	uint64_t shared_ms;              /* when to look at is_shared again */
	bool is_shared, is_withheld, caught_up;
	bool room_is_exhausted; /* compaction has waited for it in vain, and has had none since */
	/* Since when, or when last; 0: not. */
	uint64_t blocked_ms, squeezed_ms, failed_transfer_ms;
	uint32_t doubt_ms; /* after squeezed_ms, in which the store itself may be the cause */
};

struct node_space *node_space_new(void)
{
	struct node_space *space = calloc(1, sizeof *space);

	if (space)
		space->own = (struct node_capacity){UNLIMITED, UNLIMITED, UNLIMITED};
	return space;
}

static uint64_t bytes_until(const struct node *n, uint64_t end) REQUIRES(n->mutex)
{
	uint64_t position = node_log_position(n);

	return end > position ? end - position : 0;
}

static uint64_t ready_bytes(const struct node *n, struct node_capacity c) REQUIRES(n->mutex)
{
	return bytes_until(n, c.end);
}

/*
 * The least capacity of the nodes that count, without those that have one of these faults.
 * False: because of full disks they are no majority.
 */
static bool find_least(const struct node *n, uint32_t faults, struct node_capacity *least,
		       uint32_t *fullest) REQUIRES(n->mutex)
{
	const struct membership *m = raft_members(n->raft);
	const struct node_report *reports = node_reports_all(n);
	uint32_t able = membership_is_voter(m, n->cfg.id), blocked = 0;

	*least = n->space->own;
	*fullest = n->cfg.id;
	for (const struct node_report *r = reports; r < reports + MEMBERS_MAX; r++) {
		if (!node_reports_is_live_voter(n, r))
			continue;
		if (r->disk != NODE_DISK_COUNTS || (r->health.faults & faults)) {
			blocked = r->id;
			continue;
		}
		able++;
		if (r->capacity.end < least->end)
			least->end = r->capacity.end;
		if (r->capacity.room_end < least->room_end)
			least->room_end = r->capacity.room_end;
		if (r->capacity.bytes < least->bytes) {
			least->bytes = r->capacity.bytes;
			*fullest = r->id;
		}
	}
	if (!blocked || able >= quorum_size(membership_voters(m)))
		return true;
	*fullest = blocked;
	return false;
}

/* *fullest has the fewest bytes. */
static struct node_capacity least_capacity(const struct node *n, uint32_t *fullest)
	REQUIRES(n->mutex)
{
	struct node_capacity least;

	if (find_least(n, NODE_FAULT_SQUEEZED, &least, fullest) ||
	    find_least(n, 0, &least, fullest))
		return least;
	return (struct node_capacity){0, 0, 0};
}

/* Whether the fullest node is going to be left out, or to find that its space has not shrunk. */
static bool is_undecided(const struct node *n) REQUIRES(n->mutex)
{
	struct node_capacity rest;
	uint32_t fullest;

	return find_least(n, NODE_FAULT_SQUEEZED | NODE_FAULT_SHRUNK, &rest, &fullest) &&
	       rest.bytes > least_capacity(n, &fullest).bytes;
}

bool node_wait_for_space(struct node *n)
{
	bool waits;

	mutex_lock(&n->mutex);
	waits = !node_has_ended(n) && is_undecided(n);
	if (waits)
		(void)node_pause(n, &n->cond.reply, node_now(n) + POLL_MS);
	mutex_unlock(&n->mutex);
	return waits || store_tier_wait(n->store, true);
}

static uint32_t proposer_count(const struct membership *m)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < m->count; i++)
		count += !member_is_standby(&m->m[i]);
	return count;
}

/* Each other member may have as much in flight as this one. */
static bool fits(const struct node *n, uint64_t cost, uint64_t end) REQUIRES(n->mutex)
{
	return cost + n->space->reserved * proposer_count(raft_members(n->raft)) <=
	       bytes_until(n, end);
}

bool node_space_reserve(struct node *n, uint64_t cost, uint64_t until_ms)
{
	if (until_ms > n->now_ms + CLEAN_MS)
		until_ms = n->now_ms + CLEAN_MS;
	while (!node_has_ended(n)) {
		uint32_t fullest;
		struct node_capacity least = least_capacity(n, &fullest);

		if (fits(n, cost, least.end))
			break;
		if ((cost > least.bytes && !is_undecided(n)) || node_now(n) >= until_ms)
			return false;
		(void)node_pause(n, &n->cond.reply, n->now_ms + POLL_MS);
	}
	n->space->reserved += cost;
	return true;
}

bool node_space_reserve_room(struct node *n, uint64_t cost, uint64_t until_ms)
{
	uint32_t fullest;

	if (until_ms > n->now_ms + CLEAN_MS)
		until_ms = n->now_ms + CLEAN_MS;
	/* What compaction has freed is on its way back, but only the nodes know how much of it. */
	while (!node_has_ended(n) && !fits(n, cost, least_capacity(n, &fullest).room_end)) {
		n->space->room_is_exhausted |= node_now(n) >= until_ms;
		if (n->space->room_is_exhausted)
			return false;
		(void)node_pause(n, &n->cond.reply, n->now_ms + POLL_MS);
	}
	n->space->room_is_exhausted = false;
	n->space->reserved += cost;
	return true;
}

void node_space_release(struct node *n, uint64_t cost)
{
	vs_assert(n->space->reserved >= cost);
	n->space->reserved -= cost;
}

uint64_t node_space_reserved(const struct node *n)
{
	return n->space->reserved;
}

uint64_t node_space_ready(const struct node *n)
{
	uint32_t fullest;

	return ready_bytes(n, least_capacity(n, &fullest));
}

bool node_space_is_full(const struct node *n)
{
	return n->space->full == n->cfg.id;
}

void node_space_set_blocked(struct node *n, bool blocked)
{
	if (blocked == node_space_is_blocked(n))
		return;
	n->space->blocked_ms = blocked ? node_now(n) : 0;
	if (blocked)
		n->space->caught_up = false;
	node_reports_send_soon(n);
}

bool node_space_is_blocked(const struct node *n)
{
	return n->space->blocked_ms != 0;
}

void node_space_note_failed_transfer(struct node *n)
{
	n->space->failed_transfer_ms = node_now(n);
	n->space->caught_up = false;
}

static bool has_lasted(const struct node *n, uint64_t since_ms, uint64_t ms) REQUIRES(n->mutex)
{
	return since_ms && n->now_ms - since_ms >= ms;
}

bool node_space_is_squeezed(const struct node *n)
{
	return has_lasted(n, n->space->squeezed_ms, n->space->doubt_ms);
}

bool node_space_has_shrunk(const struct node *n)
{
	return n->space->squeezed_ms != 0;
}

bool node_space_is_shared(const struct node *n)
{
	return n->space->is_shared;
}

bool node_space_is_withheld(const struct node *n)
{
	return n->space->is_withheld;
}

bool node_awaits_withheld_space(struct node *n)
{
	const struct node_report *reports;
	bool any;

	mutex_lock(&n->mutex);
	any = n->space->is_withheld;
	reports = node_reports_all(n);
	for (const struct node_report *r = reports; r < reports + MEMBERS_MAX; r++)
		any |= node_reports_is_live_voter(n, r) && r->disk == NODE_DISK_COUNTS &&
		       (r->health.faults & NODE_FAULT_WITHHELD);
	mutex_unlock(&n->mutex);
	return any;
}

bool node_others_share_data(struct node *n)
{
	const struct node_report *reports;
	bool any = false;

	mutex_lock(&n->mutex);
	reports = node_reports_all(n);
	for (const struct node_report *r = reports; r < reports + MEMBERS_MAX; r++)
		any |= node_reports_is_live_voter(n, r) && (r->health.faults & NODE_FAULT_SHARED);
	mutex_unlock(&n->mutex);
	return any;
}

bool node_space_awaits_transfer(const struct node *n)
{
	return n->space->failed_transfer_ms != 0;
}

/* A transfer costs this node its store, so only deletes justify one beside another program. */
static bool would_gain_by_transfer(const struct node *n) REQUIRES(n->mutex)
{
	const struct node_report *own = node_reports_find(n, n->cfg.id);
	const struct node_report *leader = n->st.leader ? node_reports_find(n, n->st.leader) : NULL;

	return !n->space->squeezed_ms || (own && leader && leader->live_bytes < own->live_bytes &&
					  leader->live_bytes < n->space->data_max);
}

enum node_disk node_space_disk(const struct node *n)
{
	const struct node_space *s = n->space;

	if ((has_lasted(n, s->blocked_ms, OVERFULL_MS) && would_gain_by_transfer(n)) ||
	    (s->failed_transfer_ms && !has_lasted(n, s->failed_transfer_ms, REPORTED_MS)))
		return NODE_DISK_OVERFULL;
	if (s->blocked_ms ||
	    (s->own.bytes < FULL_BYTES && (!s->caught_up || node_space_is_squeezed(n))))
		return NODE_DISK_LEFT_OUT;
	return NODE_DISK_COUNTS;
}

bool node_space_wait_is_futile(const struct node *n)
{
	return has_lasted(n, n->space->blocked_ms, OVERFULL_MS + REPORTED_MS) &&
	       would_gain_by_transfer(n);
}

struct node_space_report node_space_publish(struct node *n)
{
	struct node_space *space = n->space;

	space->published = space->own;
	return (struct node_space_report){space->own.bytes, ready_bytes(n, space->own),
					  bytes_until(n, space->own.room_end), n->st.last};
}

struct node_capacity node_space_capacity(const struct node *n, struct node_space_report report)
{
	const uint64_t ready = report.ready_bytes < UNLIMITED ? report.ready_bytes : UNLIMITED;
	const uint64_t room = report.room_bytes < UNLIMITED ? report.room_bytes : UNLIMITED;
	const uint64_t position = node_log_position_at(n, report.last_index);

	return (struct node_capacity){report.bytes, position + ready, position + room};
}

uint64_t node_free_space(struct node *n)
{
	uint64_t bytes;
	uint32_t fullest;

	mutex_lock(&n->mutex);
	bytes = least_capacity(n, &fullest).bytes;
	mutex_unlock(&n->mutex);
	return bytes;
}

bool node_disk_has_shrunk(struct node *n)
{
	bool has_shrunk;

	mutex_lock(&n->mutex);
	has_shrunk = node_space_has_shrunk(n);
	mutex_unlock(&n->mutex);
	return has_shrunk;
}

static int ascending(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

static uint64_t majority_bytes(const struct node *n) REQUIRES(n->mutex)
{
	uint64_t bytes[MEMBERS_MAX + 1];
	const struct node_report *reports;
	uint32_t count = 0, majority;

	majority = membership_voters(raft_members(n->raft)) / 2 + 1; /* one that joins knows none */
	if (membership_is_voter(raft_members(n->raft), n->cfg.id))
		bytes[count++] = n->space->own.bytes;
	reports = node_reports_all(n);
	for (const struct node_report *r = reports; r < reports + MEMBERS_MAX; r++)
		if (node_reports_is_live_voter(n, r))
			bytes[count++] = r->capacity.bytes;
	qsort(bytes, count, sizeof *bytes, ascending);
	return count < majority ? UNLIMITED : bytes[majority - 1];
}

uint64_t node_majority_space(struct node *n)
{
	uint64_t bytes;

	mutex_lock(&n->mutex);
	bytes = majority_bytes(n);
	mutex_unlock(&n->mutex);
	return bytes;
}

static void watch_surplus(struct node *n) REQUIRES(n->mutex)
{
	struct node_space *s = n->space;
	const uint64_t majority = majority_bytes(n);
	const uint64_t surplus = s->own.bytes > majority ? s->own.bytes - majority : 0;

	if (majority == UNLIMITED)
		return;
	if (!s->surplus_ms || has_lasted(n, s->surplus_ms, SURPLUS_MS)) {
		s->surplus[1] = s->surplus_ms ? s->surplus[0] : surplus;
		s->surplus[0] = surplus;
		s->surplus_ms = node_now(n);
	} else if (surplus < s->surplus[0]) {
		s->surplus[0] = surplus;
	}
}

uint64_t node_surplus_space(struct node *n)
{
	const uint64_t *surplus;
	uint64_t bytes;

	mutex_lock(&n->mutex);
	surplus = n->space->surplus;
	bytes = surplus[0] < surplus[1] ? surplus[0] : surplus[1];
	mutex_unlock(&n->mutex);
	return bytes;
}

static bool differ(uint64_t a, uint64_t b)
{
	return a > b + b / 8 || b > a + a / 8;
}

static bool is_starved(const struct node *n, uint32_t id) REQUIRES(n->mutex)
{
	const struct node_report *r = node_reports_find(n, id);

	return r && r->disk != NODE_DISK_COUNTS && r->health.faults & NODE_FAULT_STARVED;
}

/* Returns whether a disk is full. */
static bool set_own(struct node *n, struct node_space_report report) REQUIRES(n->mutex)
{
	struct node_space *space = n->space;
	uint32_t full;

	space->own = node_space_capacity(n, report);
	if (differ(space->own.bytes, space->published.bytes) ||
	    differ(ready_bytes(n, space->own), ready_bytes(n, space->published)) ||
	    differ(bytes_until(n, space->own.room_end), bytes_until(n, space->published.room_end)))
		node_reports_send_soon(n);
	if (least_capacity(n, &full).bytes >= FULL_BYTES || (!space->full && is_undecided(n)))
		full = 0;
	if (full && !space->full && is_starved(n, full))
		node_notify(n, NODE_NEWS_DISK,
			    "node %u lacks memory or file descriptors, and cannot write", full);
	else if (full && !space->full)
		node_notify(n, NODE_NEWS_DISK, "the disk of node %u is full: only deleting works",
			    full);
	if (!full && space->full)
		node_notify(n, NODE_NEWS_DISK, "the nodes can store new data again");
	space->full = full;
	return full != 0;
}

uint64_t node_disk_share(struct node *n)
{
	uint64_t bytes;

	mutex_lock(&n->mutex);
	bytes = n->space->share_min ? n->space->share_min : n->cfg.disk_share;
	mutex_unlock(&n->mutex);
	return bytes;
}

/* The bound includes at least half of the free space, so a program that takes it all crosses it. */
static void set_share(struct node_space *s, uint64_t share, uint64_t free_bytes)
{
	s->share = share;
	if (s->share_min > share || s->share_min < share - free_bytes / 2)
		s->share_min = share - free_bytes / 4;
}

/*
 * A smaller share is accepted only once the data has grown by a segment.  So a shortage is put down
 * to whoever has used up the space, however slowly.
 */
static void follow_share(struct node_space *s, const struct store_space *disk)
{
	if (s->used_min > disk->used_bytes)
		s->used_min = disk->used_bytes;
	if (!s->recent_share ||
	    (s->recent_share < s->share && disk->used_bytes < s->used_min + disk->segment_bytes))
		return;
	set_share(s, s->recent_share, s->recent_free_bytes);
	s->used_min = disk->used_bytes;
}

/* What the share was before this run.  Without a record, a disk with no byte left was filled. */
static uint64_t earlier_share(const struct node *n, const struct store_space *disk, uint64_t share)
{
	if (n->cfg.disk_share)
		return share > n->cfg.disk_share ? share : n->cfg.disk_share;
	return disk->disk_free_bytes < NO_BYTES ? disk->disk_bytes : share;
}

/* The store's own writes leave its share of the disk unchanged; those of other programs do not. */
static void watch_share(struct node *n, const struct store_space *disk) REQUIRES(n->mutex)
{
	const uint64_t share = disk->file_bytes + disk->disk_free_bytes;
	const bool full = disk->sure_bytes < FULL_BYTES;
	const bool has_room = disk->disk_free_bytes >= disk->segment_bytes;
	const bool is_low = disk->sure_bytes < node_low_bytes(disk->segment_bytes) || !has_room;
	struct node_space *s = n->space;
	const uint64_t spare = SPARE_SEGMENTS * (uint64_t)disk->segment_bytes;
	bool has_shrunk;

	s->data_max = share > spare ? share - spare : 0;
	if (share >= s->squeezed + disk->segment_bytes / 2)
		s->squeezed_ms = 0;
	if (!s->squeezed_ms) /* the first measurement is compared with none of this run */
		s->doubt_ms = s->share ? SQUEEZED_MS : 0;
	if (!full && has_room) {
		s->recent_share = share;
		s->recent_free_bytes = disk->disk_free_bytes;
	}
	if (!s->share) {
		s->share = earlier_share(n, disk, share);
		s->used_min = disk->used_bytes;
	}
	if (!s->squeezed_ms)
		follow_share(s, disk);
	has_shrunk = share + disk->segment_bytes / 2 <= s->share;
	/* Space that the store gives back afterwards does not make it a small disk. */
	if (has_shrunk && is_low) {
		s->squeezed = share;
		if (!s->squeezed_ms)
			s->squeezed_ms = node_now(n);
	}
}

void node_space_begin(struct node *n)
{
	struct store_space disk;

	if (store_space(n->store, &disk))
		return;
	mutex_lock(&n->mutex);
	watch_share(n, &disk);
	mutex_unlock(&n->mutex);
}

void node_update_free_space(struct node *n)
{
	struct store_space disk;
	uint64_t written;
	bool full, looks, is_shared;

	/* Read first, so that an entry written meanwhile counts twice rather than not at all. */
	mutex_lock(&n->mutex);
	written = node_log_written(n);
	looks = n->now_ms >= n->space->shared_ms;
	mutex_unlock(&n->mutex);
	if (store_space(n->store, &disk))
		return;
	is_shared = looks && store_has_shared_data(n->store);
	mutex_lock(&n->mutex);
	if (looks) {
		n->space->is_shared = is_shared;
		n->space->shared_ms = n->now_ms + NODE_REPORT_MS;
	}
	watch_share(n, &disk);
	if (n->st.leader && written >= node_reports_highest_commit(n)) {
		n->space->caught_up = true;
		n->space->failed_transfer_ms = 0;
	}
	if (n->space->is_withheld != disk.is_withheld)
		node_reports_send_soon(n);
	n->space->is_withheld = disk.is_withheld;
	full = set_own(n, (struct node_space_report){disk.sure_bytes, disk.ready_bytes,
						     disk.room_bytes, written});
	watch_surplus(n);
	mutex_unlock(&n->mutex);
	store_set_group_full(n->store, full);
}
