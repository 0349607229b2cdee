/*
 * transport_int: what the files of the transport share.
 *
 *   transport.c      life cycle, peers, sending
 *   transport_out.c  a thread per outgoing connection: dial, flush, dial again
 *   transport_in.c   threads that accept and reload, and one per accepted connection
 *   transport_client.c  the introduction of a client
 *
 * Peers and their threads stay until transport_free: a peer that is forgotten
 * leaves a free slot with two sleeping threads.  So nothing here is counted,
 * and a pointer to a slot is always good.
 *
 * Locks: transport.changing (one transport_peer at a time), inside it
 * transport.mutex (who the peers are, notices, accepted connections) or a
 * line.mutex (one outgoing connection and its queue), never both.  A line's
 * mutex is held while the kernel takes bytes without blocking.
 */
#ifndef VS_CONSENSUS_TRANSPORT_INT_H
#define VS_CONSENSUS_TRANSPORT_INT_H

#include "consensus/net/socket.h"
#include "consensus/net/transport.h"
#include "engine/base/thread.h"

#include <stdatomic.h>

#define PEERS_MAX (MEMBERS_MAX + 1u) /* the members and the seed */
#define GUESTS_MAX 256u              /* accepted connections of peers, and those being introduced */
#define INTRODUCTION_MS 5000u        /* for TLS and hello, each step */
#define NOTICE_MAX 320u
#define NOTICES_KEPT 8u
#define SEND_PARTS (2 * (int)MESSAGE_ENTRIES_MAX + 1) /* buffers of a frame: two for each entry */

/* Bytes the kernel did not take yet. */
struct waiting {
	struct waiting *next;
	struct kept *frame;
	size_t off; /* so much of it is sent */
};

/* An outgoing connection. */
struct line {
	struct transport *t;
	struct peer *peer;
	enum frame_class traffic_class;
	bool is_probe; /* of transport_probe: it has no thread, and is never up */
	int wake;      /* eventfd: something to do for the thread */
	pthread_t thread;
	_Atomic bool stop;
	bool takes_position; /* the peer, by its last answer; used by the thread only */

	struct mutex mutex;
	struct stream stream GUARDED_BY(mutex);       /* fd -1: none; changed by the thread only */
	bool up GUARDED_BY(mutex);                    /* introduced; bytes can be sent */
	uint32_t id GUARDED_BY(mutex);                /* the peer that was dialled */
	uint64_t generation GUARDED_BY(mutex);        /* of the peer's slot then */
	struct tls_identity remote GUARDED_BY(mutex); /* set before it is checked */
	struct waiting *first GUARDED_BY(mutex), *last GUARDED_BY(mutex);
	size_t queued GUARDED_BY(mutex); /* bytes from first to last */
};

/* The latest notices, which are not repeated. */
struct notices {
	char text[NOTICES_KEPT][NOTICE_MAX];
	uint32_t count;
};

struct peer {
	struct line lines[FRAME_CLASSES];
	/* All under transport.mutex. */
	bool used;
	uint32_t id;
	uint64_t generation; /* grows when the slot gets another meaning */
	char addr[FRAME_ADDR_MAX];
	struct notices said;                    /* since it was last connected or lost */
	char tls_failure[TLS_WHY_MAX];          /* of the last attempt to dial it; "": none */
	bool has_other_history, has_taken_over; /* likewise */
};

/* Whom a line is to reach, as of a moment. */
struct target {
	uint32_t id;
	uint64_t generation;
	char addr[FRAME_ADDR_MAX];
};

/* An accepted connection. */
struct guest {
	struct transport *t;
	pthread_t thread;
	bool has_thread; /* or else the spare one serves it */
	/* All under transport.mutex. */
	bool used, done;        /* done: the thread can be joined */
	bool spoke, introduced; /* spoke: a byte has arrived */
	bool administers;
	uint64_t since_ms;
	struct stream stream;       /* others only cut it */
	struct tls_identity remote; /* set before it is checked */
	struct frame_hello hello;
};

struct transport {
	struct transport_config config;
	struct tls *tls;
	int listener, wake;
	uint16_t port;
	pthread_t accept, reload, spare;
	bool started, reloads, has_spare;
	struct cond stopped, spare_wake;
	_Atomic bool stop;
	_Atomic uint64_t cluster;
	_Atomic bool has_admitted;   /* the handshake of some caller has succeeded */
	_Atomic uint64_t refused_ms; /* when one was last rejected; 0: never */

	struct mutex changing, mutex;
	uint32_t peer_count; /* slots that have threads */
	struct peer peers[PEERS_MAX];
	struct guest guests[GUESTS_MAX];
	struct guest *spare_guest; /* NULL: the spare thread is free */
	struct notices said;       /* about strangers */
};

/* transport.c */
struct frame_hello transport_hello(struct transport *t, uint32_t to,
				   enum frame_class traffic_class);
struct frame_position transport_position(const struct transport *t);
/* Whether the sender of h has another history than this node. */
bool transport_excludes(const struct transport *t, const struct frame_hello *h);
/* tls may be NULL. */
bool transport_is_revoked(const struct transport *t, const struct tls_session *tls);
/*
 * Judge who is at the other end: it says h; expected is the id that was
 * dialled (0: any), host the name the certificate may have instead of node-ID.
 */
enum frame_verdict transport_identify(struct transport *t, const struct frame_hello *h,
				      struct tls_session *tls, uint32_t expected, const char *host);
/* The same, and then ask admit(), which may record the peer. */
enum frame_verdict transport_judge(struct transport *t, const struct frame_hello *h,
				   struct tls_session *tls, uint32_t expected, const char *host);
/*
 * A sentence for the log about a peer, or (p NULL) about who, unless it repeats
 * one of the last.
 */
void transport_log(struct transport *t, struct peer *p, const char *who, const char *what);
/* Log that p is connected or lost.  Earlier notices about it may then be repeated. */
void transport_log_contact(struct transport *t, struct peer *p, bool up);
void transport_wake(int eventfd);
/* pthread_create without signals: they are for the threads of the program. */
bool transport_thread(pthread_t *thread, void *(*main)(void *), void *arg);
/*
 * Read the rest of a hello whose header is in buf.  VS_ERR_BAD_FRAME, VS_ERR_NEWER_FORMAT,
 * VS_ERR_IO_READ.
 */
enum vs_err transport_read_hello(struct stream *s, uint8_t buf[FRAME_HELLO_MAX],
				 struct frame_hello *out);

/* transport_out.c */
/* Make a line and its thread; false: no memory, nothing is left. */
bool line_init(struct line *l, struct transport *t, struct peer *p, enum frame_class traffic_class);
void line_stop(struct line *l); /* tell the thread to end */
void line_join(struct line *l); /* wait for it */
void line_fini(struct line *l); /* after both lines of the peer were joined */
/* Queue a frame for peer id; false when the line does not lead there now, or is full. */
bool line_send(struct line *l, uint32_t id, const struct iovec *frame, int n);
/* Break a connection to a former target, and look again whom to reach. */
void line_cut(struct line *l);
void line_cut_key(struct line *l, const uint8_t *fingerprint); /* NULL: any */

/* transport_client.c */
/* False: the client hung up. */
bool client_answer(const struct transport *t, struct stream *s, enum frame_client_verdict verdict);
/* Answer this preface, and fill *peer.  NULL if the client is admitted, else why not. */
const char *client_introduce(struct transport *t, struct stream *s, const uint8_t *preface,
			     struct channel_peer *peer);

/* transport_admin.c */
/* Answer an admin preface, fill *peer, and relay to the end.  Returns why it was refused, or "". */
const char *guest_administer(struct guest *g, struct stream *s, struct tls_identity *peer);

/* transport_in.c */
void *reload_main(void *arg);
void *accept_main(void *transport);
/* Serves one caller at a time for which no thread could be created. */
void *spare_main(void *arg);
/* Whether another process with the id of h's sender is connected to this node. */
bool guests_have_same_name(struct transport *t, const struct frame_hello *h);
void guests_cut(struct transport *t, uint32_t id); /* 0: all */
void guests_cut_key(struct transport *t, const uint8_t *fingerprint);

#endif
