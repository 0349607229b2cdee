#include "fs/snapshot/restore_room.h"

#include <stdlib.h>
#include <sys/stat.h>

#define STAGING_DIRS 2u /* that staging_begin creates */

/* What is charged once however often it is met: a chunk, or a file with several names. */
struct shared_cost {
	uint64_t file; /* 0 for a chunk */
	struct chunk_id chunk;
	uint64_t bytes;
};

struct restore_room {
	const struct staging *staging;
	struct volume_usage cost; /* without the shared ones */
	struct shared_cost *shared;
	size_t count, cap;
	uint64_t file_size, file_bytes; /* of the file that is being counted; the cost so far */
};

struct restore_room *restore_room_new(const struct staging *g)
{
	struct restore_room *r = malloc(sizeof *r);

	if (r)
		*r = (struct restore_room){.staging = g, .cost.files = STAGING_DIRS};
	return r;
}

void restore_room_free(struct restore_room *r)
{
	if (r)
		free(r->shared);
	free(r);
}

static enum vs_err add_shared(struct restore_room *r, struct shared_cost cost)
{
	if (r->count == r->cap) {
		struct shared_cost *more = realloc(r->shared, (2 * r->cap + 16) * sizeof *more);

		if (!more)
			return VS_ERR_NOMEM;
		r->shared = more;
		r->cap = 2 * r->cap + 16;
	}
	r->shared[r->count++] = cost;
	return VS_OK;
}

/* A chunk that the volume still uses is free. */
static enum vs_err add_chunk(struct restore_room *r, struct chunk_id id)
{
	uint32_t references = 0, len = 0;
	enum vs_err err =
		volume_get_references(r->staging->live, r->staging->volume, id, &references);

	if (err || references)
		return err;
	err = keyspace_chunk_len(r->staging->live, id.index, id.data_off, &len);
	return err ? err : add_shared(r, (struct shared_cost){.chunk = id, .bytes = len});
}

static enum vs_err add_pair(void *arg, struct bytes key, struct bytes value)
{
	struct restore_room *r = arg;
	struct object_extent e;
	struct chunk_id chunk;

	if (*(const uint8_t *)key.p == KEY_EXTENT) {
		if (object_extent_decode(key, value, &e))
			return VS_ERR_CORRUPT_VALUE;
		if (e.start >= r->file_size)
			return VS_ERR_END;
	}
	r->file_bytes += volume_pair_cost(key, value).bytes;
	return key_references(key, value, &chunk) ? add_chunk(r, chunk) : VS_OK;
}

enum vs_err restore_room_add(struct restore_room *r, const struct snapshot_file *file,
			     struct bytes name)
{
	struct keyspace *view = r->staging->view;
	enum vs_err err;

	r->file_size = file->o.size;
	r->file_bytes = 0;
	r->cost.bytes += 2 * name.len;
	err = keyspace_walk_id(view, KEY_OBJECT, file->id, add_pair, r);
	if (!err)
		err = keyspace_walk_id(view, KEY_XATTR, file->id, add_pair, r);
	if (!err && file->o.content)
		err = keyspace_walk_id(view, KEY_EXTENT, file->o.content, add_pair, r);
	if (err)
		return err;
	if (!S_ISDIR(file->o.mode) && file->o.nlink > 1)
		return add_shared(r,
				  (struct shared_cost){.file = file->id, .bytes = r->file_bytes});
	r->cost.bytes += r->file_bytes;
	r->cost.files++;
	return VS_OK;
}

static int by_identity(const void *a, const void *b)
{
	const struct shared_cost *x = a, *y = b;

	if (x->file != y->file)
		return x->file < y->file ? -1 : 1;
	return chunk_id_cmp(x->chunk, y->chunk);
}

enum vs_err restore_room_check(struct restore_room *r)
{
	struct volume_usage used;
	struct volume v;
	enum vs_err err = volume_get(r->staging->live, r->staging->volume, &v);

	if (!err)
		err = volume_get_usage(r->staging->live, v.id, &used);
	if (err)
		return err;
	if (r->count)
		qsort(r->shared, r->count, sizeof *r->shared, by_identity);
	for (size_t i = 0; i < r->count; i++) {
		if (i && !by_identity(&r->shared[i - 1], &r->shared[i]))
			continue;
		used.bytes += r->shared[i].bytes;
		used.files += r->shared[i].file != 0;
	}
	return used.bytes + r->cost.bytes > v.limit.bytes ||
			       used.files + r->cost.files > v.limit.files
		       ? VS_ERR_DQUOT
		       : VS_OK;
}
