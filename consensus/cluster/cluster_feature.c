/*
 * The replicated feature level.  System key "features" holds the level in force and
 * "supports/ID" the highest level of each node, written at every start.  Both are a
 * little-endian u32; a missing key means level 1.
 *
 * The latest level also needs every client to speak the latest protocol.
 */
#include "consensus/cluster/cluster_int.h"

#include "consensus/service/session.h"

#include <stdio.h>
#include <unistd.h>

/* A member declares its level a moment after its start command has returned. */
enum { DECLARATION_WAIT_MS = 5000, DECLARATION_POLL_MS = 50 };

static void supports_key(struct key *k, uint32_t id)
{
	char name[32];

	snprintf(name, sizeof name, "supports/%u", id);
	cluster_key(k, name);
}

/* Read a level.  If t is given, it becomes conditional on what was read. */
static uint32_t read_level(struct store *s, const struct key *k, struct txn *t)
{
	uint8_t value[4];
	size_t len = 0;
	bool found = !store_get(s, k, value, sizeof value, &len) && len == sizeof value;

	if (t && found)
		txn_if_value(t, k, bytes_of(value, sizeof value));
	else if (t)
		txn_if_absent(t, k);
	return found ? get_le32(value) : 1;
}

static void put_level(struct txn *t, const struct key *k, uint32_t level)
{
	uint8_t value[4];

	put_le32(value, level);
	txn_put(t, k, bytes_of(value, sizeof value));
}

uint32_t cluster_feature_level(struct store *s)
{
	struct key k;

	cluster_key(&k, "features");
	return read_level(s, &k, NULL);
}

void cluster_feature_declare(const struct cluster *c, struct txn *t)
{
	struct key k;

	supports_key(&k, c->cfg.id);
	put_level(t, &k, c->cfg.feature_level);
}

enum vs_err cluster_feature_check(struct cluster *c)
{
	uint32_t level = cluster_feature_level(c->store);
	char text[192];

	if (level <= c->cfg.feature_level)
		return VS_OK;
	snprintf(text, sizeof text,
		 "the cluster uses feature level %u and this node supports only %u; "
		 "upgrade it or remove the option feature-level=",
		 level, c->cfg.feature_level);
	return cluster_refuse(c, text);
}

/* Raise the level to the lowest that a member or client supports; `why` names that one. */
static enum vs_err raise_level(struct cluster *c, char why[CLUSTER_FEATURE_WHY_MAX])
{
	uint32_t lowest = c->cfg.feature_level;
	struct node_status st;
	struct key k;
	struct txn t;
	enum vs_err err;

	snprintf(why, CLUSTER_FEATURE_WHY_MAX, "this node has the option feature-level=%u", lowest);
	node_status(cluster_node(c), &st);
	txn_init(&t);
	for (uint32_t i = 0; i < st.count + st.standby_count; i++) {
		uint32_t level;

		supports_key(&k, st.peer[i].id);
		/* An unreachable member may be in the middle of a downgrade. */
		level = st.peer[i].known ? read_level(c->store, &k, &t) : 1;
		if (level < lowest) {
			lowest = level;
			snprintf(why, CLUSTER_FEATURE_WHY_MAX,
				 "node %u is unreachable, runs an older release or has the option "
				 "feature-level=",
				 st.peer[i].id);
		}
	}
	err = lowest > CLUSTER_FEATURE_OLDEST
		      ? session_txn_exclude_old_clients(store_keyspace(c->store), &t)
		      : VS_OK;
	if (err == VS_ERR_EXIST)
		snprintf(why, CLUSTER_FEATURE_WHY_MAX,
			 "a client runs an older release; 'veristore-admin status' names it");
	if (err || lowest < CLUSTER_FEATURE_OLDEST)
		lowest = CLUSTER_FEATURE_OLDEST;
	cluster_key(&k, "features");
	if (!st.count || lowest <= read_level(c->store, &k, &t)) {
		txn_fini(&t);
		return err == VS_ERR_EXIST ? VS_OK : err;
	}
	put_level(&t, &k, lowest);
	err = cluster_propose(c, &t);
	if (!err) {
		char text[64];

		snprintf(text, sizeof text, "the cluster now uses feature level %u", lowest);
		cluster_log(c, NODE_NEWS_MEMBERS, text);
	}
	return err == VS_ERR_COND ? VS_OK : err;
}

enum vs_err cluster_feature_tend(struct cluster *c)
{
	char why[CLUSTER_FEATURE_WHY_MAX];
	enum vs_err err = cluster_feature_check(c);

	if (err)
		c->owner.failed(c->owner.arg, err);
	else if (cluster_feature_level(c->store) < c->cfg.feature_level)
		err = raise_level(c, why);
	return err;
}

static bool awaits_declaration(struct cluster *c)
{
	struct node_status st;
	bool awaits = false;
	struct key k;

	node_status(cluster_node(c), &st);
	for (const struct node_peer *p = st.peer; p < st.peer + st.count; p++) {
		supports_key(&k, p->id);
		awaits |= p->known && store_get(c->store, &k, (uint8_t[4]){0}, 4, &(size_t){0});
	}
	return awaits;
}

enum vs_err cluster_feature_begin(struct cluster *c)
{
	const uint64_t now_ns = store_mono_ns(c->store) + 1;
	char why[CLUSTER_FEATURE_WHY_MAX];
	enum vs_err err;

	if (cluster_feature_level(c->store) >= CLUSTER_FEATURE_OLDEST)
		return VS_OK;
	if (!c->declared_ns)
		c->declared_ns = now_ns;
	if ((now_ns - c->declared_ns) / 1000000 < c->cfg.timeout_ms / 4 && awaits_declaration(c))
		return VS_ERR_BUSY;
	err = raise_level(c, why);
	return !err && cluster_feature_level(c->store) < CLUSTER_FEATURE_OLDEST ? VS_ERR_BUSY : err;
}

enum vs_err cluster_require_feature(struct cluster *c, uint32_t level,
				    char why[CLUSTER_FEATURE_WHY_MAX])
{
	uint64_t end_ns = store_mono_ns(c->store) + DECLARATION_WAIT_MS * UINT64_C(1000000);

	while (cluster_feature_level(c->store) < level) {
		enum vs_err err = cluster_barrier(c);

		if (!err)
			err = raise_level(c, why);
		if (err || cluster_feature_level(c->store) >= level)
			return err;
		if (c->cfg.feature_level < level || store_mono_ns(c->store) > end_ns)
			return VS_ERR_NOTSUP;
		usleep(DECLARATION_POLL_MS * 1000);
	}
	return VS_OK;
}
