/*
 * How much more fits the disks of the group.
 *
 * Each node says now and then how much room it has, and how far its log reached then.
 * Every entry behind that takes some of it, and all nodes see all entries: so each can
 * tell what the others have left between two of their reports.
 *
 * The least counts.  A node that is silent or cannot write at all does not, as long as a
 * majority can do without it (P6).
 */
#include "consensus/node_int.h"
#include "consensus/quorum.h"

#define FULL_BYTES (1u << 20) /* with less no file is written any more */
#define BACKLOG_MAX 4096u     /* entries; who lags more does not keep up anyhow */

uint64_t node_room_cost(uint64_t len)
{
	return LOG_RECORD_HEADER + len + CHECKSUM_BLOCK; /* a batch begins a block */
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

uint64_t node_room_least(struct node *n, uint32_t *who)
{
	const struct membership *m = raft_members(n->raft);
	uint32_t able = membership_is_voter(m, n->cfg.id), blocked = 0;
	uint64_t end = n->room_end;

	*who = n->cfg.id;
	for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
		const struct node_info *info = &n->info[i];

		if (!info->heard_ms || n->now_ms - info->heard_ms > NODE_SILENT_MS ||
		    info->id == n->cfg.id || !membership_is_voter(m, info->id))
			continue;
		able += !info->blocked;
		if (info->blocked) {
			blocked = info->id;
		} else if (info->room_end < end) {
			end = info->room_end;
			*who = info->id;
		}
	}
	if (!blocked || able >= quorum_size(membership_voters(m)))
		return node_room_until(n, end);
	*who = blocked;
	return 0;
}

uint64_t node_room(struct node *n)
{
	uint64_t room;
	uint32_t who;

	mutex_lock(&n->mutex);
	room = node_room_least(n, &who);
	mutex_unlock(&n->mutex);
	return room;
}

void node_set_room(struct node *n, uint64_t bytes)
{
	uint64_t have, told;
	uint32_t full;

	mutex_lock(&n->mutex);
	n->room_end = node_room_end(n, bytes, n->written);
	have = node_room_until(n, n->room_end);
	told = node_room_until(n, n->told_end);
	if (have > told + told / 8 || told > have + have / 8)
		n->info_ms = 0; /* tell it now */
	if (node_room_least(n, &full) >= FULL_BYTES)
		full = 0;
	if (full && !n->full)
		node_say(n, NODE_NEWS_DISK, "the disk of node %u is full: only deleting works",
			 full);
	if (!full && n->full)
		node_say(n, NODE_NEWS_DISK, "there is room on the disks again");
	n->full = full;
	mutex_unlock(&n->mutex);
}
