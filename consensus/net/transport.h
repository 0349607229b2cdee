/*
 * transport: frames between the nodes of a group over TCP.
 *
 * What it is: listens, dials, introduces itself, checks who is at the other
 * end, and carries the messages of the core and the requests of the node
 * loop.  What it is not: it knows nothing of terms, logs or who may lead.
 *
 * Connections.  A node dials each peer twice and only sends there; it only
 * receives on connections it accepted.  So nobody has to agree on who dials,
 * and a link that works one way shows as exactly that.
 *   control   all that is small and must not wait
 *   bulk      APPEND and SNAPSHOT (in order), requests above TRANSPORT_SMALL
 *
 *   dialer                         listener
 *     | --- TLS 1.3, both sides --- |   (plain TCP: loopback, or `insecure`)
 *     | ------- hello ------------> |   admit()
 *     | <------ hello, verdict ---- |
 *   admit()                         |
 *     | ------- frames -----------> |   message(), request()
 *
 * A peer that breaks the rules of frame.h, or speaks for another, is cut off;
 * it may dial again.  Broken connections are dialled again with a growing
 * pause.  What was under way is lost: nothing here is a promise of delivery,
 * the core and the node loop repeat what matters.
 *
 * With TLS the certificate of a node must name it: a common name or
 * alternative name "node-ID", or the host of the node's address.  A node whose
 * address is not known here must also connect from that host.
 *
 * A revoked key is refused in both directions.
 *
 * Clients (channel_tcp.h) connect to the same port.  The transport only introduces them.
 *
 * Thread rule: thread-safe.  Callbacks come from the transport's threads,
 * several at once, in order for one connection; they must not block for long
 * (a blocked one holds up that peer's connection) and may call anything here
 * but transport_free.
 */
#ifndef VS_CONSENSUS_TRANSPORT_H
#define VS_CONSENSUS_TRANSPORT_H

#include "consensus/net/channel.h"
#include "consensus/net/frame.h"
#include "consensus/net/tls.h"
#include "consensus/raft/message.h"
#include "engine/base/err.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/uio.h>

#define TRANSPORT_SMALL 16384u   /* bytes of a request that still goes by the control connection */
#define TRANSPORT_ADMINS_MAX 48u /* connections of administrators */
#define TRANSPORT_ADMINS_PER_KEY 16u

struct transport;

struct transport_config {
	uint32_t id;             /* this node */
	uint64_t cluster;        /* 0: not known yet (a node that joins) */
	uint64_t origin;         /* see frame_hello */
	uint64_t store_id;       /* random number of this data directory, kept in it */
	uint64_t fenced_cluster; /* its members are answered FRAME_FENCED; 0: none */
	uint64_t listed_cluster; /* likewise FRAME_MUST_JOIN: the id that cluster= would give */
	uint64_t incarnations[FRAME_INCARNATIONS]; /* see frame_hello */
	uint32_t segment_bytes;                    /* likewise */
	uint8_t feature_level;
	bool is_standby;
	/*
	 * Where others reach this node: HOST:PORT or [IPv6]:PORT, port 0 any free
	 * one.  A host name other than localhost only says it to the others, then
	 * every interface is listened on; without TLS that takes `insecure`.
	 */
	char listen[FRAME_ADDR_MAX];
	/* PEM files, all three or none; reloaded when they change.  SIGPIPE is then ignored. */
	const char *tls_cert, *tls_key, *tls_ca;
	bool insecure;        /* plain TCP also beyond loopback */
	uint32_t queue_bytes; /* waiting to be sent, per connection; 0: 64 MiB */

	/*
	 * A message of the core from node m->from.  entries[].data point into
	 * payload.  All is borrowed for the call.
	 */
	void (*message)(void *arg, const struct raft_msg *m, struct bytes payload);
	/* Everything else; kind, token and body mean what the node loop wants. */
	void (*request)(void *arg, uint32_t from, uint16_t kind, uint64_t token, struct bytes body);
	/*
	 * Whether to talk to who says this of itself (either side asks).  Ids,
	 * cluster, versions and certificate have been checked; a cluster of 0 is
	 * a node that joins, and another cluster is a founder with another origin.
	 * FRAME_WELCOME or the reason to refuse.
	 */
	enum frame_verdict (*admit)(void *arg, const struct frame_hello *h);
	/*
	 * This node's position for a hello, and whether that of a peer is of another history.  Raft
	 * takes two logs for equal where their terms are, but histories repeat terms.  Only the
	 * node with the later term can tell.  Both may be NULL.
	 */
	struct frame_position (*position)(void *arg);
	bool (*excludes)(void *arg, struct frame_position p);
	/* The history of frame_client_answer.  May be NULL. */
	uint64_t (*history_id)(void *arg);
	/* Whether the key of a node or client is revoked.  May be NULL. */
	bool (*revoked)(void *arg, const uint8_t fingerprint[TLS_FINGERPRINT_LEN]);
	/* Whether to serve this client, whose certificate has been checked. */
	enum frame_client_verdict (*admit_client)(void *arg, const struct channel_peer *peer);
	/* Takes the channel of a client that was admitted.  NULL: no client is. */
	void (*client)(void *arg, struct channel *channel, const struct channel_peer *peer);
	/*
	 * Takes a Unix socket that the transport relays to an administrator, whose certificate has
	 * been checked.  It ends if the key is revoked.  False: not now, and fd is not taken.  May
	 * be NULL.
	 */
	bool (*admin)(void *arg, int fd, const struct tls_identity *peer, const char *address);
	/*
	 * Both connections to peer are up: what is sent now arrives if nothing
	 * breaks; or one of them is down.  In order, from one thread per peer.
	 * May be NULL.
	 */
	void (*contact)(void *arg, uint32_t peer, bool up);
	/* A large frame of that node arrives slowly, but steadily.  May be NULL. */
	void (*receiving)(void *arg, uint32_t from);
	/* Another node refuses this one, each time it does.  May be NULL. */
	void (*refused)(void *arg, const struct frame_hello *answer);
	/*
	 * One line for the log, each time things change, not at each attempt:
	 * "node 2 (10.0.0.2:7000): belongs to another cluster".
	 */
	void (*notice)(void *arg, const char *text);
	/* The certificate expires soon, or the TLS files are unusable.  NULL: use notice. */
	void (*tls_warning)(void *arg, const char *text);
	void (*tls_reloaded)(void *arg, const char *text); /* may be NULL */
	/* The CAs have changed, so clients must shake hands again.  May be NULL. */
	void (*authorities_changed)(void *arg);
	void *arg;
};

/*
 * Read certificates, bind.  VS_ERR_CONFIG (address, certificate, plain TCP
 * beyond loopback without `insecure`; notice() has the reason),
 * VS_ERR_IO_OPEN (port in use), VS_ERR_NOMEM.  Nothing is accepted yet.
 */
enum vs_err VS_MUST_USE transport_new(const struct transport_config *config,
				      struct transport **out);
enum vs_err VS_MUST_USE transport_start(struct transport *t);
/* Cuts all connections and waits for callbacks under way. */
void transport_free(struct transport *t);

/* The port that is listened on. */
uint16_t transport_port(const struct transport *t);

/* All zero without TLS, or if t is NULL. */
void transport_tls_status(struct transport *t, struct tls_status *out);
/* Whether TLS has failed with every caller since the start, and with one of them recently. */
bool transport_refuses_all(struct transport *t);
/* If hash is the digest of a connected node's certificate, replace it by that of its key. */
void transport_digest_to_key(struct transport *t, uint8_t hash[TLS_FINGERPRINT_LEN]);
/* As tls_trusts; false without TLS. */
bool transport_trusts(struct transport *t, struct bytes pem);

/* Whether this node's certificate names it; true without TLS.  False: notice() has the reason. */
bool transport_is_named(struct transport *t);
/* Whether the last attempt to dial this peer failed in TLS or over a certificate, and why. */
bool transport_tls_failure(struct transport *t, uint32_t peer, char why[TLS_WHY_MAX]);
/* Whether that attempt showed that the peer has another history. */
bool transport_has_other_history(struct transport *t, uint32_t peer);
/* Whether the peer answered it with FRAME_FENCED. */
bool transport_has_taken_over(struct transport *t, uint32_t peer);

/* A node that joined has learned its cluster. */
void transport_set_cluster(struct transport *t, uint64_t cluster);

/*
 * Add a peer, change its address, or forget it (addr NULL).  id 0 is "whoever
 * answers there", for a node that joins and knows only an address; requests
 * can be sent to it, messages cannot.  VS_ERR_NOMEM, VS_ERR_CONFIG (address),
 * VS_ERR_RANGE (too many).
 */
enum vs_err VS_MUST_USE transport_peer(struct transport *t, uint32_t id, const char *addr);

/*
 * Send m, whose entries are filled in as message_encode wants, and
 * m->data_len bytes of payload.  Never blocks.  False: dropped, because the
 * peer is not connected or its queue is full.
 */
bool transport_send(struct transport *t, const struct raft_msg *m, const struct iovec *payload,
		    int n);
bool transport_send_request(struct transport *t, uint32_t to, uint16_t kind, uint64_t token,
			    const struct iovec *body, int n);

/* Cut the connections to and from nodes that use this key.  revoked() already says so. */
void transport_cut_key(struct transport *t, const uint8_t fingerprint[TLS_FINGERPRINT_LEN]);

/* Inside message() or request(): whether more has arrived by the same connection. */
bool transport_more(void);

/*
 * Dial a peer as a start would, beside the established connections.  False: why that does not reach
 * the node that is connected to this one.  Blocks for seconds.
 */
bool transport_probe(struct transport *t, uint32_t id, char why[TLS_WHY_MAX]);

#endif
