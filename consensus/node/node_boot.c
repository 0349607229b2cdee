#include "consensus/node/node_boot.h"

#include "consensus/node/node_members.h"
#include "consensus/node/node_transfer_out.h"
#include "engine/base/assert.h"

#define DISK_MS 10000u
#define APPEND_BYTES (1u << 20)
#define INFLIGHT_BYTES (16u << 20)
#define UNCOMMITTED_BYTES (64u << 20)
#define ENTRIES_MIN (1u << 20)
#define TERMS_MAX 4096u

static uint32_t entries_max(const struct replog_boot *b)
{
	uint32_t max = ENTRIES_MIN;

	while (max < 2 * (b->last_index - b->base_index))
		max *= 2;
	return max;
}

static enum vs_err restore_checkpoint(struct node *n, const struct replog_boot *b, uint64_t nonce)
	REQUIRES(n->mutex)
{
	struct raft_boot rb = {.hard = {.term = b->hard.term,
					.vote = b->hard.vote,
					.era = b->hard.era,
					.damage_to = b->hard.damage_to,
					.damage_term = b->hard.damage_term},
			       .snapshot = {.index = b->applied_index,
					    .term = b->applied_term,
					    .id = 1,
					    .config_index = b->config_index,
					    .members = n->cfg.members},
			       .base_index = b->base_index,
			       .base_term = b->base_term,
			       .torn = b->torn,
			       .restored = n->cfg.restored,
			       .nonce = nonce,
			       .damage_from = b->damage_from,
			       .damage_to = b->damage_to};
	enum vs_err err = VS_OK;

	if (b->members_len)
		err = membership_decode(&rb.snapshot.members, bytes_of(b->members, b->members_len));
	if (err)
		return err;
	node_members_append(n, b->config_index, &rb.snapshot.members);
	return raft_restore(n->raft, &rb);
}

/* The core needs the bytes of its own entries, and only the length of the others. */
static enum vs_err restore_entry(struct node *n, uint64_t index, bool applied) REQUIRES(n->mutex)
{
	uint8_t buf[REPLOG_HEADER + MEMBERSHIP_ENCODED_MAX];
	struct raft_entry e = {.type = RAFT_ENTRY_DATA};
	uint32_t got;
	uint8_t type;
	enum vs_err err = replog_info(n->store, index, &e.term, &type, &e.len);

	if (err || (type != LOG_NOOP && type != LOG_CONFIG))
		return err ? err : raft_restore_entry(n->raft, index, &e);
	vs_assert(e.len >= REPLOG_HEADER);
	e.type = type == LOG_NOOP ? RAFT_ENTRY_NOOP : RAFT_ENTRY_CONFIG;
	if (e.len > sizeof buf)
		return VS_ERR_CORRUPT_VALUE;
	err = replog_read(n->store, index, buf, sizeof buf, &got);
	e.len -= REPLOG_HEADER;
	e.data = buf + REPLOG_HEADER;
	if (!err)
		err = raft_restore_entry(n->raft, index, &e);
	if (!err && e.type == RAFT_ENTRY_CONFIG && !applied)
		node_members_append(n, index, raft_members(n->raft));
	return err;
}

enum vs_err node_boot(struct node *n, const struct replog_boot *b, uint64_t nonce)
{
	const struct raft_config config = {.cluster = n->cfg.cluster,
					   .id = n->cfg.id,
					   .election_ms = n->cfg.election_ms,
					   .heartbeat_ms = n->cfg.election_ms / NODE_HEARTBEATS,
					   .disk_ms = DISK_MS,
					   .append_bytes = APPEND_BYTES,
					   .inflight_bytes = INFLIGHT_BYTES,
					   .uncommitted_bytes = UNCOMMITTED_BYTES,
					   .snapshot_chunk = NODE_TRANSFER_PIECE,
					   .entries_max = entries_max(b),
					   .terms_max = TERMS_MAX};
	enum vs_err err = raft_new(&config, &n->raft);

	n->st.restored = n->cfg.restored;
	if (!err)
		err = restore_checkpoint(n, b, nonce);
	for (uint64_t i = b->base_index + 1; i <= b->last_index && !err; i++)
		err = restore_entry(n, i, i <= b->applied_index);
	return err;
}
