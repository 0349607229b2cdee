/* Making a store from a transfer.  Nothing in the stream is trusted beyond its checksums. */
#include "engine/transfer/transfer.h"

#include "engine/base/assert.h"
#include "engine/store/chunk_record.h"
#include "engine/store/store_reuse.h"

#include <stdlib.h>

struct transfer_import {
	struct transfer_import_config config;
	struct frame_parser parser;
	struct store_build *build; /* NULL before the HEAD frame, unless it was resumed */
	uint64_t base;             /* of the import that was resumed */
	struct frame_head head;
	struct frame_totals totals;
	uint64_t lost; /* chunks that were put without data */
	bool ended;
	enum vs_err failed;
	struct key last;
	struct store_reuse_range compared; /* with the old store */
	uint8_t *data;                     /* of a chunk from the base */
};

/* Of the last entry some chunks may be missing. */
static bool note_base(void *base, struct bytes key, struct bytes value)
{
	(void)value;
	*(uint64_t *)base = get_be64((const uint8_t *)key.p + 1) - 1;
	return true;
}

static enum vs_err resume(struct transfer_import *im)
{
	struct store_build_config bc = {.env = im->config.env,
					.cache_bytes = im->config.cache_bytes,
					.resume = true,
					.old = im->config.old};
	enum vs_err err = store_build_open(&bc, &im->build);
	struct key k;

	key_kind(&k, KEY_CHUNK);
	return err ? err
		   : store_scan(store_build_store(im->build), NULL, &k, &k, note_base, &im->base);
}

enum vs_err transfer_import_open(const struct transfer_import_config *config,
				 struct transfer_import **out)
{
	struct transfer_import *im = calloc(1, sizeof *im);
	enum vs_err err;

	if (!im)
		return VS_ERR_NOMEM;
	im->config = *config;
	err = config->resume ? resume(im) : VS_OK;
	if (err)
		transfer_import_close(im);
	else
		*out = im;
	return err;
}

uint64_t transfer_import_base(const struct transfer_import *im)
{
	return im->base > im->config.old_index ? im->base : im->config.old_index;
}

void transfer_import_make_room(struct transfer_import *im, struct store *old, uint32_t len,
			       bool may_drop)
{
	im->compared.until = &im->last;
	im->compared.index = im->head.index;
	store_reuse_make_room(im->build ? store_build_store(im->build) : NULL, old, len,
			      may_drop ? &im->compared : NULL);
}

void transfer_import_save(struct transfer_import *im)
{
	if (im->build)
		(void)!store_checkpoint(store_build_store(im->build), NULL);
}

void transfer_import_close(struct transfer_import *im)
{
	if (!im)
		return;
	store_build_close(im->build);
	frame_parser_fini(&im->parser);
	free(im->data);
	free(im);
}

static enum vs_err begin(struct transfer_import *im)
{
	struct store_build_config bc = {.env = im->config.env,
					.cache_bytes = im->config.cache_bytes,
					.old = im->config.old};
	enum vs_err err;

	if (!im->head.cluster_id || !im->head.chunk_bytes || !im->head.segment_bytes ||
	    im->head.chunk_bytes > FRAME_DATA_MAX ||
	    (im->head.base_index > transfer_import_base(im) && !im->config.base))
		return VS_ERR_BAD_SNAPSHOT;
	im->data = malloc(FRAME_DATA_MAX);
	if (!im->data)
		return VS_ERR_NOMEM;
	if (im->build)
		return VS_OK;
	bc.cluster_id = im->config.cluster_id ? im->config.cluster_id : im->head.cluster_id;
	bc.chunk_bytes = im->head.chunk_bytes;
	bc.segment_bytes = im->head.segment_bytes;
	err = store_build_open(&bc, &im->build);
	return err == VS_ERR_CONFIG ? VS_ERR_BAD_SNAPSHOT : err;
}

/* What an earlier transfer had between the last key and this one is gone. */
static enum vs_err drop_until(struct transfer_import *im, struct bytes key)
{
	return im->config.resume ? store_build_drop(im->build, &im->last, key) : VS_OK;
}

/* Keys come in ascending order, each once. */
static enum vs_err follow(struct transfer_import *im, struct bytes key)
{
	enum vs_err err;

	if (im->last.len && bytes_cmp(key, key_bytes(&im->last)) <= 0)
		return VS_ERR_BAD_SNAPSHOT;
	err = drop_until(im, key);
	memcpy(im->last.b, key.p, key.len);
	im->last.len = (uint16_t)key.len;
	return err;
}

static enum vs_err take_pairs(struct transfer_import *im, struct bytes meta)
{
	struct reader r = reader_of(meta.p, meta.len);
	enum vs_err err = VS_OK;

	while (!err) {
		struct bytes key, value;

		err = frame_pair(&r, &key, &value);
		if (!err && im->config.offload && *(const uint8_t *)key.p == KEY_TIER)
			err = VS_ERR_BAD_SNAPSHOT;
		if (!err)
			err = follow(im, key);
		if (!err)
			err = store_build_put(im->build, key, value);
		im->totals.pairs += !err;
	}
	return err == VS_ERR_END ? VS_OK : err;
}

/* The data of a chunk that is only referred to; *data stays NULL when it is lost. */
static enum vs_err from_base(struct transfer_import *im, const struct store_chunk *c,
			     const void **data)
{
	uint8_t table[4 * (FRAME_DATA_MAX / CHECKSUM_BLOCK)];
	enum vs_err err;

	if (c->index > im->head.base_index || !im->config.base)
		return VS_ERR_BAD_SNAPSHOT;
	err = im->config.base(im->config.arg, c, im->data);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	checksum_table(im->data, c->len, table);
	if (memcmp(table, c->table, 4u * (size_t)checksum_blocks(c->len)) != 0)
		return VS_ERR_BAD_SNAPSHOT;
	*data = im->data;
	return VS_OK;
}

/*
 * The old store's copy needs no new space.  It may also be the last good one of a chunk that the
 * sender could not read, or has left to the tier.  VS_ERR_NOENT: there is none.
 */
static enum vs_err reuse_chunk(struct transfer_import *im, const struct frame *f,
			       const struct store_chunk *c)
{
	if (!im->config.old)
		return VS_ERR_NOENT;
	if (store_reuse_rescue(im->config.old, c, im->data))
		return store_build_chunk(im->build, c, im->data);
	return store_reuse_chunk(store_build_store(im->build), im->config.old, c,
				 f->type == FRAME_CHUNK ? im->data : NULL);
}

/* For a chunk that the transfer takes this side to have. */
static enum vs_err keep_chunk(struct transfer_import *im, const struct frame *f,
			      const struct store_chunk *c)
{
	enum vs_err err = im->config.resume ? store_build_keep(im->build, c) : VS_ERR_NOENT;

	if (err == VS_ERR_NOENT)
		err = reuse_chunk(im, f, c);
	if (err != VS_ERR_NOENT || c->index <= im->base)
		return err;
	im->config.old_index = c->index - 1;
	return VS_ERR_STALE;
}

static enum vs_err put_chunk(struct transfer_import *im, const struct frame *f,
			     const struct store_chunk *c)
{
	const void *data = f->type == FRAME_CHUNK ? f->data.p : NULL;
	enum vs_err err = f->type == FRAME_BASE ? from_base(im, c, &data) : VS_OK;

	if (!err && data && im->config.offload)
		err = im->config.offload(im->config.tier_arg, store_build_store(im->build), c,
					 data);
	if (!err)
		err = store_build_chunk(im->build, c, im->config.offload ? NULL : data);
	if (err || data)
		return err;
	if (im->config.lacks_packs)
		store_build_note_lost(store_build_store(im->build),
				      (struct chunk_id){c->index, c->data_off});
	im->lost++;
	return VS_OK;
}

static enum vs_err take_chunk(struct transfer_import *im, const struct frame *f)
{
	struct store_chunk c;
	struct key k;
	enum vs_err err = frame_chunk_decode(f->meta, &c);

	if (!err && c.index > im->head.index)
		err = VS_ERR_BAD_SNAPSHOT;
	if (err)
		return err;
	key_chunk(&k, c.index, c.data_off);
	err = follow(im, key_bytes(&k));
	if (err)
		return err;
	if (f->type == FRAME_BASE && (im->config.resume || im->config.old))
		err = keep_chunk(im, f, &c);
	else if ((err = reuse_chunk(im, f, &c)) == VS_ERR_NOENT)
		err = put_chunk(im, f, &c);
	if (err)
		return err;
	im->totals.chunks += f->type == FRAME_CHUNK;
	im->totals.based += f->type == FRAME_BASE;
	im->totals.data_bytes += f->data.len;
	im->totals.lost += f->type == FRAME_LOST;
	return VS_OK;
}

static enum vs_err take_tail(struct transfer_import *im, struct bytes meta)
{
	struct frame_totals t;
	enum vs_err err = frame_totals_decode(meta, &t);

	if (!err && memcmp(&t, &im->totals, sizeof t) != 0)
		err = VS_ERR_BAD_SNAPSHOT;
	if (!err)
		err = drop_until(im, bytes_of(NULL, 0));
	im->ended = !err;
	return err;
}

static enum vs_err take(struct transfer_import *im, const struct frame *f)
{
	enum vs_err err;

	if (im->ended || (f->type == FRAME_HEAD) != !im->data)
		return VS_ERR_BAD_SNAPSHOT;
	switch (f->type) {
	case FRAME_HEAD:
		err = frame_head_decode(f->meta, &im->head);
		return err ? err : begin(im);
	case FRAME_PAIRS:
		return take_pairs(im, f->meta);
	case FRAME_CHUNK:
	case FRAME_LOST:
	case FRAME_BASE:
		return take_chunk(im, f);
	case FRAME_TAIL:
		return take_tail(im, f->meta);
	default:
		return VS_ERR_BAD_SNAPSHOT;
	}
}

/* What the store calls an impossible pair is damage of the transfer here. */
static enum vs_err conclude(struct transfer_import *im)
{
	if (im->build && (im->failed == VS_ERR_EXIST || im->failed == VS_ERR_CORRUPT_VALUE))
		im->failed = VS_ERR_BAD_SNAPSHOT;
	return im->failed;
}

enum vs_err transfer_import_write(struct transfer_import *im, const void *buf, size_t len)
{
	struct bytes in = bytes_of(buf, len);
	bool whole = true;

	vs_assert(!im->failed);
	while (!im->failed && whole) {
		struct frame f;

		im->failed = frame_parse(&im->parser, &in, &f, &whole);
		if (!im->failed && whole)
			im->failed = take(im, &f);
	}
	return conclude(im);
}

enum vs_err transfer_import_part(struct transfer_import *im, struct bytes part)
{
	vs_assert(frame_parser_idle(&im->parser));
	im->parser.chain = (struct frame_chain){0, 0};
	if (!transfer_import_write(im, part.p, part.len) && !frame_parser_idle(&im->parser))
		im->failed = VS_ERR_BAD_SNAPSHOT;
	return im->failed;
}

static enum vs_err take_from_backup(void *im, const struct frame *f)
{
	return take(im, f);
}

enum vs_err transfer_import_backup(struct transfer_import *im, const struct backup_stream *stream)
{
	const struct backup_sink sink = {.take = take_from_backup, .arg = im};

	vs_assert(!im->failed && !im->data && !im->config.resume);
	im->head = stream->head;
	im->head.base_index = 0;
	im->failed = begin(im);
	if (!im->failed)
		im->failed = stream->read(stream->self, &sink);
	im->ended = !im->failed;
	return conclude(im);
}

enum vs_err transfer_import_finish(struct transfer_import *im, struct transfer_import_result *out)
{
	struct superblock_counters c;
	enum vs_err err;

	vs_assert(!im->failed);
	im->failed = VS_ERR_BAD_SNAPSHOT; /* nothing may come behind */
	if (!im->ended || !frame_parser_idle(&im->parser))
		return VS_ERR_BAD_SNAPSHOT;
	store_build_counters(im->build, &c);
	err = im->config.offload ? transfer_uncount_tier(store_build_store(im->build), NULL, &c)
				 : VS_OK;
	if (!err && memcmp(&c, &im->head.counters, sizeof c) != 0)
		err = VS_ERR_BAD_SNAPSHOT;
	if (!err && im->config.adjust)
		err = im->config.adjust(im->config.tier_arg, store_build_store(im->build));
	if (!err && im->config.old)
		err = store_reuse_finish(store_build_store(im->build), im->config.old);
	if (!err)
		err = store_build_finish(im->build, im->head.index, im->head.term, im->config.hard);
	if (!err)
		*out = (struct transfer_import_result){im->head, im->lost};
	return err;
}
