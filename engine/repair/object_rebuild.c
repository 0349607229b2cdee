/*
 * A name is stored twice, as an entry and in its directory's listing, and both show that the
 * directory exists.  What follows from them is put back before the check removes any key that
 * seems to lead nowhere.  The check then corrects the counts and the parents.
 */
#include "engine/repair/object_check_int.h"

#include "engine/object/object_acl.h"
#include "engine/object/object_recover.h"
#include "engine/store/walk.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

struct rebuild {
	struct store *s;
	struct keyspace *keys;
	const struct object_check_config *config;
	uint64_t dir; /* the last one that is known to have a record */
	uint64_t steps, count;
};

/* Ends t. */
static enum vs_err apply(struct rebuild *r, struct txn *t, const char *finding)
{
	r->count++;
	r->config->say(r->config->arg, finding);
	return object_repair_propose(r->s, t);
}

/* Its times stay 0, which tells it from a directory whose attributes are known. */
static enum vs_err rebuild_directory(struct rebuild *r, uint64_t id)
{
	struct object o = {.flags = OBJECT_HAS_XATTR,
			   .mode = S_IFDIR | 0700,
			   .uid = r->config->uid,
			   .gid = r->config->gid,
			   .nlink = 2,
			   .parent = id};
	char finding[128];
	struct txn t;
	enum vs_err err = object_find_xattr(r->s, id, ACL_DEFAULT);

	if (err && err != VS_ERR_NOENT)
		return err;
	o.flags |= err ? 0 : OBJECT_HAS_DEFACL;
	if (object_is_recovered_root(r->keys, id))
		o = object_recovered_root(id);
	txn_init(&t);
	object_txn_put(&t, id, &o, NULL);
	/* The access ACL means nothing without the owner. */
	err = object_txn_xattr(r->keys, &t, id, bytes_text(ACL_ACCESS), bytes_of(NULL, 0));
	if (err) {
		txn_fini(&t);
		return err;
	}
	snprintf(finding, sizeof finding,
		 "directory %" PRIu64 " has lost its owner, permissions and times", id);
	return apply(r, &t, finding);
}

static enum vs_err require_directory(struct rebuild *r, uint64_t id)
{
	struct key_pair record;
	struct key k;
	enum vs_err err;

	if (id == r->dir)
		return VS_OK;
	r->dir = id;
	key_u64(&k, KEY_OBJECT, id);
	err = keyspace_find(r->keys, &k, &record);
	return err == VS_ERR_NOENT ? rebuild_directory(r, id) : err;
}

static enum vs_err see_directory(void *arg, struct bytes key, struct bytes value)
{
	struct rebuild *r = arg;
	const enum vs_err err = key.len > 9 ? require_directory(r, key_id(key)) : VS_OK;

	(void)value;
	return err ? err : object_check_step(r->config, &r->steps);
}

/* VS_ERR_NOENT: it names no such object. */
static enum vs_err find_listed(struct rebuild *r, uint64_t dir, const struct object_entry *e)
{
	struct object_raw raw;
	struct object o;
	const enum vs_err err = object_get(r->keys, e->object, &raw, &o);

	if (err)
		return err == VS_ERR_CORRUPT_VALUE ? VS_ERR_NOENT : err;
	/* A rebuilt directory has no parent yet. */
	if (S_ISDIR(o.mode) && o.parent != dir && (o.parent != e->object || o.btime_ns))
		return VS_ERR_NOENT;
	return e->type == (o.mode & S_IFMT) >> 12 ? VS_OK : VS_ERR_NOENT;
}

static enum vs_err see_listed(void *arg, struct bytes key, struct bytes value)
{
	struct rebuild *r = arg;
	char finding[KEY_NAME_MAX + 128];
	struct object_entry e;
	struct bytes name;
	struct txn t;
	enum vs_err err = object_check_step(r->config, &r->steps);

	if (err || object_dirent_decode(key, value, &e, &name))
		return err;
	err = object_lookup(r->keys, key_id(key), name, &(struct object_entry){0});
	if (err != VS_ERR_NOENT)
		return err == VS_ERR_CORRUPT_VALUE ? VS_OK : err;
	err = find_listed(r, key_id(key), &e);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	txn_init(&t);
	object_txn_entry(&t, key_id(key), name, &e);
	snprintf(finding, sizeof finding,
		 "entry %.*s of directory %" PRIu64 " is only in its listing", (int)name.len,
		 (const char *)name.p, key_id(key));
	return apply(r, &t, finding);
}

enum vs_err object_rebuild(struct store *s, const struct object_check_config *config,
			   uint64_t *count)
{
	struct rebuild r = {.s = s, .keys = store_keyspace(s), .config = config};
	enum vs_err err = require_directory(&r, OBJECT_ROOT);

	if (!err)
		err = store_walk_kind(s, NULL, KEY_ENTRY, see_directory, &r);
	if (!err)
		err = store_walk_kind(s, NULL, KEY_DIRENT, see_directory, &r);
	if (!err)
		err = store_walk_kind(s, NULL, KEY_DIRENT, see_listed, &r);
	if (!err)
		*count = r.count;
	return err;
}
