#include "fs/coherence/lock_user.h"

#include "fs/coherence/lock_int.h"

static bool counts(const struct lock_table *t, const struct holder *h, uint64_t id)
{
	return h->state != HOLDER_IDLE && h->handle != &t->root && (!id || h->id == id);
}

bool lock_user_find(struct fs *fs, uint64_t id, struct lock_user *out)
{
	struct lock_table *t = fs->coherence->locks;
	const struct holder *h = NULL;

	if (!t)
		return false;
	mutex_lock(&t->mutex);
	for (uint32_t n = 0; n < BUCKETS && !h; n++)
		for (h = t->bucket[n]; h && !counts(t, h, id);)
			h = h->next;
	if (h)
		*out = (struct lock_user){h->id, (int32_t)h->pid};
	mutex_unlock(&t->mutex);
	return h;
}
