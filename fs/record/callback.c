#include "fs/record/callback.h"

#include "engine/base/clock.h"
#include "fs/coherence/broadcast.h"
#include "fs/coherence/coherence_int.h"
#include "fs/coherence/deadlock.h"
#include "fs/coherence/lock.h"
#include "fs/coherence/open_files.h"
#include "fs/record/delegation.h"
#include "fs/record/record.h"

#include <string.h>

#define CALLBACK_LEN 17u
#define PROBE_LEN 50u
#define ALIVE_MS 500u /* for a slow client; it also has other members ask around a broken link */

static size_t length_of(uint8_t kind, bool has_ticket)
{
	return kind == CALLBACK_PROBE ? PROBE_LEN + (has_ticket ? 8 : 0) : CALLBACK_LEN;
}

bool callback_send(struct fs *fs, uint64_t session, const struct callback *q, uint8_t *answer)
{
	const bool is_about_lock = q->kind <= CALLBACK_FLOCK || q->kind == CALLBACK_PROBE;
	uint8_t b[PROBE_LEN + 8] = {(uint8_t)q->kind};

	put_le64(b + 1, q->id);
	put_le64(b + 9, q->owner);
	put_le64(b + 17, q->probe.origin_session);
	put_le64(b + 25, q->probe.origin_owner);
	put_le64(b + 33, q->probe.lap);
	put_le64(b + 41, q->probe.last_lap);
	b[49] = q->probe.hops;
	put_le64(b + 50, q->probe.origin_ticket);
	return !replica_ask(fs->replica, session, bytes_of(b, length_of(*b, get_le64(b + 50))),
			    is_about_lock ? 0 : ALIVE_MS, answer);
}

static bool is_known(uint8_t kind)
{
	return (kind >= CALLBACK_FCNTL && kind <= CALLBACK_BUSY) || kind == CALLBACK_YIELD ||
	       (kind >= CALLBACK_FLUSH && kind <= CALLBACK_DISOWN) ||
	       (kind >= CALLBACK_RECALL && kind <= CALLBACK_OPEN);
}

/* --- answering --- */

/* False: it is malformed, or of an unknown kind. */
static bool decode(struct bytes b, struct callback *out)
{
	const uint8_t *p = b.p;

	if (!b.len || !is_known(*p) || b.len != length_of(*p, b.len > PROBE_LEN))
		return false;
	*out = (struct callback){.kind = *p, .id = get_le64(p + 1), .owner = get_le64(p + 9)};
	if (*p == CALLBACK_PROBE)
		out->probe = (struct lock_probe){get_le64(p + 17),
						 get_le64(p + 25),
						 get_le64(p + 33),
						 get_le64(p + 41),
						 p[49],
						 0};
	if (b.len > PROBE_LEN)
		out->probe.origin_ticket = get_le64(p + 50);
	return true;
}

static enum queue_answer answer_from_queue(struct fs *fs, const struct callback *q)
{
	struct coherence *co = fs->coherence;
	bool busy = false, was_idle;

	mutex_lock(&co->mutex);
	was_idle = !co->recall_count;
	if (q->kind == CALLBACK_BUSY) {
		for (uint32_t n = 0; n < co->recall_count; n++)
			busy |= co->recalls[n].id == q->id &&
				(!q->owner || co->recalls[n].kind == q->owner);
	} else if (co->recall_count < RECALL_QUEUE_MAX) {
		co->recalls[co->recall_count] = *q;
		co->recalls[co->recall_count++].queued_ns = clock_mono_ns();
		worker_wake(&fs->recall);
		busy = true;
	}
	mutex_unlock(&co->mutex);
	if (!busy)
		return QUEUE_IDLE;
	if (was_idle)
		return QUEUE_BUSY_ANEW;
	return replica_has_leader(fs->replica) ? QUEUE_BUSY : QUEUE_WITHOUT_LEADER;
}

uint8_t callback_answer(void *arg, struct bytes callback)
{
	struct callback q;

	if (!decode(callback, &q))
		return callback.len && *(const uint8_t *)callback.p == CALLBACK_PLACES &&
		       lock_queue_receive(arg, callback);
	if (q.kind == CALLBACK_FCNTL || q.kind == CALLBACK_FLOCK)
		return (uint8_t)lock_fate(arg, &q);
	if (q.kind == CALLBACK_OPEN)
		return open_files_answer(arg, &q);
	if (q.kind == CALLBACK_RECALL)
		delegation_answer(arg, q.id);
	else if (q.kind == CALLBACK_PROBE)
		deadlock_receive(arg, &q);
	else
		return q.kind >= CALLBACK_SAVE_ALL ? broadcast_answer(arg, &q)
						   : (uint8_t)answer_from_queue(arg, &q);
	return 0;
}

bool callback_peek(struct fs *fs, uint32_t n, struct callback *out)
{
	struct coherence *co = fs->coherence;
	bool exists;

	mutex_lock(&co->mutex);
	exists = n < co->recall_count;
	if (exists)
		*out = co->recalls[n];
	mutex_unlock(&co->mutex);
	return exists;
}

void callback_remove(struct fs *fs, uint32_t n)
{
	struct coherence *co = fs->coherence;

	mutex_lock(&co->mutex);
	vs_assert(n < co->recall_count);
	memmove(co->recalls + n, co->recalls + n + 1,
		(--co->recall_count - n) * sizeof *co->recalls);
	mutex_unlock(&co->mutex);
}
