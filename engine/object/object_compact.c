#include "engine/object/object_compact.h"

#include "engine/base/assert.h"
#include "engine/object/object_api.h"
#include "engine/store/snapshot_catalog.h"

#define EXTENT_CHANGES 4u /* its key and reference, and those of a run that it begins */
#define OTHER_CHANGES 4u  /* of the caller */

/* Raise *index to that of the newest snapshot of a catalog, if it can contain the content. */
static enum vs_err raise_to_newest(struct keyspace *ks, const struct snapshot_record *head,
				   uint64_t content, uint64_t *index)
{
	struct snapshot_record newest = {.id = 0};
	struct key_pair record;
	struct key k;
	enum vs_err err;

	if (!head->id || !snapshot_covers_content(head, content))
		return VS_OK;
	/* The head has the index of the last change of the catalog instead. */
	key_u64(&k, KEY_SNAPSHOT, head->id);
	err = keyspace_find(ks, &k, &record);
	if (!err)
		err = snapshot_record_decode(pair_value(&record), &newest);
	if (!err && newest.index > *index)
		*index = newest.index;
	return err;
}

enum vs_err object_snapshot_index(struct keyspace *ks, uint64_t content, uint64_t *index)
{
	struct snapshot_record head;
	enum vs_err err = snapshot_head_get(ks, 0, &head);

	*index = 0;
	if (!err)
		err = raise_to_newest(ks, &head, content, index);
	if (!err)
		err = snapshot_head_of_owner(ks, content, &head);
	return err ? err : raise_to_newest(ks, &head, content, index);
}

static void put_run(struct txn *t, uint64_t content, const struct object_extent *run)
{
	txn_chunk(t, run->data_off, (uint32_t)(run->end - run->start), 1);
	object_txn_put_extent(t, content, run);
}

enum vs_err object_txn_move_extents(struct keyspace *ks, struct txn *t, uint64_t content,
				    const struct object_extent *e, uint32_t count, uint8_t *buf,
				    uint32_t cap, uint32_t *moved)
{
	const uint32_t changes_max = keyspace_changes_max(ks);
	struct object_extent run = {.start = e->start, .end = e->start};
	uint32_t n, len = 0;

	vs_assert(count && e->end - e->start <= cap && !t->data.len);
	for (n = 0; n < count; n++) {
		const uint32_t bytes = (uint32_t)(e[n].end - e[n].start);
		const bool continues = e[n].start == run.end;
		struct key k;
		enum vs_err err;

		if (n && (len + bytes > cap ||
			  t->changes + EXTENT_CHANGES + OTHER_CHANGES > changes_max))
			break;
		/* Checksums cover the data's blocks, so only the last chunk may end in one. */
		if (!continues && len % CHECKSUM_BLOCK)
			break;
		err = object_read_extent(ks, &e[n], e[n].start, buf + len, bytes);
		if (err)
			return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
		if (!continues) {
			put_run(t, content, &run);
			run = (struct object_extent){.start = e[n].start, .data_off = len};
		}
		run.end = e[n].end;
		len += bytes;
		key_u64_u64(&k, KEY_EXTENT, content, e[n].end);
		txn_del(t, &k);
		key_chunk(&k, e[n].index, e[n].data_off);
		txn_ref(t, &k, -1);
	}
	put_run(t, content, &run);
	t->data = bytes_of(buf, len);
	*moved = n;
	return t->bad;
}
