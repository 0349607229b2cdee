/* delegation_recall: waiting for another mount's delegation, and remembering what is shared. */
#include "engine/base/run_clock.h"
#include "engine/base/timeouts.h"
#include "engine/object/object_delegation.h"
#include "fs/record/delegation_int.h"

#include <unistd.h>

#define POLL_US 500u
#define SILENT_US 20000u
#define ALIVE_MS 500u /* for a client that is attached, but slow */
#define GAP_MS 1000u  /* of a longer time between two polls, the daemon was suspended */

void delegation_note_shared(struct fs *fs, uint64_t id)
{
	struct delegations *all = delegations_of(fs);

	if (!all)
		return;
	mutex_lock(&all->mutex);
	all->shared[id % SHARED_OBJECTS] =
		(struct shared_object){id, fs_now_ms(fs) + DELEGATION_SHARED_MS};
	mutex_unlock(&all->mutex);
}

bool delegation_is_shared(const struct delegations *all, uint64_t id, uint64_t now_ms)
{
	const struct shared_object *s = &all->shared[id % SHARED_OBJECTS];

	return s->id == id && now_ms < s->until_ms;
}

/* *holder is 0 unless it is another session.  A member that knows no volumes knows none. */
static enum vs_err VS_MUST_USE find_foreign(struct fs *fs, uint64_t id, uint64_t *holder)
{
	const struct delegations *all = delegations_of(fs);
	enum vs_err err = VS_OK;

	*holder = 0;
	if (all && id > OBJECT_HIDDEN_ROOT)
		err = delegation_find(all->base, id, holder);
	if (*holder == fs->session)
		*holder = 0;
	return err;
}

bool delegation_is_foreign(struct fs *fs, uint64_t id)
{
	uint64_t holder;

	return !find_foreign(fs, id, &holder) && holder;
}

static enum vs_err VS_MUST_USE await_return(struct fs *fs, uint64_t id, uint64_t holder,
					    uint32_t limit_ms)
{
	uint8_t question[DELEGATION_QUESTION_LEN] = {DELEGATION_QUESTION};
	struct run_clock waited = {.mono_ms = fs_now_ms(fs)};
	enum vs_err err = VS_OK;

	put_le64(question + 1, id);
	delegation_note_shared(fs, id);
	while (!err && holder) {
		if (run_clock_read(&waited, fs_now_ms(fs), GAP_MS) >= limit_ms)
			return VS_ERR_BUSY;
		usleep(replica_ask(fs->replica, holder, bytes_of(question, sizeof question),
				   ALIVE_MS, &(uint8_t){0})
			       ? SILENT_US
			       : POLL_US);
		err = replica_barrier(fs->replica);
		if (!err)
			err = find_foreign(fs, id, &holder);
	}
	return err;
}

static enum vs_err VS_MUST_USE recall(struct fs *fs, uint64_t id, uint32_t limit_ms)
{
	uint64_t holder;
	const enum vs_err err = find_foreign(fs, id, &holder);

	return err || !holder ? err : await_return(fs, id, holder, limit_ms);
}

/* A session expires a timeout after the failover that its node's crash may cause. */
enum vs_err delegation_recall(struct fs *fs, uint64_t id)
{
	return recall(fs, id, fs_timeout_ms(fs) + TIMEOUT_FAILOVER_MS);
}

bool delegation_is_withheld(struct fs *fs, uint64_t id)
{
	return recall(fs, id, ALIVE_MS) == VS_ERR_BUSY;
}
