/* Requests to a repository, and reading its backups. */
#include "engine/repository/repository_int.h"

#include "engine/base/assert.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define ATTEMPTS 5u
#define FIRST_PAUSE_US 100000u /* it doubles */

/* --- requests --- */

static bool is_to_repeat(struct repository *r, enum vs_err *err, uint32_t *attempts)
{
	if (!*err)
		r->why[0] = 0;
	if (*err != VS_ERR_TIER_DOWN)
		return false;
	if (!r->progress->step(r->progress->arg, 0, 0))
		*err = VS_ERR_INTR;
	if (*err == VS_ERR_INTR || ++*attempts == ATTEMPTS)
		return false;
	usleep(FIRST_PAUSE_US << (*attempts - 1));
	return true;
}

static enum vs_err blame(struct repository *r, const char *name, enum vs_err err)
{
	if (err != VS_ERR_NOENT && err != VS_ERR_BAD_SNAPSHOT)
		return err;
	snprintf(r->why, sizeof r->why, "the object %s is %s", name,
		 err == VS_ERR_NOENT ? "missing or cut off" : "damaged");
	return VS_ERR_BAD_SNAPSHOT;
}

/* The caller frees out->p, also after an error. */
static enum vs_err get(struct repository *r, const char *name, uint32_t len, struct blob *out)
{
	uint32_t attempts = 0;
	enum vs_err err;

	*out = (struct blob){malloc(len), len};
	if (!out->p)
		return VS_ERR_NOMEM;
	do
		err = r->objects->get(r->objects, name, 0, out->p, len, r->why);
	while (is_to_repeat(r, &err, &attempts));
	return err;
}

static enum vs_err compare(struct repository *r, const char *name, struct bytes data)
{
	struct blob copy;
	enum vs_err err = get(r, name, (uint32_t)data.len, &copy);

	if (!err && memcmp(copy.p, data.p, data.len) != 0)
		err = VS_ERR_BAD_SNAPSHOT;
	free(copy.p);
	return blame(r, name, err);
}

enum vs_err repository_put(struct repository *r, const char *name, struct bytes data)
{
	bool is_confirmed = false;
	uint32_t attempts = 0;
	enum vs_err err;

	do
		err = r->objects->put(r->objects, name, data, &is_confirmed, r->why);
	while (is_to_repeat(r, &err, &attempts));
	return err || is_confirmed ? err : compare(r, name, data);
}

enum vs_err repository_remove(struct repository *r, const char *name)
{
	uint32_t attempts = 0;
	enum vs_err err;

	do
		err = r->objects->remove(r->objects, name, r->why);
	while (is_to_repeat(r, &err, &attempts));
	return err;
}

static enum vs_err list_folder(struct repository *r, const char *folder)
{
	struct objstore_listing listing = {.prefix = folder,
					   .each = inventory_add,
					   .arg = &r->inventory};
	enum vs_err err;

	do {
		uint32_t attempts = 0;

		do
			err = r->objects->list(r->objects, &listing, r->why);
		while (is_to_repeat(r, &err, &attempts));
		if (!err && !r->progress->step(r->progress->arg, 0, 0))
			err = VS_ERR_INTR;
	} while (!err && *listing.token);
	return err;
}

enum vs_err repository_list(struct repository *r)
{
	enum vs_err err;

	inventory_fini(&r->inventory);
	r->inventory.tier = 0;
	err = list_folder(r, MANIFEST_FOLDER);
	return err ? err : inventory_finish(&r->inventory);
}

enum vs_err repository_choose_series(struct repository *r, uint64_t series)
{
	struct inventory *v = &r->inventory;
	struct listed_backup newest = {.object_len = 0};
	char folder[MANIFEST_NAME_MAX];
	size_t kept = 0;
	enum vs_err err;

	vs_assert(series && !v->tier);
	for (size_t i = 0; i < v->backup_count; i++)
		if (v->backup[i].id.tier == series)
			v->backup[kept++] = v->backup[i];
		else if (v->backup[i].id.time_s >= newest.id.time_s)
			newest = v->backup[i];
	if (!kept)
		r->newest = newest;
	v->backup_count = kept;
	v->tier = series;
	manifest_part_name(series, 0, folder);
	strrchr(folder, '/')[1] = 0;
	err = list_folder(r, folder);
	return err ? err : inventory_finish(v);
}

enum vs_err repository_probe(struct repository *r, bool (*is_own)(void *arg), void *arg)
{
	static const char name[] = REPOSITORY_PROBE;
	bool is_loop;
	enum vs_err err = repository_list(r);

	if (!err)
		err = repository_put(r, name, bytes_text(name));
	if (!err)
		err = compare(r, name, bytes_text(name));
	is_loop = !err && is_own(arg);
	if (!err)
		err = repository_remove(r, name);
	return is_loop ? VS_ERR_LOOP : err;
}

void repository_fini(struct repository *r)
{
	inventory_fini(&r->inventory);
	if (r->objects)
		r->objects->close(r->objects);
	r->objects = NULL;
}

enum vs_err repository_get_manifest(struct repository *r, const struct listed_backup *listed,
				    struct manifest *out)
{
	char name[MANIFEST_NAME_MAX];
	struct blob object;
	enum vs_err err;

	manifest_name(&listed->id, name);
	err = get(r, name, listed->object_len, &object);
	if (!err)
		err = manifest_open(out, r->keys, name, object);
	free(object.p);
	return blame(r, name, err);
}

enum vs_err repository_get_part(struct repository *r, uint64_t series,
				const struct manifest_part *part, struct blob *out)
{
	char name[MANIFEST_NAME_MAX];
	struct blob object;
	enum vs_err err;

	manifest_part_name(series, part->nonce, name);
	err = get(r, name, part->object_len, &object);
	if (!err)
		err = manifest_open_part(part, r->keys, name, object, out);
	free(object.p);
	return blame(r, name, err);
}

/* --- opening a backup --- */

static enum vs_err read_index_part(struct stored_backup *b, size_t n)
{
	const size_t skip = n ? 0 : FRAME_HEAD_LEN;
	struct blob part = {NULL, 0};
	enum vs_err err = n < b->manifest.count ? repository_get_part(b->repository, b->id.tier,
								      &b->manifest.part[n], &part)
						: VS_ERR_BAD_SNAPSHOT;

	if (!err && !n)
		err = part.len < skip ? VS_ERR_BAD_SNAPSHOT
				      : frame_head_decode(bytes_of(part.p, skip), &b->head);
	if (!err)
		err = ranges_take(&b->index, bytes_of(part.p + skip, part.len - skip));
	free(part.p);
	return err;
}

enum vs_err stored_backup_open(struct repository *r, const struct listed_backup *listed,
			       struct stored_backup *out)
{
	size_t parts = 0;
	enum vs_err err;

	*out = (struct stored_backup){.repository = r, .id = listed->id};
	err = repository_get_manifest(r, listed, &out->manifest);
	while (!err && !ranges_are_complete(&out->index))
		err = read_index_part(out, parts++);
	if (err)
		return err;
	out->first_part = malloc(out->index.count * sizeof *out->first_part);
	if (!out->first_part)
		return VS_ERR_NOMEM;
	for (size_t i = 0; i < out->index.count; i++) {
		const struct range range = ranges_get(&out->index, i);

		out->first_part[i] = parts;
		parts += repository_parts_of(&range);
	}
	return parts == out->manifest.count ? VS_OK : VS_ERR_BAD_SNAPSHOT;
}

void stored_backup_fini(struct stored_backup *b)
{
	manifest_fini(&b->manifest);
	ranges_fini(&b->index);
	free(b->first_part);
	b->first_part = NULL;
}

/* --- reading it --- */

struct part_reader {
	struct blob content;
	struct bytes rest;
	struct frame_parser parser;
};

static enum vs_err open_part(const struct stored_backup *b, size_t n, struct part_reader *p)
{
	const enum vs_err err =
		repository_get_part(b->repository, b->id.tier, &b->manifest.part[n], &p->content);

	p->rest = bytes_of(p->content.p, p->content.len);
	return err;
}

static void close_part(struct part_reader *p)
{
	frame_parser_fini(&p->parser);
	free(p->content.p);
}

static enum vs_err next_frame(struct part_reader *p, struct frame *out)
{
	bool is_whole;
	struct key key;
	const enum vs_err err = frame_parse(&p->parser, &p->rest, out, &is_whole);

	return err ? err : is_whole ? backup_frame_key(out, &key) : VS_ERR_BAD_SNAPSHOT;
}

/* Give a BASE frame its data. */
static enum vs_err find_data(struct part_reader *data, struct frame *f)
{
	struct frame found;
	enum vs_err err;

	do
		err = next_frame(data, &found);
	while (!err && !backup_frames_match(&found, f));
	if (!err)
		*f = (struct frame){found.type, f->meta, found.data};
	return err || f->type != FRAME_BASE ? err : VS_ERR_BAD_SNAPSHOT;
}

static enum vs_err read_range(const struct stored_backup *b, size_t first_part, bool is_thinned,
			      const struct backup_sink *sink)
{
	struct part_reader keys = {.content.p = NULL}, data = {.content.p = NULL};
	enum vs_err err = open_part(b, first_part, &keys);

	if (!err && is_thinned && !sink->skips_data)
		err = open_part(b, first_part + 1, &data);
	while (!err && keys.rest.len) {
		struct frame f;

		err = next_frame(&keys, &f);
		if (!err && f.type == FRAME_BASE && !sink->skips_data)
			err = find_data(&data, &f);
		if (!err)
			err = sink->take(sink->arg, &f);
	}
	close_part(&keys);
	close_part(&data);
	return err;
}

static enum vs_err read_backup(void *self, const struct backup_sink *sink)
{
	const struct stored_backup *b = self;
	const struct vs_progress *p = b->repository->progress;
	uint64_t done = 0, total = 0;
	enum vs_err err = VS_OK;

	for (size_t i = 0; i < b->index.count; i++)
		total += 1024 * (uint64_t)ranges_get(&b->index, i).size_kib;
	for (size_t i = 0; !err && i < b->index.count; i++) {
		const struct range r = ranges_get(&b->index, i);

		if (!p->step(p->arg, done, total))
			return VS_ERR_INTR;
		if (r.size_kib && (!sink->wants || sink->wants(sink->arg, &r)))
			err = read_range(b, b->first_part[i], r.flags & RANGE_THINNED, sink);
		done += 1024 * (uint64_t)r.size_kib;
	}
	return err;
}

struct backup_stream stored_backup_stream(struct stored_backup *b)
{
	vs_assert(b->first_part);
	return (struct backup_stream){b->head, read_backup, b};
}
