/*
 * exchange: one request from its head to its reply, without the HTTP library.
 *
 *   exchange_new, request_add_header..., exchange_begin, exchange_feed..., exchange_finish,
 *   exchange_read... if the reply is a range, exchange_free
 *
 * After a fault the rest of the body is ignored, and the reply reports it.  In a cluster each
 * request passes a read barrier, so it sees every acknowledged change of files and of keys (P4).
 *
 * Thread rule: one thread per exchange.  The calls block.
 */
#ifndef VS_TOOLS_EXCHANGE_H
#define VS_TOOLS_EXCHANGE_H

#include "tools/s3/server/access_log.h"
#include "tools/s3/server/admission.h"
#include "tools/s3/server/gateway.h"
#include "tools/s3/server/payload.h"
#include "tools/s3/server/route.h"

#define EXCHANGE_SEND_BYTES (256u << 10) /* the server's buffer for a body that is a range */

/* What all exchanges of an endpoint share. */
struct exchange_host {
	struct fs *fs;
	const char *domain;
	bool is_tls, serves_public;
	uint32_t lock_max_s;
	struct actor_gate gate;
	struct admission admission;
	struct access_log *access_log; /* or NULL */
	struct activity *activity;     /* likewise */
	struct gateway_stats stats;
	_Atomic uint64_t next_id;
	atomic_bool knows_time; /* the majority's, because a request has passed the barrier */
	_Atomic int64_t date_offset_ns; /* from clock_mono_ns to the Date of replies */
};

/* Replies are dated outside the actor, where the majority's time cannot be read. */
void exchange_note_date(struct exchange_host *host, int64_t now_ns);

struct exchange {
	struct exchange_host *host;
	uint64_t started_ns;
	int64_t date_offset_ns; /* as that of the host, but for actor_change_ns */
	char id[17];
	int socket;                /* of the client; -1: unknown */
	const char *version;       /* of HTTP; it lasts until exchange_begin returns */
	char address[48];          /* of the client, for the access log */
	const struct route *route; /* NULL: not known */
	enum fault fault;
	bool begun, authenticated;
	bool admitted;    /* it is authenticated, or a bucket allows it to everyone */
	bool is_unframed; /* its end is unknown, so it gets its reply at once, and none may follow
			   */
	bool is_probe;    /* of the endpoint's health */
	bool is_fresh;    /* it has passed the barrier */
	bool is_provisional;        /* it passes that only after its body */
	struct text common_headers; /* of any reply; constant after exchange_begin */
	struct slow *slow;          /* for the server (slow.h) */
	struct admission_ticket ticket;
	/* For the access log. */
	struct text request_line;
	bool is_finished;
	uint64_t sent_bytes;
	struct auth auth;
	struct payload payload;
	struct api_call call;
};

/* NULL: out of memory. */
struct exchange *exchange_new(struct exchange_host *host, const char *uri);
void exchange_free(struct exchange *x);

/* method outlives the exchange's other calls. */
void exchange_begin(struct exchange *x, const char *method);
void exchange_feed(struct exchange *x, struct bytes body);
/* Run the operation, and complete x->call.reply.  What it changed is durable then (P1). */
void exchange_finish(struct exchange *x);
/* Bytes of the reply's range.  False: the connection must be broken off; the cause is logged. */
bool exchange_read(struct exchange *x, uint64_t at, void *buf, size_t len);

#endif
