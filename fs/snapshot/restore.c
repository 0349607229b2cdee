#include "fs/snapshot/restore.h"

#include "engine/snapshot/staging.h"
#include "fs/vfs/fs_int.h"

#include <stdlib.h>

struct restore {
	struct fs *fs;
	struct staging staging;
	/* Where the copy goes: the deepest directory of the path that exists now. */
	uint64_t dir;
	struct bytes name; /* empty: all entries of the root */
	uint64_t source;   /* the same directory in the snapshot */
	struct bytes rest; /* the path from name on */
	/* The exchange. */
	struct txn txn;
	uint64_t to;
	int64_t moved, moved_dirs;
	bool replaced;
	struct named_file file;
};

/* Take the first name off path; empty at the end. */
static struct bytes take_name(struct bytes *path)
{
	const char *p = path->p, *end = p + path->len, *start;

	while (p < end && *p == '/')
		p++;
	for (start = p; p < end && *p != '/';)
		p++;
	*path = bytes_of(p, (size_t)(end - p));
	return bytes_of(start, (size_t)(p - start));
}

static enum vs_err locate(struct restore *r, struct bytes path)
{
	struct object_entry live = {.object = OBJECT_ROOT, .type = S_IFDIR >> 12};
	uint64_t source = OBJECT_ROOT;

	r->dir = r->source = OBJECT_ROOT;
	r->rest = r->name = bytes_of("", 0);
	for (;;) {
		struct bytes rest = path, name = take_name(&path);
		enum vs_err err;

		if (!name.len)
			return VS_OK;
		err = fs_name_check(name);
		if (!err)
			err = named_lookup(r->fs->store, r->staging.view, source, name, &r->file);
		if (err)
			return err == VS_ERR_EXIST ? VS_ERR_INVAL : err;
		if (live.object) {
			if (live.type != S_IFDIR >> 12)
				return VS_ERR_NOTDIR;
			r->dir = live.object;
			r->source = source;
			r->name = name;
			r->rest = rest;
			err = object_lookup(r->fs->store, r->dir, name, &live);
			if (err && err != VS_ERR_NOENT)
				return err;
			live.object = err ? 0 : live.object;
		}
		source = r->file.id;
	}
}

static enum vs_err refuse_protected(void *arg, struct named_visit *v)
{
	(void)arg;
	return v->file[0].o.flags & OBJECT_PROTECTED ? VS_ERR_PERM : VS_OK;
}

static enum vs_err check_replaceable(struct restore *r)
{
	struct named_walk w = {.dir = {OBJECT_ROOT},
			       .visit = refuse_protected,
			       .progress = r->staging.progress};

	if (r->name.len) {
		enum vs_err err = named_lookup(r->fs->store, NULL, r->dir, r->name, &r->file);

		if (err)
			return err == VS_ERR_NOENT ? VS_OK : err;
		w.dir[0] = r->file.id;
	}
	return named_walk(r->fs->store, &w);
}

static enum vs_err copy(struct restore *r)
{
	struct staging *g = &r->staging;
	enum vs_err err = staging_begin(g);
	uint64_t from = r->source, to = g->copies;
	struct bytes rest = r->rest, name;

	while (!err && (name = take_name(&rest)).len) {
		err = named_lookup(g->s, g->view, from, name, &r->file);
		if (!err)
			err = staging_copy(g, &r->file, name, &to);
		from = r->file.id;
	}
	if (!err)
		err = staging_copy_entries(g, from, to);
	if (!err)
		err = staging_finish(g);
	staging_fini(g);
	return err;
}

/* Move an entry to r->to with its cookie.  move_entries corrects the two directories. */
static enum vs_err move_entry(void *arg, struct bytes key, struct bytes value)
{
	struct restore *r = arg;
	struct store_pair listed;
	struct object_entry e;
	struct object_raw raw;
	struct object o;
	struct key k;
	enum vs_err err;

	if (r->name.len && bytes_cmp(key_name(key), r->name) != 0)
		return VS_ERR_END;
	err = object_entry_decode(value, &e);
	if (err)
		return err;
	key_u64_u64(&k, KEY_DIRENT, key_id(key), e.cookie);
	err = store_find(r->fs->store, NULL, &k, &listed);
	if (!err)
		err = object_get(r->fs->store, e.object, &raw, &o);
	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_COND : err;
	if (o.session)
		return VS_ERR_BUSY;
	if (r->to != r->dir && (o.flags & OBJECT_PROTECTED))
		return VS_ERR_PERM;
	txn_del(&r->txn, &k);
	put_be64(k.b + 1, r->to);
	txn_put(&r->txn, &k, pair_value(&listed));
	key_set(&k, key);
	txn_if_value(&r->txn, &k, value);
	txn_del(&r->txn, &k);
	put_be64(k.b + 1, r->to);
	txn_put(&r->txn, &k, value);
	r->moved++;
	if (S_ISDIR(o.mode)) {
		key_u64(&k, KEY_OBJECT, e.object);
		txn_add(&r->txn, &k, OBJECT_OFF_PARENT, (int64_t)(r->to - key_id(key)));
		r->moved_dirs++;
	}
	return r->txn.bad;
}

static enum vs_err move_entries(struct restore *r, uint64_t from, uint64_t to)
{
	struct key k;
	enum vs_err err;

	r->to = to;
	r->moved = r->moved_dirs = 0;
	key_u64_name(&k, KEY_ENTRY, from, r->name);
	err = store_walk(r->fs->store, NULL, &k, &k, move_entry, r);
	if (r->name.len && !r->moved)
		txn_if_absent(&r->txn, &k);
	for (int sign = -1; sign <= 1 && r->moved; sign += 2) {
		key_u64(&k, KEY_OBJECT, sign < 0 ? from : to);
		txn_add(&r->txn, &k, OBJECT_OFF_ENTRIES, sign * r->moved);
		if (r->moved_dirs)
			txn_add(&r->txn, &k, OBJECT_OFF_NLINK, sign * r->moved_dirs);
	}
	return err;
}

static enum vs_err build_exchange(struct restore *r)
{
	struct bytes rest = r->rest;
	int64_t now = fs_now(r->fs);
	struct object_raw raw;
	struct object o;
	struct key dir;
	enum vs_err err = object_get(r->fs->store, r->dir, &raw, &o);

	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_NOTDIR : err;
	txn_reset(&r->txn);
	staging_txn_release(&r->staging, &r->txn);
	key_u64(&dir, KEY_OBJECT, r->dir);
	if (!r->name.len)
		txn_if_value(&r->txn, &dir, bytes_of(raw.b, raw.len));
	err = move_entries(r, r->dir, r->staging.replaced);
	r->replaced = r->moved > 0;
	/* A missing parent directory was created meanwhile; it is not ours to replace. */
	if (!err && r->replaced && take_name(&rest).len && take_name(&rest).len)
		err = VS_ERR_BUSY;
	if (!err)
		err = move_entries(r, r->staging.copies, r->dir);
	if (!err)
		err = dir_txn_change(r->fs, &r->txn, r->dir,
				     DIR_ADD | (r->replaced ? DIR_REMOVE : 0), now);
	txn_max(&r->txn, &dir, OBJECT_OFF_MTIME, now);
	txn_max(&r->txn, &dir, OBJECT_OFF_CTIME, now);
	txn_add(&r->txn, &dir, OBJECT_OFF_CHANGE, 1);
	return err;
}

/* Tell the kernel about each name of the directory that the exchange changed. */
static void invalidate_names(struct restore *r)
{
	struct txn_reader reader;
	struct txn_item it;
	enum vs_err err = txn_reader_init(&reader, bytes_of(r->txn.buf, r->txn.len));

	while (!err && !(err = txn_reader_next(&reader, &it)))
		if (it.kind == TXN_PUT && *(const uint8_t *)it.key.p == KEY_ENTRY)
			vfs_changed(r->fs, r->dir, key_name(it.key), 0);
}

static enum vs_err exchange(struct restore *r)
{
	struct store_result result;
	uint32_t rounds = 0;
	enum vs_err err;

	txn_init(&r->txn);
	do {
		result = (struct store_result){.failed_item = UINT32_MAX};
		err = build_exchange(r);
		if (!err)
			err = replica_propose(r->fs->replica, &r->txn, &result);
		if (err == VS_ERR_COND && !result.failed_item)
			err = VS_ERR_STALE;
	} while (fs_again(&err, &rounds));
	if (!err)
		invalidate_names(r);
	txn_fini(&r->txn);
	return err ? err : replica_sync(r->fs->replica, result.index);
}

enum vs_err vfs_restore(struct fs *fs, uint64_t snapshot, struct bytes path,
			const struct store_progress *progress, struct restore_result *out)
{
	struct restore *r = calloc(1, sizeof *r);
	enum vs_err err;

	if (!r)
		return VS_ERR_NOMEM;
	r->fs = fs;
	r->staging = (struct staging){.s = fs->store,
				      .snapshot = snapshot,
				      .session = fs->session,
				      .progress = progress};
	err = history_open(fs->store, NULL, snapshot, &r->staging.view);
	if (!err)
		err = locate(r, path);
	if (!err)
		err = check_replaceable(r);
	if (!err)
		err = copy(r);
	if (!err)
		err = exchange(r);
	/* If this fails, vfs_restore_sweep finishes it. */
	if (r->staging.top && err != VS_ERR_NO_QUORUM)
		(void)!vfs_restore_discard(fs, r->staging.top, progress);
	if (!err)
		*out = (struct restore_result){r->staging.files, r->staging.bytes, r->replaced};
	history_close(r->staging.view);
	free(r);
	return err;
}
