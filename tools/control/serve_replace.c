#include "tools/control/serve_replace.h"

#include "fs/snapshot/restore.h"
#include "tools/control/serve_open_files.h"
#include "tools/control/serve_snapshot.h"

#include <stdio.h>

static bool is_volume(struct keyspace *keys, struct bytes path)
{
	const struct bytes name = object_path_next(&path);
	struct object_entry e;

	return !object_path_next(&path).len && name.len <= VOLUME_NAME_MAX &&
	       !object_lookup(keys, OBJECT_ROOT, name, &e) && volume_has_at(keys, e.object, 0);
}

enum vs_err serve_replace(void *arg, struct bytes request, const struct vs_progress *progress,
			  struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	struct restore_result result = {.partial = false};
	struct admin_field path, copies, name;
	const bool has_copy = !admin_find(request, "copies", ADMIN_NUMBER, &copies);
	enum vs_err err = c->read_only ? VS_ERR_ROFS : VS_OK;

	if (admin_find(request, "path", ADMIN_BYTES, &path) ||
	    (has_copy && admin_find(request, "private_name", ADMIN_BYTES, &name)))
		return VS_ERR_INVAL;
	/* So that /.recovered gets all that was written to the files that are replaced. */
	if (!err && has_copy)
		err = serve_save_open_files(c->fs, 0, why);
	if (err)
		return err;
	err = vfs_replace(c->fs, path.bytes,
			  has_copy ? &(struct restore_copy){copies.number, name.bytes} : NULL,
			  progress, &result);
	if (err == VS_ERR_NOENT || err == VS_ERR_STALE) {
		snprintf(why, ADMIN_WHY_MAX, "the path or the copy was moved meanwhile; try again");
		return VS_ERR_BUSY;
	}
	if (err)
		return serve_explain_restore(why, err, path.bytes, &result);
	admin_put_number(w, "is_volume", is_volume(replica_keyspace(c->replica), path.bytes));
	admin_put_text(w, "recovered", result.recovered);
	return VS_OK;
}
