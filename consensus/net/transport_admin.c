/* The member's side of an administrator's connection (transport_config.admin). */
#include "consensus/net/socket_relay.h"
#include "consensus/net/transport_int.h"
#include "engine/base/descriptors.h"

#include <string.h>
#include <unistd.h>

_Static_assert(TRANSPORT_ADMINS_MAX <= GUESTS_MAX / 4, "they leave the slots to the members");

/* From now on the guest may take its time, and a revocation of its key cuts it. */
static bool take_place(struct guest *g, const struct tls_identity *peer)
{
	struct transport *t = g->t;
	uint32_t all = 0, own = 0;
	bool fits;

	mutex_lock(&t->mutex);
	for (const struct guest *o = t->guests; o < t->guests + GUESTS_MAX; o++) {
		if (!o->used || o->done || !o->administers)
			continue;
		all++;
		own += !memcmp(o->remote.fingerprint, peer->fingerprint, TLS_FINGERPRINT_LEN);
	}
	g->remote = *peer;
	/* The spare thread must stay free for members. */
	fits = all < TRANSPORT_ADMINS_MAX && own < TRANSPORT_ADMINS_PER_KEY && t->spare_guest != g;
	g->administers = fits;
	mutex_unlock(&t->mutex);
	return fits;
}

/* *fd is set if the verdict is a welcome. */
static enum frame_client_verdict admit(struct guest *g, const struct stream *s,
				       const struct tls_identity *peer, int *fd)
{
	const struct transport_config *c = &g->t->config;
	char address[INET6_ADDRSTRLEN];
	bool fits;
	int pair[2];

	if (!s->tls || !tls_role_administers(peer->role))
		return FRAME_CLIENT_MAY_NOT_ADMINISTER;
	if (!c->admin)
		return FRAME_CLIENT_OTHER_VERSION;
	/* In this order, a revocation either fails the check or cuts the connection. */
	fits = take_place(g, peer);
	if (c->revoked &&
	    (c->revoked(c->arg, peer->fingerprint) || c->revoked(c->arg, peer->digest)))
		return FRAME_CLIENT_REVOKED;
	if (!fits || !descriptors_admit(DESCRIPTOR_FOR_CLIENT, s->fd) || !socket_pair(pair))
		return FRAME_CLIENT_CROWDED;
	(void)socket_peer(s->fd, address);
	if (c->admin(c->arg, pair[1], peer, address)) {
		*fd = pair[0];
		return FRAME_CLIENT_WELCOME;
	}
	close(pair[0]);
	close(pair[1]);
	return FRAME_CLIENT_NOT_READY;
}

const char *guest_administer(struct guest *g, struct stream *s, struct tls_identity *peer)
{
	enum frame_client_verdict verdict;
	int fd = -1;

	*peer = (struct tls_identity){0};
	if (s->tls)
		tls_peer(s->tls, peer);
	verdict = admit(g, s, peer, &fd);
	if (client_answer(g->t, s, verdict) && !verdict)
		socket_relay(s, fd);
	if (verdict)
		return frame_client_verdict_text(verdict);
	close(fd);
	return "";
}
