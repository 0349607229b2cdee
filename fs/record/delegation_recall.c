/* delegation_recall: waiting for another mount's delegation, and remembering what is shared. */
#include "fs/record/capability.h"
#include "fs/record/delegation_int.h"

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

bool delegation_is_foreign(struct fs *fs, uint64_t id)
{
	return capability_is_held(fs, id, RIGHT_NAMES);
}

/* The holder's changes were not announced, so the lease does not replace the barrier (lease.h). */
static enum vs_err VS_MUST_USE recall(struct fs *fs, uint64_t id, enum recall what)
{
	struct capability held;
	enum vs_err err = capability_find(fs, id, RIGHT_NAMES, &held);

	if (err || !held.session)
		return err;
	delegation_note_shared(fs, id);
	err = capability_recall(fs, id, RIGHT_NAMES, what);
	if (err == VS_ERR_BUSY && !replica_has_leader(fs->replica))
		return VS_ERR_NO_QUORUM;
	return err ? err : replica_barrier(fs->replica);
}

enum vs_err delegation_recall(struct fs *fs, uint64_t id)
{
	return recall(fs, id, RECALL_AWAIT);
}

bool delegation_is_withheld(struct fs *fs, uint64_t id)
{
	return recall(fs, id, RECALL_LOOKUP) == VS_ERR_BUSY;
}
