#include "fs/coherence/suspect.h"

#include "fs/coherence/coherence_int.h"

static void unlist(struct inode *i, enum suspicion kind)
{
	if (i->suspect[kind].le_prev)
		LIST_REMOVE(i, suspect[kind]);
	i->suspect[kind].le_prev = NULL;
}

void suspect_add(struct fs *fs, struct inode *i, enum suspicion kind)
{
	struct suspects *s = &fs->coherence->suspects;

	mutex_lock(&s->mutex);
	/* A list has no reference: the handles have one until suspect_forget. */
	if (i->readable_handles && !i->suspect[kind].le_prev)
		LIST_INSERT_HEAD(&s->list[kind], i, suspect[kind]);
	mutex_unlock(&s->mutex);
}

void suspect_forget(struct fs *fs, struct inode *i)
{
	struct suspects *s = &fs->coherence->suspects;

	vs_assert(!i->readable_handles);
	mutex_lock(&s->mutex);
	for (enum suspicion kind = 0; kind < SUSPICIONS; kind++)
		unlist(i, kind);
	mutex_unlock(&s->mutex);
}

size_t suspect_find(struct fs *fs, const struct suspect_query *q, size_t most, uint64_t *ids)
{
	struct suspects *s = &fs->coherence->suspects;
	size_t count = 0;

	mutex_lock(&s->mutex);
	if (s->epoch[q->kind] != q->epoch) {
		mutex_unlock(&s->mutex);
		for (struct inode *i = NULL; (i = inode_next(&fs->table, i));)
			suspect_add(fs, i, q->kind);
		mutex_lock(&s->mutex);
	}
	s->epoch[q->kind] = q->epoch;
	for (struct inode *i = LIST_FIRST(&s->list[q->kind]), *next; i && count < most; i = next) {
		next = LIST_NEXT(i, suspect[q->kind]);
		if (!q->is_due(fs, i))
			unlist(i, q->kind);
		else if (ids)
			ids[count++] = i->id;
		else
			count++;
	}
	mutex_unlock(&s->mutex);
	return count;
}
