#include "fs/record/question.h"

#include "fs/record/record.h"

#define QUESTION_LEN 17u
#define PROBE_LEN 50u
#define ALIVE_MS 500u /* for a slow client; it also has other members ask around a broken link */

static size_t length_of(uint8_t kind)
{
	return kind == QUESTION_PROBE ? PROBE_LEN : QUESTION_LEN;
}

bool question_ask(struct fs *fs, uint64_t session, const struct question *q, uint8_t *answer)
{
	const bool is_about_lock = q->kind <= QUESTION_FLOCK || q->kind == QUESTION_PROBE;
	uint8_t b[PROBE_LEN] = {(uint8_t)q->kind};

	put_le64(b + 1, q->id);
	put_le64(b + 9, q->owner);
	put_le64(b + 17, q->probe.origin_session);
	put_le64(b + 25, q->probe.origin_owner);
	put_le64(b + 33, q->probe.lap);
	put_le64(b + 41, q->probe.last_lap);
	b[49] = q->probe.hops;
	return !replica_ask(fs->replica, session, bytes_of(b, length_of(b[0])),
			    is_about_lock ? 0 : ALIVE_MS, answer);
}

static bool is_known(uint8_t kind)
{
	return (kind >= QUESTION_FCNTL && kind <= QUESTION_BUSY) || kind == QUESTION_YIELD ||
	       (kind >= QUESTION_FLUSH && kind <= QUESTION_DISOWN) ||
	       (kind >= QUESTION_RECALL && kind <= QUESTION_USES);
}

bool question_decode(struct bytes b, struct question *out)
{
	const uint8_t *p = b.p;

	if (!b.len || !is_known(*p) || b.len != length_of(*p))
		return false;
	*out = (struct question){.kind = *p, .id = get_le64(p + 1), .owner = get_le64(p + 9)};
	if (*p == QUESTION_PROBE)
		out->probe = (struct lock_probe){get_le64(p + 17), get_le64(p + 25),
						 get_le64(p + 33), get_le64(p + 41), p[49]};
	return true;
}
