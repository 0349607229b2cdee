#include "fs/coherence/lock_fence.h"

#include "engine/object/object_lock.h"
#include "fs/coherence/coherence_int.h"
#include "fs/coherence/lock_int.h"

#include <stdlib.h>

/* A copy of a holder. */
struct suspect {
	uint64_t session, id, owner;
	int64_t held_ns; /* the next holder came later */
	uint32_t pid;
	uint32_t opener; /* of a flock, which the descendants of that thread share; or 0 */
	bool write;
	bool lost; /* its handle knows it */
	/* The caller has inherited the lock or asked for it anew, so only a successor stops it. */
	bool lenient;
};

static struct suspect suspect_of(const struct fs *fs, const struct holder *h)
{
	const int64_t held_ns = fs->locks_held_ns;
	const bool lost = h->handle && h->handle->lost;

	return (struct suspect){.session = fs->session,
				.id = h->id,
				.owner = h->owner,
				.held_ns = held_ns > h->since_ns ? held_ns : h->since_ns,
				.pid = h->pid,
				.opener = h->flock && h->handle ? h->handle->opener : 0,
				.write = h->write,
				.lost = lost || h->lost_before,
				.lenient = !lost && h->lost_before};
}

/* The holders, unless none can have lost a lock before this epoch.  The caller frees *out. */
static enum vs_err VS_MUST_USE list_suspects(struct fs *fs, uint64_t epoch, struct suspect **out,
					     uint32_t *count)
{
	struct lock_table *t = fs->coherence->locks;
	bool any;

	mutex_lock(&t->mutex);
	any = fs->lock_owners && (!epoch || epoch != fs->lock_epoch);
	*out = any ? calloc(fs->lock_owners, sizeof **out) : NULL;
	*count = 0;
	for (uint32_t n = 0; *out && n < BUCKETS; n++)
		for (const struct holder *h = t->bucket[n]; h; h = h->next)
			(*out)[(*count)++] = suspect_of(fs, h);
	mutex_unlock(&t->mutex);
	return any && !*out ? VS_ERR_NOMEM : VS_OK;
}

static bool has_lost(struct fs *fs, const struct suspect *s)
{
	struct inode *i = inode_find(&fs->table, s->id);
	const bool lost = s->lost || (i && guard_lost_locks(fs, i));

	if (i)
		inode_put(&fs->table, i);
	return lost;
}

static bool is_successor(void *arg, const struct object_lock *l)
{
	const struct suspect *s = arg;

	return !l->usage && (l->write || s->write) &&
	       (l->session != s->session || (l->owner != s->owner && l->pid != s->pid));
}

/* VS_ERR_LOST: another owner has the lock. */
static enum vs_err VS_MUST_USE check_successor(struct fs *fs, struct suspect *s)
{
	struct object_lock there;
	const enum vs_err err = object_lock_find(fs->keys, s->id, is_successor, s, &there);

	return err == VS_ERR_NOENT ? VS_OK : err ? err : VS_ERR_LOST;
}

static bool shares_flock(const struct vfs_call *c, const struct suspect *s)
{
	return s->opener && c->descends_from && c->descends_from(c->caller, s->opener);
}

/* Whether the caller acts under the lost lock of s.  One that it has taken anew is no successor. */
static bool is_callers(const struct vfs_call *c, struct suspect *s, const struct suspect *all,
		       uint32_t count)
{
	if (!c->is_process(c->caller, s->pid)) {
		if (!shares_flock(c, s))
			return false;
		s->lenient = true;
	}
	for (uint32_t n = 0; n < count; n++) {
		if (all[n].id == s->id && !all[n].lost &&
		    (c->is_process(c->caller, all[n].pid) || shares_flock(c, &all[n]))) {
			s->owner = all[n].owner;
			s->lenient = true;
		}
	}
	return true;
}

/* The caller's holders that have lost their locks.  Unless t is NULL, require that no more do. */
static enum vs_err VS_MUST_USE list_lost(struct fs *fs, struct txn *t, const struct vfs_call *c,
					 struct suspect **out, uint32_t *count)
{
	uint32_t suspects = 0;
	uint64_t epoch;
	enum vs_err err;

	*out = NULL;
	*count = 0;
	if (!fs->lock_owners || !c || !c->is_process)
		return VS_OK;
	err = object_lock_epoch(fs->keys, t, fs->session, &epoch);
	if (!err)
		err = list_suspects(fs, epoch, out, &suspects);
	for (uint32_t n = 0; n < suspects; n++)
		(*out)[n].lost = has_lost(fs, &(*out)[n]);
	/* A swap keeps all of them in the list for is_callers. */
	for (uint32_t n = 0; n < suspects; n++) {
		struct suspect s = (*out)[n];

		if (s.lost && is_callers(c, &s, *out, suspects)) {
			(*out)[n] = (*out)[*count];
			(*out)[(*count)++] = s;
		}
	}
	return err;
}

enum vs_err lock_txn_fence(struct fs *fs, struct txn *t, const struct vfs_call *c)
{
	struct suspect *lost;
	uint32_t count;
	enum vs_err err = list_lost(fs, t, c, &lost, &count);

	for (uint32_t n = 0; n < count && !err; n++) {
		err = object_txn_if_locks_unchanged(fs->keys, t, lost[n].id);
		if (!err)
			err = check_successor(fs, &lost[n]);
	}
	free(lost);
	return err;
}

/* Whether the file is one of own_file.  With `add` it becomes one. */
static bool is_own_file(struct lock_table *t, uint64_t id, bool add)
{
	bool found = false;

	mutex_lock(&t->mutex);
	for (uint32_t n = 0; n < t->own_count && n < OWN_FILES; n++)
		found |= t->own_file[n] == id;
	if (add && !found)
		t->own_file[t->own_count++ % OWN_FILES] = id;
	mutex_unlock(&t->mutex);
	return found || add;
}

void lock_note_create(struct fs *fs, const struct vfs_call *c, uint64_t id)
{
	struct suspect *lost;
	uint32_t count;

	if (!list_lost(fs, NULL, c, &lost, &count) && count)
		(void)is_own_file(fs->coherence->locks, id, true);
	free(lost);
}

enum vs_err lock_check_write(struct fs *fs, const struct vfs_call *c, uint64_t id)
{
	struct object_raw raw;
	struct suspect *lost;
	struct object o = {0};
	uint32_t count;
	bool is_quiet = true;
	enum vs_err err = list_lost(fs, NULL, c, &lost, &count);

	if (!err && count)
		err = record_get(fs, id, &raw, &o);
	for (uint32_t n = 0; n < count && !err; n++) {
		if (lost[n].lenient && !check_successor(fs, &lost[n]))
			continue;
		if (id == lost[n].id)
			err = VS_ERR_PERM;
		is_quiet &= o.session == fs->session || o.ctime_ns <= lost[n].held_ns;
	}
	free(lost);
	if (err || !count)
		return err;
	return is_own_file(fs->coherence->locks, id, is_quiet) ? VS_OK : VS_ERR_PERM;
}
