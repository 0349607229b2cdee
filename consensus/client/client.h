/*
 * client: a replica (replica.h) without a store, served by one member of a cluster at a time.
 *
 * It caches the keys that it reads.  Its member sends it, in log order, every transaction that
 * changes one of them, so the cache and each fetch show one state that only moves forward.  The
 * member also extends its read lease to the client (service.h).
 *
 * When the member fails, calls wait while the client attaches its session to another one.  That
 * settles which proposals took effect, and the others are sent again.  A call that finds no member
 * for timeout_ms returns VS_ERR_NO_QUORUM.  If the session has expired, a new one with the same id
 * begins, without the locks and files of the old one.
 *
 * Thread rule: thread-safe, but for open and close.
 */
#ifndef VS_CONSENSUS_CLIENT_H
#define VS_CONSENSUS_CLIENT_H

#include "consensus/net/channel.h"
#include "consensus/raft/membership.h"
#include "consensus/replica/replica.h"
#include "consensus/wire/protocol.h"
#include "engine/base/env.h"

#define CLIENT_SEEDS_MAX MEMBERS_MAX
#define CLIENT_LABEL_MAX 256u /* bytes with the NUL */
#define CLIENT_CACHE_DEFAULT (128u << 20)

struct client;
struct meter;
struct outcome;

enum client_event {
	CLIENT_CONNECTED,
	CLIENT_DISCONNECTED, /* also when no member can be reached, once for each cause */
	CLIENT_SESSION_LOST,
	CLIENT_DAMAGE, /* not again for the same chunk, until another has failed */
};

/* What another process needs to continue the session.  All zeros at first. */
struct client_memory {
	uint64_t history, generation, began;
	/* The process may die while it writes one copy. */
	_Atomic uint32_t seen_copy, members_copy;
	struct wire_position seen[2];
	struct membership members[2];
	uint32_t position; /* of the address that was dialed last; only a hint */
};

struct client_config {
	uint32_t seed_count; /* addresses of members, at least one; the others are learned */
	char seed[CLIENT_SEEDS_MAX][MEMBER_ADDR_MAX];
	char label[CLIENT_LABEL_MAX]; /* for operators, such as HOST:MOUNTPOINT */
	uint64_t session;             /* unique, with WIRE_SESSION_BIT; 0: a random one */
	struct client_memory *memory; /* kept up to date; may be NULL */
	struct channel_dialer dialer;
	struct env *env;               /* for clocks and random bits only; outlives the client */
	uint64_t cache_bytes;          /* 0: CLIENT_CACHE_DEFAULT */
	uint32_t timeout_ms;           /* 0: 30 s */
	bool read_only;                /* see client_set_read_only */
	uint32_t (*nonblock_ms)(void); /* of the calling thread, as in tier_config; may be NULL */
	/* One sentence for the log; it must be quick, and not call the client.  May be NULL. */
	void (*event)(void *arg, enum client_event what, const char *text);
	void *arg;
	const struct vs_cancel *cancel; /* ends the wait of client_open; may be NULL */
};

/*
 * Begin a session.  Waits up to timeout_ms for a member with a majority, but fails at once if every
 * seed refuses this client.  To continue a session, it waits without a limit.  why is the cause of
 * an error.
 */
enum vs_err VS_MUST_USE client_open(const struct client_config *config, struct client **out,
				    char why[CHANNEL_WHY_MAX]);
/*
 * End the other sessions with this client's certificate name, address and label that is_dead
 * confirms and that do not answer.  Returns their number.  After an error they expire as usual.
 */
uint32_t client_end_predecessors(struct client *c, bool (*is_dead)(void *arg, uint64_t session),
				 void *arg);
/* Complete an outcome that the last process has left.  Call before the first proposal. */
void client_settle(struct client *c, struct outcome *o);
/* From now on calls wait for a member only briefly, or limit_ms in all, so that an unmount ends. */
void client_hurry(struct client *c, uint32_t limit_ms);
/* Attach the session through a new connection.  why is for the log.  Does not block. */
void client_reconnect(struct client *c, const char *why);
/* Send the member what the meter has counted.  False: nothing is new, or no member can take it. */
bool client_report_activity(struct client *c, struct meter *meter);
/* End the session if a member answers.  No call is under way. */
void client_close(struct client *c);

/* Valid as long as the client. */
struct replica *client_replica(struct client *c);
/* A read-only client starts no change of its own.  A read-only certificate also makes it one. */
void client_set_read_only(struct client *c, bool read_only);

struct client_status {
	uint64_t session, cluster;
	bool connected;
	bool is_refused;          /* no member has taken it in its last round, and one refused it */
	uint32_t foreign_replies; /* in a row, from members of another cluster or a restored one */
	bool has_majority;        /* as its member last reported */
	bool may_write;           /* its certificate allows that */
	uint32_t member;          /* that it is connected to, or was last */
	uint32_t lease_ms;        /* the member's read lease; 0: none yet */
	uint32_t session_ms;      /* a session expires after so long without a member */
	char address[MEMBER_ADDR_MAX];
	char problem[CHANNEL_WHY_MAX]; /* why it is not connected */
	int64_t clock_ahead_s;         /* of this machine, against the cluster; 0 if unknown */
	struct membership members;
	uint32_t running; /* as in wire_status */
	uint64_t cache_bytes, cache_limit_bytes;
	/* Since client_open. */
	uint64_t requests; /* all but renewals, heartbeats and questions about free space */
	uint64_t fetches, proposals, barriers, renewals, recalls;
	uint64_t bytes_read, bytes_written; /* of file data */
	uint64_t connections, sessions_lost;
};
/* Does not block. */
void client_status(struct client *c, struct client_status *out);

#endif
