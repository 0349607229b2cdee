/*
 * service: what a member does for its clients (client/client.h).
 *
 * Caches.  It remembers the ids whose keys each connection may cache.  It sends a client its own
 * transactions, and those of others that change such an id, after which the client caches that id
 * no longer.  A connection that caches too many ids is closed, and its client begins anew.
 *
 * Leases.  Each connection is a party of the member's read lease (lease.h):
 *
 *   1. A reply says how long that lease still lasts.  The client counts from its request.
 *   2. The member grants single objects that the lease covers for that party.
 *   3. A change recalls an object from the clients that have a grant, and waits for their answers.
 *      It waits for a silent client, or a closed connection, until that one's lease has run out.
 *
 * Sessions (session.h).  A member ends those attached to it whose client stays away.  The leader
 * ends those of a member that is away or stalled.  Time counts within one term only.
 *
 * Thread rule: thread-safe, but for new, stop and free.
 */
#ifndef VS_CONSENSUS_SERVICE_H
#define VS_CONSENSUS_SERVICE_H

#include "consensus/lease/callback.h"
#include "consensus/lease/lease.h"
#include "consensus/net/channel.h"
#include "consensus/service/session.h"
#include "consensus/wire/protocol.h"
#include "consensus/wire/replica_mount.h"

#define SERVICE_CLIENTS_MAX 8192u /* connections to one member */

struct activity;
struct history_mark;
struct service;

/* The space of the cluster, as replica.h reports it. */
struct service_space {
	enum vs_err (*measure)(void *arg, struct wire_space *out);
	enum vs_err (*capacity)(void *arg, uint64_t reserved_bytes, struct wire_capacity *out);
	void (*collect)(void *arg);
	enum vs_err (*describe)(void *arg, struct chunk_status *chunks, uint32_t count);
	uint64_t (*returning)(void *arg, uint64_t session);
	void *arg;
};

/* The parts outlive the service. */
struct service_config {
	uint32_t id;
	uint32_t session_ms;   /* a session ends after so long without a connection */
	uint64_t buffer_bytes; /* large messages of all clients wait above this; 0: the default */
	struct env *env;
	struct store *store;
	struct node *node;
	struct lease *lease;
	struct callbacks *callbacks;
	struct service_space space;
	struct history_mark *mark; /* of this member's own mount; may be NULL */
	struct activity *activity; /* takes the reports of clients; may be NULL */
	/* Wait until the cluster can take this session.  VS_ERR_NOTSUP: a member is too old. */
	enum vs_err (*admit)(void *arg, uint64_t session, const struct vs_cancel *cancel);
	/* As replica_each_mount, for the mount with session `except`. */
	enum vs_err (*each_mount)(void *arg, uint64_t except, replica_mount_fn each,
				  void *each_arg);
	uint32_t (*feature_level)(void *arg); /* see replica_feature_level */
	bool (*sessions_keep_up)(void *arg);
	void (*news)(void *arg, const char *text); /* one sentence for the log; must be quick */
	void *arg;
};

/* VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE service_new(const struct service_config *config, struct service **out);
/* Close all connections and end the threads; call after node_stop.  s may be NULL in both. */
void service_stop(struct service *s);
void service_free(struct service *s);

/* Call one of these for each transaction, in log order. */
void service_applied(struct service *s, uint64_t term, uint64_t index, struct bytes meta);
void service_refused(struct service *s, struct bytes meta);
/* For lease_config. */
bool service_recall(struct service *s, uint64_t party, const struct lease_change *change);
/* See callback_relay_fn. */
void service_ask(struct service *s, uint64_t session, uint32_t from, uint64_t token,
		 struct bytes callback);
/* Call both about once a second, from one thread, while the node keeps up.  May block. */
void service_extend_history(struct service *s);
void service_expire_sessions(struct service *s);

/* Serve a client whose certificate has been checked.  Takes the channel, and does not block. */
void service_accept(struct service *s, struct channel *channel, const struct channel_peer *peer);
/* Cut the connections whose peer matches.  match runs under a mutex.  Does not block. */
void service_disconnect(struct service *s, bool (*match)(void *arg, const struct channel_peer *p),
			void *arg);

struct service_stats {
	uint32_t connected;    /* clients attached to this member now */
	uint64_t buffer_bytes; /* of messages in memory */
	uint64_t watch_bytes;  /* that remember who caches what */
	int64_t expires_at;    /* the earliest among their certificates; 0: there is none */
	/* Since this member started. */
	uint64_t requests, recalls;
	uint64_t unanswered_recalls; /* that a writer had to wait out */
	uint64_t refused_requests;   /* malformed or not permitted */
	uint64_t expired_sessions;
};
/* Does not block. */
void service_stats(struct service *s, struct service_stats *out);
/* Whether it is attached here with a certificate that was issued by then (Unix seconds). */
bool service_was_issued_by(struct service *s, const struct session *session, int64_t time_s);
/* Whether its client is attached or attaching here.  If so, *silent_ms: since its last message. */
bool service_is_connected(struct service *s, const struct session *session, uint64_t *silent_ms);

#endif
