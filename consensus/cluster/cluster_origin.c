#include "consensus/cluster/cluster_origin.h"

#include "engine/base/checksum.h"

enum vs_err cluster_origin_find(struct store *s, const struct replog_boot *b, uint64_t *out)
{
	struct replog_outcome outcome;
	struct store_stats stats;
	uint8_t state[24];
	enum vs_err err = VS_OK;

	/* The tail was acknowledged.  Left in the log, another leader could truncate it. */
	for (uint64_t i = b->applied_index + 1; i <= b->last_index && !err; i++)
		err = replog_apply(s, i, NULL, NULL, &outcome);
	if (!err && b->base_index < b->last_index)
		err = store_checkpoint(s, NULL);
	if (err)
		return err;
	store_stats(s, &stats);
	put_le64(state, b->last_index);
	put_le64(state + 8, b->last_term);
	put_le64(state + 16, stats.state_hash);
	*out = b->last_index ? checksum_xxh3(state, sizeof state) | 1 : 0;
	return VS_OK;
}

/* In term 0 a node has neither voted nor stored an entry, unless it has lost its store. */
static bool is_unused(const struct identity *id, uint64_t term)
{
	return !term && !id->origin && !(id->flags & (IDENTITY_ACTIVE | IDENTITY_RESTORED));
}

void cluster_origin_adopt(struct identity *id, const struct replog_boot *b)
{
	if (id->offered_origin && is_unused(id, b->hard.term)) {
		id->origin = id->offered_origin;
		id->cluster ^= id->origin;
		id->flags &= ~(uint32_t)IDENTITY_TENTATIVE;
	}
	id->offered_origin = 0;
}

enum frame_verdict cluster_origin_meet(struct cluster *c, const struct frame_hello *h)
{
	struct identity *id = &c->identity;
	struct node_status st;
	enum vs_err err = VS_OK;
	bool unused, restart;

	if (!cluster_node(c))
		return FRAME_OTHER_CLUSTER;
	node_status(cluster_node(c), &st);
	mutex_lock(&c->identity_mutex);
	unused = is_unused(id, st.term);
	restart = unused && !id->offered_origin;
	if (restart) {
		id->offered_origin = h->origin;
		err = identity_write(c->owner.env, id);
	}
	mutex_unlock(&c->identity_mutex);
	if (err) {
		c->owner.failed(c->owner.arg, err);
	} else if (restart) {
		cluster_log(
			c, NODE_NEWS_MEMBERS,
			"another founder holds a file system; the cluster begins with its files");
		c->owner.renew(c->owner.arg);
	}
	return unused ? FRAME_NOT_YET : FRAME_OTHER_ORIGIN;
}

static bool has_met_all_founders(struct cluster *c)
{
	const struct membership *founders = &c->identity.founders;
	bool all = true;

	mutex_lock(&c->identity_mutex);
	for (const struct member *m = founders->m; m < founders->m + founders->count; m++)
		all &= m->id == c->cfg.id || identity_peer(&c->identity, m->id);
	mutex_unlock(&c->identity_mutex);
	return all;
}

bool cluster_origin_allows(struct cluster *c, const struct raft_msg *m)
{
	if ((m->type != MESSAGE_PREVOTE && m->type != MESSAGE_VOTE) || m->index)
		return true;
	return !c->identity.origin && (!c->cfg.needs_all_founders || has_met_all_founders(c));
}
