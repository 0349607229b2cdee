/*
 * service: what a member does for its clients (client/client.h).
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_CONSENSUS_SERVICE_H
#define VS_CONSENSUS_SERVICE_H

#include "consensus/net/channel.h"

struct service;

/* Serve a client whose certificate has been checked.  Takes the channel, and does not block. */
void service_accept(struct service *s, struct channel *channel, const struct channel_peer *peer);
/* Cut the connections whose peer matches.  match runs under a mutex.  Does not block. */
void service_disconnect(struct service *s, bool (*match)(void *arg, const struct channel_peer *p),
			void *arg);

struct service_stats {
	uint32_t connected;    /* clients attached to this member now */
	uint64_t buffer_bytes; /* of messages in memory */
	uint64_t watch_bytes;  /* that remember who caches what */
	/* Since this member started. */
	uint64_t requests, recalls;
	uint64_t unanswered_recalls; /* that a writer had to wait out */
	uint64_t refused_requests;   /* malformed or not permitted */
	uint64_t expired_sessions;
};
/* Does not block. */
void service_stats(struct service *s, struct service_stats *out);
/* False: the session is not connected to this member.  Else *silent_ms: since its last message. */
bool service_is_connected(struct service *s, uint64_t session, uint64_t *silent_ms);

#endif
