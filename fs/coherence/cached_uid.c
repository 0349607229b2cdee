#include "fs/coherence/cached_uid.h"

#include "fs/coherence/coherence_int.h"
#include "fs/coherence/notify.h"

void cached_uid_note(struct fs *fs, const struct vfs_attr *a, bool is_ordered)
{
	struct coherence *co = fs->coherence;
	struct cached_uid *e;

	if (!fs->is_shared)
		return;
	mutex_lock(&co->mutex);
	e = &co->cached_uid[a->id % CACHED_UIDS];
	if (e->id != a->id || is_ordered)
		*e = (struct cached_uid){.id = a->id, .uid = a->uid};
	else if (e->uid != a->uid)
		*e = (struct cached_uid){a->id, a->uid, e->uid, true};
	mutex_unlock(&co->mutex);
}

/* An id-mapped mount does not name its callers. */
static bool may_be(const struct vfs_call *c, uint32_t uid)
{
	return c->uid == uid || c->uid == VFS_UNKNOWN_ID;
}

enum vs_err cached_uid_check(struct fs *fs, const struct vfs_call *c, uint64_t id,
			     const struct object *o)
{
	struct coherence *co = fs->coherence;
	struct cached_uid *e;
	bool is_suspect;

	if (!fs->is_shared || !c->of_program || !c->caller || !c->uid || c->uid == o->uid)
		return VS_OK;
	mutex_lock(&co->mutex);
	e = &co->cached_uid[id % CACHED_UIDS];
	if (e->id != id) {
		is_suspect = c->uid != VFS_UNKNOWN_ID;
	} else if (e->uid != o->uid) {
		is_suspect = may_be(c, e->uid) || (e->has_former && may_be(c, e->former));
	} else {
		is_suspect = e->has_former && may_be(c, e->former);
		e->has_former &= !is_suspect; /* the next check follows this request */
	}
	mutex_unlock(&co->mutex);
	if (is_suspect)
		notify_attributes(fs, id);
	return is_suspect ? VS_ERR_STALE : VS_OK;
}
