#include "engine/transfer/snapshot_source.h"

#include "engine/base/tally.h"
#include "engine/store/snapshot_catalog.h"
#include "engine/store/state/state.h"
#include "engine/store/write/ids.h"

#include <stdlib.h>

#define PROGRESS_KEYS 16384u

struct snapshot_source {
	struct store *s;
	const struct store_pin *pin;
	const struct vs_progress *progress;
	struct store_pin *view, *base;
	struct superblock_counters counters;
	uint64_t steps;
	/* count: references in the snapshot; high: 1 if the base has the chunk */
	struct tally chunks;
	struct tally_item chunk;
	bool counting_base;
	/* the scan under way */
	keyspace_scan_fn each;
	void *arg;
	bool stopped;
};

static enum vs_err step(struct snapshot_source *x)
{
	const struct vs_progress *p = x->progress;

	return p && ++x->steps % PROGRESS_KEYS == 0 && !p->step(p->arg, x->steps, 0) ? VS_ERR_INTR
										     : VS_OK;
}

/* Public access and lifecycle rules may have been withdrawn since the snapshot. */
static bool is_left_out(struct bytes key)
{
	return key_makes_public(key) || key_is_xattr(key, KEY_XATTR_MARK) ||
	       key_is_xattr(key, KEY_XATTR_LIFECYCLE);
}

static enum vs_err count_reference(void *arg, struct bytes key, struct bytes value)
{
	struct snapshot_source *x = arg;
	struct chunk_id id;
	enum vs_err err = step(x);

	if (err || is_left_out(key) || !key_references(key, value, &id))
		return err;
	return tally_add(&x->chunks, (struct tally_item){id.index, id.data_off, 0, x->counting_base,
							 !x->counting_base});
}

static enum vs_err count_view(struct snapshot_source *x, const struct store_pin *view)
{
	enum vs_err err;

	x->counting_base = view == x->base;
	err = store_walk_kind(x->s, view, KEY_XATTR, count_reference, x);
	return err ? err : store_walk_kind(x->s, view, KEY_EXTENT, count_reference, x);
}

static enum vs_err count_references(void *arg, struct tally *t)
{
	struct snapshot_source *x = arg;
	enum vs_err err = count_view(x, x->view);

	(void)t;
	return err || !x->base ? err : count_view(x, x->base);
}

static enum vs_err emit(void *arg, struct bytes key, struct bytes value)
{
	struct snapshot_source *x = arg;

	x->stopped = !x->each(x->arg, key, value);
	return x->stopped ? VS_ERR_END : step(x);
}

static enum vs_err emit_private(void *arg, struct bytes key, struct bytes value)
{
	return is_left_out(key) ? VS_OK : emit(arg, key, value);
}

static bool is_revocation(struct bytes key)
{
	const struct bytes name = bytes_of((const uint8_t *)key.p + 1, key.len - 1);

	return bytes_starts(name, bytes_text(KEY_REVOCATION_COUNT)) ||
	       bytes_starts(name, bytes_text(KEY_REVOCATION_PREFIX));
}

/* Of the system's keys, those that the files and their protection depend on. */
static enum vs_err emit_system(void *arg, struct bytes key, struct bytes value)
{
	struct key ids;

	store_ids_key(&ids);
	return !bytes_cmp(key, key_bytes(&ids)) || key_is_split_blocks(key) || is_revocation(key)
		       ? emit(arg, key, value)
		       : VS_OK;
}

static enum vs_err scan_chunks(struct snapshot_source *x, const struct key *first)
{
	struct key_pair record;
	enum vs_err err = VS_OK;
	struct key k;

	while (!err) {
		key_chunk(&k, x->chunk.id, x->chunk.sub);
		if (x->chunk.count && bytes_cmp(key_bytes(&k), key_bytes(first)) >= 0) {
			err = store_find(x->s, x->pin, &k, &record);
			if (err || record.len < CHUNK_FIXED)
				return err && err != VS_ERR_NOENT ? err : VS_ERR_CORRUPT_VALUE;
			put_le32(record.value + CHUNK_LOCAL + 4, (uint32_t)x->chunk.count);
			err = emit(x, key_bytes(&k), pair_value(&record));
		}
		if (!err)
			err = tally_next(&x->chunks, &x->chunk);
	}
	return err == VS_ERR_END ? VS_OK : err;
}

enum vs_err snapshot_source_scan(struct snapshot_source *x, const struct key *first,
				 keyspace_scan_fn each, void *arg)
{
	enum vs_err err = VS_OK;

	x->each = each;
	x->arg = arg;
	x->stopped = false;
	for (uint8_t kind = first->b[0]; kind <= 'Z' && !err && !x->stopped; kind++) {
		struct key prefix = {.len = 1, .b = {kind}};
		const struct key *from = kind == first->b[0] ? first : &prefix;

		if (kind == KEY_SYSTEM)
			err = store_walk(x->s, x->pin, &prefix, from, emit_system, x);
		else if (kind == KEY_CHUNK)
			err = scan_chunks(x, first);
		else if (kind != KEY_VERSION && kind != KEY_KV) /* many keys, none in a view */
			err = store_walk(x->s, x->view, &prefix, from, emit_private, x);
	}
	return err;
}

static bool count_pair(void *arg, struct bytes key, struct bytes value)
{
	struct superblock_counters *sum = arg;
	uint8_t kind = *(const uint8_t *)key.p;
	struct chunk_record c;

	sum->keys++;
	sum->objects += kind == KEY_OBJECT;
	sum->garbage_contents += kind == KEY_GARBAGE;
	sum->state_hash += state_pair_hash(key, value);
	if (kind == KEY_CHUNK && !chunk_decode(value, &c)) {
		sum->chunks++;
		sum->live_bytes += c.len;
	}
	return true;
}

enum vs_err snapshot_source_open(struct store *s, const struct store_pin *pin, uint64_t id,
				 uint64_t base_id, const struct vs_progress *progress,
				 struct snapshot_source **out)
{
	struct snapshot_source *x = malloc(sizeof *x);
	const struct key first = {.len = 1};
	enum vs_err err;

	if (!x)
		return VS_ERR_NOMEM;
	*x = (struct snapshot_source){.s = s,
				      .pin = pin,
				      .progress = progress,
				      .chunks = {.source = count_references, .arg = x}};
	err = snapshot_view_open(s, pin, id, &x->view);
	if (!err)
		err = snapshot_source_scan(x, &first, count_pair, &x->counters);
	if (!err && base_id)
		err = snapshot_view_open(s, pin, base_id, &x->base);
	tally_reset(&x->chunks);
	x->chunk.count = 0;
	if (err)
		snapshot_source_close(x);
	else
		*out = x;
	return err;
}

void snapshot_source_close(struct snapshot_source *x)
{
	if (!x)
		return;
	tally_reset(&x->chunks);
	snapshot_view_close(x->view);
	snapshot_view_close(x->base);
	free(x);
}

void snapshot_source_head(const struct snapshot_source *x, struct frame_head *head)
{
	head->cluster_id = snapshot_source_store_id(head->cluster_id);
	head->index = store_pin_index(x->view);
	head->base_index = x->base ? store_pin_index(x->base) : 0;
	head->counters = x->counters;
}

bool snapshot_source_in_base(const struct snapshot_source *x)
{
	return x->chunk.high;
}
