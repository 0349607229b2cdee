#include "tools/admin/restore_path.h"

#include "engine/object/object_recover.h"
#include "engine/object/object_versions.h"
#include "tools/admin/output_check.h"
#include "tools/admin/output_file.h"
#include "tools/admin/private_directory.h"
#include "tools/admin/restore_files.h"
#include "tools/admin/restore_volume.h"
#include "tools/common/human.h"
#include "tools/common/words.h"
#include "tools/config/config_client.h"
#include "tools/control/wire/json.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct destination {
	struct bytes path; /* in the backup */
	const char *shown;
	int parent_fd;
	char name[NAME_MAX + 1]; /* in that directory: the last name, or the first missing one */
	struct bytes below;      /* the rest of path behind that name */
	bool exists;             /* something has that name */
	bool replaces;           /* and it is not an empty directory */
	bool fills;              /* it is a directory that stays, and parent_fd is now itself */
	/* The path of that name from the root of a VeriStore file system; empty in any other. */
	char store_path[MOUNTINFO_PATH_MAX + NAME_MAX + 1];
	bool is_on_client;
	struct volume new_volume; /* id 0: none was created */
	struct private_directory private;
	struct admin_field recovered; /* where the daemon has put what it replaced */
	bool has_recovered;
};

/* --- finding the place --- */

static bool is_valid_path(struct bytes path)
{
	struct bytes name;

	while ((name = object_path_next(&path)).len)
		if (!key_name_is_plain(name))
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

/* If the copy is in a mount, the daemon of that mount is the one to ask from now on. */
static void find_store_path(struct admin_client *c, bool is_copy, struct destination *d)
{
	static char real[PATH_MAX]; /* c keeps it */
	char parent[32], directory[MOUNTINFO_PATH_MAX];
	struct mountinfo m;

	snprintf(parent, sizeof parent, "/proc/self/fd/%d", d->parent_fd);
	if (!realpath(parent, real) || mountinfo_find(real, &m) ||
	    !mountinfo_store_path(real, directory))
		return;
	d->is_on_client = config_is_client_source(m.source);
	snprintf(d->store_path, sizeof d->store_path, "%s/%s",
		 strcmp(directory, "/") ? directory : "", d->name);
	if (is_copy)
		c->path = real;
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

/* Whoever names a directory with --to may mean a place in it, as with cp. */
static enum admin_exit refuse_directory(const struct destination *d)
{
	admin_say("%s is a directory, and --to must name the copy itself; add a new name to it",
		  d->shown);
	return ADMIN_FAILED;
}

static enum admin_exit check_replaceable(const struct backup_source *source,
					 const struct restore_path_options *o,
					 const struct destination *d)
{
	const struct admin_client *c = source->client;
	char path[NAME_MAX + 32];
	const char *input;

	snprintf(path, sizeof path, "/proc/self/fd/%d/%s", d->parent_fd, d->name);
	input = c->keys && output_contains(path, c->key_path) ? c->key_path : NULL;
	for (size_t i = 0; !input && backup_source_input(source, i); i++)
		if (output_contains(path, backup_source_input(source, i)))
			input = backup_source_input(source, i);
	if (!input)
		return o->to ? output_check_file(o->to) : ADMIN_OK;
	admin_say("replacing %s would delete the input %s; restore it under another name with --to",
		  d->shown, input);
	return ADMIN_FAILED;
}

static enum admin_exit locate(struct admin_client *c, const struct backup_source *source,
			      const struct restore_path_options *o, struct destination *d)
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
	if (!rc)
		find_store_path(c, o->to != NULL, d);
	d->exists = !rc && !fstatat(d->parent_fd, d->name, &st, AT_SYMLINK_NOFOLLOW);
	d->replaces = d->exists && !directory_is_empty(d->parent_fd, d->name);
	if (d->replaces && o->to && S_ISDIR(st.st_mode))
		return refuse_directory(d);
	if (d->replaces && check_replaceable(source, o, d))
		return ADMIN_FAILED;
	if (!d->exists || (is_empty_path(d->below) && (o->force || !d->replaces)))
		return rc;
	admin_say("%s exists; restore it under another name with --to, or add --force to replace "
		  "it and all that it holds",
		  d->shown);
	return ADMIN_FAILED;
}

/* *top becomes the id of what gets d->name. */
static enum admin_exit find_in_backup(const struct backup_view *view, const struct destination *d,
				      const char *shown, uint64_t *top)
{
	struct snapshot_file f = {.id = OBJECT_ROOT};
	struct bytes rest = d->path, name;
	enum vs_err err = VS_OK;

	*top = f.id;
	while (!err && (name = object_path_next(&rest)).len) {
		err = backup_view_lookup(view, f.id, name, &f);
		if (!err && object_check_unversioned(view->keys, f.id, &f.o) == VS_ERR_NOTSUP) {
			admin_say("cannot restore %s: %.*s is " RESTORE_FILES_VERSIONED, shown,
				  (int)name.len, (const char *)name.p);
			return ADMIN_FAILED;
		}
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

static bool leads_into_recovered(const struct backup_view *view, struct bytes path)
{
	struct snapshot_file f = {.id = OBJECT_ROOT};
	struct bytes name;

	while ((name = object_path_next(&path)).len && !backup_view_lookup(view, f.id, name, &f))
		if (object_is_recovered_root(view->keys, f.id))
			return true;
	return false;
}

/* --- choosing the way --- */

/* What is in use in a VeriStore mount must not be replaced by a mere rename. */
static bool is_replaced_by_daemon(const struct destination *d)
{
	return d->replaces && *d->store_path;
}

static void request_replace(const struct destination *d, struct admin_request *r)
{
	admin_request_init(r, "replace", false);
	admin_put_bytes(&r->w, "path", bytes_text(d->store_path));
}

/* Before any data is read.  A directory in place of a volume would silently have no limits. */
static enum admin_exit ask_daemon(struct admin_client *c, const struct destination *d,
				  bool needs_volume)
{
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;

	request_replace(d, &r);
	rc = admin_call(c, &r, &f);
	if (rc || !needs_volume || admin_number(&f, "is_volume"))
		return rc;
	admin_say("%s was a volume, but an ordinary file or directory has its name now; rename or "
		  "remove that, and restore again",
		  d->name);
	return ADMIN_FAILED;
}

static enum admin_exit prepare_name(struct admin_client *c, struct keyspace *keys, uint64_t top,
				    bool is_copy, struct destination *d)
{
	struct volume volume;
	const bool is_volume = !is_copy && !volume_get(keys, top, &volume);
	enum admin_exit rc;

	if (d->is_on_client && (is_volume || is_replaced_by_daemon(d))) {
		admin_say("a client cannot %s; run this on a member that has a mount, or %s",
			  is_volume ? "restore a volume" : "replace files that may be in use",
			  is_volume ? "create an empty volume and name its directory with --to"
				    : "move the old ones away first");
		return ADMIN_FAILED;
	}
	if (d->exists)
		return is_volume || is_replaced_by_daemon(d) ? ask_daemon(c, d, is_volume)
							     : ADMIN_OK;
	rc = is_volume ? restore_volume_create(c, &volume) : ADMIN_OK;
	if (!rc && is_volume) {
		d->new_volume = volume;
		d->exists = true;
	}
	return rc;
}

static enum admin_exit choose_way(struct keyspace *keys, uint64_t top, bool is_copy,
				  struct destination *d)
{
	struct snapshot_file f;
	int fd;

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

/* --- putting the copy in place --- */

static enum admin_exit replace_by_daemon(struct admin_client *c, struct destination *d)
{
	char name[sizeof RESTORE_FILES_HOLDER + NAME_MAX + 1];
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;
	struct stat holder;

	snprintf(name, sizeof name, RESTORE_FILES_HOLDER "/%s", d->name);
	if (renameat(d->private.fd, RESTORE_FILES_TOP, d->private.fd, name) ||
	    fstatat(d->private.fd, RESTORE_FILES_HOLDER, &holder, AT_SYMLINK_NOFOLLOW))
		return target_cannot("restored", d->shown);
	request_replace(d, &r);
	admin_put_number(&r.w, "copies", holder.st_ino);
	admin_put_bytes(&r.w, "private_name", bytes_text(d->private.name));
	d->private.is_offered = true;
	rc = admin_call(c, &r, &f);
	if (!rc && *admin_text(&f, "recovered", &d->recovered))
		d->has_recovered = true;
	return rc;
}

/* What had the name takes the place of the copy, and is deleted with the private directory. */
static bool move_top(const struct destination *d)
{
	if (!target_rename_new(d->private.fd, RESTORE_FILES_TOP, d->parent_fd, d->name))
		return true;
	return errno == EEXIST && d->exists &&
	       !renameat2(d->private.fd, RESTORE_FILES_TOP, d->parent_fd, d->name, RENAME_EXCHANGE);
}

static enum vs_err move_entry(void *destination, struct bytes key, struct bytes value)
{
	const struct destination *d = destination;
	char name[NAME_MAX + 1], copy[sizeof RESTORE_FILES_TOP + NAME_MAX + 1];

	(void)value;
	snprintf(name, sizeof name, "%.*s", (int)key_name(key).len, (const char *)key_name(key).p);
	snprintf(copy, sizeof copy, RESTORE_FILES_TOP "/%s", name);
	/* A file that was damaged, or is beside the path, has no copy. */
	return strchr(name, '/') || !target_rename_new(d->private.fd, copy, d->parent_fd, name) ||
			       errno == ENOENT
		       ? VS_OK
		       : VS_ERR_IO_DIR;
}

static enum admin_exit move_in(struct destination *d, struct keyspace *keys, uint64_t top)
{
	if (syncfs(d->private.fd) ||
	    (d->fills ? keyspace_walk_id(keys, KEY_ENTRY, top, move_entry, d) != VS_OK
		      : !move_top(d)) ||
	    fsync(d->parent_fd))
		return target_cannot(d->fills ? "restored completely" : "restored", d->shown);
	return ADMIN_OK;
}

/* --- restoring --- */

static void report(const struct admin_client *c, const struct destination *d,
		   const struct restore_files_result *r)
{
	char size[HUMAN_MAX];

	if (c->json)
		json_line(stdout, json_pack("{s:I, s:I, s:I, s:s*}", "files", (json_int_t)r->files,
					    "restored_bytes", (json_int_t)r->bytes, "damaged",
					    (json_int_t)r->damaged, "recovered",
					    d->has_recovered ? d->recovered.text : NULL));
	else
		words_line(stdout, "restored %s: %" PRIu64 " %s, %s", d->shown, r->files,
			   r->files == 1 ? "entry" : "entries", human_bytes(r->bytes, size));
	if (d->has_recovered && !c->json)
		words_line(stdout, "what it has replaced is in %s", d->recovered.text);
	if (r->inexact)
		admin_say("%" PRIu64 " owners or extended attributes could not be set", r->inexact);
	if (r->versioned)
		admin_say("versioned buckets that are left out: %" PRIu64, r->versioned);
}

static bool is_exact(const struct restore_files_result *r)
{
	return !r->damaged && !r->inexact && !r->versioned;
}

static enum admin_exit write_copy(struct admin_client *c, struct restore_files *files, uint64_t top,
				  struct destination *d)
{
	struct restore_files_result result;
	enum admin_exit rc = restore_files_write(files, top, d->below, d->private.fd, &result);

	if (rc)
		return rc;
	if (!result.files || (d->replaces && !is_exact(&result))) {
		admin_say("%s stays as it is, because the copy is not exact%s", d->shown,
			  result.files ? "; restore it under another name with --to" : "");
		return ADMIN_FAILED;
	}
	rc = is_replaced_by_daemon(d) ? replace_by_daemon(c, d)
				      : move_in(d, restore_files_view(files)->keys, top);
	if (rc)
		return rc;
	/* First, because it changes the times of the directory. */
	rc = private_directory_remove(&d->private);
	if (d->fills && !d->replaces && restore_files_set_directory(files, top, d->parent_fd))
		rc = ADMIN_FAILED;
	report(c, d, &result);
	return is_exact(&result) ? rc : ADMIN_FAILED;
}

static enum admin_exit restore(struct admin_client *c, struct restore_files *files,
			       const struct restore_path_options *o, struct destination *d)
{
	const struct backup_view *view = restore_files_view(files);
	uint64_t top;
	enum admin_exit rc = find_in_backup(view, d, o->path, &top);

	if (!rc)
		rc = prepare_name(c, view->keys, top, o->to != NULL, d);
	if (!rc)
		rc = choose_way(view->keys, top, o->to != NULL, d);
	if (!rc)
		rc = private_directory_create(d->parent_fd, d->shown, &d->private);
	if (!rc)
		rc = write_copy(c, files, top, d);
	(void)private_directory_remove(&d->private); /* it is left only after an error */
	if (d->new_volume.id && restore_volume_limit(c, &d->new_volume) && !rc)
		rc = ADMIN_FAILED;
	if (d->new_volume.id && restore_volume_tenant(c, &d->new_volume) && !rc)
		rc = ADMIN_FAILED;
	return rc;
}

enum admin_exit restore_path(struct admin_client *c, struct backup_source *source,
			     const struct restore_path_options *o)
{
	struct destination d = {.path = bytes_text(o->path),
				.shown = o->path,
				.parent_fd = -1,
				.private.fd = -1};
	struct restore_files *files = NULL;
	enum admin_exit rc = locate(c, source, o, &d);

	if (!rc)
		rc = backup_source_choose(source);
	if (!rc)
		rc = restore_files_open(source, &files);
	if (!rc && !o->to && leads_into_recovered(restore_files_view(files), d.path)) {
		admin_say("nothing can be added to .recovered; name a copy with --to");
		rc = ADMIN_FAILED;
	}
	if (!rc)
		rc = restore(c, files, o, &d);
	if (d.parent_fd >= 0)
		close(d.parent_fd);
	restore_files_close(files);
	return rc;
}
