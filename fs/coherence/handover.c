#include "fs/coherence/handover.h"

#include "fs/coherence/coherence_int.h"
#include "fs/record/aside.h"

#define POLL_MS 2u
#define POLLS_MAX 5000u
#define UNANSWERED_MAX 20u /* in a row */

static uint64_t saver_of(struct fs *fs, uint64_t id)
{
	struct object_raw raw;
	struct object o;

	return record_get(fs, id, &raw, &o) ? 0 : aside_other_saver(fs, id, &o);
}

void handover_request(struct fs *fs, uint64_t id, enum question_kind what)
{
	const uint64_t session = replica_clustered(fs->replica) ? saver_of(fs, id) : 0;
	struct question q = {.kind = what, .id = id};
	uint32_t unanswered = 0;

	for (uint32_t n = 0; session && n < POLLS_MAX && unanswered < UNANSWERED_MAX; n++) {
		uint8_t busy = false;

		unanswered = question_ask(fs, session, &q, &busy) ? 0 : unanswered + 1;
		if (!unanswered && !busy && q.kind == QUESTION_BUSY) {
			(void)!replica_barrier(fs->replica);
			return;
		}
		if (busy)
			q.kind = QUESTION_BUSY;
		fs_sleep(POLL_MS);
	}
}

bool handover_answer(struct fs *fs, const struct question *q)
{
	struct coherence *co = fs->coherence;
	bool busy = false;

	mutex_lock(&co->mutex);
	if (q->kind == QUESTION_BUSY) {
		for (uint32_t n = 0; n < co->handover_count; n++)
			busy |= co->handover[n].id == q->id;
	} else if (co->handover_count < HANDOVERS_MAX) {
		co->handover[co->handover_count++] = *q;
		busy = true;
		worker_wake(&fs->committer);
	}
	mutex_unlock(&co->mutex);
	return busy;
}

bool handover_next(struct fs *fs, struct question *out)
{
	struct coherence *co = fs->coherence;
	bool any;

	mutex_lock(&co->mutex);
	any = co->handover_count;
	*out = co->handover[0];
	mutex_unlock(&co->mutex);
	return any;
}

void handover_done(struct fs *fs)
{
	struct coherence *co = fs->coherence;

	mutex_lock(&co->mutex);
	vs_assert(co->handover_count);
	memmove(co->handover, co->handover + 1, --co->handover_count * sizeof *co->handover);
	mutex_unlock(&co->mutex);
}
