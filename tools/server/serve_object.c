#include "tools/server/serve_object.h"

#include "engine/base/assert.h"
#include "engine/object/object_api.h"
#include "fs/coherence/notify.h"
#include "tools/common/advice.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define SYNC_BYTES (64u << 20) /* a put is paced: at most this much waits for the disk */
#define READ_BYTES (512u << 10)
#define FRAME_BYTES (64u << 10)
#define PAGE 400u

static struct vfs_call call_of_daemon(void)
{
	return (struct vfs_call){.uid = geteuid(), .gid = getegid(), .umask = 022};
}

static struct bytes field(struct bytes request, const char *name)
{
	struct admin_field f;

	return admin_find(request, name, ADMIN_BYTES, &f) ? bytes_of("", 0) : f.bytes;
}

/* --- what went wrong, to which path, and what to do --- */

static enum vs_err say(char *why, enum vs_err err, struct bytes path, const char *text)
{
	snprintf(why, ADMIN_WHY_MAX, "%.*s: %s", (int)(path.len < 300 ? path.len : 300),
		 (const char *)path.p, text);
	return err;
}

/* The same for an error that speaks for itself. */
static enum vs_err failed(char *why, enum vs_err err, struct bytes path)
{
	char text[256];

	snprintf(text, sizeof text, "%s%s", vs_err_text(err), advice(err));
	return say(why, err, path, text);
}

/* The bucket above a path, as text: everything before the last name. */
static struct bytes above(struct bytes path)
{
	const char *p = path.p;
	size_t n = path.len;

	while (n && p[n - 1] == '/')
		n--;
	while (n && p[n - 1] != '/')
		n--;
	return bytes_of(p, n ? n - 1 : 0);
}

static enum vs_err VS_MUST_USE find(const struct admin_commands *c, struct bytes request,
				    struct bytes *path, struct object_path *p, char *why)
{
	enum vs_err err;

	*path = field(request, "path");
	err = replica_barrier(c->replica);
	if (!err)
		err = object_api_find(store_keyspace(c->store), *path, p);
	if (err == VS_ERR_NOENT)
		return say(why, err, above(*path),
			   "no such bucket; make it with: veristore-admin bucket create");
	if (err == VS_ERR_NOTDIR)
		return say(why, err, *path, "a path component is an object, not a bucket");
	return err ? say(why, err, *path, vs_err_text(err)) : VS_OK;
}

/* An object that is there. */
static enum vs_err VS_MUST_USE find_object(const struct admin_commands *c, struct bytes request,
					   struct bytes *path, struct object_path *p, char *why)
{
	enum vs_err err = find(c, request, path, p, why);

	if (err)
		return err;
	if (!p->id)
		return say(why, VS_ERR_NOENT, *path, "no such object");
	if (S_ISDIR(p->o.mode))
		return say(why, VS_ERR_ISDIR, *path,
			   "is a bucket; see veristore-admin bucket --help");
	return VS_OK;
}

/* The change is durable, and the kernel hears of it. */
static enum vs_err VS_MUST_USE settle(const struct admin_commands *c, const struct vfs_call *call,
				      const struct object_path *p, uint64_t id)
{
	vfs_changed(c->fs, p->bucket, p->name, id);
	return replica_sync(c->replica, call->index);
}

/* --- put --- */

/* What comes, to the file, until it ends. */
static enum vs_err VS_MUST_USE take_data(const struct admin_commands *c, struct admin_stream *s,
					 struct vfs_handle *h, struct vfs_call *call,
					 uint64_t *size)
{
	struct admin_frame *f = malloc(sizeof *f);
	uint64_t unsynced = 0;
	enum vs_err err = f ? admin_stream_begin(s, 0) : VS_ERR_NOMEM;

	*size = 0;
	while (!err) {
		err = admin_stream_receive(s, f);
		if (err || !f->len)
			break;
		err = vfs_write(c->fs, call, h, *size, f->buf, f->len, false);
		*size += f->len;
		unsynced += f->len;
		if (!err && unsynced >= SYNC_BYTES) {
			err = replica_sync(c->replica, store_last_index(c->store));
			unsynced = 0;
		}
	}
	free(f);
	return err;
}

/* A new object is no more accessible than the file that it is copied from. */
static uint32_t new_mode(struct bytes request)
{
	struct admin_field mode;

	return admin_find(request, "mode", ADMIN_NUMBER, &mode) ? 0666
								: 0600 | (mode.number & 0066);
}

enum vs_err serve_object_put(void *arg, struct bytes request, struct admin_stream *s,
			     struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct vfs_call call = call_of_daemon();
	struct object_path *p = malloc(sizeof *p);
	uint64_t size = 0, replaced = 0;
	struct vfs_handle *h;
	struct vfs_attr attr;
	struct bytes path;
	enum vs_err err = p ? find(c, request, &path, p, why) : VS_ERR_NOMEM;

	if (err)
		goto out;
	if (p->id && S_ISDIR(p->o.mode)) {
		err = say(why, VS_ERR_ISDIR, path, "is a bucket; name the object in it");
		goto out;
	}
	err = vfs_tmpfile(c->fs, &call, p->bucket, new_mode(request), VFS_OPEN_WRITE, &h, &attr);
	if (err)
		goto out;
	err = take_data(c, s, h, &call, &size);
	if (!err)
		err = vfs_place(c->fs, &call, h, p->bucket, p->name, &replaced);
	vfs_release(c->fs, h);
	if (!err)
		err = settle(c, &call, p, replaced);
	if (!err)
		admin_put_number(w, "size", size);
out:
	if (err && !why[0] && p)
		failed(why, err, path);
	free(p);
	return err;
}

/* --- get --- */

static enum vs_err VS_MUST_USE give_data(const struct admin_commands *c, struct admin_stream *s,
					 const struct object_path *p)
{
	uint8_t *buf = malloc(READ_BYTES);
	enum vs_err err = buf ? admin_stream_begin(s, p->o.size) : VS_ERR_NOMEM;

	for (uint64_t off = 0; off < p->o.size && !err;) {
		uint64_t left = p->o.size - off;
		size_t len = left < READ_BYTES ? (size_t)left : READ_BYTES;

		err = object_api_read(store_keyspace(c->store), p->id, &p->o, off, buf, len);
		for (size_t at = 0; at < len && !err; at += FRAME_BYTES)
			err = admin_stream_send(s, bytes_of(buf + at, len - at < FRAME_BYTES
									      ? len - at
									      : FRAME_BYTES));
		off += len;
	}
	free(buf);
	return err;
}

enum vs_err serve_object_get(void *arg, struct bytes request, struct admin_stream *s,
			     struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct vfs_call call = call_of_daemon();
	struct object_path *p = malloc(sizeof *p);
	struct vfs_handle *h;
	struct bytes path;
	enum vs_err err = p ? find_object(c, request, &path, p, why) : VS_ERR_NOMEM;

	if (err)
		goto out;
	if (!S_ISREG(p->o.mode)) {
		err = say(why, VS_ERR_INVAL, path, "is neither an object nor a bucket");
		goto out;
	}
	/* who deletes or replaces it now does not take it from us */
	err = vfs_open(c->fs, &call, p->id, VFS_OPEN_NOATIME, &h);
	if (!err) {
		err = give_data(c, s, p);
		vfs_release(c->fs, h);
	}
	if (err == VS_ERR_STALE)
		err = say(why, err, path, "was modified during the read; try again");
	if (!err) {
		admin_put_number(w, "size", p->o.size);
		admin_put_number(w, "mode", p->o.mode);
	}
out:
	free(p);
	return err;
}

/* --- one object --- */

enum vs_err serve_object_head(void *arg, struct bytes request, const struct vs_progress *progress,
			      struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct object_path p;
	struct bytes path;
	char mode[16];
	enum vs_err err = find_object(c, request, &path, &p, why);

	(void)progress;
	if (err)
		return err;
	snprintf(mode, sizeof mode, "%04o", p.o.mode & 07777);
	admin_put_bytes(w, "path", path);
	admin_put_number(w, "size", p.o.size);
	admin_put_text(w, "mode", mode);
	admin_put_number(w, "uid", p.o.uid);
	admin_put_number(w, "gid", p.o.gid);
	admin_put_number(w, "links", p.o.nlink);
	admin_put_number(w, "inode", p.id);
	admin_put_number(w, "version", p.o.change);
	admin_put_number(w, "modified_ns", (uint64_t)p.o.mtime_ns);
	admin_put_number(w, "created_ns", (uint64_t)p.o.btime_ns);
	return VS_OK;
}

enum vs_err serve_object_delete(void *arg, struct bytes request, const struct vs_progress *progress,
				struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct vfs_call call = call_of_daemon();
	struct object_path p;
	struct bytes path;
	enum vs_err err = find_object(c, request, &path, &p, why);

	(void)progress;
	(void)w;
	if (!err)
		err = vfs_unlink(c->fs, &call, p.bucket, p.name);
	return err ? err : settle(c, &call, &p, p.id);
}

/* --- buckets --- */

enum vs_err serve_bucket_create(void *arg, struct bytes request, const struct vs_progress *progress,
				struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct vfs_call call = call_of_daemon();
	struct object_path p;
	struct vfs_attr attr;
	struct bytes path;
	enum vs_err err = find(c, request, &path, &p, why);

	(void)progress;
	(void)w;
	if (err)
		return err;
	if (p.id)
		return say(why, VS_ERR_EXIST, path, "already exists");
	err = vfs_make(c->fs, &call, p.bucket, p.name, S_IFDIR | 0777, 0, &attr);
	return err ? failed(why, err, path) : settle(c, &call, &p, 0);
}

enum vs_err serve_bucket_delete(void *arg, struct bytes request, const struct vs_progress *progress,
				struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct vfs_call call = call_of_daemon();
	struct object_path p;
	struct bytes path;
	enum vs_err err = find(c, request, &path, &p, why);

	(void)progress;
	(void)w;
	if (err)
		return err;
	if (!p.id)
		return say(why, VS_ERR_NOENT, path, "no such bucket");
	if (!p.bucket)
		return say(why, VS_ERR_BUSY, path, "the root bucket cannot be deleted");
	err = vfs_rmdir(c->fs, &call, p.bucket, p.name);
	if (err == VS_ERR_NOTEMPTY)
		return say(why, err, path, "is not empty; delete its contents first");
	if (err == VS_ERR_NOTDIR)
		return say(why, err, path, "is an object, not a bucket");
	return err ? failed(why, err, path) : settle(c, &call, &p, 0);
}

/* --- list --- */

struct page {
	struct object_listed v[PAGE];
	struct object_path at;
};

/* Put the entries into the answer as long as they fit. */
static enum vs_err VS_MUST_USE put_entries(struct store *s, const struct page *p, uint32_t count,
					   bool buckets, bool *more, struct writer *w)
{
	struct object_raw raw;
	struct object o;

	for (uint32_t i = 0; i < count; i++) {
		const struct object_listed *e = &p->v[i];
		bool bucket = e->type == S_IFDIR >> 12;
		enum vs_err err;

		if (w->len + KEY_NAME_MAX + 128 > w->cap) {
			*more = true;
			break;
		}
		admin_put_bytes(w, "last", bytes_of(e->name, e->name_len));
		if (buckets && !bucket)
			continue;
		err = object_get(store_keyspace(s), e->id, &raw, &o);
		if (err == VS_ERR_NOENT || (!err && o.session))
			continue; /* gone meanwhile, or not there yet */
		if (err)
			return err;
		admin_put_text(w, "type", bucket ? "bucket" : "object");
		admin_put_number(w, "size", bucket ? o.entries : o.size);
		admin_put_bytes(w, "name", bytes_of(e->name, e->name_len));
	}
	return VS_OK;
}

enum vs_err serve_object_list(void *arg, struct bytes request, const struct vs_progress *progress,
			      struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct page *p = malloc(sizeof *p);
	struct admin_field kind;
	uint32_t count;
	struct bytes path;
	bool more = false;
	enum vs_err err = p ? find(c, request, &path, &p->at, why) : VS_ERR_NOMEM;

	(void)progress;
	if (!err && (!p->at.id || !S_ISDIR(p->at.o.mode)))
		err = say(why, VS_ERR_NOENT, path, "no such bucket");
	if (!err)
		err = object_api_list(store_keyspace(c->store), p->at.id, field(request, "prefix"),
				      field(request, "after"), p->v, PAGE, &count, &more);
	if (!err)
		err = put_entries(c->store, p, count,
				  !admin_find(request, "buckets", ADMIN_NUMBER, &kind), &more, w);
	admin_put_number(w, "more", more);
	free(p);
	return err;
}
