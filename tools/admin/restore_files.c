#include "tools/admin/restore_files.h"
#include "engine/base/array.h"
#include "fs/api/files.h"

#include "engine/object/object_acl.h"
#include "engine/object/object_versions.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define NS_PER_S 1000000000
#define NAME_TEXT_MAX (24 + KEY_NAME_MAX) /* a number, a slash and a name */
#define OWN_XATTRS "trusted.veristore."   /* the daemon's own notes, and public access */
#define WARNINGS_MAX 10u

/* A name to create.  The directory with id 0 holds the top one. */
struct name {
	uint64_t id, parent;
	char *path; /* for messages; it ends in the name */
};

/* A part of a chunk that is needed. */
struct piece {
	struct chunk_id chunk;
	uint64_t id, start; /* the file, and the place in it */
	uint32_t skip, len; /* len 0: the whole chunk is an extended attribute */
	struct blob copy;   /* of that attribute */
};

struct restore_files {
	struct backup_source *source;
	struct backup_view view;
	int dir_fd;
	struct name *names; /* each directory before its entries */
	struct piece *pieces;
	size_t name_count, name_cap, piece_count, piece_cap;
	size_t next_piece;                /* they are sorted by chunk once all are known */
	const struct snapshot_file *file; /* whose extents or attributes are being walked */
	const char *path, *shown;         /* its path in system calls, and in messages */
	uint64_t open_id;
	int open_fd; /* of that file; -1: none */
	bool has_reported;
	struct restore_files_result result;
	uint8_t value[OBJECT_XATTR_MAX];
};

static enum vs_err cannot(struct restore_files *r, const char *action)
{
	admin_say("cannot %s: %s", action, strerror(errno));
	r->has_reported = true;
	return VS_ERR_IO_WRITE;
}

static enum admin_exit finish(struct restore_files *r, enum vs_err err)
{
	const enum admin_exit rc = backup_source_finish(r->source, r->has_reported ? VS_OK : err);

	return r->has_reported ? ADMIN_FAILED : rc;
}

static const char *number_name(uint64_t id, char out[NAME_TEXT_MAX])
{
	snprintf(out, NAME_TEXT_MAX, "%" PRIx64, id);
	return out;
}

/* --- the metadata --- */

/* Attributes come first among the pieces of a chunk. */
static int by_chunk(const void *a, const void *b)
{
	const struct piece *x = a, *y = b;
	const int order = chunk_id_cmp(x->chunk, y->chunk);

	return order ? order : (x->len > 0) - (y->len > 0);
}

static struct bytes attribute_chunk(void *arg, struct chunk_id id)
{
	const struct restore_files *r = arg;
	const struct piece wanted = {.chunk = id};
	const struct piece *found = r->piece_count ? bsearch(&wanted, r->pieces, r->piece_count,
							     sizeof wanted, by_chunk)
						   : NULL;

	return found ? bytes_of(found->copy.p, found->copy.len) : bytes_of(NULL, 0);
}

enum admin_exit restore_files_open(struct backup_source *source, struct restore_files **out)
{
	struct restore_files *r = calloc(1, sizeof *r);
	const struct backup_view_config config = {.chunk = attribute_chunk, .arg = r};
	enum admin_exit rc;

	if (!r)
		return backup_source_finish(source, VS_ERR_NOMEM);
	r->source = source;
	r->open_fd = -1;
	rc = backup_view_open(source, &config, &r->view);
	if (rc)
		restore_files_close(r);
	else
		*out = r;
	return rc;
}

void restore_files_close(struct restore_files *r)
{
	if (!r)
		return;
	for (size_t i = 0; i < r->name_count; i++)
		free(r->names[i].path);
	for (size_t i = 0; i < r->piece_count; i++)
		free(r->pieces[i].copy.p);
	free(r->names);
	free(r->pieces);
	backup_view_close(&r->view);
	free(r);
}

const struct backup_view *restore_files_view(const struct restore_files *r)
{
	return &r->view;
}

/* --- creating the files --- */

static enum vs_err add_piece(void *arg, struct bytes key, struct bytes value)
{
	struct restore_files *r = arg;
	const uint64_t size = r->file->o.size;
	struct piece piece = {.id = r->file->id};
	struct object_extent e;

	if (!key_references(key, value, &piece.chunk))
		return VS_OK;
	if (*(const uint8_t *)key.p == KEY_EXTENT) {
		if (object_extent_decode(key, value, &e))
			return VS_ERR_CORRUPT_VALUE;
		if (e.start >= size)
			return VS_OK;
		piece.start = e.start;
		piece.skip = e.skip;
		piece.len = (uint32_t)((e.end < size ? e.end : size) - e.start);
	}
	if (!array_reserve(r->pieces, r->piece_cap, r->piece_count + 1))
		return VS_ERR_NOMEM;
	r->pieces[r->piece_count++] = piece;
	return VS_OK;
}

static bool write_at(int fd, const uint8_t *data, size_t len, uint64_t off)
{
	for (size_t done = 0; done < len;) {
		const ssize_t n = pwrite(fd, data + done, len - done, (off_t)(off + done));

		if (n <= 0)
			return false;
		done += (size_t)n;
	}
	return true;
}

static bool create_regular(int dir_fd, const char *name, const struct object *o)
{
	const int fd = openat(dir_fd, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	const size_t len = !(o->flags & OBJECT_INLINE) ? 0
			   : o->tail.len < o->size     ? o->tail.len
						       : (size_t)o->size;
	bool is_written;

	if (fd < 0)
		return false;
	is_written = write_at(fd, o->tail.p, len, 0) &&
		     (len == o->size || !ftruncate(fd, (off_t)o->size));
	return !close(fd) && is_written;
}

static bool create_file(int dir_fd, const char *name, const struct object *o)
{
	char target[OBJECT_TARGET_MAX + 1];

	if (S_ISREG(o->mode))
		return create_regular(dir_fd, name, o);
	if (S_ISDIR(o->mode))
		return !mkdirat(dir_fd, name, 0700);
	if (!S_ISLNK(o->mode))
		return !mknodat(dir_fd, name, (o->mode & S_IFMT) | 0600, (dev_t)o->rdev);
	snprintf(target, sizeof target, "%.*s", (int)o->tail.len, (const char *)o->tail.p);
	return !symlinkat(target, dir_fd, name);
}

static enum vs_err add_file(struct restore_files *r, const struct snapshot_file *f, uint64_t parent,
			    struct bytes path)
{
	char number[NAME_TEXT_MAX];
	enum vs_err err;

	if (!array_reserve(r->names, r->name_cap, r->name_count + 1))
		return VS_ERR_NOMEM;
	r->names[r->name_count] = (struct name){f->id, parent, strndup(path.p, path.len)};
	if (!r->names[r->name_count++].path)
		return VS_ERR_NOMEM;
	if (atomic_load(r->source->client->stop))
		return VS_ERR_INTR;
	if (!create_file(r->dir_fd, number_name(f->id, number), &f->o))
		return errno == EEXIST && !S_ISDIR(f->o.mode) ? VS_OK /* a hard link */
							      : cannot(r, "create a file");
	r->result.bytes += S_ISREG(f->o.mode) ? f->o.size : 0;
	r->file = f;
	err = keyspace_walk_id(r->view.keys, KEY_XATTR, f->id, add_piece, r);
	if (err || !S_ISREG(f->o.mode) || f->o.flags & OBJECT_INLINE)
		return err;
	return keyspace_walk_id(r->view.keys, KEY_EXTENT, f->o.content, add_piece, r);
}

static enum vs_err add_visited(void *arg, struct snapshot_visit *v)
{
	struct restore_files *r = arg;
	const uint64_t parent = v->tag;

	if (object_check_unversioned(r->view.keys, v->file[0].id, &v->file[0].o) == VS_ERR_NOTSUP) {
		admin_say("%.*s is left out: it is " RESTORE_FILES_VERSIONED, (int)v->name.len,
			  (const char *)v->name.p);
		r->result.versioned++;
		return VS_OK;
	}
	v->tag = v->file[0].id;
	/* A backup that is not encrypted may have been made by anybody. */
	return key_name_is_plain(v->name) ? add_file(arg, &v->file[0], parent, v->path)
					  : VS_ERR_CORRUPT_VALUE;
}

static enum vs_err add_tree(struct restore_files *r, uint64_t top, struct bytes below)
{
	struct snapshot_walk walk = {.view = {r->view.keys}, .visit = add_visited, .arg = r};
	struct snapshot_file f;
	struct bytes name;
	enum vs_err err = snapshot_file_get(r->view.keys, top, &f);

	if (!err)
		err = add_file(r, &f, 0, bytes_text("top"));
	while (!err && (name = object_path_next(&below)).len) {
		const uint64_t parent = f.id;

		err = snapshot_file_lookup(r->view.keys, parent, name, &f);
		if (!err)
			err = add_file(r, &f, parent, name);
	}
	walk.dir[0] = walk.tag = f.id;
	return err || !S_ISDIR(f.o.mode) ? err : snapshot_walk(&walk);
}

/* --- the data --- */

/* The first piece whose chunk is not before that key. */
static size_t piece_at(const struct restore_files *r, struct bytes key)
{
	size_t low = 0, high = r->piece_count;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;
		struct key k;

		key_chunk(&k, r->pieces[middle].chunk.index, r->pieces[middle].chunk.data_off);
		if (bytes_cmp(key_bytes(&k), key) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static bool wants_data(void *arg, const struct range *range)
{
	return piece_at(arg, range->start) < piece_at(arg, range->end);
}

static enum vs_err close_open_file(struct restore_files *r)
{
	const int fd = r->open_fd;

	r->open_fd = -1;
	return fd >= 0 && close(fd) ? cannot(r, "write a file") : VS_OK;
}

/* A file that lacks data is removed, so that nobody takes its zeros for the content. */
static enum vs_err write_piece(struct restore_files *r, struct piece *p, struct bytes data)
{
	char number[NAME_TEXT_MAX];

	if (!p->len) {
		p->copy = (struct blob){data.len ? malloc(data.len) : NULL, data.len};
		if (p->copy.p)
			memcpy(p->copy.p, data.p, data.len);
		return p->copy.p || !data.len ? VS_OK : VS_ERR_NOMEM;
	}
	number_name(p->id, number);
	if ((uint64_t)p->skip + p->len > data.len)
		return unlinkat(r->dir_fd, number, 0) && errno != ENOENT
			       ? cannot(r, "remove a file")
			       : VS_OK;
	if (r->open_fd < 0 || r->open_id != p->id) {
		const enum vs_err err = close_open_file(r);

		if (err)
			return err;
		r->open_id = p->id;
		r->open_fd = openat(r->dir_fd, number, O_WRONLY | O_CLOEXEC);
		if (r->open_fd < 0)
			return errno == ENOENT ? VS_OK : cannot(r, "open a file");
	}
	return write_at(r->open_fd, (const uint8_t *)data.p + p->skip, p->len, p->start)
		       ? VS_OK
		       : cannot(r, "write a file");
}

static enum vs_err take_data(void *arg, const struct frame *f)
{
	struct restore_files *r = arg;
	struct store_chunk c;
	enum vs_err err;

	if (f->type == FRAME_PAIRS)
		return VS_OK;
	err = frame_chunk_decode(f->meta, &c);
	while (!err && r->next_piece < r->piece_count) {
		struct piece *p = &r->pieces[r->next_piece];
		const int order = chunk_id_cmp(p->chunk, (struct chunk_id){c.index, c.data_off});

		if (order > 0)
			return VS_OK;
		err = write_piece(r, p, order ? bytes_of(NULL, 0) : f->data);
		r->next_piece++;
	}
	return err ? err : VS_ERR_END; /* the rest of the backup is not needed */
}

static enum vs_err write_data(struct restore_files *r)
{
	const struct backup_sink sink = {take_data, wants_data, r, .skips_data = false};
	enum vs_err err, closed;

	if (!r->piece_count)
		return VS_OK;
	qsort(r->pieces, r->piece_count, sizeof *r->pieces, by_chunk);
	err = r->source->stream.read(r->source->stream.self, &sink);
	err = err == VS_ERR_END ? VS_OK : err;
	while (!err && r->next_piece < r->piece_count)
		err = write_piece(r, &r->pieces[r->next_piece++], bytes_of(NULL, 0));
	closed = close_open_file(r);
	return err ? err : closed;
}

/* --- names and attributes --- */

static void note_inexact(struct restore_files *r, const char *what, const char *cause)
{
	if (r->result.inexact++ < WARNINGS_MAX)
		admin_say("cannot set %s of %s: %s", what, r->shown, cause);
}

static enum vs_err copy_xattr(void *arg, struct bytes key, struct bytes stored)
{
	struct restore_files *r = arg;
	const struct bytes name = key_name(key);
	const bool is_block = !bytes_cmp(name, bytes_text(VFS_XATTR_ACCESS_BLOCK));
	char text[KEY_NAME_MAX + 1];
	enum vs_err err;
	size_t len;

	(void)stored;
	if (bytes_starts(name, bytes_text(OWN_XATTRS)) && !is_block)
		return VS_OK;
	snprintf(text, sizeof text, "%.*s", (int)name.len, (const char *)name.p);
	err = snapshot_file_xattr(r->view.keys, r->file->id, name, r->value, sizeof r->value, &len);
	if (err || len > sizeof r->value)
		note_inexact(r, text, "it is damaged in the backup");
	/* A bucket keeps the block that it has.  Where none can be set, nothing is a bucket. */
	else if (lsetxattr(r->path, text, r->value, len, is_block ? XATTR_CREATE : 0) &&
		 !(is_block && (errno == EEXIST || errno == ENOTSUP || errno == EPERM)))
		note_inexact(r, text, strerror(errno));
	return VS_OK;
}

static struct timespec timespec_of(int64_t ns)
{
	const int64_t rest = (ns % NS_PER_S + NS_PER_S) % NS_PER_S;

	return (struct timespec){ns / NS_PER_S - (ns % NS_PER_S < 0), rest};
}

/* A change of the owner clears set-id bits and capabilities, and an ACL changes the mode. */
static enum vs_err set_attributes(struct restore_files *r, const struct snapshot_file *f,
				  int dir_fd, const char *name)
{
	const struct timespec times[2] = {timespec_of(f->o.atime_ns), timespec_of(f->o.mtime_ns)};
	char path[NAME_TEXT_MAX + 32];
	mode_t mode = f->o.mode & 07777;
	enum vs_err err;

	snprintf(path, sizeof path, "/proc/self/fd/%d/%s", dir_fd, name);
	r->file = f;
	r->path = path;
	if (lchown(path, f->o.uid, f->o.gid)) {
		note_inexact(r, "the owner", strerror(errno));
		mode &= ~(mode_t)(S_ISUID | S_ISGID);
	}
	err = keyspace_walk_id(r->view.keys, KEY_XATTR, f->id, copy_xattr, r);
	if (!err && ((!S_ISLNK(f->o.mode) && chmod(path, mode)) ||
		     utimensat(AT_FDCWD, path, times, AT_SYMLINK_NOFOLLOW)))
		err = cannot(r, "set the mode and times of a file");
	return err;
}

static enum vs_err give_name(struct restore_files *r, const struct name *n)
{
	const char *slash = strrchr(n->path, '/');
	char number[NAME_TEXT_MAX], name[NAME_TEXT_MAX];
	struct snapshot_file f;
	const enum vs_err err = snapshot_file_get(r->view.keys, n->id, &f);

	if (err)
		return err;
	r->shown = n->parent ? n->path : "the restored file";
	number_name(n->id, number);
	snprintf(name, sizeof name, "%" PRIx64 "/%s", n->parent, slash ? slash + 1 : n->path);
	if (S_ISDIR(f.o.mode) || f.o.nlink <= 1 ? renameat(r->dir_fd, number, r->dir_fd, name)
						: linkat(r->dir_fd, number, r->dir_fd, name, 0)) {
		if (errno != ENOENT || !S_ISREG(f.o.mode))
			return cannot(r, "name a file");
		admin_say("%s is left out: it was damaged when the backup was made", r->shown);
		r->result.damaged++;
		return VS_OK;
	}
	if (backup_view_was_overwritten(&r->view, f.id))
		admin_say("%s was being overwritten when the backup was made; backup --list shows "
			  "its previous version in .recovered",
			  r->shown);
	r->result.files++;
	return set_attributes(r, &f, r->dir_fd, name);
}

enum admin_exit restore_files_write(struct restore_files *r, uint64_t top, struct bytes below,
				    int dir_fd, struct restore_files_result *out)
{
	enum vs_err err = mkdirat(dir_fd, RESTORE_FILES_HOLDER, 0700)
				  ? cannot(r, "create a directory")
				  : VS_OK;

	r->dir_fd = dir_fd;
	if (!err)
		err = add_tree(r, top, below);
	if (!err)
		err = write_data(r);
	for (size_t i = r->name_count; !err && i-- > 0;)
		err = atomic_load(r->source->client->stop) ? VS_ERR_INTR
							   : give_name(r, &r->names[i]);
	*out = r->result;
	return finish(r, err);
}

enum admin_exit restore_files_set_directory(struct restore_files *r, uint64_t id, int fd)
{
	const uint64_t inexact = r->result.inexact;
	struct snapshot_file f;
	enum vs_err err = snapshot_file_get(r->view.keys, id, &f);

	/* These fail if it has no ACL. */
	(void)fremovexattr(fd, ACL_ACCESS);
	(void)fremovexattr(fd, ACL_DEFAULT);
	r->shown = "the restored directory";
	if (!err)
		err = set_attributes(r, &f, fd, ".");
	return err || r->result.inexact == inexact ? finish(r, err) : ADMIN_FAILED;
}
