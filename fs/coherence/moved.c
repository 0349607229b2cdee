#include "fs/coherence/moved.h"

#include "fs/coherence/coherence_int.h"
#include "fs/coherence/notify.h"

#define ALIAS_VIEW 0x4000u /* this and the next are far above the views of open files */

static struct found *found_by(struct fs *fs, uint32_t thread)
{
	return &fs->coherence->found[thread % FOUND_SLOTS];
}

/*
 * Whether the thread found this object under its previous name too.  The kernel repeats a lookup
 * when the answer differs from its cached entry, so a repetition is not a new name.
 */
static bool found_again(struct found *f, uint32_t name, uint64_t id)
{
	if (f->name != name) {
		f->previous = f->id;
		f->name = name;
		f->names++;
	}
	f->id = id;
	return id && f->previous == id;
}

void moved_found(struct fs *fs, const struct moved_lookup *l, struct vfs_attr *a)
{
	struct grants *grants = fs->coherence->grants;
	uint32_t name = grant_name_hash(l->dir, l->name);
	struct found *f;
	bool again;

	if (!coherence_is_shared(fs))
		return;
	f = found_by(fs, l->thread);
	again = found_again(f, name, a ? a->id : 0);
	if (!a || !(again || (grants && grants_has_other_name(grants, a->id, name))))
		return;
	/* Both names of a rename may get an alias, so those of consecutive names differ. */
	if (l->is_renaming(l->thread))
		a->view = ALIAS_VIEW + f->names % 2;
	else
		f->previous = 0;
	if (S_ISDIR(a->mode))
		notify_moved(fs, a->id, l->dir, l->name);
}

void moved_rename_sent(struct fs *fs, uint32_t thread)
{
	if (coherence_is_shared(fs))
		found_by(fs, thread)->id = found_by(fs, thread)->previous = 0;
}

void moved_followed(struct fs *fs, uint64_t id, uint64_t dir, struct bytes name)
{
	if (fs->coherence->grants)
		grants_renamed(fs->coherence->grants, id, grant_name_hash(dir, name));
}

/* --- paths --- */

/* A path that grows towards the start of its buffer. */
struct climb {
	char *path;
	size_t at;
	uint64_t child;
	enum vs_err err;
};

static enum vs_err prepend(struct climb *c, struct bytes name)
{
	if (name.len >= c->at)
		return VS_ERR_NAMETOOLONG;
	c->at -= name.len + 1;
	c->path[c->at] = '/';
	memcpy(c->path + c->at + 1, name.p, name.len);
	return VS_OK;
}

static bool prepend_if_child(void *arg, struct bytes key, struct bytes value)
{
	enum { NAME_OFF = 9 };
	struct climb *c = arg;
	struct object_entry e;

	if (object_entry_decode(value, &e) || e.object != c->child)
		return true;
	c->err = prepend(c, bytes_of((const uint8_t *)key.p + NAME_OFF, key.len - NAME_OFF));
	return false;
}

/* Prepend the name of directory c->child, and go on to its parent. */
static enum vs_err VS_MUST_USE climb(struct fs *fs, struct climb *c)
{
	struct object_raw raw;
	struct object o;
	struct key entries;
	enum vs_err err;

	if (c->child == OBJECT_RECOVERED_ROOT) {
		c->child = OBJECT_ROOT;
		return prepend(c, bytes_text(".recovered"));
	}
	err = record_get(fs, c->child, &raw, &o);
	if (err)
		return err;
	key_u64(&entries, KEY_ENTRY, o.parent);
	c->err = VS_ERR_NOENT;
	err = keyspace_scan(fs->keys, &entries, &entries, prepend_if_child, c);
	c->child = o.parent;
	return err ? err : c->err;
}

enum vs_err moved_path(struct fs *fs, uint64_t root, uint64_t id, uint64_t dir, struct bytes name,
		       char *path, size_t cap)
{
	struct climb c = {.path = path, .at = cap - 1, .child = dir};
	struct object_entry e;
	enum vs_err err = record_lookup(fs, dir, name, &e);

	if (!err)
		err = e.object == id ? prepend(&c, name) : VS_ERR_NOENT;
	while (!err && c.child != root)
		err = c.child == OBJECT_ROOT ? VS_ERR_NOENT : climb(fs, &c);
	path[cap - 1] = 0;
	memmove(path, path + c.at, cap - c.at);
	return err;
}
