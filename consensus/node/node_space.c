/*
 * How much more fits the disks of the group.
 *
 * Each node says now and then how much room it has, and how far its log reached then.
 * Every entry behind that takes some of it, and all nodes see all entries: so each can
 * tell what the others have left between two of their reports.
 *
 * Garbage is room, too, but only once it is cleaned: a proposal that needs it waits.
 *
 * The least counts.  A node that is silent or cannot write at all does not, as long as a
 * majority can do without it (P6).
 */
#include "consensus/node/node_int.h"
#include "consensus/raft/quorum.h"
#include "engine/store/snapshot_catalog.h"

#define FULL_BYTES (1u << 20) /* with less no file is written any more */
#define BACKLOG_MAX 4096u     /* entries; who lags more does not keep up anyhow */
#define CLEAN_MS 10000u       /* for the nodes to clean, and to say so */
#define LOOK_MS 10u

uint64_t node_room_cost(uint64_t len)
{
	/* a batch begins a block; of the largest records only three fit a segment of four chunks */
	return LOG_RECORD_HEADER + CHECKSUM_BLOCK + len + len / 3;
}

uint64_t node_room_until(const struct node *n, uint64_t end)
{
	return end > n->logged ? end - n->logged : 0;
}

uint64_t node_room_end(struct node *n, uint64_t room, uint64_t written)
{
	uint64_t end = n->logged + (room < NODE_ROOM_ANY ? room : NODE_ROOM_ANY);

	/* the window has entries of this life only, which are in the count */
	for (uint64_t i = n->st.last; i > written && n->st.last - i < BACKLOG_MAX; i--) {
		const struct window_slot *s = window_get(&n->window, i);

		if (!s)
			break;
		end -= node_room_cost(s->p->len);
	}
	return end;
}

struct node_room node_room_least(struct node *n, uint32_t *who)
{
	const struct membership *m = raft_members(n->raft);
	uint32_t able = membership_is_voter(m, n->cfg.id), blocked = 0;
	struct node_room least = n->room;

	*who = n->cfg.id;
	for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
		const struct node_info *info = &n->info[i];

		if (!info->heard_ms || n->now_ms - info->heard_ms > NODE_SILENT_MS ||
		    info->id == n->cfg.id || !membership_is_voter(m, info->id))
			continue;
		able += !info->blocked;
		if (info->blocked) {
			blocked = info->id;
			continue;
		}
		if (info->room.end < least.end)
			least.end = info->room.end;
		if (info->room.bytes < least.bytes) {
			least.bytes = info->room.bytes;
			*who = info->id;
		}
	}
	if (!blocked || able >= quorum_size(membership_voters(m)))
		return least;
	*who = blocked;
	return (struct node_room){0, 0};
}

bool node_room_admit(struct node *n, uint64_t cost, uint64_t until_ms)
{
	if (until_ms > n->now_ms + CLEAN_MS)
		until_ms = n->now_ms + CLEAN_MS;
	while (!node_has_ended(n)) {
		uint32_t who;
		struct node_room room = node_room_least(n, &who);

		/* the others may have as much under way */
		if (cost + n->admitted * raft_members(n->raft)->count <=
		    node_room_until(n, room.end))
			break;
		if (cost > room.bytes || node_now(n) >= until_ms)
			return false;
		(void)node_pause(n, &n->ask_cond, n->now_ms + LOOK_MS);
	}
	n->admitted += cost;
	return true;
}

uint64_t node_free_space(struct node *n)
{
	uint64_t room;
	uint32_t who;

	mutex_lock(&n->mutex);
	room = node_room_least(n, &who).bytes;
	mutex_unlock(&n->mutex);
	return room;
}

static bool differ(uint64_t a, uint64_t b)
{
	return a > b + b / 8 || b > a + a / 8;
}

void node_update_free_space(struct node *n)
{
	struct store_space space;
	uint64_t written;
	uint32_t full;

	/* first: what is written during the look counts twice rather than not at all */
	mutex_lock(&n->mutex);
	written = n->written;
	mutex_unlock(&n->mutex);
	if (store_space(n->store, &space))
		return;
	mutex_lock(&n->mutex);
	n->room =
		(struct node_room){space.sure_bytes, node_room_end(n, space.ready_bytes, written)};
	if (differ(n->room.bytes, n->told.bytes) ||
	    differ(node_room_until(n, n->room.end), node_room_until(n, n->told.end)))
		n->info_ms = 0; /* tell it now */
	if (node_room_least(n, &full).bytes >= FULL_BYTES)
		full = 0;
	if (full && !n->full)
		node_say(n, NODE_NEWS_DISK, "the disk of node %u is full: only deleting works",
			 full);
	if (!full && n->full)
		node_say(n, NODE_NEWS_DISK, "all disks have free space again");
	n->full = full;
	mutex_unlock(&n->mutex);
	store_set_group_full(n->store, full != 0);
}
