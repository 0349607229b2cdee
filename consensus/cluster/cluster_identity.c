/*
 * Checks the options against the data directory's identity at start, and keeps the identity
 * up to date while the node runs.  Stored membership always wins over options.
 */
#include "consensus/cluster/cluster_origin.h"

#include <stdio.h>

/* --- start --- */

enum vs_err cluster_identity_load(struct cluster *c)
{
	struct identity *id = &c->identity;
	enum vs_err err = identity_read(c->owner.env, id);

	if (err == VS_ERR_CORRUPT_VALUE)
		return cluster_refuse(c, "the file " IDENTITY_FILE " is damaged; " CLUSTER_JOIN_ANEW
					 "; if it is the only member, use veristore-admin repair");
	if (err)
		return err;
	if (id->node != c->cfg.id) {
		char text[96];

		if (!id->cluster || (id->flags & IDENTITY_TENTATIVE))
			return VS_ERR_NOENT; /* it never took part under that id */

		snprintf(text, sizeof text, "the data directory belongs to node %u, not to node %u",
			 id->node, c->cfg.id);
		return cluster_refuse(c, text);
	}
	if (id->flags & IDENTITY_FORCING)
		return cluster_refuse(c, "veristore-admin force-new-cluster was interrupted; "
					 "run it again");
	if (id->flags & IDENTITY_FENCED)
		return cluster_refuse(c, CLUSTER_FENCED);
	return identity_check_stamp(c->owner.env, id);
}

static bool has_configuration(struct store *s, const struct replog_boot *b)
{
	uint8_t type = LOG_NOOP;

	for (uint64_t i = b->applied_index + 1; i <= b->last_index; i++)
		if (!replog_info(s, i, NULL, &type, NULL) && type == LOG_CONFIG)
			return true;
	return b->members_len != 0;
}

/* Until a founder has met a peer, a mistake in its options can be corrected. */
static bool is_first_start(const struct cluster *c)
{
	return identity_is_standalone(&c->identity) ||
	       ((c->identity.flags & IDENTITY_TENTATIVE) && c->cfg.members.count != 1);
}

static enum vs_err refuse_to_found(struct cluster *c)
{
	char text[MEMBER_ADDR_MAX + 224];

	snprintf(text, sizeof text,
		 "the data directory holds no cluster; to create one, add cluster=%u@%s for this "
		 "start only; if the cluster exists, mount this node's disk or join under a new id",
		 c->cfg.id, c->cfg.addr);
	return cluster_refuse(c, text);
}

/* An identity file implies join= once the members have changed. */
static enum vs_err refuse_to_join(struct cluster *c)
{
	char text[MEMBER_ADDR_MAX + 256];

	snprintf(text, sizeof text,
		 "joining needs an empty data directory, and this one holds a file system of its "
		 "own; "
		 "to start a new cluster from it, as after a restore, use cluster=%u@%s for this "
		 "start, without join=",
		 c->cfg.id, c->cfg.addr);
	return cluster_refuse(c, text);
}

static bool mark_machine(const struct cluster *c)
{
	return !c->cfg.marker || c->cfg.marker->set();
}

static enum vs_err first_start(struct cluster *c, const struct replog_boot *b)
{
	const bool founds_empty = c->cfg.members.count && !b->last_index;
	const char *obstacle = founds_empty && c->cfg.marker ? c->cfg.marker->obstacle() : NULL;
	struct identity *id = &c->identity;
	enum vs_err err = VS_OK;

	/* A standalone store begins as a member in a term after that of its last entry. */
	if (b->members_len || b->hard.vote || (b->last_index && b->last_term == b->hard.term) ||
	    cluster_record_count(c->store))
		return cluster_refuse(c,
				      "the store belongs to a cluster, but its file " IDENTITY_FILE
				      " is missing; " CLUSTER_JOIN_ANEW);
	if (obstacle)
		return cluster_refuse(c, obstacle);
	if (c->cfg.must_exist)
		return refuse_to_found(c);
	id->flags &= id->cluster ? IDENTITY_RESTORED : 0;
	id->founders = c->cfg.members;
	id->origin = 0;
	/* Both rely on the handshake, which a caller's network does not have. */
	if (id->founders.count > 1 && !c->cfg.net) {
		id->flags |= IDENTITY_TENTATIVE;
		err = cluster_origin_find(c->store, b, &id->origin);
	}
	id->cluster = id->founders.count ? node_cluster_of(&id->founders) ^ id->origin : 0;
	return err;
}

/* Whether cluster= names exactly the nodes that have ever taken part. */
static bool options_match_records(struct cluster *c)
{
	const struct membership *m = &c->cfg.members;
	struct node_record record;

	for (uint32_t i = 0; i < m->count; i++)
		if (cluster_record(c, m->m[i].id, &record))
			return false;
	return m->count && m->count == cluster_record_count(c->store);
}

/* Version 1 stored only the hash of the founders, as the cluster id. */
static enum vs_err upgrade_legacy(struct cluster *c, const struct replog_boot *b)
{
	bool configured = has_configuration(c->store, b);

	if (node_cluster_of(&c->cfg.members) == c->identity.cluster ||
	    (!configured && options_match_records(c)))
		c->identity.founders = c->cfg.members;
	else if (!configured && !c->cfg.join)
		return cluster_refuse(c,
				      "the data directory belongs to a cluster with other members; "
				      "start it with its original cluster= option");
	c->must_join = !configured && c->cfg.join;
	if (!c->must_join)
		c->identity.flags &= ~(uint32_t)IDENTITY_LEGACY;
	return VS_OK;
}

/* cluster= may change where the founders are, but never who they are. */
static void take_addresses(struct cluster *c)
{
	struct membership *founders = &c->identity.founders;

	for (uint32_t i = 0; i < founders->count; i++) {
		struct member *stored = &founders->m[i];
		const struct member *given = membership_find(&c->cfg.members, stored->id);

		if (given)
			*stored = *given;
		else if (founders->count == 1)
			memcpy(stored->addr, c->cfg.addr, sizeof stored->addr);
	}
	if (c->cfg.members.count && !membership_equal(founders, &c->cfg.members))
		cluster_log(c, NODE_NEWS_MEMBERS,
			    "the membership stored in the data directory "
			    "takes precedence over the option cluster=");
}

/* Only a warning: the stored address may lead here through NAT or a proxy. */
static void check_own_address(struct cluster *c)
{
	const struct member *m = membership_find(&c->identity.moved, c->cfg.id);
	char text[2 * MEMBER_ADDR_MAX + 160];

	if (!m)
		m = membership_find(identity_members(&c->identity), c->cfg.id);
	if (!m || !*c->cfg.addr || !strcmp(m->addr, c->cfg.addr))
		return;
	snprintf(text, sizeof text,
		 "this node listens on %s, but the other nodes expect it at %s; "
		 "correct the option, or use veristore-admin readdress",
		 c->cfg.addr, m->addr);
	cluster_log(c, NODE_NEWS_ALONE, text);
}

enum vs_err cluster_identity_begin(struct cluster *c)
{
	struct identity *id = &c->identity;
	struct replog_boot b;
	bool first, offered;
	enum vs_err err = cluster_identity_load(c);

	if (err == VS_ERR_NOENT)
		*id = (struct identity){.node = c->cfg.id};
	else if (err)
		return err;
	err = replog_boot(c->store, &b);
	if (err)
		return err;
	c->saved_term = b.applied_term;
	offered = id->offered_origin != 0;
	cluster_origin_adopt(id, &b);
	first = is_first_start(c);
	if (first)
		err = first_start(c, &b);
	else if (id->flags & IDENTITY_LEGACY)
		err = upgrade_legacy(c, &b);
	if (err)
		return err;
	take_addresses(c);
	check_own_address(c);
	if ((id->flags & IDENTITY_ACTIVE) && !b.hard.term)
		id->flags |= IDENTITY_RESTORED;
	if (id->flags & IDENTITY_RESTORED)
		cluster_log(c, NODE_NEWS_MEMBERS,
			    "the data directory was copied or restored; this node catches up "
			    "without a vote, unless all voters are running");
	err = identity_advance(c->owner.env, id);
	/* P7: on a full disk the node keeps its last incarnation. */
	if (err && (first || offered || vs_err_class(err) != VS_CLASS_SPACE))
		return err;
	if (!id->cluster && b.last_index)
		return refuse_to_join(c);
	/* An existing member starts even if it cannot leave the record. */
	if (id->cluster && !(id->flags & IDENTITY_TENTATIVE))
		(void)mark_machine(c);
	c->must_join |= !id->cluster;
	return VS_OK;
}

/* --- while the node runs --- */

/* The first member whose address in m is not yet the one in moved, or NULL. */
static const struct member *first_unmoved(const struct membership *m,
					  const struct membership *moved)
{
	for (uint32_t i = 0; i < m->count; i++) {
		const struct member *to = membership_find(moved, m->m[i].id);

		if (to && strcmp(to->addr, m->m[i].addr) != 0)
			return &m->m[i];
	}
	return NULL;
}

void cluster_identity_save(struct cluster *c)
{
	struct identity *id = &c->identity;
	struct node_view view;
	uint32_t flags;

	mutex_lock(&c->identity_mutex);
	node_view_with_standbys(cluster_node(c), &view);
	flags = id->flags & ~(uint32_t)IDENTITY_RESTORED;
	if (view.restored || c->rolled_back)
		flags |= IDENTITY_RESTORED;
	if (atomic_load(&c->entered))
		flags = (flags & ~(uint32_t)IDENTITY_CONFIRMED) | IDENTITY_ACTIVE;
	c->identity_dirty |= flags != id->flags;
	id->flags = flags;
	if (view.committed && view.index > id->members_index) {
		id->members = view.members;
		id->members_index = view.index;
		c->identity_dirty = true;
	}
	/* After an error, such as a full disk, the next call tries again. */
	if (c->identity_dirty && !identity_write(c->owner.env, id))
		c->identity_dirty = false;
	cluster_standby_save_lags(c);
	mutex_unlock(&c->identity_mutex);
}

bool cluster_identity_looks_copied(struct cluster *c)
{
	struct identity stored;

	return !identity_read(c->owner.env, &stored) && !(stored.flags & IDENTITY_RESTORED) &&
	       !identity_check_stamp(c->owner.env, &stored) && stored.flags & IDENTITY_RESTORED;
}

enum vs_err cluster_publish_addresses(struct cluster *c)
{
	struct membership *moved = &c->identity.moved; /* only this thread changes it */
	struct node *n = cluster_node(c);
	const struct member *stale;
	struct node_view view;

	if (!moved->count)
		return VS_OK;
	node_view_with_standbys(n, &view);
	stale = first_unmoved(&view.members, moved);
	if (stale && node_leads(n)) {
		struct member m = *stale;

		memcpy(m.addr, membership_find(moved, m.id)->addr, sizeof m.addr);
		c->owner.kick(c->owner.arg);
		return node_member_set(n, &m);
	}
	if (!stale && view.committed) {
		node_clear_moved(n);
		mutex_lock(&c->identity_mutex);
		moved->count = 0;
		c->identity_dirty = true;
		mutex_unlock(&c->identity_mutex);
	}
	return VS_OK;
}

/* The founders must be final on disk before this node votes or stores an entry. */
static bool fix_founders(struct cluster *c)
{
	struct identity *id = &c->identity;

	if (!(id->flags & IDENTITY_TENTATIVE))
		return true;
	id->flags &= ~(uint32_t)IDENTITY_TENTATIVE;
	if (!identity_write(c->owner.env, id) && mark_machine(c))
		return true;
	id->flags |= IDENTITY_TENTATIVE;
	return false;
}

/* An entry of the node with the larger segments would stop the other. */
static bool has_other_segments(const struct cluster *c, const struct frame_hello *h)
{
	return c->segment_bytes && h->segment_bytes && c->segment_bytes != h->segment_bytes;
}

enum frame_verdict cluster_check_peer(struct cluster *c, const struct frame_hello *h, bool recorded,
				      bool *met)
{
	struct identity_peer now = {h->from, h->store_id, h->incarnations[0]};
	enum frame_verdict verdict = FRAME_WELCOME;
	const struct identity_peer *before;

	mutex_lock(&c->identity_mutex);
	before = identity_peer(&c->identity, h->from);
	*met = before != NULL;
	if (recorded && before && before->store != now.store)
		before = NULL;
	if (before && before->store != now.store) {
		verdict = FRAME_OTHER_STORE;
	} else if (before && identity_rolled_back(h->incarnations, before->incarnation)) {
		verdict = FRAME_ROLLED_BACK;
	} else if (!before && !recorded && has_other_segments(c, h)) {
		verdict = FRAME_OTHER_SEGMENT;
	} else if (!fix_founders(c)) {
		verdict = FRAME_NOT_YET;
	} else if (h->dialed && (!before || before->incarnation != now.incarnation)) {
		/* Only when dialed: a copy that runs elsewhere must not displace the member. */
		identity_set_peer(&c->identity, &now);
		c->identity_dirty = identity_write(c->owner.env, &c->identity) != VS_OK;
	}
	mutex_unlock(&c->identity_mutex);
	return verdict;
}

void cluster_mark_rolled_back(struct cluster *c)
{
	enum vs_err err;

	mutex_lock(&c->identity_mutex);
	if (c->rolled_back) {
		mutex_unlock(&c->identity_mutex);
		return;
	}
	c->rolled_back = true;
	c->identity.flags |= IDENTITY_RESTORED;
	err = identity_write(c->owner.env, &c->identity);
	mutex_unlock(&c->identity_mutex);
	if (!cluster_node(c))
		return;
	if (err)
		c->owner.failed(c->owner.arg, err);
	else
		c->owner.renew(c->owner.arg);
}

void cluster_mark_fenced(struct cluster *c)
{
	mutex_lock(&c->identity_mutex);
	c->identity.flags |= IDENTITY_FENCED;
	c->identity_dirty = identity_write(c->owner.env, &c->identity) != VS_OK;
	mutex_unlock(&c->identity_mutex);
}
