#include "fs/coherence/reference.h"

#include "engine/object/object_recover.h"
#include "fs/coherence/coherence_int.h"
#include "fs/coherence/notify.h"
#include "fs/coherence/orphan.h"

#define RESYNC_BATCH 16u

struct known *reference_table(struct fs *fs)
{
	return fs->coherence->references.known;
}

void reference_add(struct fs *fs, uint64_t dir, const char *name, const struct vfs_attr *a)
{
	const enum known_kind file = a->view ? KNOWN_VIEWS : KNOWN_FILE;

	known_add(reference_table(fs), a->id, S_ISDIR(a->mode) ? KNOWN_DIR : file, dir,
		  bytes_text(name));
}

void reference_prune(struct fs *fs, uint64_t id)
{
	struct known_name name;

	while (known_name_of(reference_table(fs), id, &name) &&
	       notify_send(fs, (struct notice){NOTICE_PRUNE, name.dir,
					       .name = bytes_of(name.text, name.len)}))
		known_drop_name(reference_table(fs), id, name.dir, bytes_of(name.text, name.len));
}

/* The FORGET after a pruning arrives later, and asking the kernel saves a needless hold. */
bool reference_exists(struct fs *fs, uint64_t id)
{
	const enum known_kind kind = known_find(reference_table(fs), id);

	return kind == KNOWN_VIEWS || (kind == KNOWN_FILE && notify_is_known(fs, id));
}

/* --- directories that have moved --- */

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
	struct object o;
	struct key entries;
	enum vs_err err;

	if (object_is_recovered_root(fs->keys, c->child)) {
		c->child = object_recovered_root(c->child).parent;
		return prepend(c, bytes_text(".recovered"));
	}
	err = record_get(fs, c->child, NULL, &o);
	if (err)
		return err;
	key_u64(&entries, KEY_ENTRY, o.parent);
	c->err = VS_ERR_NOENT;
	err = keyspace_scan(fs->keys, &entries, &entries, prepend_if_child, c);
	c->child = o.parent;
	return err ? err : c->err;
}

enum vs_err reference_path(struct fs *fs, uint64_t root, uint64_t id, uint64_t dir,
			   struct bytes name, char *path, size_t cap)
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

enum vs_err reference_report_move(struct fs *fs, uint64_t id)
{
	char path[KEY_NAME_MAX + 2] = "";
	struct climb c = {.path = path, .at = sizeof path - 1, .child = id};
	enum vs_err err = climb(fs, &c);

	if (!err)
		notify_moved(fs, id, c.child, bytes_text(path + c.at + 1));
	return err;
}

/* --- after unobserved changes --- */

static enum vs_err VS_MUST_USE compare_directory(struct fs *fs, uint64_t id)
{
	struct known_name name;
	struct object_entry e;

	if (known_name_of(reference_table(fs), id, &name) &&
	    !record_lookup(fs, name.dir, bytes_of(name.text, name.len), &e) && e.object == id)
		return VS_OK;
	return reference_report_move(fs, id);
}

bool reference_resync(struct fs *fs)
{
	struct references *r = &fs->coherence->references;

	for (uint32_t n = 0; n < RESYNC_BATCH && r->done < r->count; n++, r->done++) {
		const uint64_t id = r->to_compare[r->done];
		struct object o;
		enum vs_err err = replica_has_leader(fs->replica) ? record_get(fs, id, NULL, &o)
								  : VS_ERR_NO_QUORUM;

		if (!err && S_ISDIR(o.mode) && !object_is_recovered_root(fs->keys, id))
			err = compare_directory(fs, id);
		else if (!err && !o.nlink)
			orphan_found(fs, id, id);
		if (err == VS_ERR_NO_QUORUM)
			return false;
	}
	return r->done < r->count;
}
