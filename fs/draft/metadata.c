#include "fs/draft/metadata.h"

#include "engine/object/object_date.h"
#include "fs/draft/metadata_early.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define STAMP_MAX (TREE_VALUE_MAX / 2) /* the new value must need no chunk */
#define NUMBER_MAX 24u                 /* with what precedes it in a stamp */
#define DROP_BYTES (64u << 10)         /* of a transaction, which has to fit the smallest segment */

struct dropping {
	struct keyspace *keys;
	struct txn *txn;
	uint64_t id;
	uint32_t changes_end;
	size_t len_end;
};

/* It gets a quarter of the changes or more.  A step that then does not fit is split. */
static struct dropping dropping_of(struct fs *fs, struct txn *t, uint64_t id)
{
	const uint32_t quarter = keyspace_changes_max(fs->keys) / 4;

	return (struct dropping){fs->keys, t, id,
				 quarter + (t->changes > quarter ? t->changes : quarter),
				 t->len + DROP_BYTES};
}

static enum vs_err drop_one(void *arg, struct bytes key, struct bytes value)
{
	const struct dropping *d = arg;

	(void)value;
	if (d->txn->changes >= d->changes_end || d->txn->len >= d->len_end)
		return VS_ERR_TOOBIG;
	return object_txn_xattr(d->keys, d->txn, d->id, key_name(key), bytes_of(NULL, 0));
}

static enum vs_err VS_MUST_USE drop_all(struct dropping *d, const char *prefix)
{
	struct key k;

	key_u64_name(&k, KEY_XATTR, d->id, bytes_text(prefix));
	return keyspace_walk(d->keys, &k, &k, drop_one, d);
}

static bool is_word(struct bytes text, const char *word)
{
	return text.len == strlen(word) && !strncasecmp(text.p, word, text.len);
}

bool metadata_is_outdated(const struct object *o)
{
	return S_ISREG(o->mode) && (o->flags & OBJECT_HAS_XATTR) && !o->session &&
	       object_date(o).origin == OBJECT_ORIGIN_OLD_WRITE;
}

bool metadata_encoding_has_magic(struct bytes encoding)
{
	return is_word(encoding, "gzip") || is_word(encoding, "zstd");
}

static enum vs_err VS_MUST_USE drop_encoding(const struct dropping *d)
{
	const struct bytes name = bytes_text(METADATA_XATTR_ENCODING);
	char value[8];
	size_t len;
	const enum vs_err err = object_xattr_get(d->keys, d->id, name, value, sizeof value, &len);

	if (err || (len <= sizeof value && metadata_encoding_has_magic(bytes_of(value, len))))
		return err == VS_ERR_NODATA ? VS_OK : err;
	return object_txn_xattr(d->keys, d->txn, d->id, name, bytes_of(NULL, 0));
}

/* *is_partial: some of it did not fit. */
static enum vs_err VS_MUST_USE txn_drop(struct fs *fs, struct txn *t, uint64_t id, bool *is_partial)
{
	struct dropping d = dropping_of(fs, t, id);
	enum vs_err err = drop_all(&d, VFS_XATTR_DIGEST);

	if (!err)
		err = drop_encoding(&d);
	if (!err)
		err = drop_all(&d, VFS_XATTR_METADATA);
	if (!err)
		err = drop_all(&d, VFS_XATTR_STAMP);
	*is_partial = err == VS_ERR_TOOBIG;
	return *is_partial ? VS_OK : err;
}

enum vs_err metadata_txn_store(struct fs *fs, struct txn *t, const struct inode *i,
			       const struct object *o)
{
	const struct bytes early = bytes_text(VFS_XATTR_EARLY);
	size_t len = 0;
	enum vs_err err = !i->only_reserved && (o->flags & OBJECT_HAS_XATTR)
				  ? object_xattr_get(fs->keys, i->id, early, &(uint8_t){0}, 0, &len)
				  : VS_ERR_NODATA;

	if (!err)
		err = object_txn_xattr(fs->keys, t, i->id, early, bytes_of(NULL, 0));
	if (err && err != VS_ERR_NODATA)
		return err;
	err = i->old_metadata ? VS_OK : VS_ERR_NODATA;
	/* Another node's endpoint may have described the old content since the draft began. */
	if (err && !i->only_reserved && (o->flags & OBJECT_HAS_XATTR))
		err = object_xattr_get(fs->keys, i->id, bytes_text(VFS_XATTR_DIGEST), &(uint8_t){0},
				       0, &len);
	if (err)
		return err == VS_ERR_NODATA ? VS_OK : err;
	return txn_drop(fs, t, i->id, &(bool){false});
}

void metadata_keep(struct inode *i)
{
	const struct draft *d = inode_draft(i);

	if (d && d->changed)
		return;
	i->old_metadata = false;
	i->only_reserved = true;
}

/* tools/gateway/meta.h has the format. */
enum vs_err metadata_txn_touch(struct fs *fs, struct txn *t, const struct inode *i,
			       const struct object *o, int64_t old_mtime_ns)
{
	const struct bytes name = bytes_text(VFS_XATTR_STAMP);
	const struct draft *d = inode_draft(i);
	char old[STAMP_MAX] = "", next[STAMP_MAX + 3 * NUMBER_MAX], first[NUMBER_MAX] = "", *items;
	size_t len = 0;
	enum vs_err err;

	if (!S_ISREG(o->mode) || !(o->flags & OBJECT_HAS_XATTR) || o->mtime_ns == old_mtime_ns ||
	    (d && d->changed))
		return VS_OK;
	err = object_xattr_get(fs->keys, i->id, name, old, sizeof old - 1, &len);
	if (err || !len || len >= sizeof old)
		return err == VS_ERR_NODATA ? VS_OK : err;
	if (strtoull(old, &items, 10) != o->size || strtoll(items, &items, 10) != old_mtime_ns)
		return VS_OK;
	if (!strchr(items, '~'))
		snprintf(first, sizeof first, " ~%" PRId64, old_mtime_ns);
	snprintf(next, sizeof next, "%" PRIu64 " %" PRId64 "%s%s", o->size, o->mtime_ns, items,
		 first);
	return object_txn_xattr(fs->keys, t, i->id, name, bytes_text(next));
}

static bool is_served(const struct inode *i, struct bytes name)
{
	return bytes_starts(name, bytes_text(METADATA_XATTR_PREFIX)) &&
	       (!name_is_pending(i) || i->old_metadata);
}

static bool describes_draft(const struct vfs_call *c, const struct inode *i)
{
	const struct draft *d = inode_draft(i);

	return c->of_program && d && d->changed && !i->only_reserved;
}

static enum vs_err VS_MUST_USE txn_set_copy(struct fs *fs, struct txn *t, uint64_t id,
					    const struct metadata_early *copy)
{
	return object_txn_xattr(fs->keys, t, id, bytes_text(VFS_XATTR_EARLY),
				bytes_of(copy->value, copy->len));
}

static bool ends_with_content(struct bytes name)
{
	return bytes_starts(name, bytes_text(VFS_XATTR_METADATA)) ||
	       bytes_starts(name, bytes_text(METADATA_XATTR_ENCODING)) ||
	       bytes_starts(name, bytes_text(VFS_XATTR_STAMP));
}

/* A copy that a crash has left still describes the committed content. */
static enum vs_err VS_MUST_USE txn_make_copy(struct fs *fs, struct txn *t, const struct inode *i,
					     bool replaces, struct metadata_early *copy,
					     bool *is_partial)
{
	struct object_raw raw;
	struct object o;
	bool has_copy = false;
	enum vs_err err = record_get(fs, i->id, &raw, &o);

	if (!err)
		err = metadata_early_find(fs->keys, i->id, &has_copy);
	if (!err && !has_copy)
		err = metadata_early_make(fs->keys, i->id, copy);
	if (!err && !has_copy)
		err = txn_set_copy(fs, t, i->id, copy);
	if (!err && i->old_metadata) {
		struct dropping d = dropping_of(fs, t, i->id);

		err = replaces ? txn_drop(fs, t, i->id, is_partial)
			       : drop_all(&d, VFS_XATTR_DIGEST);
	}
	if (err || txn_is_empty(t))
		return err;
	o.flags |= OBJECT_HAS_XATTR;
	record_txn_put(t, i->id, &o, &raw);
	return VS_OK;
}

enum vs_err metadata_before_change(struct fs *fs, struct vfs_call *c, struct inode *i,
				   struct bytes name, struct bytes value)
{
	const bool replaces = value.p && ends_with_content(name);
	struct metadata_early copy = {.value = NULL};
	bool is_partial;
	struct update u;
	enum vs_err err;

	if (!is_served(i, name) || !describes_draft(c, i))
		return VS_OK;
	update_begin(&u, fs, c, i);
	do {
		metadata_early_fini(&copy);
		is_partial = false;
		err = txn_make_copy(fs, &u.txn, i, replaces, &copy, &is_partial);
	} while (update_again(&u, &err) || (!err && is_partial));
	metadata_early_fini(&copy);
	if (!err && replaces)
		i->old_metadata = false;
	return err;
}

enum vs_err metadata_after_change(struct fs *fs, struct vfs_call *c, struct inode *i,
				  struct bytes name, struct bytes value)
{
	struct metadata_early copy = {.value = NULL};
	struct object_raw raw;
	struct object o;
	struct update u;
	enum vs_err err;

	if (!is_served(i, name) || describes_draft(c, i))
		return VS_OK;
	update_begin(&u, fs, c, i);
	do {
		metadata_early_fini(&copy);
		err = record_get(fs, i->id, &raw, &o);
		if (!err)
			err = metadata_early_load(fs->keys, i->id, &copy);
		if (!err && copy.value)
			err = metadata_early_set(&copy, name, value);
		if (!err && copy.value)
			err = txn_set_copy(fs, &u.txn, i->id, &copy);
		if (!err && copy.value)
			record_txn_put(&u.txn, i->id, &o, &raw);
	} while (update_again(&u, &err));
	metadata_early_fini(&copy);
	return err;
}
