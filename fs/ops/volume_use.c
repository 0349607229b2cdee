#include "fs/ops/volume_use.h"

#include "engine/object/object_owner.h"
#include "fs/record/record.h"

struct search {
	struct fs *fs;
	uint64_t volume, found;
};

static enum vs_err note_if_inside(struct search *s, uint64_t id)
{
	uint64_t volume;
	const enum vs_err err = volume_of(s->fs->keys, id, &volume);

	if (!err && volume == s->volume)
		s->found = id;
	return err;
}

static enum vs_err VS_MUST_USE see_open_files(struct search *s)
{
	enum vs_err err = VS_OK;

	for (struct inode *i = NULL; (i = inode_next(&s->fs->table, i));)
		if (!err && i->opens)
			err = note_if_inside(s, i->id);
	return err;
}

static enum vs_err see_mark(void *search, struct bytes key, struct bytes value)
{
	struct search *s = search;
	struct key k;

	(void)value;
	key_set(&k, key);
	return key.len == 17 && object_find_abandoned(s->fs->keys, &k) == VS_ERR_NOENT
		       ? note_if_inside(s, get_be64(k.b + 9) & ~OBJECT_OWNER_BIT)
		       : VS_OK;
}

enum vs_err volume_find_use(struct fs *fs, uint64_t volume, uint64_t *file)
{
	struct search s = {.fs = fs, .volume = volume};
	enum vs_err err = see_open_files(&s);

	/* On a single node, such marks outlast their files only after a crash. */
	if (!err && fs->is_shared)
		err = keyspace_walk_kind(fs->keys, KEY_PENDING, see_mark, &s);
	if (!err && fs->is_shared)
		err = keyspace_walk_kind(fs->keys, KEY_LOCK_HOLDER, see_mark, &s);
	*file = s.found;
	return err;
}

enum vs_err volume_check_unused_here(struct fs *fs, uint64_t volume)
{
	struct search s = {.fs = fs, .volume = volume};
	enum vs_err err = note_if_inside(&s, fs->root);

	if (!err && !s.found)
		err = see_open_files(&s);
	return !err && s.found ? VS_ERR_LOCKED : err;
}
