/*
 * channel: the byte stream between a client and a member, in both directions at once.
 *
 * Thread rule: one thread reads while another writes or waits to write.  Any thread may cut, and
 * set or await the alarm.  Nothing else is under way at close.
 */
#ifndef VS_CONSENSUS_CHANNEL_H
#define VS_CONSENSUS_CHANNEL_H

#include "engine/base/err.h"

#include <stddef.h>
#include <stdint.h>

#define CHANNEL_TEXT_MAX 64u /* bytes of a name or an address, with the NUL */
#define CHANNEL_WHY_MAX 640u
#define CHANNEL_CERTIFICATE_LEN 32u

struct channel;
struct channel_loop;

enum channel_alarm {
	CHANNEL_ALARM_OFF,
	CHANNEL_ALARM_INPUT, /* when bytes are waiting, or the stream has ended or was cut */
	CHANNEL_ALARM_NOW,   /* a later setting does not cancel this one */
};

struct channel_ops {
	/*
	 * Blocks for at least one byte.  0: the stream has ended, failed or was cut.  After a read
	 * that fills buf, the channel may hold more bytes, which CHANNEL_ALARM_INPUT does not see.
	 */
	size_t (*read)(struct channel *c, void *buf, size_t cap);
	/*
	 * Does not block.  Returns the bytes taken, which may be 0, or -1 if the stream is broken.
	 * The next call begins with the bytes that were not taken, and has at least as many.
	 */
	long (*write)(struct channel *c, const void *buf, size_t len);
	/* Blocks until a write may take something, or would fail. */
	void (*await_writable)(struct channel *c);
	/* End the calls under way, and make later ones fail. */
	void (*cut)(struct channel *c);
	void (*close)(struct channel *c);
	/* The alarm goes off once, for one thread that awaits it now or later.  Does not block. */
	void (*set_alarm)(struct channel *c, enum channel_alarm when);
	/* False: it did not go off, for at most timeout_ms. */
	bool (*await_alarm)(struct channel *c, uint32_t timeout_ms);
	/*
	 * Have the alarm go off in a loop instead, before it is first set.  If *loop is NULL, it is
	 * made for channels of this kind, and outlives them.  False: no memory or no descriptor.
	 */
	bool (*join)(struct channel *c, struct channel_loop **loop, uint32_t tag);
};

struct channel_loop_ops {
	/* The next alarm and its channel's tag.  CHANNEL_ALARM_OFF: none in time, or stopped. */
	enum channel_alarm (*await)(struct channel_loop *l, uint32_t timeout_ms, uint32_t *tag);
	/* End all waits, also later ones. */
	void (*stop)(struct channel_loop *l);
	void (*close)(struct channel_loop *l);
};

struct channel_loop {
	const struct channel_loop_ops *ops;
};

/* Implementations embed this as their first member. */
struct channel {
	const struct channel_ops *ops;
};

/* What the member knows about the client at the other end before it has said anything. */
struct channel_peer {
	char name[CHANNEL_TEXT_MAX];                  /* from its certificate; "" without TLS */
	uint8_t certificate[CHANNEL_CERTIFICATE_LEN]; /* identifies that; zeros without TLS */
	char address[CHANNEL_TEXT_MAX];
	bool read_only;
	uint64_t volume;    /* that it is confined to, as a volume_tag; 0: none */
	int64_t expires_at; /* of its certificate, in Unix seconds; 0: unknown, or no TLS */
	uint8_t digest[CHANNEL_CERTIFICATE_LEN]; /* of the whole certificate; zeros: likewise */
	int64_t issued_by;                       /* as in tls_identity; 0: likewise */
};

/* How a client reaches members. */
struct channel_dialer {
	/*
	 * Connect to HOST:PORT; gives up after about two seconds.  why is the cause of an error.
	 * VS_ERR_ACCES or _CONFIG: another attempt cannot succeed until an operator has acted.
	 */
	enum vs_err (*dial)(void *arg, const char *address, struct channel **out,
			    char why[CHANNEL_WHY_MAX]);
	void *arg;
};

#endif
