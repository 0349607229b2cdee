#include "fs/coherence/moved.h"

#include "fs/coherence/coherence_int.h"
#include "fs/coherence/notify.h"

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

	if (err == VS_ERR_NOENT || (!err && e.object != id))
		return VS_ERR_CHANGED;
	if (!err)
		err = prepend(&c, name);
	while (!err && c.child != root)
		err = c.child == OBJECT_ROOT ? VS_ERR_NOENT : climb(fs, &c);
	path[cap - 1] = 0;
	memmove(path, path + c.at, cap - c.at);
	return err;
}

enum vs_err moved_report(struct fs *fs, uint64_t id)
{
	char path[KEY_NAME_MAX + 2] = "";
	struct climb c = {.path = path, .at = sizeof path - 1, .child = id};
	enum vs_err err = climb(fs, &c);

	if (!err)
		notify_moved(fs, id, c.child, bytes_text(path + c.at + 1));
	return err;
}
