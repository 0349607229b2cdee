#include "tools/admin/restore_path.h"

#include "engine/object/object_acl.h"
#include "engine/store/volume_record.h"
#include "tools/admin/output_check.h"
#include "tools/admin/output_file.h"
#include "tools/admin/restore_files.h"
#include "tools/common/human.h"
#include "tools/common/words.h"
#include "tools/control/wire/json.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define PRIVATE_NAME ".veristore-restore-XXXXXX"
#define OPEN_DIRECTORY (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

struct destination {
	struct bytes path; /* in the backup */
	const char *shown;
	int parent_fd;
	char name[NAME_MAX + 1]; /* in that directory: the last name, or the first missing one */
	struct bytes below;      /* the rest of path behind that name */
	bool exists;             /* something has that name */
	bool replaces;           /* and it is not an empty directory */
	bool fills;              /* it is a directory that stays, and parent_fd is now itself */
	char private_name[sizeof PRIVATE_NAME];
	int private_fd;
	bool is_placed;
};

/* --- finding the place --- */

static bool is_valid_path(struct bytes path)
{
	struct bytes name;

	while ((name = object_path_next(&path)).len)
		if (name.len > NAME_MAX || (name.len <= 2 && !memcmp(name.p, "..", name.len)))
			return false;
	return true;
}

static bool is_empty_path(struct bytes path)
{
	return !object_path_next(&path).len;
}

static enum admin_exit find_mount(struct admin_client *c, struct mountinfo *m)
{
	struct admin_field point;
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;

	admin_request_init(&r, "status", false);
	rc = admin_call(c, &r, &f);
	if (rc)
		return rc;
	if (!c->identity && mountinfo_veristore(admin_text(&f, "mountpoint", &point), m) &&
	    !strcmp(m->root, "/") && is_empty_path(bytes_text(mountinfo_client_directory(m))))
		return ADMIN_OK;
	admin_say("%s has no mount of the whole file system here; use a node or client that has "
		  "one, or name the copy with --to",
		  c->path);
	return ADMIN_FAILED;
}

static enum admin_exit locate_in_mount(struct admin_client *c, struct destination *d)
{
	struct mountinfo m;
	const enum admin_exit rc = find_mount(c, &m);

	if (rc)
		return rc;
	if (mountinfo_below(d->shown, m.point))
		d->path = bytes_text(d->shown + strlen(m.point));
	if (is_empty_path(d->path)) {
		admin_say("the root cannot be replaced; name a copy of it with --to, or restore a "
			  "new store");
		return ADMIN_USAGE;
	}
	d->parent_fd = open(m.point, OPEN_DIRECTORY);
	for (d->below = d->path; d->parent_fd >= 0;) {
		const struct bytes name = object_path_next(&d->below);
		int fd;

		snprintf(d->name, sizeof d->name, "%.*s", (int)name.len, (const char *)name.p);
		if (is_empty_path(d->below))
			return ADMIN_OK;
		fd = openat(d->parent_fd, d->name, OPEN_DIRECTORY);
		if (fd < 0 && errno == ENOENT)
			return ADMIN_OK;
		if (fd < 0)
			break;
		close(d->parent_fd);
		d->parent_fd = fd;
	}
	if (errno != ENOTDIR && errno != ELOOP)
		return target_cannot("restored", d->shown);
	admin_say("cannot restore %s: %s is no longer a directory; restore that instead", d->shown,
		  d->name);
	return ADMIN_FAILED;
}

static enum admin_exit locate_copy(const char *to, struct destination *d)
{
	char *directory = strdup(to), *name = strdup(to);
	const char *last = name ? basename(name) : "";

	d->shown = to;
	d->below = bytes_text("");
	errno = EINVAL;
	if (directory && *to && !is_empty_path(bytes_text(last)) &&
	    is_valid_path(bytes_text(last))) {
		snprintf(d->name, sizeof d->name, "%s", last);
		d->parent_fd = open(dirname(directory), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	}
	free(directory);
	free(name);
	return d->parent_fd < 0 ? target_cannot("created", to) : ADMIN_OK;
}

/* The stream of a directory below dir_fd; or NULL. */
static DIR *open_entries(int dir_fd, const char *name)
{
	const int fd = openat(dir_fd, name, OPEN_DIRECTORY);
	DIR *dir = fd < 0 ? NULL : fdopendir(fd);

	if (!dir && fd >= 0)
		close(fd);
	return dir;
}

/* NULL at the end, with errno 0, and after an error. */
static const char *next_entry(DIR *dir)
{
	const struct dirent *e;

	do {
		errno = 0;
		e = readdir(dir);
	} while (e && (!strcmp(e->d_name, ".") || !strcmp(e->d_name, "..")));
	return e ? e->d_name : NULL;
}

static bool is_empty_directory(int dir_fd, const char *name)
{
	DIR *dir = open_entries(dir_fd, name);
	const bool is_empty = dir && !next_entry(dir) && !errno;

	if (dir)
		closedir(dir);
	return is_empty;
}

/* Whoever names a directory with --to may mean a place in it, as with cp. */
static enum admin_exit refuse_directory(const struct destination *d)
{
	admin_say("%s is a directory, and --to must name the copy itself; add a new name to it",
		  d->shown);
	return ADMIN_FAILED;
}

static enum admin_exit check_replaceable(const struct admin_client *c,
					 const struct restore_path_options *o,
					 const struct destination *d)
{
	char path[NAME_MAX + 32];
	const char *input;

	snprintf(path, sizeof path, "/proc/self/fd/%d/%s", d->parent_fd, d->name);
	input = c->keys && output_contains(path, c->key_path) ? c->key_path : NULL;
	for (int i = 0; !input && i < o->input_count; i++)
		if (output_contains(path, o->inputs[i]))
			input = o->inputs[i];
	if (!input)
		return o->to ? output_check_file(o->to) : ADMIN_OK;
	admin_say("replacing %s would delete the input %s; restore it under another name with --to",
		  d->shown, input);
	return ADMIN_FAILED;
}

static enum admin_exit locate(struct admin_client *c, const struct restore_path_options *o,
			      struct destination *d)
{
	enum admin_exit rc;
	struct stat st;

	if (!d->path.len || !is_valid_path(d->path)) {
		admin_say(
			"invalid path '%s': expected one from the root of the file system, without "
			"'.' or '..'",
			o->path);
		return ADMIN_USAGE;
	}
	rc = o->to ? locate_copy(o->to, d) : locate_in_mount(c, d);
	d->exists = !rc && !fstatat(d->parent_fd, d->name, &st, AT_SYMLINK_NOFOLLOW);
	d->replaces = d->exists && !is_empty_directory(d->parent_fd, d->name);
	if (d->replaces && o->to && S_ISDIR(st.st_mode))
		return refuse_directory(d);
	if (d->replaces && check_replaceable(c, o, d))
		return ADMIN_FAILED;
	if (!d->exists || (is_empty_path(d->below) && (o->force || !d->replaces)))
		return rc;
	admin_say("%s exists; restore it under another name with --to, or add --force to replace "
		  "it and all that it holds",
		  d->shown);
	return ADMIN_FAILED;
}

/* *top becomes the id of what gets d->name. */
static enum admin_exit find_in_backup(struct keyspace *keys, const struct destination *d,
				      const char *shown, uint64_t *top)
{
	struct snapshot_file f = {.id = OBJECT_ROOT};
	struct bytes rest = d->path, name;
	enum vs_err err = VS_OK;

	*top = f.id;
	while (!err && (name = object_path_next(&rest)).len) {
		err = snapshot_file_lookup(keys, f.id, name, &f);
		if (rest.len >= d->below.len)
			*top = f.id;
	}
	if (!err)
		return ADMIN_OK;
	admin_say("cannot restore %s: %s", shown,
		  err == VS_ERR_NOENT ? "the backup has no such path; see backup --list"
				      : vs_err_text(err));
	return err == VS_ERR_NOENT ? ADMIN_NOT_FOUND : ADMIN_FAILED;
}

/* A directory in place of a lost volume would silently have no limits. */
static enum admin_exit choose_way(struct keyspace *keys, uint64_t top, bool is_copy,
				  struct destination *d)
{
	struct snapshot_file f;
	struct volume volume;
	int fd;

	if (!d->exists && !is_copy && !volume_get(keys, top, &volume)) {
		admin_say("the volume %s no longer exists; create it, and restore again", d->name);
		return ADMIN_FAILED;
	}
	if (!d->exists || snapshot_file_get(keys, top, &f))
		return ADMIN_OK;
	if (!S_ISDIR(f.o.mode))
		return is_copy && !d->replaces ? refuse_directory(d) : ADMIN_OK;
	fd = openat(d->parent_fd, d->name, OPEN_DIRECTORY);
	if (fd < 0)
		return errno == ENOTDIR || errno == ELOOP ? ADMIN_OK
							  : target_cannot("restored", d->shown);
	close(d->parent_fd);
	d->parent_fd = fd;
	d->fills = true;
	return ADMIN_OK;
}

/* --- the private directory --- */

static enum admin_exit make_private(struct destination *d)
{
	char path[sizeof PRIVATE_NAME + 32];
	struct stat st;

	snprintf(path, sizeof path, "/proc/self/fd/%d/" PRIVATE_NAME, d->parent_fd);
	if (!mkdtemp(path))
		return target_cannot("restored", d->shown);
	memcpy(d->private_name, strrchr(path, '/') + 1, sizeof d->private_name);
	d->private_fd = openat(d->parent_fd, d->private_name, OPEN_DIRECTORY);
	if (d->private_fd < 0)
		return target_cannot("restored", d->shown);
	/* Whoever may write to the parent could have put a directory of their own in its place. */
	if (fstat(d->private_fd, &st) || st.st_uid != geteuid() || st.st_mode & 022) {
		close(d->private_fd);
		d->private_fd = -1;
		admin_say("cannot restore %s: %s beside it is not private", d->shown,
			  d->private_name);
		return ADMIN_FAILED;
	}
	/* The files get the ACLs that they had, and must inherit none. */
	if (fremovexattr(d->private_fd, ACL_DEFAULT) && errno != ENODATA && errno != ENOTSUP)
		return target_cannot("restored", d->shown);
	return ADMIN_OK;
}

/* Delete the files and empty directories in dir, and move the other directories to top_fd. */
static uint64_t flatten(int top_fd, const char *directory, uint64_t *moved)
{
	DIR *dir = open_entries(top_fd, directory);
	uint64_t gone = 0;

	for (const char *name; dir && (name = next_entry(dir));) {
		char fresh[32];

		snprintf(fresh, sizeof fresh, "old-%" PRIu64, ++*moved);
		gone += !unlinkat(dirfd(dir), name, 0) ||
			!unlinkat(dirfd(dir), name, AT_REMOVEDIR) ||
			!renameat(dirfd(dir), name, top_fd, fresh);
	}
	if (dir)
		closedir(dir);
	return gone;
}

/* Returns whether anything was deleted or moved. */
static bool clear_one_level(int top_fd, uint64_t *moved)
{
	DIR *dir = open_entries(top_fd, ".");
	uint64_t gone = 0;

	for (const char *name; dir && (name = next_entry(dir));)
		if (!unlinkat(top_fd, name, 0) || !unlinkat(top_fd, name, AT_REMOVEDIR))
			gone++;
		else if (errno == ENOTEMPTY)
			gone += flatten(top_fd, name, moved);
	if (dir)
		closedir(dir);
	return gone > 0;
}

/* Flattening the tree works at any depth, and cannot enter a file system that is mounted in it. */
static enum admin_exit remove_private(struct destination *d, enum admin_exit rc)
{
	uint64_t moved = 0;

	while (clear_one_level(d->private_fd, &moved))
		continue;
	close(d->private_fd);
	if (!unlinkat(d->parent_fd, d->private_name, AT_REMOVEDIR))
		return rc;
	admin_say("cannot delete the directory %s beside %s: %s", d->private_name, d->name,
		  strerror(errno));
	return rc ? rc : ADMIN_FAILED;
}

/* --- restoring --- */

/* What had the name takes the place of the copy, and is deleted with the private directory. */
static bool move_in(int from_fd, const char *from, int to_fd, const char *to, bool replaces)
{
	if (!target_rename_new(from_fd, from, to_fd, to))
		return true;
	return errno == EEXIST && replaces && !renameat2(from_fd, from, to_fd, to, RENAME_EXCHANGE);
}

/* An exchange may give a name a new place in the listing, so the backup says which names there are.
 */
static enum vs_err move_entry(void *destination, struct bytes key, struct bytes value)
{
	const struct destination *d = destination;
	char name[NAME_MAX + 1], copy[sizeof RESTORE_FILES_TOP + NAME_MAX + 1];

	(void)value;
	snprintf(name, sizeof name, "%.*s", (int)key_name(key).len, (const char *)key_name(key).p);
	snprintf(copy, sizeof copy, RESTORE_FILES_TOP "/%s", name);
	/* A file that was pending or damaged has no copy. */
	return strchr(name, '/') || move_in(d->private_fd, copy, d->parent_fd, name, d->replaces) ||
			       errno == ENOENT
		       ? VS_OK
		       : VS_ERR_IO_DIR;
}

static bool move_out_others(const struct destination *d)
{
	DIR *dir = open_entries(d->parent_fd, ".");
	bool is_done = dir != NULL;
	uint64_t count = 0;

	for (const char *name; is_done && (name = next_entry(dir));) {
		char copy[sizeof RESTORE_FILES_TOP + NAME_MAX + 1], fresh[32];
		struct stat st;

		snprintf(copy, sizeof copy, RESTORE_FILES_TOP "/%s", name);
		snprintf(fresh, sizeof fresh, "other-%" PRIu64, count++);
		if (strcmp(name, d->private_name) != 0 &&
		    fstatat(d->private_fd, copy, &st, AT_SYMLINK_NOFOLLOW))
			is_done = errno == ENOENT &&
				  (!renameat(d->parent_fd, name, d->private_fd, fresh) ||
				   errno == ENOENT);
	}
	is_done = is_done && !errno;
	if (dir)
		closedir(dir);
	return is_done;
}

static bool put_in_place(struct destination *d, struct keyspace *keys, uint64_t top)
{
	if (syncfs(d->private_fd))
		return false;
	if (d->fills ? (d->replaces && !move_out_others(d)) ||
			       keyspace_walk_id(keys, KEY_ENTRY, top, move_entry, d)
		     : !move_in(d->private_fd, RESTORE_FILES_TOP, d->parent_fd, d->name, d->exists))
		return false;
	return !fsync(d->parent_fd);
}

static void report(const struct admin_client *c, const struct destination *d,
		   const struct restore_files_result *r)
{
	char size[HUMAN_MAX];

	if (c->json)
		json_line(stdout, json_pack("{s:I, s:I, s:I}", "files", (json_int_t)r->files,
					    "restored_bytes", (json_int_t)r->bytes, "damaged",
					    (json_int_t)r->damaged));
	else
		words_line(stdout, "restored %s: %" PRIu64 " %s, %s", d->shown, r->files,
			   r->files == 1 ? "entry" : "entries", human_bytes(r->bytes, size));
	if (r->inexact)
		admin_say("%" PRIu64 " owners or extended attributes could not be set", r->inexact);
}

static enum admin_exit write_copy(const struct admin_client *c, struct restore_files *files,
				  uint64_t top, struct destination *d)
{
	struct restore_files_result result;
	const enum admin_exit rc =
		restore_files_write(files, top, d->below, d->private_fd, &result);

	if (rc)
		return rc;
	if (!result.files || (d->replaces && (result.damaged || result.inexact))) {
		admin_say("%s stays as it is, because the copy is not exact%s", d->shown,
			  result.files ? "; restore it under another name with --to" : "");
		return ADMIN_FAILED;
	}
	d->is_placed = put_in_place(d, restore_files_keyspace(files), top);
	if (!d->is_placed)
		return target_cannot(d->fills ? "restored completely" : "restored", d->shown);
	report(c, d, &result);
	return result.damaged || result.inexact ? ADMIN_FAILED : ADMIN_OK;
}

enum admin_exit restore_path(struct admin_client *c, struct backup_source *source,
			     const struct restore_path_options *o)
{
	struct destination d = {.path = bytes_text(o->path),
				.shown = o->path,
				.parent_fd = -1,
				.private_fd = -1};
	struct restore_files *files = NULL;
	enum admin_exit rc = locate(c, o, &d);
	uint64_t top = 0;

	if (!rc)
		rc = backup_source_choose(source);
	if (!rc)
		rc = restore_files_open(source, &files);
	if (!rc)
		rc = find_in_backup(restore_files_keyspace(files), &d, o->path, &top);
	if (!rc)
		rc = choose_way(restore_files_keyspace(files), top, o->to != NULL, &d);
	if (!rc)
		rc = make_private(&d);
	if (!rc)
		rc = write_copy(c, files, top, &d);
	if (d.private_fd >= 0)
		rc = remove_private(&d, rc);
	if (d.is_placed && d.fills && restore_files_set_directory(files, top, d.parent_fd))
		rc = ADMIN_FAILED;
	if (d.parent_fd >= 0)
		close(d.parent_fd);
	restore_files_close(files);
	return rc;
}
