#include "consensus/node/node_members.h"

#include "consensus/node/node_rpc.h"

#include <stdlib.h>

#define CONFIGS_MAX 8u

struct node_members {
	/* The configurations in the log and one before them, the latest last. */
	struct node_configuration config[CONFIGS_MAX];
	uint32_t config_count;
	bool changed;       /* since the network was last told */
	bool moved_cleared; /* node_config.moved no longer overrides the log */
	uint32_t peer[NODE_PEERS_MAX], peer_count;
};

struct node_members *node_members_new(void)
{
	return calloc(1, sizeof(struct node_members));
}

/* --- configurations --- */

void node_members_append(struct node *n, uint64_t index, const struct membership *m)
{
	struct node_members *ms = n->members;

	if (ms->config_count == CONFIGS_MAX)
		memmove(ms->config, ms->config + 1, --ms->config_count * sizeof ms->config[0]);
	ms->config[ms->config_count++] = (struct node_configuration){index, *m};
	ms->changed = true;
}

void node_members_truncate(struct node *n, uint64_t index)
{
	/* The core takes back at most one configuration (C10). */
	if (node_members_index(n) >= index)
		n->members->config_count--;
	n->members->changed = true;
}

const struct node_configuration *node_members_at(const struct node *n, uint64_t index)
{
	const struct node_members *ms = n->members;

	for (uint32_t i = ms->config_count; i-- > 0;)
		if (ms->config[i].index <= index)
			return &ms->config[i];
	return NULL;
}

uint64_t node_members_index(const struct node *n)
{
	vs_assert(n->members->config_count > 0);
	return n->members->config[n->members->config_count - 1].index;
}

/* A node that replays the log passes through outdated memberships. */
static const struct membership *newest_members(const struct node *n) REQUIRES(n->mutex)
{
	return node_members_index(n) < n->cfg.seeds_index ? &n->cfg.seeds : raft_members(n->raft);
}

bool node_knows(struct node *n, uint32_t id)
{
	const struct membership *m;
	bool known;

	mutex_lock(&n->mutex);
	m = newest_members(n);
	known = !m->count || membership_find(m, id);
	mutex_unlock(&n->mutex);
	return known;
}

void node_view_with_standbys(struct node *n, struct node_view *out)
{
	mutex_lock(&n->mutex);
	*out = (struct node_view){.members = *raft_members(n->raft),
				  .index = node_members_index(n),
				  .committed = !n->st.config_pending,
				  .restored = n->st.restored};
	mutex_unlock(&n->mutex);
}

void node_view(struct node *n, struct node_view *out)
{
	struct membership *m = &out->members;

	node_view_with_standbys(n, out);
	for (uint32_t i = m->count; i-- > 0;)
		if (member_is_standby(&m->m[i]))
			vs_assert(!membership_remove(m, m->m[i].id));
}

/* --- peers --- */

static bool is_peer(const struct node_members *ms, uint32_t id)
{
	for (uint32_t i = 0; i < ms->peer_count; i++)
		if (ms->peer[i] == id)
			return true;
	return false;
}

static void set_peer(struct node *n, uint32_t id, const char *addr) REQUIRES(n->mutex)
{
	struct node_members *ms = n->members;
	const struct member *moved = ms->moved_cleared ? NULL : membership_find(&n->cfg.moved, id);

	if (!is_peer(ms, id)) {
		if (ms->peer_count == NODE_PEERS_MAX)
			return;
		ms->peer[ms->peer_count++] = id;
	}
	n->cfg.net.peer(n->cfg.net.arg, id, moved ? moved->addr : addr);
}

void node_add_peer(struct node *n, uint32_t id, const char *addr)
{
	mutex_lock(&n->mutex);
	if (!node_has_ended(n) && !is_peer(n->members, id))
		set_peer(n, id, addr);
	mutex_unlock(&n->mutex);
}

void node_clear_moved(struct node *n)
{
	mutex_lock(&n->mutex);
	n->members->moved_cleared = true;
	mutex_unlock(&n->mutex);
}

/* A removed member stays a peer while the leader still tells it of its removal. */
static bool is_needed(const struct node *n, uint32_t id) REQUIRES(n->mutex)
{
	struct raft_peer_status p[MEMBERS_MAX];
	uint32_t count = raft_peers(n->raft, p);

	for (uint32_t i = 0; i < count; i++)
		if (p[i].id == id)
			return true;
	return membership_find(newest_members(n), id) != NULL;
}

void node_members_update_peers(struct node *n)
{
	struct node_members *ms = n->members;
	const struct membership *m;
	uint32_t kept = 0;

	if (!ms->changed)
		return;
	ms->changed = false;
	for (uint32_t i = 0; i < ms->peer_count; i++) {
		if (is_needed(n, ms->peer[i]))
			ms->peer[kept++] = ms->peer[i];
		else
			n->cfg.net.peer(n->cfg.net.arg, ms->peer[i], NULL);
	}
	ms->peer_count = kept;
	/* Known peers are set again, because their address may have changed. */
	m = newest_members(n);
	for (uint32_t i = 0; i < m->count; i++)
		if (m->m[i].id != n->cfg.id)
			set_peer(n, m->m[i].id, m->m[i].addr);
}

uint32_t node_members_peers(const struct node *n, uint32_t ids[NODE_PEERS_MAX])
{
	const struct node_members *ms = n->members;
	uint32_t near = 0, far = ms->peer_count;

	for (uint32_t i = 0; i < ms->peer_count; i++)
		ids[membership_is_standby(raft_members(n->raft), ms->peer[i]) ? --far : near++] =
			ms->peer[i];
	return ms->peer_count;
}

void node_members_dismiss(struct node *n)
{
	const struct node_members *ms = n->members;

	for (uint32_t i = 0; i < ms->peer_count; i++)
		if (!membership_find(raft_members(n->raft), ms->peer[i]))
			(void)node_send(n, ms->peer[i], NODE_REMOVED, 0, bytes_of(NULL, 0));
}

void node_members_broadcast(struct node *n, enum node_request_kind kind, uint64_t token,
			    struct bytes body)
{
	for (uint32_t i = 0; i < n->members->peer_count; i++)
		(void)node_send(n, n->members->peer[i], kind, token, body);
}
