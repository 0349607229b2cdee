/*
 * opstats: how many operations of each kind the kernel asked for, how long they
 * took, the slowest of late, and those that are being served.
 *
 * An operation lasts from the moment its request was read until its answer is
 * given, so the wait for the disk counts where the promise asks for one.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_OPSTATS_H
#define VS_FS_OPSTATS_H

#include "engine/base/hist.h"
#include "engine/base/meter.h"
#include "engine/base/thread.h"

/* Clients send these numbers to their members (meter.h), so the order is fixed. */
#define OPSTATS_TABLE(X)      \
	X(LOOKUP, "lookup")   \
	X(GETATTR, "getattr") \
	X(SETATTR, "setattr") \
	X(OPEN, "open")       \
	X(CREATE, "create")   \
	X(READ, "read")       \
	X(WRITE, "write")     \
	X(CLOSE, "close")     \
	X(FSYNC, "fsync")     \
	X(LIST, "list")       \
	X(MAKE, "make")       \
	X(REMOVE, "remove")   \
	X(RENAME, "rename")   \
	X(XATTR, "xattr")     \
	X(OTHER, "other")

enum opstats_kind {
#define X(name, text) OPSTATS_##name,
	OPSTATS_TABLE(X)
#undef X
		OPSTATS_KINDS, /* also: not counted */
	OPSTATS_S3_REQUEST,    /* only while it is being served */
};

/* "lookup". */
const char *opstats_name(enum opstats_kind kind);

/* An operation under way. */
struct opstats_op {
	enum opstats_kind kind;
	uint64_t inode, began_ns; /* monotonic */
};

#define OPSTATS_SLOW 8u
#define OPSTATS_SLOW_S 3600u /* how long a slow one is remembered */

struct opstats_slow {
	enum opstats_kind kind;
	uint64_t inode, duration_ns;
	uint64_t ended_ns; /* monotonic; 0: no entry */
};

#define OPSTATS_SERVED 256u /* more at a time are not noted */

struct opstats {
	/* clock_mono_ns when serving began, with the kind in its low byte; 0: the slot is free. */
	struct {
		_Atomic uint64_t began;
		uint8_t padding[56]; /* each thread keeps its cache line */
	} served[OPSTATS_SERVED];
	struct hist latency[OPSTATS_KINDS]; /* nanoseconds */
	_Atomic uint64_t slow_ns;           /* shorter ones are not among the slowest */
	_Atomic uint64_t slow_until_ns;     /* when the oldest is forgotten */
	struct mutex lock;
	struct opstats_slow slow[OPSTATS_SLOW]; /* under lock, the slowest first */
	struct meter meter;                     /* the same operations, for the whole cluster */
};

void opstats_init(struct opstats *s);
void opstats_fini(struct opstats *s);

/* For struct vs_cancel: whether that clock has reached the uint64_t at end_ns. */
bool opstats_has_passed(void *end_ns);
/* op ended at now_ns. */
void opstats_add(struct opstats *s, const struct opstats_op *op, uint64_t now_ns);
/* A request has read or written so much of a file. */
void opstats_add_bytes(struct opstats *s, uint64_t inode, uint64_t read_bytes,
		       uint64_t written_bytes);
/* This thread begins to serve an operation.  It passes the result to opstats_end_serving. */
uint32_t opstats_begin_serving(struct opstats *s, enum opstats_kind kind, uint64_t now_ns);
void opstats_end_serving(struct opstats *s, uint32_t slot);
/* The one that has been served longest.  Its kind is OPSTATS_KINDS if there is none. */
struct opstats_op opstats_oldest_served(struct opstats *s);
/* The slowest of the last hour, slowest first; returns how many. */
unsigned opstats_slowest(struct opstats *s, uint64_t now_ns, struct opstats_slow out[OPSTATS_SLOW]);

#endif
