#include "consensus/cluster/takeover.h"

#include "consensus/cluster/cluster_int.h"
#include "consensus/cluster/revocation.h"
#include "consensus/net/channel_tcp.h"
#include "consensus/service/key_holder.h"
#include "engine/object/object.h"

#include <stdio.h>

void takeover_roll_call(const struct membership *members, uint32_t self, uint64_t cluster,
			struct roll_call *out)
{
	enum channel_presence presence[MEMBERS_MAX];
	size_t len = 0;

	*out = (struct roll_call){.voters = membership_voters(members)};
	channel_tcp_roll_call(members, cluster, presence);
	for (uint32_t i = 0; i < members->count; i++) {
		const struct member *m = &members->m[i];

		if (presence[i] == CHANNEL_SUCCESSOR && m->id != self)
			out->successor = m->id;
		if (presence[i] != CHANNEL_MEMBER || m->role != MEMBER_VOTER)
			continue;
		out->has_self |= m->id == self;
		len += (size_t)snprintf(out->ids + len, sizeof out->ids - len, "%s%u",
					out->present++ ? ", " : "", m->id);
	}
}

struct sweep {
	struct keyspace *ks;
	uint8_t own[TLS_FINGERPRINT_LEN];
	uint32_t node;
};

static enum vs_err revoke_unless_own(void *arg, const uint8_t *fingerprint)
{
	const struct sweep *s = arg;
	struct revocation r = {.node = s->node};

	if (!memcmp(fingerprint, s->own, sizeof s->own))
		return VS_OK;
	memcpy(r.fingerprint, fingerprint, sizeof r.fingerprint);
	snprintf(r.name, sizeof r.name, "node-%u", s->node);
	return revocation_ensure(s->ks, &r);
}

enum vs_err takeover_revoke_others(struct keyspace *ks, uint32_t self)
{
	struct sweep s = {.ks = ks};
	struct key prefix, k;
	enum vs_err err = revocation_member_key(ks, self, s.own);

	if (err && err != VS_ERR_NOENT)
		return err;
	cluster_key(&prefix, REVOCATION_MEMBER_KEYS);
	for (k = prefix; !(err = object_first_key(ks, &prefix, &k)); key_advance(&k)) {
		uint8_t last[TLS_FINGERPRINT_LEN];

		s.node = cluster_id_after(&prefix, &k);
		if (s.node == self)
			continue;
		err = revocation_member_key(ks, s.node, last);
		if (!err)
			err = revoke_unless_own(&s, last);
		if (!err)
			err = key_holder_each(ks, (struct key_holder){.node = s.node},
					      revoke_unless_own, &s);
		if (err)
			return err;
	}
	return err == VS_ERR_END ? VS_OK : err;
}

/* --- a running node --- */

enum vs_err cluster_check_takeover(struct cluster *c)
{
	const struct identity *id = &c->identity;
	char text[TAKEOVER_IDS_MAX + 320];
	struct roll_call call;

	if (!identity_awaits_takeover(id))
		return VS_OK;
	takeover_roll_call(&id->members, id->node, id->fenced_cluster, &call);
	if (call.successor) {
		snprintf(text, sizeof text,
			 "node %u has taken over already; stop it if this node is to replace it, "
			 "or " CLUSTER_JOIN_ANEW,
			 call.successor);
		return cluster_refuse(c, text);
	}
	if (call.present <= call.voters / 2)
		return VS_OK;
	snprintf(text, sizeof text,
		 "force-new-cluster has replaced a cluster whose majority is running (nodes %s); "
		 "stop them to take over, or give up the takeover: remove this node there, "
		 "and " CLUSTER_JOIN_ANEW,
		 call.ids);
	return cluster_refuse(c, text);
}

bool cluster_outlives_takeover(struct cluster *c)
{
	struct roll_call call;
	struct node_status st;
	struct node_view view;

	if (!cluster_node(c))
		return false;
	if (atomic_load(&c->entered))
		return true;
	node_status(cluster_node(c), &st);
	node_view(cluster_node(c), &view);
	takeover_roll_call(&view.members, c->cfg.id, st.cluster, &call);
	return call.present - call.has_self > call.voters / 2 || atomic_load(&c->entered);
}
