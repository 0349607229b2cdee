/*
 * service_int: the state of the service.  Each of these files calls only those before it:
 *
 *   watch.c       who caches and may use which ids; sending them the changes
 *   recall.c      grants, recalls and replies, which carry the lease
 *   fetch.c       reading keys and chunks
 *   propose.c     transactions and reservations
 *   status.c      the state of this member, as clients see it
 *   attach.c      attaching and ending sessions
 *   request.c     all other requests
 *   connection.c  receiving and admitting messages
 *   service.c     life cycle and heartbeats
 *   expiry.c      ending the sessions of absent clients
 *
 * One mutex guards the service and its connections.  Messages are queued under it, which fixes
 * their order.  It comes before the mutexes of the lease, the pool and a wire.
 */
#ifndef VS_CONSENSUS_SERVICE_INT_H
#define VS_CONSENSUS_SERVICE_INT_H

#include "consensus/service/confine.h"
#include "consensus/service/history.h"
#include "consensus/service/kv_guard.h"
#include "consensus/service/service.h"
#include "consensus/service/session.h"
#include "consensus/wire/wire_pool.h"
#include "engine/base/budget.h"
#include "engine/base/hash.h"
#include "engine/base/run_clock.h"
#include "engine/base/timeouts.h"

#include <stdatomic.h>

#define SERVICE_TICK_MS TIMEOUT_PULSE_MS
#define SERVICE_BUFFER_BYTES (256u << 20) /* the default of service_config.buffer_bytes */
#define MALFORMED "it sent a malformed request"
#define ASKERS 16u /* a power of two */
_Static_assert(ASKERS >= MEMBERS_MAX, "each member can ask a client");
#define CALLBACKS_KEPT 64u /* the latest ones that a confined client may answer */

enum watch_flags {
	WATCH_OBJECT = WIRE_COVER_OBJECT,
	WATCH_NAMES = WIRE_COVER_NAMES,
	WATCH_RECALLING = 4, /* a recall may be unanswered */
	WATCH_CACHED = 8,    /* the client may cache keys with the id */
	WATCH_RECORD = 16,   /* it has heard of no new record since it read one */
	WATCH_SEEN = 32,     /* it may have the object open, or in its kernel */
	WATCH_READ = WATCH_CACHED | WATCH_RECORD | WATCH_SEEN,
};

/* The flags of one connection for a run of ids, which are given out in order. */
#define WATCH_IDS 32u
struct watch {
	struct hash_link link; /* by id / WATCH_IDS */
	struct watch *next_of_connection;
	struct connection *connection;
	uint8_t flags[WATCH_IDS];
};

struct recall {
	struct recall *next;
	uint64_t id, sent_ms;
	uint32_t token;
};

struct queued_read {
	struct queued_read *next;
	struct connection *connection;
	struct wire_message *message;
};

struct read_queue {
	struct queued_read *first, *last;
	uint32_t serving_count; /* threads; each empties the queue before it leaves */
};

struct connection {
	struct connection *next;
	struct service *service;
	struct wire *wire;
	uint64_t party;
	struct session session;          /* constant once it is attached */
	struct confinement confinement;  /* its view is constant too */
	uint64_t session_id, generation; /* that it has, or is attaching */
	bool attached;
	_Atomic bool closed;

	/* connection.c */
	_Atomic bool is_held_back;         /* its next message waits for the budget */
	_Atomic bool has_ended;            /* it is closed, and will be read no more */
	_Atomic bool is_read;              /* a thread is receiving */
	uint32_t queued_count;             /* of its reads that a queue has, or is serving */
	uint32_t tokens;                   /* in flight, a bit for each */
	uint32_t slow_tokens, tick_tokens; /* of those: for a whole tick; since the last one */
	uint32_t request_bytes[WIRE_TOKENS];
	/* service.c, on the run clock */
	uint64_t progress, heard_ms, status_ms;
	uint64_t fit_ms;         /* when this member could last serve it */
	uint64_t sent, taken_ms; /* when it last took what was waiting for it */
	uint8_t status_flags;    /* as last sent */
	/* watch.c */
	struct watch *watches;
	uint32_t watch_count;
	struct connection *next_concerned;
	bool is_concerned;
	/* recall.c */
	uint64_t lease_until_ms; /* by then the client and its kernel have stopped using it */
	uint64_t told_index;     /* of the position that it was sent last */
	struct recall *recalls;
	uint32_t recall_count, recall_token;
	/* request.c: the members that have asked the client, and the latest call of each */
	struct {
		uint32_t id;
		uint64_t call;
	} asker[ASKERS];
	uint32_t asker_count;
	uint32_t callback_tokens[CALLBACKS_KEPT], callback_count;
	uint64_t ids_due_ms; /* the next block of a confined client's volume waits until then */
};

struct service {
	struct service_config cfg;
	struct keyspace *keys;
	struct kv_guard kv_guard;
	_Atomic uint32_t count; /* of connections, also closed ones */
	struct budget budget;

	struct mutex mutex;
	struct cond wake;
	pthread_t thread;
	bool running, stop;
	bool is_resting; /* the thread ticks slowly, and a request wakes it */
	struct run_clock clock;
	struct service_stats stats;
	struct connection *connections;
	uint64_t parties;
	struct watch_table *table; /* NULL until the first client comes */
	struct wire_pool *pool;    /* likewise */
	struct read_queue local_reads, tier_reads;
	struct history_term history;          /* the latest record that this member has read */
	uint64_t applied_term, applied_index; /* of the last transaction that was reported */

	_Atomic bool has_silent;   /* an attached client has missed heartbeats */
	struct absences *absences; /* expiry.c; needs no mutex */
};

static inline uint64_t service_now_ms(const struct service *s)
{
	return store_mono_ns(s->cfg.store) / 1000000 + 1;
}

/* The clock for judging clients: it leaves out this member's own suspensions. */
static inline uint64_t service_run_ms(struct service *s) REQUIRES(s->mutex)
{
	return run_clock_read(&s->clock, service_now_ms(s), 4 * SERVICE_TICK_MS);
}

static inline uint32_t service_heartbeat_ms(const struct service *s)
{
	return s->cfg.session_ms < 10 * TIMEOUT_HEARTBEAT_MS ? s->cfg.session_ms / 10 + 1
							     : TIMEOUT_HEARTBEAT_MS;
}

/* Its client will attach again.  Needs no mutex, and does not block. */
static inline void connection_close(struct connection *c)
{
	c->closed = true;
	wire_cut(c->wire);
}

/* For a struct vs_cancel. */
static inline bool connection_is_closed(void *connection)
{
	return ((struct connection *)connection)->closed;
}

/* The volume that its client is confined to; 0: none. */
static inline uint64_t connection_volume(const struct connection *c)
{
	return c->confinement.view.volume;
}

/* The present state, as far as its client may see it. */
static inline struct keyspace *connection_keys(struct connection *c)
{
	return connection_volume(c) ? &c->confinement.view.keyspace : c->service->keys;
}

/* Whether its client may use that id or chunk.  VS_ERR_NOENT: no.  The errors of a read. */
static inline enum vs_err connection_admit_id(const struct connection *c, uint64_t id)
{
	return connection_volume(c) ? volume_view_admit_id(&c->confinement.view, id) : VS_OK;
}

static inline enum vs_err connection_admit_chunk(const struct connection *c, struct chunk_id chunk)
{
	return connection_volume(c) ? volume_view_admit_chunk(&c->confinement.view, chunk) : VS_OK;
}

/* --- watch.c; all need the mutex --- */

/* NULL: no memory.  Release it with watch_table_free, once no connection is left. */
struct watch_table *watch_table_new(void);
void watch_table_free(struct watch_table *t);
/* The first or next entry of any connection for the id. */
struct watch *watch_next(const struct service *s, const struct watch *after, uint64_t id);
uint8_t *watch_find(const struct connection *c, uint64_t id);
/* False: c is closed, possibly because it watches too many ids. */
bool watch_add(struct connection *c, uint64_t id, uint8_t flags);
void watch_forget(struct connection *c);
/* Take a mark before reading, to learn afterwards whether keys with an id may have changed. */
uint64_t watch_mark(const struct service *s);
bool watch_changed_since(const struct service *s, uint64_t id, uint64_t mark);
/* Report a transaction to the clients that it concerns. */
void watch_report(struct service *s, uint64_t index, struct bytes meta);
void watch_report_refusal(struct service *s, struct bytes meta);

/* --- recall.c; all need the mutex --- */

/* Grant what the lease covers of these objects. */
void grant_objects(struct connection *c, const uint64_t *ids, size_t count);
/* Queue the reply to a request, with the lease if that is wanted.  Takes m, which may be NULL. */
void reply_queue(struct connection *c, uint32_t token, struct wire_message *m, bool with_lease);
void pulse_queue(struct connection *c);
/* Note what this member's own mount may have shown.  Needs the mutex. */
void service_note_mark(const struct service *s);
void recall_answered(struct connection *c, uint32_t token);
void recall_forget(struct connection *c);

/* --- requests: each replies or closes the connection, and needs no mutex --- */

/* recall.c: reply_queue with the lease, and flush. */
void reply_send(struct connection *c, const struct wire_message *request, struct wire_message *m);
void reply_status(struct connection *c, const struct wire_message *request, enum vs_err status);
/* Close the connection over a request that no client of ours sends. */
void request_refuse(struct connection *c, const char *why);
/* Answer one that is well-formed but not permitted with VS_ERR_ACCES. */
void request_deny(struct connection *c, const struct wire_message *request);

/* fetch.c */
void serve_fetch(struct connection *c, const struct wire_message *request);
void serve_barrier(struct connection *c, const struct wire_message *request);
void serve_renew(struct connection *c, const struct wire_message *request);
/* Whether it is a read that needs no bucket. */
bool is_local_read(const struct connection *c, const struct wire_message *request);
void serve_read(struct connection *c, const struct wire_message *request);
void serve_chunk(struct connection *c, const struct wire_message *request);

/* propose.c */
void serve_propose(struct connection *c, const struct wire_message *request);
/* This member cannot write, but the others go on, so its clients should move. */
bool service_is_alone_full(struct service *s);

/* status.c */
bool service_can_serve(struct service *s);
void status_measure(struct service *s, struct wire_status *out);
void status_encode(const struct connection *c, struct wire_status status, struct writer *w);

/* attach.c */
/* False for a moment after an election, until the applied term has its record. */
bool service_has_position(struct service *s);
void serve_attach(struct connection *c, const struct wire_message *request);
void serve_detach(struct connection *c, const struct wire_message *request);
void serve_same_name(struct connection *c, const struct wire_message *request);
void serve_succeed(struct connection *c, const struct wire_message *request);

/* request.c */
void serve_request(struct connection *c, const struct wire_message *request);
/* A message without a reply.  Waits for no other node or client. */
void serve_notice(struct connection *c, const struct wire_message *m);

/* --- connection.c --- */

/* Add a connection to the service.  Needs the mutex.  Takes the channel. */
void connection_start(struct service *s, struct channel *channel, const struct channel_peer *peer);
wire_serve_fn connection_serve;
/* It is out of the pool, the list and the table. */
void connection_free(struct connection *c);

#endif
