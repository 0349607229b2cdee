/*
 * The clients that new TLS files of this member have disconnected, until they return to any member.
 * Nothing else shows that they are locked out: their sessions simply expire.
 */
#include "consensus/cluster/cluster_int.h"
#include "consensus/cluster/revocation.h"
#include "consensus/net/transport.h"
#include "consensus/service/session.h"

#include <stdlib.h>

#define RETURN_NS UINT64_C(2000000000)
#define UNMOUNT_NS UINT64_C(10000000000) /* far less than it takes a session to expire */

struct lockout {
	struct lockout *next;
	struct session session;
	uint64_t mono_ns, wall_ns; /* when it was disconnected */
};

static void push(struct cluster *c, struct lockout *l)
{
	mutex_lock(&c->mutex);
	l->next = c->lockouts;
	c->lockouts = l;
	mutex_unlock(&c->mutex);
}

static struct lockout *take_all(struct cluster *c)
{
	struct lockout *all;

	mutex_lock(&c->mutex);
	all = c->lockouts;
	c->lockouts = NULL;
	mutex_unlock(&c->mutex);
	return all;
}

static enum vs_err note_if_connected(void *cluster, const struct session *s)
{
	struct cluster *c = cluster;
	struct lockout *l;
	uint64_t silent_ms;

	if (!service_is_connected(c->service, s, &silent_ms))
		return VS_OK;
	l = malloc(sizeof *l);
	if (!l)
		return VS_ERR_NOMEM;
	*l = (struct lockout){NULL, *s, store_mono_ns(c->store), store_now_ns(c->store)};
	push(c, l);
	return VS_OK;
}

void cluster_lockout_begin(struct cluster *c)
{
	(void)!session_each(store_keyspace(c->store), note_if_connected, c);
}

static enum vs_err stop_at_successor(void *lockout, const struct session *s)
{
	const struct lockout *l = lockout;
	const bool is_same_client =
		!strcmp(s->label, l->session.label) || !strcmp(s->peer.name, l->session.peer.name);
	const bool is_successor = s->id == l->session.id
					  ? s->generation != l->session.generation
					  : is_same_client && s->since_ns > l->wall_ns;

	return is_successor ? VS_ERR_EXIST : VS_OK;
}

void cluster_lockout_tend(struct cluster *c)
{
	struct keyspace *ks = store_keyspace(c->store);
	uint32_t overdue = 0;

	for (struct lockout *l = take_all(c), *next; l; l = next) {
		const uint64_t away_ns = store_mono_ns(c->store) - l->mono_ns;
		struct session now;
		const bool has_unmounted = away_ns < UNMOUNT_NS &&
					   session_get(ks, l->session.id, &now) == VS_ERR_NOENT;

		next = l->next;
		if (has_unmounted || revocation_set_has(c->revoked, l->session.peer.certificate) ||
		    session_each(ks, stop_at_successor, l) == VS_ERR_EXIST) {
			free(l);
		} else {
			overdue += away_ns > RETURN_NS;
			push(c, l);
		}
	}
	c->locked_out = overdue;
}

uint32_t cluster_locked_out_clients(const struct cluster *c)
{
	return c->locked_out;
}

bool cluster_refuses_all_clients(struct cluster *c)
{
	uint64_t history;

	return c->transport && transport_refuses_all(c->transport) &&
	       !session_history(store_keyspace(c->store), 0, &history);
}

void cluster_lockout_free(struct cluster *c)
{
	for (struct lockout *l = take_all(c), *next; l; l = next) {
		next = l->next;
		free(l);
	}
}
