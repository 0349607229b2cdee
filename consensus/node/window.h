/*
 * window: the latest entries of the log with their bytes, in memory: what a
 * leader sends and what is written next, without reading the disk.
 *
 * A payload is one entry's bytes as they travel (replog.h), made once: from a
 * proposal or from a message, verified.  Queues, writes and the window share
 * it by counting references.
 *
 * The window holds entries first..last.  Old ones leave when there are more
 * than its limits allow; entries that are not written yet must stay, which is
 * the caller's to see to (window_room).
 *
 * Thread rule: payload_take and payload_drop are thread-safe; a window has one
 * owner.
 */
#ifndef VS_CONSENSUS_WINDOW_H
#define VS_CONSENSUS_WINDOW_H

#include "consensus/raft/message.h"
#include "engine/store/replog.h"

#include <stdatomic.h>
#include <sys/uio.h>

#define WINDOW_ENTRIES 8192u
#define PAYLOAD_PARTS 2u

struct payload {
	atomic_uint refs;
	enum raft_entry_type type;
	struct payload *next; /* of the queue that it is in */
	struct replog_entry
		e;       /* points into the payload; index and term are set when it is ordered */
	uint32_t len;    /* bytes on the wire */
	uint32_t origin; /* the other node that waits for it, or 0 */
	bool origin_has_data; /* and has not been sent the entry yet (node_slots.h) */
	struct bytes shared;  /* its last bytes, if it has a reference to them (shared.h) */
	uint8_t bytes[];      /* the others */
};

/*
 * A transaction's, stamped with the pair that makes it happen once: meta, data
 * and the checksums of data's blocks are kept.  NULL: no memory.  One
 * reference is the caller's.
 */
struct payload *payload_txn(const struct txn *t, const uint8_t *table, uint64_t session,
			    uint64_t sequence);
/*
 * An entry that came over the wire.  VS_ERR_NOMEM; VS_ERR_BAD_FRAME and the
 * errors of replog_decode when it does not verify.
 */
enum vs_err VS_MUST_USE payload_received(const struct raft_entry *e, uint64_t index,
					 struct payload **out);
/* A LOG_CHECKPOINT entry.  NULL: no memory. */
struct payload *payload_mark(struct bytes meta);
/* NOOP and CONFIG entries of the core's own making.  NULL: no memory. */
struct payload *payload_own(const struct raft_entry *e);

/* Whether e lacks the file data that its first bytes announce. */
bool payload_is_head(const struct raft_entry *e);
/* Its bytes on the wire.  Returns the number of parts; the first has all but the file data. */
int payload_parts(struct payload *p, struct iovec out[PAYLOAD_PARTS]);

void payload_take(struct payload *p);
void payload_drop(struct payload *p);

struct window_slot {
	uint64_t term;
	struct payload *p;
};

struct window {
	uint64_t first, last; /* first == last + 1: empty */
	uint64_t bytes, bytes_max;
	struct window_slot slot[WINDOW_ENTRIES]; /* entry i at i % WINDOW_ENTRIES */
};

/* Empty, the next entry is last + 1. */
void window_init(struct window *w, uint64_t last, uint64_t bytes_max);
void window_fini(struct window *w);

/* Append entry last + 1; takes a reference. */
void window_put(struct window *w, uint64_t term, struct payload *p);
/* NULL: not in the window.  Borrowed. */
const struct window_slot *window_get(const struct window *w, uint64_t index);
/* Drop entries from index on. */
void window_cut(struct window *w, uint64_t index);
/* Entries up to written may go; the oldest do until the limits hold. */
void window_trim(struct window *w, uint64_t written);
/* Whether count more entries fit when those up to written may go. */
bool window_room(const struct window *w, uint64_t written, uint32_t count);

#endif
