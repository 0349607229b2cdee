#include "tools/control/serve_object.h"

#include "engine/object/object_versions.h"
#include "fs/ops/writeback.h"
#include "tools/common/advice.h"
#include "tools/control/serve_owner.h"
#include "tools/s3/server/path.h"
#include "tools/s3/server/sink.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define READ_BYTES (512u << 10)
#define FRAME_BYTES (64u << 10)
#define PAGE 400u

/* One command: who runs it, and where its path leads. */
struct visit {
	struct actor actor;
	struct bytes text;
	struct path path;
};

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

static enum vs_err VS_MUST_USE refuse_versioned(const struct visit *v, uint64_t dir, char *why)
{
	struct versioning versioning;
	const enum vs_err err =
		object_versioning_get(replica_keyspace(actor_replica(&v->actor)), dir, &versioning);

	if (err)
		return failed(why, err, v->text);
	return versioning.state ? say(why, VS_ERR_PERM, v->text,
				      "the bucket is versioned, so only an S3 client can use it")
				: VS_OK;
}

static enum vs_err VS_MUST_USE find(struct visit *v, const struct admin_commands *c,
				    struct bytes request, char *why)
{
	enum vs_err err = files_catch_up(c->fs);

	*v = (struct visit){.actor = {.fs = c->fs,
				      .call = {.uid = geteuid(), .gid = getegid(), .umask = 022},
				      .privileged = true},
			    .text = field(request, "path")};
	if (!err)
		err = path_resolve(&v->actor, OBJECT_ROOT, v->text, &v->path);
	if (!err && !v->path.found && (err = refuse_versioned(v, v->path.dir.id, why)))
		return err;
	if (err == VS_ERR_NXIO || (!err && !v->path.has_parent))
		return say(why, VS_ERR_NOENT, above(v->text), "no such bucket");
	if (err == VS_ERR_NOTDIR)
		return say(why, err, v->text, "a path component is an object, not a bucket");
	return err ? say(why, err, v->text, vs_err_text(err)) : VS_OK;
}

/* For something that is about to be created. */
static enum vs_err VS_MUST_USE find_place(struct visit *v, const struct admin_commands *c,
					  struct bytes request, char *why)
{
	const enum vs_err err = find(v, c, request, why);

	return err != VS_ERR_NOENT
		       ? err
		       : say(why, err, above(v->text),
			     "no such bucket; make it with: veristore-admin bucket create");
}

/* An object that is there. */
static enum vs_err VS_MUST_USE find_object(struct visit *v, const struct admin_commands *c,
					   struct bytes request, char *why)
{
	enum vs_err err = find(v, c, request, why);

	if (err)
		return err;
	if (!v->path.found)
		return say(why, VS_ERR_NOENT, v->text, "no such object");
	if (S_ISDIR(v->path.attr.mode))
		return say(why, VS_ERR_ISDIR, v->text,
			   "is a bucket; see veristore-admin bucket --help");
	return VS_OK;
}

static enum vs_err VS_MUST_USE remove_found(struct visit *v, bool is_dir)
{
	enum vs_err err = actor_remove(&v->actor, v->path.dir.id, v->path.rest, is_dir,
				       (struct vfs_condition){0});

	return err ? err : actor_sync(&v->actor);
}

/* --- put --- */

static enum vs_err VS_MUST_USE take_data(struct admin_stream *s, struct sink *sink)
{
	struct admin_frame *f = malloc(sizeof *f);
	enum vs_err err = f ? admin_stream_begin(s, 0) : VS_ERR_NOMEM;

	while (!err && !(err = admin_stream_receive(s, f)) && f->len)
		err = sink_write(sink, bytes_of(f->buf, f->len));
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
	struct vfs_placement p = {.mode = S_IFREG | new_mode(request)};
	struct sink sink;
	struct visit v;
	enum vs_err err = find_place(&v, arg, request, why);

	if (err)
		return err;
	if (v.path.found && S_ISDIR(v.path.attr.mode))
		return say(why, VS_ERR_ISDIR, v.text, "is a bucket; name the object in it");
	p.dir = v.path.dir.id;
	p.path = v.path.rest;
	sink_init(&sink, &v.actor, p.dir);
	err = take_data(s, &sink);
	if (!err)
		err = sink_content(&sink, &p);
	if (!err)
		err = actor_place(&v.actor, &p);
	sink_fini(&sink);
	if (!err)
		err = actor_sync(&v.actor);
	admin_put_number(w, "size", p.attr.size);
	return err ? failed(why, err, v.text) : VS_OK;
}

/* --- get --- */

static enum vs_err VS_MUST_USE give_data(struct admin_stream *s, struct source *source)
{
	const uint64_t size = source->version.attr.size;
	uint8_t *buf = malloc(READ_BYTES);
	enum vs_err err = buf ? admin_stream_begin(s, size) : VS_ERR_NOMEM;

	for (uint64_t off = 0; off < size && !err; off += READ_BYTES) {
		size_t len = size - off < READ_BYTES ? (size_t)(size - off) : READ_BYTES;

		err = source_read(source, off, buf, len);
		for (size_t at = 0; at < len && !err; at += FRAME_BYTES)
			err = admin_stream_send(s, bytes_of(buf + at, len - at < FRAME_BYTES
									      ? len - at
									      : FRAME_BYTES));
	}
	free(buf);
	return err;
}

enum vs_err serve_object_get(void *arg, struct bytes request, struct admin_stream *s,
			     struct writer *w, char *why)
{
	struct source source;
	struct visit v;
	enum vs_err err = find_object(&v, arg, request, why);

	if (err)
		return err;
	if (!S_ISREG(v.path.attr.mode))
		return say(why, VS_ERR_INVAL, v.text, "is neither an object nor a bucket");
	/* The open asks any other mount that maps the file. */
	err = writeback_commit_stores(v.actor.fs, 0);
	if (err)
		return failed(why, err, v.text);
	err = source_open(&v.actor, v.path.dir.id, v.path.rest, &source);
	if (!err)
		err = give_data(s, &source);
	source_close(&source);
	if (err == VS_ERR_STALE)
		return say(why, err, v.text, "was modified during the read; try again");
	admin_put_number(w, "size", source.version.attr.size);
	admin_put_number(w, "mode", source.version.attr.mode);
	return err;
}

/* --- one object --- */

enum vs_err serve_object_head(void *arg, struct bytes request, const struct vs_progress *progress,
			      struct writer *w, char *why)
{
	struct visit v;
	const struct files_attr *a = &v.path.attr;
	char mode[16];
	enum vs_err err = find_object(&v, arg, request, why);

	(void)progress;
	if (err)
		return err;
	snprintf(mode, sizeof mode, "%04o", a->mode & 07777);
	admin_put_bytes(w, "path", v.text);
	admin_put_number(w, "size", a->size);
	admin_put_text(w, "mode", mode);
	admin_put_number(w, "uid", a->uid);
	admin_put_number(w, "gid", a->gid);
	admin_put_number(w, "links", a->nlink);
	admin_put_number(w, "inode", a->id);
	admin_put_number(w, "version", a->change);
	admin_put_number(w, "modified_ns", (uint64_t)a->mtime_ns);
	admin_put_number(w, "created_ns", (uint64_t)a->btime_ns);
	return VS_OK;
}

enum vs_err serve_object_delete(void *arg, struct bytes request, const struct vs_progress *progress,
				struct writer *w, char *why)
{
	struct visit v;
	enum vs_err err = find_object(&v, arg, request, why);

	(void)progress;
	(void)w;
	return err ? err : remove_found(&v, false);
}

/* --- buckets --- */

enum vs_err serve_bucket_create(void *arg, struct bytes request, const struct vs_progress *progress,
				struct writer *w, char *why)
{
	struct vfs_placement p = {.mode = S_IFDIR | 0777, .condition = actor_if_free};
	struct visit v;
	enum vs_err err = find_place(&v, arg, request, why);

	(void)progress;
	if (err)
		return err;
	admin_put_number(w, "changed", !v.path.found);
	if (serve_take_owner(request, &v.actor.call.uid, &v.actor.call.gid, w) && v.path.found &&
	    v.path.attr.uid != v.actor.call.uid)
		return say(why, VS_ERR_EXIST, v.text, "already exists, with another owner");
	if (v.path.found)
		return S_ISDIR(v.path.attr.mode) ? actor_sync(&v.actor)
						 : say(why, VS_ERR_EXIST, v.text,
						       "already exists, and is no directory");
	p.dir = v.path.dir.id;
	p.path = v.path.rest;
	err = actor_place(&v.actor, &p);
	return err ? failed(why, err == VS_ERR_NOTDIR ? VS_ERR_EXIST : err, v.text)
		   : actor_sync(&v.actor);
}

enum vs_err serve_bucket_delete(void *arg, struct bytes request, const struct vs_progress *progress,
				struct writer *w, char *why)
{
	struct visit v;
	enum vs_err err = find(&v, arg, request, why);

	(void)progress;
	(void)w;
	if (err)
		return err;
	if (!v.path.found)
		return say(why, VS_ERR_NOENT, v.text, "no such bucket");
	if (!v.path.dir.id)
		return say(why, VS_ERR_BUSY, v.text, "the root bucket cannot be deleted");
	err = refuse_versioned(&v, v.path.attr.id, why);
	if (err)
		return err;
	err = remove_found(&v, true);
	if (err == VS_ERR_PERM &&
	    volume_has_at(replica_keyspace(files_replica(v.actor.fs)), v.path.attr.id, 0))
		return say(why, err, v.text, "is a volume; see veristore-admin volume delete");
	if (err == VS_ERR_NOTEMPTY)
		return say(why, err, v.text, "is not empty; delete its contents first");
	if (err == VS_ERR_NOTDIR)
		return say(why, err, v.text, "is an object, not a bucket");
	return err ? failed(why, err, v.text) : VS_OK;
}

/* --- list --- */

static enum vs_err VS_MUST_USE put_entry(struct fs *fs, const struct vfs_name *e, bool buckets,
					 struct writer *w)
{
	struct files_attr attr;
	enum vs_err err = buckets && !e->is_dir ? VS_ERR_NOENT : files_stat(fs, e->id, &attr);

	admin_put_bytes(w, "last", bytes_of(e->text, e->len));
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	admin_put_text(w, "type", e->is_dir ? "bucket" : "object");
	admin_put_number(w, "size", attr.size);
	admin_put_bytes(w, "name", bytes_of(e->text, e->len));
	return VS_OK;
}

/* The first entry with the prefix whose name is above `after`.  VS_ERR_END. */
static enum vs_err VS_MUST_USE next_entry(const struct visit *v, struct bytes prefix,
					  struct bytes after, struct vfs_name *out)
{
	char above_after[KEY_NAME_MAX + 1] = {0};
	const struct bytes from = bytes_of(above_after, after.len + 1);
	enum vs_err err;

	if (prefix.len > KEY_NAME_MAX || after.len > KEY_NAME_MAX)
		return VS_ERR_NAMETOOLONG;
	memcpy(above_after, after.p, after.len);
	err = files_next_name(v->actor.fs, v->path.attr.id,
			      bytes_cmp(from, prefix) > 0 ? from : prefix, out);
	return err || bytes_starts(bytes_of(out->text, out->len), prefix) ? err : VS_ERR_END;
}

enum vs_err serve_object_list(void *arg, struct bytes request, const struct vs_progress *progress,
			      struct writer *w, char *why)
{
	const struct bytes prefix = field(request, "prefix");
	struct admin_field kind;
	const bool buckets = !admin_find(request, "buckets", ADMIN_NUMBER, &kind);
	struct vfs_name e;
	struct visit v;
	enum vs_err err = find(&v, arg, request, why);

	(void)progress;
	if (!err && (!v.path.found || !S_ISDIR(v.path.attr.mode)))
		err = say(why, VS_ERR_NOENT, v.text, "no such bucket");
	if (!err)
		err = refuse_versioned(&v, v.path.attr.id, why);
	if (!err)
		err = next_entry(&v, prefix, field(request, "after"), &e);
	for (uint32_t n = 0; !err && n < PAGE && w->len + 2 * KEY_NAME_MAX + 128 <= w->cap; n++)
		if (!(err = put_entry(v.actor.fs, &e, buckets, w)))
			err = next_entry(&v, prefix, bytes_of(e.text, e.len), &e);
	admin_put_number(w, "more", !err);
	return err == VS_ERR_END ? VS_OK : err;
}
