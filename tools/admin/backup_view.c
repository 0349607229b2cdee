#include "tools/admin/backup_view.h"

#include "engine/base/array.h"
#include "engine/object/object_recover.h"
#include "engine/object/object_saved.h"

#include <stdlib.h>

struct loading {
	const struct backup_view_config *config;
	struct pair_table *table;
	enum vs_err table_err;
	int64_t changed_ns; /* the latest ctime, which stands for the time of the backup */
};

static bool is_needed_kind(uint8_t kind)
{
	return kind != KEY_CHUNK && kind != KEY_VERSION && kind != KEY_KV;
}

static bool wants_metadata(void *arg, const struct range *range)
{
	const uint8_t kind = *(const uint8_t *)range->start.p;

	(void)arg;
	return is_needed_kind(kind) || *(const uint8_t *)range->end.p != kind;
}

static enum vs_err take_pair(struct loading *l, struct bytes key, struct bytes value)
{
	const uint8_t kind = *(const uint8_t *)key.p;
	struct object o;

	if (kind == KEY_OBJECT && !object_decode(value, &o) && o.ctime_ns > l->changed_ns)
		l->changed_ns = o.ctime_ns;
	if (is_needed_kind(kind))
		l->table_err = pair_table_add(l->table, key, value);
	return l->table_err;
}

static enum vs_err take_frame(void *loading, const struct frame *f)
{
	struct reader pairs = reader_of(f->meta.p, f->meta.len);
	struct loading *l = loading;
	struct store_chunk c;
	struct bytes key, value;
	enum vs_err err = f->type == FRAME_PAIRS ? VS_OK : VS_ERR_END;

	if (f->type == FRAME_LOST && l->config->lost)
		return frame_chunk_decode(f->meta, &c)
			       ? VS_ERR_BAD_SNAPSHOT
			       : l->config->lost(l->config->arg,
						 (struct chunk_id){c.index, c.data_off});
	while (!err && !(err = frame_pair(&pairs, &key, &value)))
		err = take_pair(l, key, value);
	return err == VS_ERR_END ? VS_OK : err;
}

static enum vs_err note_overwritten(void *view, struct bytes key, struct bytes value)
{
	struct backup_view *v = view;
	struct object_saved saved;
	struct object_raw raw;
	struct object o;

	(void)value;
	if (key.len != 17 ||
	    object_saved_get(v->keys, key_id(key), get_be64(key_name(key).p), &saved) ||
	    saved.kind == SAVED_PENDING || saved.moved.object ||
	    object_get(v->keys, get_be64(key_name(key).p), &raw, &o) || !o.size)
		return VS_OK;
	if (!array_reserve(v->overwritten, v->overwritten_cap, v->overwritten_count + 1))
		return VS_ERR_NOMEM;
	v->overwritten[v->overwritten_count++] = saved.file;
	return VS_OK;
}

static enum vs_err settle_open_files(struct backup_view *v)
{
	enum vs_err err = keyspace_walk_kind(v->keys, KEY_RECOVERED, note_overwritten, v);

	if (!err)
		err = object_commit_saved(v->keys);
	return err ? err : object_sweep_sessions(v->keys, 0);
}

enum admin_exit backup_view_open(struct backup_source *source,
				 const struct backup_view_config *config, struct backup_view *out)
{
	struct loading l = {.config = config};
	const struct backup_sink sink = {take_frame, config->lost ? NULL : wants_metadata, &l,
					 .skips_data = true};
	enum vs_err err = l.table_err = pair_table_open(config->chunk, config->arg, &l.table);

	*out = (struct backup_view){.table = l.table};
	if (!err)
		err = source->stream.read(source->stream.self, &sink);
	if (!err)
		err = l.table_err = pair_table_finish(l.table, (uint64_t)l.changed_ns, &out->keys);
	if (!l.table_err)
		return backup_source_finish(source, err ? err : settle_open_files(out));
	(void)backup_source_finish(source, VS_OK);
	admin_say("cannot keep the backup's metadata in %s: %s; set TMPDIR to another directory",
		  pair_table_directory(), vs_err_text(l.table_err));
	return ADMIN_FAILED;
}

void backup_view_close(struct backup_view *v)
{
	pair_table_close(v->table);
	free(v->overwritten);
}

bool backup_view_was_overwritten(const struct backup_view *v, uint64_t id)
{
	for (size_t i = 0; i < v->overwritten_count; i++)
		if (v->overwritten[i] == id)
			return true;
	return false;
}

const char *backup_view_recovered_name(const struct backup_view *v, uint64_t dir)
{
	struct object_entry e;

	return object_lookup(v->keys, dir, bytes_text(".recovered"), &e) ? ".recovered"
									 : ".recovered.veristore";
}

enum vs_err backup_view_lookup(const struct backup_view *v, uint64_t dir, struct bytes name,
			       struct snapshot_file *out)
{
	const enum vs_err err = snapshot_file_lookup(v->keys, dir, name, out);
	const uint64_t recovered = (dir == OBJECT_ROOT ? 0 : dir) + OBJECT_RECOVERED_ROOT;

	return err == VS_ERR_NOENT && object_is_recovered_root(v->keys, recovered) &&
			       !bytes_cmp(name, bytes_text(backup_view_recovered_name(v, dir)))
		       ? snapshot_file_get(v->keys, recovered, out)
		       : err;
}
