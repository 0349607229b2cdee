/*
 * client_int: the state of a client.  Each of these files calls only those before it:
 *
 *   attachment.c  the state machine of the session and its connection
 *   receive.c     what the member sends; a caller receives its own reply if no other thread reads
 *   call.c        requests: their tokens, and sending them again to the next member
 *   sublease.c    the lease from the member: its use, recalls and renewal
 *   keys.c        the keyspace, and those of snapshots
 *   monitor.c     the thread that sends heartbeats, and leaves a member that is silent or unfit
 *   link.c        the thread that finds a member, attaches, resynchronizes and receives
 *   client.c      life cycle, and the rest of replica.h
 *
 * One mutex guards the state.  The file system's callbacks run without it, under callback_mutex,
 * which comes first.
 */
#ifndef VS_CONSENSUS_CLIENT_INT_H
#define VS_CONSENSUS_CLIENT_INT_H

#include "consensus/client/attachment.h"
#include "consensus/client/client.h"
#include "consensus/client/key_cache.h"
#include "consensus/client/recent_data.h"
#include "consensus/lease/change.h"
#include "consensus/replica/outcome.h"
#include "consensus/replica/replica_ops.h"
#include "consensus/wire/wire.h"
#include "engine/base/run_clock.h"
#include "engine/base/thread.h"
#include "engine/base/timeouts.h"
#include "engine/store/id_ranges.h"

#define RENEWAL_TOKEN (WIRE_TOKENS - 1) /* no call takes it */
#define UNFIT_TEXT "it has no contact with a majority of the members, or its disk cannot keep up"
#define CALL_PARTS 3u
#define READ_PIECE_MIN (32u << 10) /* a shorter message says little about the speed of the link */

/* One request.  It lives on the stack of the caller, who sets the first fields. */
struct call {
	uint32_t nonblock_ms; /* of a read; sent only to a member that understands it */
	enum wire_kind kind;
	struct bytes part[CALL_PARTS], data; /* the body */
	const struct vs_cancel *cancel;      /* may be NULL */
	bool once;                           /* it does not wait for a connection */
	bool urgent;                         /* a recall may be waiting for it */
	uint64_t sequence, incarnation;      /* of a proposal */
	struct writer
		place; /* large file data of just this size may arrive here; not with cancel */
	struct outcome *outcome; /* of a proposal; may be NULL */

	struct wire_message
		*reply; /* the caller frees it; NULL if an attachment told the outcome */
	uint64_t index; /* of a proposal in that case */
};

struct token {
	struct call *call; /* NULL: nobody waits for the reply */
	bool in_flight;    /* on this connection */
	bool is_slow;      /* it waits at the member, and not for the link */
	struct cond replied;
	enum wire_kind kind;
	size_t bytes;
	uint64_t sent_ms;
	uint64_t sequence, index; /* the last proposal that took effect before the attachment */
};

/* The lease; its times are on the monotonic clock. */
struct sublease {
	uint64_t id, valid_ms, used_ms, renewed_ms;
	bool has_recalls;
	uint32_t wanted_count;
	uint64_t wanted[WIRE_WANTED_MAX]; /* objects that it did not cover */
	struct lease_changes *proposed;   /* without an outcome */
};

/* What the client has observed of its member.  Times are on the run clock. */
struct monitor {
	uint64_t progress; /* wire_progress at heard_ms */
	uint64_t heard_ms, healthy_ms, unimpaired_ms, heartbeat_ms;
	uint64_t silence_ms;          /* for so long a request has waited without any message */
	uint64_t delay_ms;            /* the longest such wait that ended lately */
	uint64_t link_bytes, link_us; /* recent large messages, and how long they took to arrive */
	bool is_alert;                /* the thread looks every TIMEOUT_PULSE_MS */
	bool was_silent;              /* that has ended the connection */

	/* These outlast a connection, and limit moves that may not help. */
	uint64_t next_quick_move_ms, next_impaired_move_ms, tier_moved_ms;
	uint32_t tier_moves;
};

struct client {
	struct replica base;
	struct client_config cfg;
	_Atomic uint64_t queued_bytes;

	struct mutex callback_mutex;
	replica_observer_fn observe GUARDED_BY(callback_mutex);
	replica_answer_fn answer GUARDED_BY(callback_mutex);
	void *observe_arg, *answer_arg;
	replica_recall_fn recall; /* changing it needs both mutexes */
	void *recall_arg;
	struct pending_recall *recalls GUARDED_BY(callback_mutex);

	struct mutex ids_mutex; /* held while a block of ids is fetched; before the others */
	struct mutex mutex;
	struct cond changed; /* the connection, or a token became free */
	struct cond wake;    /* of the monitor thread */
	struct run_clock clock;
	struct client_status stats; /* its counters, address and problem */
	bool stop;
	uint64_t hurry_ms; /* on the run clock; 0: no hurry */
	uint32_t hurry_timeout_ms;
	pthread_t receiver_thread, monitor_thread;
	uint32_t thread_count;

	struct attachment attachment;
	enum vs_err refusal;           /* of all seeds, before the first attachment */
	char refused[CHANNEL_WHY_MAX]; /* why, if a member did so lately; else empty */
	struct wire_status status;
	bool wants_read_only; /* whatever its certificate allows */
	uint64_t bytes_since_status;
	struct monitor monitor;
	struct token token[WIRE_TOKENS];
	uint64_t sequence;
	bool (*keeps_waiting)(void *arg); /* replica_set_wait_policy */
	void *wait_arg;

	/* The state. */
	struct key_cache *cache;
	struct recent_data recent;
	uint64_t last_index;
	_Atomic uint64_t date_offset_ns; /* the member's date less the monotonic time; or 0 */
	uint64_t pulse_offset_ns;        /* the same by the last pulse alone; of the receiver */
	struct id_ranges ids;
	uint64_t grace_ns;
	struct chunk_id damaged; /* the last one that was reported */

	struct sublease lease;
};

static inline struct client *client_of(struct replica *r)
{
	return (struct client *)r;
}

static inline bool client_is_attached(const struct client *c)
{
	return c->attachment.state == ATTACHMENT_ATTACHED;
}

static inline bool client_is_connected(const struct client *c)
{
	return client_is_attached(c) || c->attachment.state == ATTACHMENT_ATTACHING;
}

static inline uint64_t client_now_ms(const struct client *c)
{
	return c->cfg.env->ops->now_mono_ns(c->cfg.env) / 1000000 + 1;
}

/* The clock of timeouts: it leaves out this machine's own suspensions. */
static inline uint64_t client_run_ms(struct client *c) REQUIRES(c->mutex)
{
	return run_clock_read(&c->clock, client_now_ms(c), c->status.heartbeat_ms);
}

static inline void client_tell(const struct client *c, enum client_event what, const char *text)
{
	if (c->cfg.event)
		c->cfg.event(c->cfg.arg, what, text);
}

/* --- attachment.c --- */

void attachment_move(struct client *c, enum attachment_state to) REQUIRES(c->mutex);
/* Bring cfg.memory up to date; with `all`, also its members. */
void attachment_remember(struct client *c, bool all) REQUIRES(c->mutex);
/* Continue from cfg.memory. */
void attachment_recall(struct client *c);
/* Send m, which may be NULL, if there is a connection.  Releases the mutex meanwhile. */
void client_send(struct client *c, struct wire_message *m) REQUIRES(c->mutex);
/* End the connection, if there is one. */
void client_disconnect(struct client *c, const char *why) REQUIRES(c->mutex);
/* The same for a reply that cannot be used.  Returns VS_ERR_BAD_FRAME. */
enum vs_err client_reject_reply(struct client *c) EXCLUDES(c->mutex);

/* --- call.c --- */

/* The status of the reply, which is set whenever one came.  VS_ERR_NO_QUORUM, _INTR, _NOMEM. */
enum vs_err VS_MUST_USE client_call(struct client *c, struct call *call) EXCLUDES(c->mutex);
/* How many bytes the next WIRE_READ may ask for, in whole blocks. */
uint32_t client_read_limit(struct client *c) EXCLUDES(c->mutex);

/* --- sublease.c --- */

struct replica_cover sublease_covers(struct replica *r, uint64_t id);
enum vs_err VS_MUST_USE sublease_barrier(struct replica *r, uint64_t id,
					 const struct vs_cancel *cancel);
/* Recall the changes from this mount, and leave them uncovered until sublease_end_change. */
enum vs_err VS_MUST_USE sublease_begin_change(struct client *c, struct lease_changes *changes,
					      bool visible) EXCLUDES(c->mutex);
void sublease_end_change(struct client *c, const struct lease_changes *changes) EXCLUDES(c->mutex);
void sublease_on_recall(struct client *c, const struct wire_message *m) EXCLUDES(c->mutex);
/* Repeat unfinished recalls, or without `again` drop them. */
void sublease_finish_recalls(struct client *c, bool again) EXCLUDES(c->mutex);
/* Renew the lease if that is due.  Returns the milliseconds until the next call. */
uint32_t sublease_tend(struct client *c) REQUIRES(c->mutex);

/* --- keys.c --- */

extern const struct keyspace_ops client_keyspace_ops;
enum vs_err VS_MUST_USE client_snapshot_open(struct replica *r, uint64_t id, struct keyspace **out);
void client_snapshot_close(struct keyspace *view);
bool client_chunk_is_evicted(struct replica *r, uint64_t index, uint32_t data_off);

/* --- receive.c --- */

/* Handle m, which is no recall, and free it.  False: it is malformed. */
bool client_receive(struct client *c, struct wire_message *m) EXCLUDES(c->mutex);
/* Wait for the next message.  Needs the turn at the wire. */
enum vs_err VS_MUST_USE client_read_message(struct client *c, struct wire *wire,
					    struct wire_message **out) EXCLUDES(c->mutex);
/* Receive until t has its reply or the link's thread is needed, and end the turn. */
void client_receive_reply(struct client *c, const struct token *t) REQUIRES(c->mutex);
/* End the connection.  No later message is handled, because one may be missing before it. */
void client_fail_receive(struct client *c, enum vs_err err) REQUIRES(c->mutex);
/* The member's state, from a heartbeat or an attachment.  False: it is malformed. */
bool client_take_status(struct client *c, struct reader *r, bool attached) REQUIRES(c->mutex);
void client_take_grant(struct client *c, uint64_t lease, uint64_t id, uint8_t cover)
	REQUIRES(c->mutex);

/* --- monitor.c --- */

/* A connection begins, whose dialing took so long. */
void monitor_begin(struct client *c, uint64_t dial_ms) REQUIRES(c->mutex);
void *monitor_main(void *client);

/* --- link.c --- */

enum vs_err VS_MUST_USE link_start(struct client *c);
void link_stop(struct client *c) EXCLUDES(c->mutex);

#endif
