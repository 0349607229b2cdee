#include "fs/coherence/question.h"

#include "fs/record/record.h"

#define QUESTION_LEN 17u

bool question_ask(struct fs *fs, uint64_t session, const struct question *q, uint8_t *answer)
{
	uint8_t b[QUESTION_LEN] = {(uint8_t)q->kind};

	put_le64(b + 1, q->id);
	put_le64(b + 9, q->owner);
	return replica_ask(fs->replica, session, bytes_of(b, sizeof b), answer);
}

bool question_decode(struct bytes b, struct question *out)
{
	const uint8_t *p = b.p;

	if (b.len != QUESTION_LEN || *p < QUESTION_FCNTL || *p > QUESTION_RANGE)
		return false;
	*out = (struct question){*p, get_le64(p + 1), get_le64(p + 9)};
	return true;
}
