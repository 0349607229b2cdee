#include "engine/store/state/snapshot_save.h"

#include "engine/store/snapshot_record.h"
#include "engine/store/state/state.h"
#include "engine/store/volume_record.h"

#include <stdlib.h>

enum action {
	KEEP,   /* no snapshot reads the live value */
	SAVE,   /* save the live value, or that there is none */
	CANCEL, /* the key was created after the newest snapshot and is deleted again */
	PRUNE,  /* the item deletes a volume's version that refers to a chunk */
};

/* What to do about one item, for the snapshot with this id. */
struct step {
	uint64_t tag;
	uint32_t item;
	enum action action;
};

struct snapshot_saver {
	bool loaded; /* head is the value of the 'T' key */
	struct snapshot_record head;
	_Atomic uint64_t ids_end; /* of head, for readers without the lock */
	_Atomic bool in_volumes;  /* a volume has had a catalog since the tree was opened */
	/* In this plan: the last block of ids, and the head of the volume that owns it. */
	uint64_t block;
	struct snapshot_record volume_head;
	uint32_t step_count;
	struct step step[2 * TXN_ITEMS_MAX]; /* in the order of the items */
};

struct snapshot_saver *snapshot_saver_new(void)
{
	return calloc(1, sizeof(struct snapshot_saver));
}

void snapshot_forget_head(struct store *s)
{
	s->snapshot_saver->loaded = false;
}

/* Nothing can be read from a catalog that does not decode; fsck reports it. */
static void decode_head(struct bytes value, struct snapshot_record *out)
{
	if (snapshot_record_decode(value, out))
		*out = (struct snapshot_record){.id = 0};
}

static void set_head(struct snapshot_saver *saver, struct bytes value)
{
	decode_head(value, &saver->head);
	atomic_store(&saver->ids_end, saver->head.ids_end);
}

void snapshot_note_put(struct store *s, struct bytes key, struct bytes value)
{
	if (*(const uint8_t *)key.p != KEY_SNAPSHOT)
		return;
	if (key.len == 1)
		set_head(s->snapshot_saver, value);
	else if (snapshot_volume(key_id(key)))
		atomic_store(&s->snapshot_saver->in_volumes, true);
}

uint64_t snapshot_ids_end(struct store *s)
{
	return atomic_load(&s->snapshot_saver->ids_end);
}

bool snapshot_may_be_in_volumes(struct store *s)
{
	return atomic_load(&s->snapshot_saver->in_volumes);
}

enum vs_err snapshot_plan_begin(struct store *s, struct tree_ref *miss)
{
	struct snapshot_saver *saver = s->snapshot_saver;
	struct tree_cursor c;
	struct bytes value;
	struct key k;
	enum vs_err err;

	saver->step_count = 0;
	saver->block = UINT64_MAX;
	if (saver->loaded)
		return VS_OK;
	snapshot_head_key(&k, 0);
	err = tree_get(s->tree, key_bytes(&k), &value, miss);
	if (err && err != VS_ERR_NOENT)
		return err;
	set_head(saver, err ? bytes_of("", 0) : value);
	snapshot_head_key(&k, 1);
	tree_cursor_init(&c, s->tree, NULL);
	err = s->had_volumes ? tree_cursor_seek(&c, key_bytes(&k), miss) : VS_ERR_END;
	if (err && err != VS_ERR_END)
		return err;
	atomic_store(&saver->in_volumes, !err && *(const uint8_t *)c.key.p == KEY_SNAPSHOT);
	saver->loaded = true;
	return VS_OK;
}

/* Make volume_head that of the volume that owns id. */
static enum vs_err find_volume_head(struct store *s, uint64_t id, struct tree_ref *miss)
	REQUIRES(s->lock)
{
	struct snapshot_saver *saver = s->snapshot_saver;
	struct bytes value;
	struct key k;
	enum vs_err err;

	if (saver->block == id / VOLUME_ID_BLOCK)
		return VS_OK;
	volume_owner_key(&k, id);
	err = tree_look(s->tree, key_bytes(&k), &value, miss);
	if (!err && (value.len != 8 || !get_le64(value.p)))
		err = VS_ERR_NOENT;
	if (!err) {
		snapshot_head_key(&k, get_le64(value.p));
		err = tree_look(s->tree, key_bytes(&k), &value, miss);
	}
	if (err && err != VS_ERR_NOENT)
		return err;
	if (err)
		saver->volume_head.id = 0;
	else
		decode_head(value, &saver->volume_head);
	saver->block = id / VOLUME_ID_BLOCK;
	return VS_OK;
}

static void key_version_for(struct key *k, struct bytes key, uint64_t tag)
{
	key_version(k, key, snapshot_volume(tag), snapshot_number(tag));
}

static enum vs_err choose(struct store *s, const struct snapshot_record *head,
			  const struct txn_item *it, const struct key *version,
			  struct tree_ref *miss, enum action *out)
{
	const uint64_t volume = snapshot_volume(head->id);
	struct tree_cursor c;
	struct bytes value;
	enum vs_err err;

	/* Unless a newer snapshot was deleted there are no higher tags, and a lookup is enough. */
	if (head->id == snapshot_last_id(head)) {
		err = tree_look(s->tree, key_bytes(version), &value, miss);
		*out = err ? SAVE : it->kind == TXN_DEL && !version_value(value).p ? CANCEL : KEEP;
		return err == VS_ERR_NOENT ? VS_OK : err;
	}
	tree_cursor_init(&c, s->tree, NULL);
	err = tree_cursor_seek(&c, key_bytes(version), miss);
	*out = !err && key_is_version_of(c.key, it->key, volume) ? KEEP : SAVE;
	/* Without this, every temporary file would leave a version of its name behind. */
	if (*out == KEEP && it->kind == TXN_DEL && !version_value(c.value).p &&
	    !bytes_cmp(c.key, key_bytes(version))) {
		err = tree_cursor_next(&c, miss);
		if (err || !key_is_version_of(c.key, it->key, volume))
			*out = CANCEL;
	}
	return err == VS_ERR_END ? VS_OK : err;
}

/* A client that is confined to a volume may read only the chunks that it has a record for. */
static enum vs_err plan_kept_chunk(struct store *s, uint64_t volume, struct chunk_id chunk,
				   uint32_t *changes, struct tree_ref *miss) REQUIRES(s->lock)
{
	struct key k;

	volume_kept_chunk_key(&k, volume, chunk);
	++*changes;
	return tree_touch(s->tree, key_bytes(&k), miss);
}

static void count_kept_chunk(struct store *s, uint64_t volume, struct chunk_id chunk, int sign)
	REQUIRES(s->lock)
{
	uint8_t value[4];
	struct bytes old;
	int64_t refs = sign;
	struct key k;

	volume_kept_chunk_key(&k, volume, chunk);
	if (state_get(s, key_bytes(&k), &old) && old.len == sizeof value)
		refs += get_le32(old.p);
	put_le32(value, (uint32_t)refs);
	if (refs > 0)
		state_put(s, key_bytes(&k), bytes_of(value, sizeof value));
	else
		state_del(s, key_bytes(&k));
}

static enum vs_err plan_pruning(struct store *s, const struct txn_item *it, uint32_t item,
				uint32_t *changes, struct tree_ref *miss) REQUIRES(s->lock)
{
	struct snapshot_saver *saver = s->snapshot_saver;
	struct chunk_id chunk;
	struct bytes old;
	const enum vs_err err = tree_look(s->tree, it->key, &old, miss);

	if (err || !key_references(it->key, old, &chunk))
		return err == VS_ERR_NOENT ? VS_OK : err;
	saver->step[saver->step_count++] = (struct step){version_tag(it->key), item, PRUNE};
	return plan_kept_chunk(s, version_volume(it->key), chunk, changes, miss);
}

static enum vs_err plan_for(struct store *s, const struct snapshot_record *head,
			    const struct txn_item *it, uint32_t item, uint32_t *changes,
			    struct tree_ref *miss) REQUIRES(s->lock)
{
	struct snapshot_saver *saver = s->snapshot_saver;
	const bool is_second = saver->step_count && saver->step[saver->step_count - 1].item == item;
	struct chunk_id chunk;
	enum action action;
	struct bytes old = {"", 0};
	struct key k;
	enum vs_err err;

	if (!head->id || !snapshot_covers(head, it->key))
		return VS_OK;
	key_version_for(&k, it->key, head->id);
	err = choose(s, head, it, &k, miss, &action);
	if (err || action == KEEP)
		return err;
	saver->step[saver->step_count++] = (struct step){head->id, item, action};
	err = tree_touch(s->tree, key_bytes(&k), miss);
	if (!err)
		err = tree_look(s->tree, it->key, &old, miss);
	/* A put in place splits no page, so one version can use the page reserved for it. */
	*changes +=
		action == SAVE && (is_second || err || !it->value.p || it->value.len != old.len);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	if (old.len == TREE_VALUE_MAX)
		return VS_ERR_CORRUPT_VALUE;
	if (!key_references(it->key, old, &chunk))
		return VS_OK;
	key_chunk(&k, chunk.index, chunk.data_off);
	err = tree_touch(s->tree, key_bytes(&k), miss);
	return err || !snapshot_volume(head->id)
		       ? err
		       : plan_kept_chunk(s, snapshot_volume(head->id), chunk, changes, miss);
}

enum vs_err snapshot_plan(struct store *s, const struct txn_item *it, uint32_t item,
			  uint32_t *changes, struct tree_ref *miss)
{
	struct snapshot_saver *saver = s->snapshot_saver;
	uint64_t id;
	enum vs_err err;

	if (txn_is_condition(it->kind))
		return VS_OK;
	if (item >= TXN_ITEMS_MAX)
		return VS_ERR_CORRUPT_VALUE;
	if (it->kind == TXN_DEL && version_key(it->key).len && version_volume(it->key))
		return plan_pruning(s, it, item, changes, miss);
	err = plan_for(s, &saver->head, it, item, changes, miss);
	if (err || !snapshot_may_be_in_volumes(s) || !(id = snapshot_subject(it->key)))
		return err;
	err = find_volume_head(s, id, miss); /* E63 */
	return err ? err : plan_for(s, &saver->volume_head, it, item, changes, miss);
}

static void save(struct store *s, struct bytes key, struct bytes version) REQUIRES(s->lock)
{
	uint8_t value[TREE_VALUE_MAX];
	struct bytes old = {"", 0};
	struct chunk_id chunk;
	struct key k;

	if (state_get(s, version, &old))
		return; /* saved for an earlier item */
	value[0] = state_get(s, key, &old);
	memcpy(value + 1, old.p, old.len);
	state_load(s, version, bytes_of(value, 1 + old.len));
	if (key_references(key, bytes_of(value + 1, old.len), &chunk)) {
		key_chunk(&k, chunk.index, chunk.data_off);
		state_ref(s, key_bytes(&k), 1);
		if (version_volume(version))
			count_kept_chunk(s, version_volume(version), chunk, 1);
	}
}

static void release(struct store *s, struct bytes version) REQUIRES(s->lock)
{
	struct chunk_id chunk;
	struct bytes value;

	if (state_get(s, version, &value) && key_references(version, value, &chunk))
		count_kept_chunk(s, version_volume(version), chunk, -1);
}

void snapshot_apply(struct store *s, struct txn_reader r, bool before)
{
	const struct step *step = s->snapshot_saver->step;
	const struct step *end = step + s->snapshot_saver->step_count;
	struct txn_item it;
	struct bytes value;
	struct key version;

	for (uint32_t i = 0; step < end && txn_reader_next(&r, &it) == VS_OK; i++) {
		for (; step < end && step->item == i; step++) {
			if (before && step->action == PRUNE)
				release(s, it.key);
			if (step->action != (before ? SAVE : CANCEL))
				continue;
			key_version_for(&version, it.key, step->tag);
			if (before)
				save(s, it.key, key_bytes(&version));
			else if (!state_get(s, it.key, &value))
				state_unload(s, key_bytes(&version));
		}
	}
}
