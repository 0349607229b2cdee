#include "engine/store/state/state.h"

#include "engine/store/versioning_record.h"
#include "engine/store/volume_record.h"

#include <stdlib.h>

#define SMALL_EXTENT_BYTES 8192u
#define EXTENT_METADATA_BYTES 128u

struct state {
	struct superblock_counters counters;
	uint64_t applied;
	struct backlog backlog;
	uint64_t freed_bytes, absent_bytes;
	uint32_t new_features;
	uint64_t dead_counter;
	int64_t dying_bytes; /* of the present entry: chunks added, less extents added */
};

struct state *state_new(void)
{
	return calloc(1, sizeof(struct state));
}

void state_restore(struct store *s, uint64_t applied, struct superblock_counters counters)
{
	s->state->applied = applied;
	s->state->counters = counters;
	s->state->backlog = (struct backlog){.records = 0};
}

/* --- progress --- */

uint64_t state_applied(struct store *s)
{
	return s->state->applied;
}

void state_advance(struct store *s, uint64_t index)
{
	vs_assert(index == s->state->applied + 1); /* E1 */
	s->state->applied = index;
	s->state->dead_counter += s->state->dying_bytes > 0 ? (uint64_t)s->state->dying_bytes : 0;
	s->state->dying_bytes = 0;
}

struct backlog state_backlog(struct store *s)
{
	return s->state->backlog;
}

void state_backlog_add(struct store *s, struct backlog more)
{
	struct backlog *b = &s->state->backlog;

	b->records += more.records;
	b->meta_bytes += more.meta_bytes;
	b->bytes += more.bytes;
}

void state_backlog_remove(struct store *s, struct backlog saved)
{
	struct backlog *b = &s->state->backlog;

	b->records -= saved.records;
	b->meta_bytes -= saved.meta_bytes;
	b->bytes -= saved.bytes;
}

/* --- counters --- */

struct superblock_counters state_counters(struct store *s)
{
	return s->state->counters;
}

uint32_t state_new_features(struct store *s)
{
	return s->state->new_features;
}

uint64_t state_freed_bytes(struct store *s)
{
	return s->state->freed_bytes;
}

uint64_t state_dead_counter(struct store *s)
{
	return s->state->dead_counter;
}

uint64_t state_absent_bytes(struct store *s)
{
	return s->state->absent_bytes;
}

void state_set_local_bytes(struct store *s, uint64_t bytes)
{
	s->state->absent_bytes = s->state->counters.live_bytes - bytes;
}

void state_count_place(struct store *s, uint64_t segment, int64_t bytes)
{
	if (segment)
		log_segment_live(s->log, segment, bytes, bytes < 0 ? -1 : 1);
	else
		s->state->absent_bytes += (uint64_t)bytes;
}

struct bytes state_replicated_part(struct bytes key, struct bytes v)
{
	if (((const uint8_t *)key.p)[0] == KEY_CHUNK && v.len >= CHUNK_LOCAL)
		return bytes_of((const uint8_t *)v.p + CHUNK_LOCAL, v.len - CHUNK_LOCAL);
	return v;
}

/* One summand of the state hash; the sum does not depend on order. */
uint64_t state_pair_hash(struct bytes key, struct bytes value)
{
	struct bytes part = state_replicated_part(key, value);
	uint64_t h[2] = {checksum_xxh3(key.p, key.len), checksum_xxh3(part.p, part.len)};

	return checksum_xxh3(h, sizeof h);
}

/* --- pairs --- */

bool state_get(struct store *s, struct bytes key, struct bytes *v)
{
	struct tree_ref miss;
	enum vs_err err = tree_look(s->tree, key, v, &miss);

	vs_assert(err == VS_OK || err == VS_ERR_NOENT);
	return err == VS_OK;
}

static void count_key(struct store *s, struct bytes key, int d) REQUIRES(s->lock)
{
	uint64_t n = (uint64_t)(int64_t)d;

	s->state->counters.keys += n;
	if (((const uint8_t *)key.p)[0] == KEY_OBJECT)
		s->state->counters.objects += n;
	if (((const uint8_t *)key.p)[0] == KEY_GARBAGE)
		s->state->counters.garbage_contents += n;
}

/*
 * The bytes of a chunk that a pair uses, if it is an extent or a snapshot's version of one.  A
 * small piece inside a file counts as a little less, because joining it would save its keys.
 */
static int64_t extent_bytes(struct bytes key, struct bytes value)
{
	uint64_t start, len;

	if (version_key(key).len) {
		key = version_key(key);
		value = version_value(value);
	}
	if (*(const uint8_t *)key.p != KEY_EXTENT || key.len != 17 || value.len != 24)
		return 0;
	start = get_le64(value.p);
	len = (uint32_t)(get_be64((const uint8_t *)key.p + 9) - start);
	return (int64_t)len - (start && len < SMALL_EXTENT_BYTES ? EXTENT_METADATA_BYTES : 0);
}

void state_put(struct store *s, struct bytes key, struct bytes value)
{
	struct bytes old;

	if (state_get(s, key, &old)) {
		s->state->counters.state_hash -= state_pair_hash(key, old);
		s->state->dying_bytes += extent_bytes(key, old);
	} else {
		count_key(s, key, 1);
	}
	s->state->dying_bytes -= extent_bytes(key, value);
	s->state->counters.state_hash += state_pair_hash(key, value);
	tree_put(s->tree, key, value);
	if (key_is_split_blocks(key))
		s->state->new_features |= SUPERBLOCK_SPLIT_BLOCKS;
	if (*(const uint8_t *)key.p == KEY_ID_OWNER) {
		s->state->new_features |= SUPERBLOCK_VOLUMES;
		s->had_volumes = true;
	}
	if (*(const uint8_t *)key.p == KEY_USAGE && key.len == VOLUME_USAGE_KEY_LEN) {
		s->state->new_features |= SUPERBLOCK_FILE_USAGE;
		s->has_file_usage = true;
	}
	if (key_is_xattr(key, VERSIONING_XATTR)) {
		s->state->new_features |= VERSIONING_FEATURE;
		s->had_versions = true;
	}
}

void state_del(struct store *s, struct bytes key)
{
	struct bytes old;

	if (!state_get(s, key, &old))
		return;
	s->state->counters.state_hash -= state_pair_hash(key, old);
	count_key(s, key, -1);
	s->state->dying_bytes += extent_bytes(key, old);
	if (strchr("AHKO", *(const char *)key.p))
		s->state->freed_bytes += old.len;
	vs_assert(tree_del(s->tree, key));
}

/* Count the chunk that key may be in (1) or out (-1). */
static void count_chunk(struct store *s, struct bytes key, int d) REQUIRES(s->lock)
{
	struct chunk_record c;
	struct bytes v;
	int64_t bytes;

	if (((const uint8_t *)key.p)[0] != KEY_CHUNK || !state_get(s, key, &v) ||
	    chunk_decode(v, &c))
		return;
	bytes = d < 0 ? -(int64_t)c.len : c.len;
	s->state->counters.chunks += (uint64_t)d;
	s->state->counters.live_bytes += (uint64_t)bytes;
	s->state->dying_bytes += bytes;
	state_count_place(s, c.place.segment, bytes);
}

void state_load(struct store *s, struct bytes key, struct bytes value)
{
	count_chunk(s, key, -1);
	state_put(s, key, value);
	count_chunk(s, key, 1);
}

void state_unload(struct store *s, struct bytes key)
{
	count_chunk(s, key, -1);
	state_del(s, key);
}

void state_add_chunk(struct store *s, struct chunk_id id, const struct chunk_record *c)
{
	uint8_t value[CHUNK_VALUE_MAX];
	struct key k;

	key_chunk(&k, id.index, id.data_off);
	state_put(s, key_bytes(&k), chunk_encode(c, value));
	s->state->counters.chunks++;
	s->state->counters.live_bytes += c->len;
	s->state->dying_bytes += c->len;
	log_segment_live(s->log, c->place.segment, c->len, 1);
}

void state_ref(struct store *s, struct bytes chunk, uint32_t delta)
{
	struct chunk_record c;
	size_t len;
	uint8_t *v = tree_edit(s->tree, chunk, &len);

	/* an earlier item of the same transaction may have dropped the last reference */
	if (!v || chunk_decode(bytes_of(v, len), &c))
		return;
	if (c.refs + delta == 0) { /* E2, E5 */
		state_unload(s, chunk);
		s->state->freed_bytes += c.len;
		return;
	}
	s->state->counters.state_hash -= state_pair_hash(chunk, bytes_of(v, len));
	put_le32(v + 20, c.refs + delta);
	s->state->counters.state_hash += state_pair_hash(chunk, bytes_of(v, len));
}

void state_edit_begin(struct store *s, struct bytes key, struct state_edit *e)
{
	vs_assert(!e->value);
	e->key = key;
	e->value = tree_edit(s->tree, key, &e->len);
	if (e->value)
		s->state->counters.state_hash -= state_pair_hash(key, bytes_of(e->value, e->len));
}

void state_edit_end(struct store *s, struct state_edit *e)
{
	if (e->value)
		s->state->counters.state_hash +=
			state_pair_hash(e->key, bytes_of(e->value, e->len));
	e->value = NULL;
}
