/* The list of named snapshots, and which keys each of them can contain. */
#include "engine/store/store_int.h"

#include <stdlib.h>

#define RECORD_MAX (34u + 8u * SNAPSHOT_UNUSED_MAX + KEY_NAME_MAX)
#define OFF_INDEX 8u

static struct bytes encode(const struct snapshot_record *n, uint8_t out[RECORD_MAX])
{
	struct writer w = writer_of(out, RECORD_MAX);

	writer_le64(&w, n->id);
	writer_le64(&w, n->index);
	writer_le64(&w, n->created_ns);
	writer_le64(&w, n->ids_end);
	writer_u8(&w, n->period);
	writer_u8(&w, n->unused_count);
	for (uint32_t i = 0; i < n->unused_count; i++)
		writer_le64(&w, n->unused[i]);
	writer_bytes(&w, n->name, strlen(n->name));
	vs_assert(!w.bad);
	return bytes_of(out, w.len);
}

enum vs_err snapshot_record_decode(struct bytes value, struct snapshot_record *out)
{
	struct reader r = reader_of(value.p, value.len);

	out->id = reader_le64(&r);
	out->index = reader_le64(&r);
	out->created_ns = reader_le64(&r);
	out->ids_end = reader_le64(&r);
	out->period = reader_u8(&r);
	out->unused_count = reader_u8(&r);
	if (out->unused_count > SNAPSHOT_UNUSED_MAX || out->id >> SNAPSHOT_ID_BITS)
		return VS_ERR_CORRUPT_VALUE;
	for (uint32_t i = 0; i < out->unused_count; i++)
		out->unused[i] = reader_le64(&r);
	if (r.bad || r.len - r.off > KEY_NAME_MAX || memchr(r.p + r.off, 0, r.len - r.off))
		return VS_ERR_CORRUPT_VALUE;
	memcpy(out->name, r.p + r.off, r.len - r.off);
	out->name[r.len - r.off] = 0;
	return VS_OK;
}

static enum vs_err load_record(void *arg, struct bytes key, struct bytes value)
{
	struct snapshot_catalog *c = arg;

	if (key.len == 1)
		return snapshot_record_decode(value, &c->head);
	/* The head is read first.  Leave out what was taken since. */
	if (key_id(key) > snapshot_last_id(&c->head))
		return VS_ERR_END;
	if (c->count == SNAPSHOTS_MAX)
		return VS_ERR_CORRUPT_VALUE;
	if (!(c->count & (c->count + 1))) {
		struct snapshot_record *more =
			realloc(c->snapshots, (2 * c->count + 1) * sizeof *more);

		if (!more)
			return VS_ERR_NOMEM;
		c->snapshots = more;
	}
	return snapshot_record_decode(value, &c->snapshots[c->count++]);
}

enum vs_err snapshot_catalog_load(struct store *s, const struct store_pin *pin,
				  struct snapshot_catalog *out)
{
	*out = (struct snapshot_catalog){.count = 0};
	return store_walk_kind(s, pin, KEY_SNAPSHOT, load_record, out);
}

void snapshot_catalog_free(struct snapshot_catalog *c)
{
	free(c->snapshots);
	c->snapshots = NULL;
	c->count = 0;
}

const struct snapshot_record *snapshot_catalog_find(const struct snapshot_catalog *c,
						    struct bytes name)
{
	for (uint32_t i = 0; i < c->count; i++)
		if (!bytes_cmp(name, bytes_of(c->snapshots[i].name, strlen(c->snapshots[i].name))))
			return &c->snapshots[i];
	return NULL;
}

static bool covers_content(const struct snapshot_record *n, uint64_t content)
{
	for (uint32_t i = 0; i < n->unused_count; i++)
		if (n->unused[i] == content)
			return false;
	return content < n->ids_end;
}

/* The head decides what apply saves, so it skips only contents that no snapshot uses. */
static void put_head(struct txn *t, const struct snapshot_catalog *c,
		     const struct snapshot_record *newest, uint64_t removed)
{
	struct snapshot_record head = {.id = newest->id, .ids_end = newest->ids_end};
	uint8_t buf[RECORD_MAX];
	struct key k;

	head.created_ns = removed ? snapshot_last_id(&c->head) : newest->id;
	for (uint32_t u = 0; u < newest->unused_count; u++) {
		bool used = false;

		for (uint32_t i = 0; i < c->count && !used; i++)
			used = c->snapshots[i].id != removed &&
			       covers_content(&c->snapshots[i], newest->unused[u]);
		if (!used)
			head.unused[head.unused_count++] = newest->unused[u];
	}
	key_kind(&k, KEY_SNAPSHOT);
	if (c->head.index)
		txn_if_value(t, &k, encode(&c->head, buf));
	else
		txn_if_absent(t, &k);
	txn_put_self(t, &k, encode(&head, buf), OFF_INDEX);
}

enum vs_err snapshot_txn_add(struct store *s, struct txn *t, const struct snapshot_catalog *c,
			     struct snapshot_record *snapshot)
{
	uint8_t buf[RECORD_MAX];
	struct key k;
	enum vs_err err = store_txn_ids_end(s, t, &snapshot->ids_end);

	if (err)
		return err;
	if (c->count >= SNAPSHOTS_MAX)
		return VS_ERR_MLINK;
	snapshot->id = snapshot_last_id(&c->head) + 1;
	if (snapshot->id >> SNAPSHOT_ID_BITS || snapshot->ids_end >> SNAPSHOT_OBJECT_BITS)
		return VS_ERR_RANGE;
	put_head(t, c, snapshot, 0);
	key_u64(&k, KEY_SNAPSHOT, snapshot->id);
	txn_put_self(t, &k, encode(snapshot, buf), OFF_INDEX);
	return VS_OK;
}

void snapshot_txn_remove(struct txn *t, const struct snapshot_catalog *c, uint64_t id)
{
	static const struct snapshot_record none;
	static const uint8_t from_start[8];
	const struct snapshot_record *newest = &none;
	struct key k;

	for (uint32_t i = 0; i < c->count; i++)
		if (c->snapshots[i].id != id)
			newest = &c->snapshots[i];
	t->use_reserve = true;
	put_head(t, c, newest, id);
	key_u64(&k, KEY_SNAPSHOT, id);
	txn_del(t, &k);
	key_kind(&k, KEY_PRUNE);
	txn_put_self(t, &k, bytes_of(from_start, sizeof from_start), 0);
}

bool snapshot_covers(const struct snapshot_record *snapshot, struct bytes key)
{
	const uint8_t *k = key.p;

	if (key.len < 9 || key.len > 9 + KEY_NAME_MAX)
		return false;
	switch (k[0]) {
	case KEY_EXTENT:
		return covers_content(snapshot, key_id(key));
	case KEY_OBJECT:
	case KEY_ENTRY:
	case KEY_XATTR:
	case KEY_GARBAGE:
	case KEY_STAGING:
		return key_id(key) < snapshot->ids_end;
	case KEY_DIRENT:
	/* With the marks of sessions, a backup of the snapshot recovers as after a crash. */
	case KEY_PENDING:
	case KEY_PENDING_CONTENT:
	case KEY_UNLINKED:
		return key.len == 17 && get_be64(k + 9) < snapshot->ids_end;
	default:
		return false;
	}
}
