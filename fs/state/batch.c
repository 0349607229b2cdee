#include "fs/state/batch.h"

#include "engine/base/assert.h"
#include "engine/object/object.h"

#include <stdalign.h>
#include <stdlib.h>

#define ENTRIES_MAX 2048u
#define CHUNK_ITEMS_MAX 1024u
#define ARENA_BYTES (1u << 20)
#define FIELDS_MAX 5u
#define EXTENT_DATA_OFF 16u

/* What has been added to a field, or the most that it has been raised to. */
struct field {
	uint64_t number;
	uint16_t off;
	uint8_t kind;
};

struct entry {
	struct bytes key;
	uint8_t *value, *former; /* the latter for TXN_IF_VALUE and for fields */
	uint16_t len, former_len, self_off;
	uint8_t condition; /* 0, or its kind */
	uint8_t change;    /* likewise; TXN_ADD stands for all of `field` */
	bool needs_empty;  /* the key as a prefix */
	uint8_t field_count;
	struct field field[FIELDS_MAX];
};

struct batch {
	uint32_t count, chunk_count, changes;
	size_t used;
	struct entry *entry[ENTRIES_MAX];       /* in key order */
	struct txn_item chunk[CHUNK_ITEMS_MAX]; /* TXN_CHUNK and TXN_REF */
	alignas(struct entry) uint8_t arena[ARENA_BYTES];
};

struct batch *batch_new(void)
{
	struct batch *b = malloc(sizeof *b);

	if (b)
		batch_reset(b);
	return b;
}

void batch_reset(struct batch *b)
{
	b->count = b->chunk_count = b->changes = 0;
	b->used = 0;
}

/* --- entries --- */

static void *allocate(struct batch *b, size_t len)
{
	void *p = b->arena + b->used;

	b->used +=
		(len + alignof(struct entry) - 1) / alignof(struct entry) * alignof(struct entry);
	vs_assert(b->used <= ARENA_BYTES);
	return p;
}

static uint8_t *copy(struct batch *b, struct bytes from)
{
	uint8_t *p = allocate(b, from.len);

	if (from.len)
		memcpy(p, from.p, from.len);
	return p;
}

/* That of the first entry from the key on. */
static uint32_t position_of(const struct batch *b, struct bytes key)
{
	uint32_t low = 0, high = b->count;

	while (low < high) {
		const uint32_t middle = (low + high) / 2;

		if (bytes_cmp(b->entry[middle]->key, key) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static struct entry *find_or_add(struct batch *b, struct bytes key)
{
	const uint32_t at = position_of(b, key);
	struct entry *e;

	if (at < b->count && !bytes_cmp(b->entry[at]->key, key))
		return b->entry[at];
	vs_assert(b->count < ENTRIES_MAX);
	memmove(b->entry + at + 1, b->entry + at, (b->count++ - at) * sizeof(struct entry *));
	e = b->entry[at] = allocate(b, sizeof *e);
	*e = (struct entry){.key = bytes_of(copy(b, key), key.len)};
	return e;
}

static struct txn_item change_of(const struct entry *e)
{
	return (struct txn_item){.kind = e->change == TXN_ADD ? TXN_PUT : e->change,
				 .key = e->key,
				 .value = bytes_of(e->value, e->len),
				 .off = e->self_off};
}

bool batch_first(const struct batch *b, struct bytes from, struct txn_item *out)
{
	uint32_t at = position_of(b, from);

	while (at < b->count && !b->entry[at]->change)
		at++;
	if (at < b->count)
		*out = change_of(b->entry[at]);
	return at < b->count;
}

bool batch_next_record(struct batch *b, uint32_t *position, struct batch_record *out)
{
	while (*position < b->count) {
		const struct entry *e = b->entry[(*position)++];

		if (e->condition == TXN_IF_VALUE && *(const uint8_t *)e->key.p == KEY_OBJECT) {
			*out = (struct batch_record){
				key_id(e->key), e->former, e->change == TXN_PUT ? e->value : NULL,
				e->former_len,  e->len,    e->change == TXN_DEL};
			return true;
		}
	}
	return false;
}

/* --- folding --- */

static struct txn_reader items_of(const struct txn *t)
{
	struct txn_reader r;

	vs_assert(!txn_reader_init(&r, bytes_of(t->buf, t->len)));
	return r;
}

static void note_former(struct batch *b, struct entry *e, const struct txn *seen)
{
	struct txn_reader r = items_of(seen);
	struct txn_item it;

	while (!e->former) {
		vs_assert(!txn_reader_next(&r, &it));
		if (!bytes_cmp(it.key, e->key)) {
			e->former = copy(b, it.value);
			e->former_len = (uint16_t)it.value.len;
		}
	}
}

static void add_condition(struct batch *b, const struct txn_item *it, const struct txn *seen)
{
	struct txn_item first;
	struct entry *e;

	/* If the batch has emptied a directory, the condition on its record stands for this. */
	if (it->kind == TXN_IF_EMPTY) {
		if (!batch_first(b, it->key, &first) || !bytes_starts(first.key, it->key))
			find_or_add(b, it->key)->needs_empty = true;
		return;
	}
	e = find_or_add(b, it->key);
	if (it->kind == TXN_IF_VALUE && (!e->change || e->change == TXN_ADD)) {
		note_former(b, e, seen);
		e->condition = TXN_IF_VALUE;
	} else if (!e->change && !e->condition) {
		e->condition = it->kind;
	}
}

static uint64_t updated(uint64_t field, const struct txn_item *it)
{
	if (it->kind == TXN_ADD)
		return field + it->number;
	return (int64_t)it->number > (int64_t)field ? it->number : field;
}

static void merge_field(struct batch *b, struct entry *e, const struct txn_item *it)
{
	struct field *f = e->field;

	while (f < e->field + e->field_count && f->off != it->off)
		f++;
	if (f < e->field + e->field_count && f->kind == it->kind) {
		f->number = updated(f->number, it);
	} else if (f == e->field + e->field_count && e->field_count < FIELDS_MAX) {
		*f = (struct field){it->number, it->off, it->kind};
		e->field_count++;
		b->changes++;
	} else {
		e->condition = TXN_IF_VALUE;
		e->change = TXN_PUT;
	}
}

static void add_field(struct batch *b, const struct txn_item *it, const struct txn *seen)
{
	struct entry *e = find_or_add(b, it->key);

	if (!e->change) {
		note_former(b, e, seen);
		e->value = copy(b, bytes_of(e->former, e->former_len));
		e->len = e->former_len;
		e->change = TXN_ADD;
	}
	if (it->off + 8u > e->len) /* an earlier item has removed the key */
		return;
	put_le64(e->value + it->off, updated(get_le64(e->value + it->off), it));
	if (e->change == TXN_ADD)
		merge_field(b, e, it);
}

static void add_value(struct batch *b, const struct txn_item *it, uint32_t data_off)
{
	struct entry *e = find_or_add(b, it->key);

	vs_assert(e->change != TXN_PUT_SELF);      /* its chunk would keep a reference */
	if (e->change == TXN_ADD && !e->condition) /* a field needs its key */
		e->condition = TXN_IF_PRESENT;
	b->changes += !e->change;
	e->change = it->kind;
	e->value = copy(b, it->value);
	e->len = (uint16_t)it->value.len;
	e->self_off = it->off;
	if (it->kind == TXN_PUT_SELF) {
		vs_assert(*(const uint8_t *)it->key.p == KEY_EXTENT &&
			  e->len == OBJECT_EXTENT_BYTES);
		put_le32(e->value + EXTENT_DATA_OFF,
			 get_le32(e->value + EXTENT_DATA_OFF) + data_off);
	}
}

static void add_chunk_item(struct batch *b, struct txn_item it, uint32_t data_off)
{
	it.key.p = copy(b, it.key);
	it.data_off += it.kind == TXN_CHUNK ? data_off : 0;
	b->chunk[b->chunk_count++] = it;
	b->changes++;
}

bool batch_has_room(const struct batch *b, const struct txn *t, const struct txn *seen,
		    uint32_t changes_max)
{
	const size_t bytes = t->len + 2 * seen->len + t->items * (sizeof(struct entry) + 32);

	return b->changes + t->changes <= changes_max && b->count + t->items <= 2 * changes_max &&
	       b->count + t->items <= ENTRIES_MAX && b->chunk_count + t->items <= CHUNK_ITEMS_MAX &&
	       b->used + bytes <= ARENA_BYTES;
}

/* The conditions of a transaction see the state before its first change. */
void batch_add(struct batch *b, const struct txn *t, const struct txn *seen, uint32_t data_off)
{
	struct txn_reader r;
	struct txn_item it;

	vs_assert(data_off % CHECKSUM_BLOCK == 0);
	for (r = items_of(t); !txn_reader_next(&r, &it);)
		if (txn_is_condition(it.kind))
			add_condition(b, &it, seen);
	for (r = items_of(t); !txn_reader_next(&r, &it);) {
		if (it.kind == TXN_CHUNK || it.kind == TXN_REF)
			add_chunk_item(b, it, data_off);
		else if (it.kind == TXN_ADD || it.kind == TXN_MAX)
			add_field(b, &it, seen);
		else if (!txn_is_condition(it.kind))
			add_value(b, &it, data_off);
	}
}

/* --- building --- */

static void build_entry(const struct entry *e, struct txn *t)
{
	struct txn_item it = {.kind = TXN_IF_EMPTY, .key = e->key};

	if (e->needs_empty)
		txn_append_item(t, &it);
	it.kind = e->condition;
	it.number = it.kind == TXN_IF_VALUE ? checksum_xxh3(e->former, e->former_len) : 0;
	if (e->condition)
		txn_append_item(t, &it);
	for (uint32_t n = 0; e->change == TXN_ADD && n < e->field_count; n++)
		txn_append_item(t, &(struct txn_item){.kind = e->field[n].kind,
						      .key = e->key,
						      .off = e->field[n].off,
						      .number = e->field[n].number});
	it = change_of(e);
	if (e->change && e->change != TXN_ADD &&
	    (e->change != TXN_DEL || e->condition != TXN_IF_ABSENT))
		txn_append_item(t, &it);
}

void batch_build(const struct batch *b, struct txn *t)
{
	for (uint32_t n = 0; n < b->chunk_count; n++) {
		struct txn_item it = b->chunk[n];

		if (it.kind == TXN_CHUNK && it.data_off + it.len < t->data.len)
			it.len = checksum_blocks(it.len) * CHECKSUM_BLOCK;
		txn_append_item(t, &it);
	}
	for (uint32_t n = 0; n < b->count; n++)
		build_entry(b->entry[n], t);
}
