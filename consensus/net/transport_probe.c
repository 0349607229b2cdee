/* transport_probe: whether a new connection would reach a member.  It sends no frame. */
#include "consensus/net/transport_int.h"

#include <sys/socket.h>

#define PROBE_MS 2000u

static bool is_member(struct transport *t, struct stream *s, uint32_t id, const char *host)
{
	char why[TLS_WHY_MAX];
	uint8_t byte;
	bool is_named;

	if (!t->tls)
		return true;
	socket_timeout(s->fd, PROBE_MS);
	if (tls_handshake(t->tls, s->fd, false, &s->tls, why))
		return false;
	is_named = tls_names(s->tls, id, host);
	/* A reset could cut the other side's handshake short, and it would log that. */
	(void)shutdown(s->fd, SHUT_WR);
	(void)stream_read(s, &byte, 1);
	return is_named;
}

bool transport_can_reach(struct transport *t, uint32_t id, const char *addr)
{
	char host[SOCKET_HOST_MAX];
	struct stream s = {.fd = -1};
	struct addrinfo *all;
	bool connected = false, reaches;
	const char *why;
	uint16_t port;

	if (socket_split(addr, host, &port) || socket_resolve(host, port, &all))
		return false;
	for (const struct addrinfo *ai = all; ai && !connected; ai = ai->ai_next)
		connected = !socket_connect(ai, PROBE_MS, &s.fd, &why);
	freeaddrinfo(all);
	if (!connected)
		return false;
	reaches = is_member(t, &s, id, host);
	stream_close(&s);
	return reaches;
}
