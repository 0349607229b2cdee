/* Exporting a transfer: a walk over the pinned tree, one frame in memory at a time. */
#include "engine/transfer/transfer.h"

#include "engine/base/assert.h"
#include "engine/store/read/read.h"
#include "engine/store/state/pin.h"
#include "engine/store/state/state.h"
#include "engine/store/store_tier.h"
#include "engine/store/versioning_record.h"
#include "engine/store/walk.h"

#include <stdlib.h>

_Static_assert(STORE_CHUNK_MAX <= FRAME_DATA_MAX, "a chunk is the data of one frame");

enum stage { AT_HEAD, AT_INDEX, AT_KEYS, AT_TAIL, AT_END };

struct transfer_export {
	struct store *s;
	const struct store_pin *pin;
	struct transfer_export_config config;
	struct frame_head head;
	struct frame_totals totals;
	enum stage stage;
	struct key next;  /* the first key that no frame has yet */
	struct bytes end; /* of the keys to write now: those of a range, or all */
	size_t next_range, index_off;
	bool omits_data; /* of the chunks before end */
	struct frame_chain chain;

	/* the frame under way: header and meta in buf, its data, how much was given out */
	uint8_t buf[FRAME_HEADER + FRAME_META_MAX];
	uint32_t buf_len, data_len;
	uint64_t pos;
	uint8_t *data; /* room for the largest chunk */
	bool loaded;
	bool skip_uploaded;
	bool ends_part;
	uint8_t type;
	struct writer meta;
	struct log_place place; /* of a chunk's data in the pinned state */
};

static bool uncount(void *arg, struct bytes key, struct bytes value)
{
	struct superblock_counters *counters = arg;

	counters->keys--;
	counters->state_hash -= state_pair_hash(key, value);
	return true;
}

enum vs_err transfer_uncount_tier(struct store *s, const struct store_pin *pin,
				  struct superblock_counters *counters)
{
	struct key tier;

	key_kind(&tier, KEY_TIER);
	return store_scan(s, pin, &tier, &tier, uncount, counters);
}

/* If the key cannot be read, the export fails when it comes to it. */
static bool has_split_blocks(struct store *s, const struct store_pin *pin)
{
	struct key_pair pair;
	struct key k;

	key_set(&k, bytes_text(KEY_SPLIT_BLOCKS));
	return store_find(s, pin, &k, &pair) != VS_ERR_NOENT;
}

enum vs_err transfer_export_open(struct store *s, const struct store_pin *pin,
				 const struct transfer_export_config *config,
				 struct transfer_export **out)
{
	struct transfer_export *x = calloc(1, sizeof *x);

	if (!x)
		return VS_ERR_NOMEM;
	x->s = s;
	x->pin = pin;
	if (config)
		x->config = *config;
	vs_assert(x->config.base_index <= pin->state.index);
	x->head = (struct frame_head){.cluster_id = x->config.id ? x->config.id : s->cluster_id,
				      .features = x->config.features,
				      .chunk_bytes = s->chunk_bytes,
				      .segment_bytes = s->segment_bytes,
				      .index = pin->state.index,
				      .term = pin->state.term,
				      .base_index = x->config.base_index,
				      .counters = pin->state.counters};
	if (x->config.as_of.index) {
		x->head.index = x->config.as_of.index;
		x->head.term = x->config.as_of.term;
	}
	if (x->config.features && has_split_blocks(s, pin))
		x->head.features |= FRAME_SPLIT_BLOCKS;
	if (x->config.features && keyspace_may_have_volumes(store_keyspace(s)))
		x->head.features |= FRAME_VOLUMES;
	if (x->config.features && s->has_file_usage)
		x->head.features |= FRAME_FILE_USAGE;
	if (x->config.features && s->had_versions)
		x->head.features |= VERSIONING_FEATURE;
	if (x->config.ranges) {
		vs_assert(!x->config.keep_tier && !x->config.snapshot);
		x->head.features |= FRAME_INDEXED;
	}
	if (x->config.snapshot)
		snapshot_source_head(x->config.snapshot, &x->head);
	x->skip_uploaded = x->config.keep_tier && store_tier_active(s, pin);
	x->end = bytes_of("", 0);
	x->next.len = 1; /* the zero byte: no key is before it */
	x->data = malloc(STORE_CHUNK_MAX);
	if (!x->data) {
		free(x);
		return VS_ERR_NOMEM;
	}
	*out = x;
	return VS_OK;
}

void transfer_export_close(struct transfer_export *x)
{
	if (!x)
		return;
	free(x->data);
	free(x);
}

const struct frame_head *transfer_export_head(const struct transfer_export *x)
{
	return &x->head;
}

/* --- frames --- */

static void begin_frame(struct transfer_export *x, enum frame_type type)
{
	x->type = (uint8_t)type;
	x->meta = writer_of(x->buf + FRAME_HEADER, FRAME_META_MAX);
	x->data_len = 0;
	x->loaded = x->ends_part = false;
	x->pos = 0;
}

static void end_frame(struct transfer_export *x)
{
	struct bytes meta = bytes_of(x->meta.p, x->meta.len);

	vs_assert(!x->meta.bad);
	frame_encode(&x->chain, x->type, meta, x->data_len, x->buf);
	x->buf_len = (uint32_t)(FRAME_HEADER + meta.len);
}

/* A chunk's frame is begun; whether it keeps its data is decided outside the scan. */
static void take_chunk(struct transfer_export *x, struct bytes key, struct bytes value)
{
	const uint8_t *k = key.p;
	struct chunk_record rec;
	struct store_chunk c;

	begin_frame(x, FRAME_CHUNK);
	if (key.len != 13 || chunk_decode(value, &rec) || rec.len > STORE_CHUNK_MAX) {
		x->meta.bad = true;
		return;
	}
	c = (struct store_chunk){get_be64(k + 1), get_be32(k + 9), rec.len, rec.refs, rec.table};
	frame_chunk_encode(&c, &x->meta);
	x->place = rec.place;
	x->data_len = rec.len;
}

/* Add a pair to the frame under way; false when the frame is complete. */
static bool take(void *arg, struct bytes key, struct bytes value)
{
	struct transfer_export *x = arg;
	bool chunk = *(const uint8_t *)key.p == KEY_CHUNK;
	bool first = !x->meta.len;

	if (x->config.ranges && bytes_cmp(key, x->end) >= 0)
		return false;
	if (!key_replicated(key) || (*(const uint8_t *)key.p == KEY_TIER && !x->config.keep_tier))
		return true;
	if (!first && (chunk || x->meta.cap - x->meta.len < 4 + key.len + value.len))
		return false;
	memcpy(x->next.b, key.p, key.len);
	x->next.len = (uint16_t)key.len;
	key_advance(&x->next);
	x->ends_part = x->config.part_bytes &&
		       checksum_xxh3(key.p, key.len) % x->config.part_bytes < key.len + value.len;
	if (chunk) {
		take_chunk(x, key, value);
		return false;
	}
	writer_le16(&x->meta, (uint16_t)key.len);
	writer_le16(&x->meta, (uint16_t)value.len);
	writer_bytes(&x->meta, key.p, key.len);
	writer_bytes(&x->meta, value.p, value.len);
	x->totals.pairs++;
	return !x->ends_part;
}

/* The cleaner may have moved a damaged chunk's data before it was damaged, or after. */
static enum vs_err load_data(struct transfer_export *x)
{
	struct store_chunk c;
	struct chunk_record rec;
	enum vs_err err, other;

	if (frame_chunk_decode(bytes_of(x->meta.p, x->meta.len), &c))
		return VS_ERR_CORRUPT_VALUE;
	rec = (struct chunk_record){x->place, c.len, c.refs, c.table};
	err = store_chunk_verify(x->s, 0, &rec, x->data);
	if (err) {
		other = store_tier_read(x->s, &(struct chunk_request){x->pin,
								      {c.index, c.data_off},
								      0,
								      c.len,
								      c.table,
								      x->data,
								      false,
								      0});
		/* An unreachable bucket fails the export: its data is not lost. */
		err = other == VS_ERR_NOENT ? err : other;
	}
	/* One pack that is refused costs only its own chunks. */
	if (err == VS_ERR_TIER_REFUSED && x->config.lost && !store_tier_is_down(x->s)) {
		other = store_chunk_read_replicas(x->s, (struct chunk_id){c.index, c.data_off},
						  x->data, c.len);
		err = other && !vs_err_is_shortage(other) ? VS_ERR_IO_READ : other;
	} else if (err) {
		other = store_chunk_read(x->s, c.index, c.data_off, 0, x->data, c.len);
		err = other && !vs_err_is_shortage(other) ? err : other;
	}
	/* the pinned place names no segment: it was lost before this store was made */
	if (err == VS_ERR_STALE)
		err = VS_ERR_CORRUPT_CHUNK;
	if (!err)
		x->loaded = true;
	return err;
}

static int by_chunk_key(const void *a, const void *b)
{
	return memcmp(a, b, TRANSFER_CHUNK_KEY_LEN);
}

static bool is_in_base(const struct transfer_export_config *config, const struct store_chunk *c)
{
	size_t again = config->again.len / TRANSFER_CHUNK_KEY_LEN;
	struct key k;

	key_chunk(&k, c->index, c->data_off);
	if (again && bsearch(k.b, config->again.p, again, TRANSFER_CHUNK_KEY_LEN, by_chunk_key))
		return false;
	return config->snapshot ? snapshot_source_in_base(config->snapshot)
				: c->index <= config->base_index;
}

static enum vs_err finish_chunk(struct transfer_export *x)
{
	struct store_chunk c;
	enum vs_err err = VS_OK;

	if (x->meta.bad || frame_chunk_decode(bytes_of(x->meta.p, x->meta.len), &c))
		return VS_ERR_CORRUPT_VALUE;
	if (x->omits_data || is_in_base(&x->config, &c)) {
		x->type = FRAME_BASE;
		x->totals.based++;
	} else if (x->skip_uploaded &&
		   store_tier_has(x->s, x->pin, (struct chunk_id){c.index, c.data_off})) {
		x->type = FRAME_LOST;
		x->totals.lost++;
	} else if (x->config.lost && x->chain.off >= x->config.intact_bytes) {
		err = load_data(x);
		if (err == VS_ERR_CORRUPT_CHUNK || err == VS_ERR_IO_READ) {
			x->config.lost(x->config.arg, &c, err);
			x->type = FRAME_LOST;
			x->totals.lost++;
			err = VS_OK;
		}
	}
	if (x->type == FRAME_CHUNK) {
		x->totals.chunks++;
		x->totals.data_bytes += c.len;
	} else {
		x->data_len = 0;
	}
	return err;
}

/* The frame stays empty if no key is left. */
static enum vs_err scan_keys(struct transfer_export *x)
{
	struct key all = {.len = 0}, first = x->next;
	enum vs_err err;

	pins_note_progress(x->s);
	begin_frame(x, FRAME_PAIRS);
	err = x->config.snapshot ? snapshot_source_scan(x->config.snapshot, &first, take, x)
				 : store_scan(x->s, x->pin, &all, &first, take, x);
	return !err && x->type == FRAME_CHUNK ? finish_chunk(x) : err;
}

static void enter_range(struct transfer_export *x, const struct range *r)
{
	key_set(&x->next, r->start);
	x->end = r->end;
}

static bool enter_next_range(struct transfer_export *x)
{
	while (x->config.ranges && x->next_range < x->config.ranges->count) {
		const struct range r = ranges_get(x->config.ranges, x->next_range++);

		if (range_is_written(&r)) {
			enter_range(x, &r);
			return true;
		}
	}
	return false;
}

static enum vs_err next_keys(struct transfer_export *x)
{
	enum vs_err err;

	do
		err = scan_keys(x);
	while (!err && !x->meta.len && enter_next_range(x));
	if (!err && !x->meta.len)
		x->stage = AT_TAIL;
	return err;
}

static void next_index_piece(struct transfer_export *x)
{
	const struct ranges *index = x->config.ranges;
	const size_t left = index->len - x->index_off;

	vs_assert(ranges_are_complete(index));
	begin_frame(x, FRAME_RANGES);
	writer_bytes(&x->meta, index->buf + x->index_off,
		     left < FRAME_META_MAX ? left : FRAME_META_MAX);
	x->index_off += x->meta.len;
	if (x->index_off == index->len)
		x->stage = AT_KEYS;
}

static enum vs_err next_frame(struct transfer_export *x)
{
	enum vs_err err = VS_OK;

	if (x->stage == AT_HEAD) {
		if (!x->config.keep_tier && !x->config.snapshot)
			err = transfer_uncount_tier(x->s, x->pin, &x->head.counters);
		begin_frame(x, FRAME_HEAD);
		frame_head_encode(&x->head, writer_take(&x->meta, FRAME_HEAD_LEN));
		x->stage = x->config.ranges ? AT_INDEX : AT_KEYS;
		x->ends_part = true; /* the head differs in every transfer */
	} else if (x->stage == AT_INDEX) {
		next_index_piece(x);
	} else if (x->stage == AT_KEYS) {
		err = next_keys(x);
	}
	if (!err && x->stage == AT_TAIL) {
		begin_frame(x, FRAME_TAIL);
		frame_totals_encode(&x->totals, writer_take(&x->meta, FRAME_TAIL_LEN));
		x->stage = AT_END;
	}
	if (!err)
		end_frame(x);
	return err;
}

/* --- giving them out --- */

static bool frame_done(const struct transfer_export *x)
{
	return x->pos == (uint64_t)x->buf_len + x->data_len;
}

enum vs_err transfer_export_read(struct transfer_export *x, void *buf, size_t cap, size_t *got)
{
	uint8_t *to = buf;
	size_t done = 0;

	while (done < cap && !(frame_done(x) && x->stage == AT_END)) {
		bool head = x->pos < x->buf_len;
		const uint8_t *from;
		enum vs_err err = VS_OK;
		size_t n;

		if (frame_done(x)) {
			err = next_frame(x);
			if (err)
				return err;
			continue;
		}
		if (!head && !x->loaded)
			err = load_data(x);
		if (err)
			return err;
		from = head ? x->buf + x->pos : x->data + (x->pos - x->buf_len);
		n = head ? x->buf_len - x->pos : x->buf_len + x->data_len - x->pos;
		n = n < cap - done ? n : cap - done;
		memcpy(to + done, from, n);
		done += n;
		x->pos += n;
	}
	*got = done;
	return VS_OK;
}

enum vs_err transfer_export_skip(struct transfer_export *x, uint64_t off)
{
	while (x->chain.off < off) {
		enum vs_err err = x->stage == AT_END ? VS_ERR_RANGE : next_frame(x);

		if (err)
			return err;
	}
	/* chain.off is the end of the frame under way */
	vs_assert(x->chain.off - off <= (uint64_t)x->buf_len + x->data_len - x->pos);
	x->pos = x->buf_len + x->data_len - (x->chain.off - off);
	return VS_OK;
}

static enum vs_err copy_frame(struct transfer_export *x, struct writer *w)
{
	const enum vs_err err = x->data_len && !x->loaded ? load_data(x) : VS_OK;

	if (err)
		return err;
	writer_bytes(w, x->buf, x->buf_len);
	writer_bytes(w, x->data, x->data_len);
	return VS_OK;
}

enum vs_err transfer_export_part(struct transfer_export *x, void *buf, size_t *len)
{
	struct writer w = writer_of(buf, TRANSFER_PART_MAX);

	x->chain = (struct frame_chain){0, 0};
	x->ends_part = false;
	while (x->stage != AT_END && !x->ends_part && w.len < TRANSFER_PART_FULL) {
		enum vs_err err = next_frame(x);

		if (!err)
			err = copy_frame(x, &w);
		if (err)
			return err;
	}
	vs_assert(!w.bad);
	*len = w.len;
	return VS_OK;
}

enum vs_err transfer_export_range(struct transfer_export *x, size_t i, void *buf, size_t *len)
{
	const struct range r = ranges_get(x->config.ranges, i);
	struct writer w = writer_of(buf, TRANSFER_PART_MAX);
	enum vs_err err;

	x->chain = (struct frame_chain){0, 0};
	x->omits_data = r.flags & RANGE_THINNED;
	enter_range(x, &r);
	while (!(err = scan_keys(x)) && x->meta.len) {
		end_frame(x);
		err = copy_frame(x, &w);
		if (err)
			break;
	}
	vs_assert(!w.bad);
	*len = w.len;
	return err;
}
