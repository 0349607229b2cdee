#include "tools/control/serve_snapshot.h"

#include "engine/snapshot/snapshot_changes.h"
#include "fs/snapshot/restore.h"
#include "tools/control/serve_open_files.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define QUOTED_MAX 260u                       /* bytes of a name or path in a message */
#define PATH_PIECE (ADMIN_PAYLOAD_MAX - 128u) /* bytes of a path in one row */

static struct bytes field(struct bytes request, const char *name)
{
	struct admin_field f;

	return admin_find(request, name, ADMIN_BYTES, &f) ? bytes_of("", 0) : f.bytes;
}

static enum vs_err explain(char *why, enum vs_err err, const char *what, struct bytes name,
			   const char *reason)
{
	snprintf(why, ADMIN_WHY_MAX, "%s '%.*s': %s", what,
		 (int)(name.len < QUOTED_MAX ? name.len : QUOTED_MAX), (const char *)name.p,
		 reason);
	return err;
}

static bool keep_alive(void *arg, uint64_t done, uint64_t total)
{
	(void)done;
	(void)total;
	return admin_stream_begin(arg, 0) == VS_OK;
}

struct vs_progress serve_keep_alive(struct admin_stream *s)
{
	return (struct vs_progress){keep_alive, s};
}

enum vs_err serve_snapshot_find(const struct admin_commands *c, struct bytes name,
				struct snapshot_record *out, char *why)
{
	enum vs_err err = snapshot_find(c->store, name, out);

	return err == VS_ERR_NOENT ? explain(why, err, "no such snapshot", name,
					     "see veristore-admin snapshot list")
				   : err;
}

static void put_snapshot(struct writer *w, const struct snapshot_record *n)
{
	admin_put_text(w, "name", n->name);
	admin_put_number(w, "index", n->index);
	admin_put_number(w, "created_ns", n->created_ns);
	admin_put_text(w, "kind", snapshot_period_name(n->period));
}

enum vs_err serve_snapshot_create(void *arg, struct bytes request,
				  const struct vs_progress *progress, struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct bytes name = field(request, "name");
	const char *invalid = snapshot_name_invalid(name);
	struct snapshot_record snapshot;
	enum vs_err err;

	(void)progress;
	if (invalid)
		return explain(why, VS_ERR_INVAL, "invalid snapshot name", name, invalid);
	err = c->read_only ? VS_ERR_ROFS : VS_OK;
	if (!err)
		err = serve_save_open_files(c->fs, why);
	if (!err)
		err = snapshot_create(c->store, name, SNAPSHOT_MANUAL,
				      replica_is_upgraded(c->replica), &snapshot);
	if (!err)
		put_snapshot(w, &snapshot);
	else if (err == VS_ERR_EXIST)
		explain(why, err, "cannot create snapshot", name, "it already exists");
	else if (err == VS_ERR_MLINK)
		snprintf(why, ADMIN_WHY_MAX,
			 "too many snapshots: the limit is %u; delete one first", SNAPSHOTS_MAX);
	else if (err == VS_ERR_RANGE)
		explain(why, err, "cannot create snapshot", name,
			"the store has used up the inode numbers for snapshots");
	return err;
}

enum vs_err serve_snapshot_delete(void *arg, struct bytes request,
				  const struct vs_progress *progress, struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct snapshot_record snapshot;
	bool more = true;
	enum vs_err err = c->read_only ? VS_ERR_ROFS : VS_OK;

	if (!err)
		err = serve_snapshot_find(c, field(request, "name"), &snapshot, why);
	if (!err)
		err = snapshot_delete(c->store, field(request, "name"));
	if (err)
		return err;
	/* The caller usually wants the space now.  Maintenance finishes what is left. */
	for (uint64_t n = 0; more && progress->step(progress->arg, n, 0); n++)
		if (snapshot_prune_step(c->store, &more))
			break;
	replica_kick(c->replica);
	admin_put_text(w, "name", snapshot.name);
	return VS_OK;
}

struct bytes serve_below_root(const struct admin_commands *c, struct bytes path)
{
	size_t len = strlen(c->mountpoint);
	const char *p = path.p;

	if (bytes_starts(path, bytes_of(c->mountpoint, len)) && (path.len == len || p[len] == '/'))
		return bytes_of(p + len, path.len - len);
	return path;
}

static const char *restore_failure(enum vs_err err)
{
	switch (err) {
	case VS_ERR_NOENT:
		return "no such file or directory in the snapshot (the path starts at the root of "
		       "the file system)";
	case VS_ERR_INVAL:
		return "expected a path from the root of the file system, without '.' or '..'";
	case VS_ERR_NOTDIR:
		return "one of its parents is no longer a directory; restore that parent instead";
	case VS_ERR_PERM:
		return "an immutable or append-only file or directory is in the way";
	case VS_ERR_BUSY:
		return "one of its missing parents was created meanwhile; try again";
	case VS_ERR_NXIO:
		return "a volume in it has been deleted since; create that volume, and restore "
		       "again";
	case VS_ERR_ISDIR:
		return "a volume now has the name of a file in it";
	case VS_ERR_DQUOT:
		return "its volume has no room for both versions; see veristore-admin volume "
		       "resize";
	case VS_ERR_STALE:
		return "the snapshot was deleted, or the restore stalled";
	default:
		return vs_err_text(err);
	}
}

enum vs_err serve_explain_restore(char *why, enum vs_err err, struct bytes path,
				  const struct restore_result *r)
{
	char reason[212]; /* what fits beside the path */
	size_t len;

	snprintf(reason, sizeof reason, "%s", restore_failure(err));
	len = strlen(reason);
	if (r->partial && r->replaced)
		snprintf(reason + len, sizeof reason - len, "; what was replaced is in %s",
			 r->recovered);
	return explain(why, err, r->partial ? "restored only some entries of" : "cannot restore",
		       path, reason);
}

static enum vs_err restore(const struct admin_commands *c, struct bytes request, bool dry_run,
			   const struct vs_progress *progress, struct writer *w, char *why)
{
	struct bytes path = field(request, "path");
	struct snapshot_record snapshot;
	struct restore_result result = {.partial = false};
	enum vs_err err = dry_run ? VS_OK : c->read_only ? VS_ERR_ROFS : VS_OK;

	if (!err)
		err = serve_snapshot_find(c, field(request, "name"), &snapshot, why);
	/* So that /.recovered gets all that was written to the files that are replaced. */
	if (!err && !dry_run)
		err = serve_save_open_files(c->fs, why);
	if (err)
		return err;
	/* An unset shell variable must not roll back the whole file system. */
	if (!path.len)
		err = VS_ERR_INVAL;
	else if (dry_run)
		err = vfs_restore_plan(c->fs, snapshot.id, serve_below_root(c, path), progress,
				       &result);
	else
		err = vfs_restore(c->fs, snapshot.id, serve_below_root(c, path), progress, &result);
	if (err)
		return serve_explain_restore(why, err, path, &result);
	admin_put_text(w, "name", snapshot.name);
	admin_put_bytes(w, "path", path);
	admin_put_number(w, "files", result.files);
	admin_put_number(w, "restored_bytes", result.bytes);
	admin_put_number(w, "replaced", result.replaced);
	admin_put_number(w, "replaced_files", result.replaced_files);
	if (result.space_short)
		admin_put_number(w, "space_short", 1);
	if (dry_run)
		admin_put_number(w, "dry_run", 1);
	else if (result.replaced)
		admin_put_text(w, "recovered", result.recovered);
	return VS_OK;
}

enum vs_err serve_snapshot_restore(void *arg, struct bytes request,
				   const struct vs_progress *progress, struct writer *w, char *why)
{
	return restore(arg, request, false, progress, w, why);
}

enum vs_err serve_snapshot_plan(void *arg, struct bytes request, const struct vs_progress *progress,
				struct writer *w, char *why)
{
	return restore(arg, request, true, progress, w, why);
}

enum vs_err serve_snapshot_schedule(void *arg, struct bytes request,
				    const struct vs_progress *progress, struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct snapshot_schedule schedule;
	struct admin_field f;
	bool change = false;
	enum vs_err err = snapshot_schedule_get(c->store, &schedule);

	(void)progress;
	for (uint32_t p = SNAPSHOT_HOURLY; !err && p < SNAPSHOT_PERIODS; p++) {
		if (!admin_find(request, snapshot_period_name(p), ADMIN_NUMBER, &f)) {
			schedule.keep[p] = f.number < UINT32_MAX ? (uint32_t)f.number : UINT32_MAX;
			change = true;
		}
		admin_put_number(w, snapshot_period_name(p), schedule.keep[p]);
	}
	if (err || !change)
		return err;
	err = c->read_only ? VS_ERR_ROFS : VS_OK;
	if (!err)
		err = snapshot_schedule_set(c->store, &schedule);
	if (err == VS_ERR_MLINK)
		snprintf(why, ADMIN_WHY_MAX,
			 "too many snapshots: the counts must add up to less than %u",
			 SNAPSHOTS_MAX);
	return err;
}

enum vs_err serve_snapshot_list(void *arg, struct bytes request, struct admin_stream *s,
				struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	const struct vs_progress progress = serve_keep_alive(s);
	struct snapshot_usage usage[SNAPSHOTS_MAX];
	struct snapshot_catalog catalog = {.count = 0};
	enum vs_err err = snapshot_catalog_load(c->store, NULL, &catalog);

	(void)request;
	(void)w;
	(void)why;
	if (!err)
		err = admin_stream_begin(s, 0);
	if (!err)
		err = snapshot_usage(c->store, &catalog, &progress, usage);
	for (uint32_t i = 0; !err && i < catalog.count; i++) {
		uint8_t buf[2 * KEY_NAME_MAX];
		struct writer row = writer_of(buf, sizeof buf);

		put_snapshot(&row, &catalog.snapshots[i]);
		admin_put_number(&row, "held_bytes", usage[i].held_bytes);
		admin_put_number(&row, "exclusive_bytes", usage[i].exclusive_bytes);
		err = admin_stream_send(s, bytes_of(buf, row.len));
	}
	snapshot_catalog_free(&catalog);
	return err;
}

static enum vs_err send_change(void *arg, enum snapshot_change change, struct bytes path,
			       uint32_t mode)
{
	static const char *const words[] = {"added", "changed", "removed"};
	uint8_t buf[ADMIN_PAYLOAD_MAX];
	struct writer row = writer_of(buf, sizeof buf);

	while (path.len > PATH_PIECE) {
		enum vs_err err;

		admin_put_bytes(&row, "path_start", bytes_of(path.p, PATH_PIECE));
		err = admin_stream_send(arg, bytes_of(buf, row.len));
		if (err)
			return err;
		path = bytes_of((const char *)path.p + PATH_PIECE, path.len - PATH_PIECE);
		row = writer_of(buf, sizeof buf);
	}
	admin_put_text(&row, "change", words[change]);
	admin_put_bytes(&row, "path", path.len ? path : bytes_of("/", 1));
	admin_put_text(&row, "type",
		       S_ISDIR(mode)   ? "directory"
		       : S_ISREG(mode) ? "file"
		       : S_ISLNK(mode) ? "symlink"
				       : "special");
	return row.bad ? VS_ERR_NAMETOOLONG : admin_stream_send(arg, bytes_of(buf, row.len));
}

static enum vs_err open_view(const struct admin_commands *c, struct bytes name,
			     struct keyspace **out, uint64_t *id, char *why)
{
	struct snapshot_record snapshot = {0};
	enum vs_err err = serve_snapshot_find(c, name, &snapshot, why);

	*id = snapshot.id;
	return err ? err : replica_snapshot_open(c->replica, snapshot.id, out);
}

enum vs_err serve_snapshot_diff(void *arg, struct bytes request, struct admin_stream *s,
				struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	const struct vs_progress progress = serve_keep_alive(s);
	struct keyspace *from = NULL, *to = NULL;
	struct snapshot_changes *changes = NULL;
	uint64_t from_id, to_id = UINT64_MAX;
	struct admin_field f;
	enum vs_err err = open_view(c, field(request, "name"), &from, &from_id, why);

	(void)w;
	if (!err && !admin_find(request, "to", ADMIN_BYTES, &f))
		err = open_view(c, f.bytes, &to, &to_id, why);
	if (!err)
		err = admin_stream_begin(s, 0);
	if (!err)
		err = snapshot_changes_find(replica_keyspace(c->replica),
					    from_id < to_id ? from_id : to_id,
					    from_id < to_id ? from : to, &progress, &changes);
	if (!err)
		err = snapshot_diff(from, to ? to : replica_keyspace(c->replica), changes,
				    &progress, send_change, s);
	snapshot_changes_free(changes);
	if (err == VS_ERR_STALE)
		snprintf(why, ADMIN_WHY_MAX, "the snapshot was deleted during the comparison");
	replica_snapshot_close(c->replica, from);
	replica_snapshot_close(c->replica, to);
	return err;
}
