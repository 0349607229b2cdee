#include "fs/coherence/question.h"

#include "engine/base/run_clock.h"
#include "engine/base/timeouts.h"
#include "fs/coherence/coherence_int.h"

#define QUESTION_LEN 17u
#define TIMEOUT_MS 10000u
#define ATTEMPTS 10u /* for a mount that is busy; after that it gets one, until it answers */
#define SILENT_MS ((uint64_t)TIMEOUT_CLOSE_HEARTBEATS * TIMEOUT_HEARTBEAT_MS)

_Static_assert(SILENT_MS < TIMEOUT_FAILOVER_MS,
	       "a paused client must be disconnected before a question to it times out");

uint32_t question_timeout_ms(const struct fs *fs)
{
	return fs->config.timeout_ms ? fs->config.timeout_ms : TIMEOUT_MS;
}

static enum vs_err VS_MUST_USE ask(struct fs *fs, uint64_t session, const struct question *q,
				   uint32_t alive_ms, uint8_t *answer)
{
	uint8_t b[QUESTION_LEN] = {(uint8_t)q->kind};

	put_le64(b + 1, q->id);
	put_le64(b + 9, q->owner);
	return replica_ask(fs->replica, session, bytes_of(b, sizeof b), alive_ms, answer);
}

bool question_ask(struct fs *fs, uint64_t session, const struct question *q, uint8_t *answer)
{
	return !ask(fs, session, q, 0, answer);
}

enum vs_err question_insist(struct fs *fs, uint64_t session, const struct question *q,
			    uint8_t *answer)
{
	_Atomic uint64_t *silent = &fs->coherence->silent[session % CONTESTS];
	const uint32_t timeout_ms = question_timeout_ms(fs);
	const uint32_t alive_ms =
		timeout_ms > TIMEOUT_FAILOVER_MS ? timeout_ms : TIMEOUT_FAILOVER_MS;
	struct run_clock waited = {.mono_ms = fs_now_ms(fs)};
	bool goes_on = true;

	for (uint32_t attempt = 1; goes_on; attempt++) {
		const enum vs_err err = ask(fs, session, q, alive_ms, answer);
		const uint64_t waited_ms = run_clock_read(&waited, fs_now_ms(fs), SILENT_MS);

		if (!err)
			atomic_compare_exchange_strong(silent, &session, 0);
		if (!err || err == VS_ERR_TIMEOUT)
			return err;
		goes_on = *silent != session &&
			  (attempt < ATTEMPTS ||
			   (err == VS_ERR_BUSY && waited_ms < TIMEOUT_FAILOVER_MS));
	}
	*silent = session;
	return VS_ERR_NOENT;
}

bool question_decode(struct bytes b, struct question *out)
{
	const uint8_t *p = b.p;

	if (b.len != QUESTION_LEN || *p < QUESTION_FCNTL || *p > QUESTION_RANGE)
		return false;
	*out = (struct question){.kind = *p, .id = get_le64(p + 1), .owner = get_le64(p + 9)};
	return true;
}
