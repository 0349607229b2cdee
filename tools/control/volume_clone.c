#include "tools/control/volume_clone.h"

#include "engine/snapshot/staging.h"
#include "fs/snapshot/restore.h"
#include "tools/control/serve_open_files.h"
#include "tools/control/serve_snapshot.h"

#include <stdio.h>
#include <sys/stat.h>

#define SNAPSHOT_PREFIX ".clone-"
#define SNAPSHOT_NAME_LEN (sizeof SNAPSHOT_PREFIX + VOLUME_NAME_MAX)
#define QUOTED_MAX 260u /* bytes of the source in a message */

static struct bytes snapshot_name(const char *volume, char name[SNAPSHOT_NAME_LEN])
{
	snprintf(name, SNAPSHOT_NAME_LEN, SNAPSHOT_PREFIX "%s", volume);
	return bytes_text(name);
}

struct leftover {
	const struct admin_commands *c;
	struct bytes name;
};

static enum vs_err delete_if_leftover(void *arg, const struct snapshot_record *snapshot)
{
	const struct leftover *l = arg;
	enum vs_err err;

	if (bytes_cmp(l->name, bytes_text(snapshot->name)) != 0)
		return VS_OK;
	err = snapshot_delete(l->c->store, snapshot_volume(snapshot->id), l->name);
	replica_kick(l->c->replica);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

enum vs_err volume_clone_forget(const struct admin_commands *c, const char *name)
{
	char text[SNAPSHOT_NAME_LEN];

	return snapshot_each(store_keyspace(c->store), delete_if_leftover,
			     &(struct leftover){c, snapshot_name(name, text)});
}

/* Of the volume that the source is in, so that it costs the others nothing. */
static enum vs_err take_snapshot(struct volume_clone *k, struct snapshot_record *out, char *why)
{
	char name[SNAPSHOT_NAME_LEN];
	uint64_t volume = 0;
	enum vs_err err = volume_clone_forget(k->c, k->name);

	if (!err)
		err = volume_of(store_keyspace(k->c->store), k->directory.id, &volume);
	if (!err)
		err = serve_save_open_files(k->c->fs, volume, why);
	if (!err)
		err = snapshot_create(k->c->store, volume, snapshot_name(k->name, name),
				      SNAPSHOT_MANUAL, true, out);
	k->owns_snapshot = !err;
	if (err == VS_ERR_MLINK)
		snprintf(
			why, ADMIN_WHY_MAX,
			"a clone needs a snapshot for a moment, but there are %u; delete one first",
			SNAPSHOTS_MAX);
	return err == VS_ERR_STALE ? VS_ERR_NOENT : err;
}

/* The volume's own snapshot of that name, or else the store's, which outlives the volume. */
static enum vs_err find_snapshot(const struct admin_commands *c, struct bytes volume,
				 struct bytes name, struct snapshot_record *out, char *why)
{
	char text[VOLUME_NAME_MAX + 2];
	struct volume v = {.id = 0};
	enum vs_err err;

	snprintf(text, sizeof text, "%.*s", (int)volume.len, (const char *)volume.p);
	err = volume_find(store_keyspace(c->store), text, &v);
	if (err && err != VS_ERR_NOENT)
		return err;
	err = serve_snapshot_find(c, &v, name, out, why);
	if (err == VS_ERR_NOENT && !(err = snapshot_find(c->store, 0, name, out)))
		*why = 0;
	return err;
}

/* VS_ERR_NOENT, _NOTDIR.  With is_volume, it must be the directory of one. */
static enum vs_err find_directory(struct keyspace *keys, struct bytes path, bool is_volume,
				  struct snapshot_file *out)
{
	enum vs_err err = snapshot_file_get(keys, OBJECT_ROOT, out);
	struct volume v;

	for (struct bytes name; !err && (name = object_path_next(&path)).len;)
		err = name.len > KEY_NAME_MAX ? VS_ERR_NOENT
					      : snapshot_file_lookup(keys, out->id, name, out);
	if (!err && is_volume)
		err = volume_get(keys, out->id, &v);
	return !err && !S_ISDIR(out->o.mode) ? VS_ERR_NOTDIR : err;
}

enum vs_err volume_clone_open(struct volume_clone *k, struct bytes from, char *why)
{
	const char *text = from.p, *at;
	const bool is_volume = *text != '/';
	struct bytes path = is_volume ? from : serve_below_root(k->c, from);
	struct snapshot_record snapshot = {0};
	enum vs_err err;

	if (is_volume && (at = memchr(text, '@', from.len))) {
		path.len = (size_t)(at - text);
		err = find_snapshot(k->c, path, bytes_of(at + 1, from.len - path.len - 1),
				    &snapshot, why);
	} else {
		err = find_directory(replica_keyspace(k->c->replica), path, is_volume,
				     &k->directory);
		if (!err)
			err = take_snapshot(k, &snapshot, why);
	}
	if (!err) {
		k->snapshot = snapshot.id;
		err = replica_snapshot_open(k->c->replica, snapshot.id, &k->view);
	}
	if (!err)
		err = find_directory(k->view, path, is_volume, &k->directory);
	if (!*why && (err == VS_ERR_NOENT || err == VS_ERR_NOTDIR))
		snprintf(why, ADMIN_WHY_MAX, "cannot clone '%.*s': %s",
			 (int)(from.len < QUOTED_MAX ? from.len : QUOTED_MAX), text,
			 is_volume ? "no such volume (the path of a directory begins with '/')"
				   : "no such directory (the path starts at the root of the file "
				     "system)");
	return err;
}

enum vs_err volume_clone_copy(struct volume_clone *k, uint64_t volume,
			      const struct vs_progress *progress)
{
	struct staging g = {.live = replica_keyspace(k->c->replica),
			    .view = k->view,
			    .snapshot = k->snapshot,
			    .session = replica_session(k->c->replica),
			    .volume = volume,
			    .progress = progress};
	enum vs_err err = staging_begin(&g);

	if (!err)
		err = staging_copy_top(&g, &k->directory);
	if (!err)
		err = staging_copy_entries(&g, k->directory.id, volume);
	if (!err)
		err = staging_finish(&g);
	staging_fini(&g);
	return err ? err : vfs_restore_discard(k->c->fs, g.top, progress);
}

void volume_clone_close(struct volume_clone *k)
{
	replica_snapshot_close(k->c->replica, k->view);
	/* After a failure, the snapshot is listed, and the next create or delete removes it. */
	if (k->owns_snapshot)
		(void)!volume_clone_forget(k->c, k->name);
}
