/* Reading a scheduled backup. */
#include "engine/repository/stored_backup.h"

#include "engine/base/assert.h"
#include "engine/repository/pipeline.h"

#include <stdlib.h>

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
		parts += stored_backup_parts_of(&range);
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
	struct bytes rest;
	struct frame_parser parser;
};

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

struct reading {
	const struct stored_backup *backup;
	const struct backup_sink *sink;
	struct blob data; /* for the next part with keys */
};

enum part_kind { PART_KEYS, PART_DATA };

static enum vs_err download(void *reading, struct repository *r, struct part_job *job)
{
	const struct stored_backup *b = ((const struct reading *)reading)->backup;

	return repository_get_part(r, b->id.tier, &job->part, &job->content);
}

static enum vs_err take_part(void *reading, struct repository *r, struct part_job *job)
{
	struct reading *g = reading;
	struct part_reader keys = {.rest = bytes_of(job->content.p, job->content.len)};
	struct part_reader data = {.rest = bytes_of(g->data.p, g->data.len)};
	enum vs_err err = VS_OK;

	(void)r;
	if (job->tag == PART_DATA) {
		g->data = job->content;
		job->content.p = NULL;
		return VS_OK;
	}
	while (!err && keys.rest.len) {
		struct frame f;

		err = next_frame(&keys, &f);
		if (!err && f.type == FRAME_BASE && !g->sink->skips_data)
			err = find_data(&data, &f);
		if (!err)
			err = g->sink->take(g->sink->arg, &f);
	}
	frame_parser_fini(&keys.parser);
	frame_parser_fini(&data.parser);
	free(g->data.p);
	g->data = (struct blob){NULL, 0};
	return err;
}

static enum vs_err read_backup(void *self, const struct backup_sink *sink)
{
	const struct stored_backup *b = self;
	struct reading g = {.backup = b, .sink = sink};
	struct pipeline *p = NULL;
	uint64_t done = 0, total = 0;
	enum vs_err err = pipeline_open(b->repository, download, take_part, &g, &p);

	for (size_t i = 0; i < b->index.count; i++)
		total += 1024 * (uint64_t)ranges_get(&b->index, i).size_kib;
	for (size_t i = 0; !err && i < b->index.count; i++) {
		const struct range r = ranges_get(&b->index, i);
		const struct manifest_part *part = &b->manifest.part[b->first_part[i]];
		const size_t bytes = 1024 * (size_t)r.size_kib;

		err = repository_step(b->repository, done, total);
		done += bytes;
		if (err || !bytes || (sink->wants && !sink->wants(sink->arg, &r)))
			continue;
		if (r.flags & RANGE_THINNED && !sink->skips_data)
			err = pipeline_add(p, (struct part_job){.part = part[1],
								.bytes = bytes,
								.tag = PART_DATA});
		if (!err)
			err = pipeline_add(p, (struct part_job){.part = part[0],
								.bytes = bytes,
								.tag = PART_KEYS});
	}
	err = pipeline_close(p, err);
	free(g.data.p);
	return err;
}

struct backup_stream stored_backup_stream(struct stored_backup *b)
{
	vs_assert(b->first_part);
	return (struct backup_stream){b->head, read_backup, b};
}
