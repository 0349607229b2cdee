/* status: the state of this member, as its clients see it. */
#include "consensus/service/service_int.h"

#include "engine/store/snapshot_catalog.h"
#include "engine/store/store_tier.h"

/* A learner or a removed node never campaigns, so it keeps the id of a leader that is out of reach.
 */
bool service_can_serve(struct service *s)
{
	bool is_member = false, hears_leader = false;
	struct node_status node;

	node_status(s->cfg.node, &node);
	for (const struct node_peer *p = node.peer; p < node.peer + node.count; p++) {
		is_member |= p->id == node.id;
		hears_leader |= p->id == node.leader && p->known;
	}
	return is_member && hears_leader && node_keeps_up(s->cfg.node) && !service_is_alone_full(s);
}

void status_measure(struct service *s, struct wire_status *out)
{
	struct node_status node;
	struct node_view view;

	node_status(s->cfg.node, &node);
	node_view(s->cfg.node, &view);
	*out = (struct wire_status){.flags = WIRE_HAS_LEVEL_5,
				    .member = s->cfg.id,
				    .heartbeat_ms = service_heartbeat_ms(s),
				    .session_ms = s->cfg.session_ms,
				    .lease_ms = lease_length_ms(s->cfg.lease),
				    .chunk_bytes = store_chunk_bytes(s->cfg.store),
				    .changes_max = keyspace_changes_max(s->keys) - 1, /* the slot */
				    .cluster = node.cluster,
				    .ids_floor = snapshot_ids_end(s->cfg.store),
				    .members = view.members};
	for (const struct node_peer *p = node.peer; p < node.peer + node.count; p++) {
		const struct member *m = membership_find(&view.members, p->id);

		if (m && (p->reported || p->id == node.id) &&
		    !(p->health.faults & NODE_FAULT_UNREACHABLE))
			out->running |= 1u << (m - view.members.m);
	}
	if (!s->cfg.space.measure(s->cfg.space.arg, &out->space) && service_can_serve(s))
		out->flags |= WIRE_KEEPS_UP;
	if (store_tier_active(s->cfg.store, NULL))
		out->flags |= WIRE_HAS_TIER;
	if (s->cfg.feature_level(s->cfg.arg) >= 6)
		out->flags |= WIRE_HAS_LEVEL_6;
	if (node_is_impaired(s->cfg.node))
		out->flags |= WIRE_IMPAIRED;
	if (s->cfg.sessions_keep_up(s->cfg.arg))
		out->flags |= WIRE_SESSIONS_KEEP_UP;
}

void status_encode(const struct connection *c, struct wire_status status, struct writer *w)
{
	if (!c->session.peer.read_only)
		status.flags |= WIRE_MAY_WRITE;
	wire_status_encode(w, &status);
}
