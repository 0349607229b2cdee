#include "engine/store/state/snapshot_save.h"

#include "engine/store/snapshot_record.h"
#include "engine/store/state/state.h"

#include <stdlib.h>

enum action {
	KEEP,   /* no snapshot reads the live value */
	SAVE,   /* save the live value, or that there is none */
	CANCEL, /* the key was created after the newest snapshot and is deleted again */
};

struct snapshot_saver {
	bool loaded; /* head is the value of the 'T' key */
	struct snapshot_record head;
	_Atomic uint64_t ids_end; /* of head, for readers without the lock */
	bool planned;             /* some item has an action other than KEEP */
	uint8_t plan[TXN_ITEMS_MAX];
};

struct snapshot_saver *snapshot_saver_new(void)
{
	return calloc(1, sizeof(struct snapshot_saver));
}

void snapshot_forget_head(struct store *s)
{
	s->snapshot_saver->loaded = false;
}

static void set_head(struct snapshot_saver *saver, struct bytes value)
{
	/* Nothing can be read from a catalog that does not decode; fsck reports it. */
	if (snapshot_record_decode(value, &saver->head))
		saver->head = (struct snapshot_record){.id = 0};
	saver->loaded = true;
	atomic_store(&saver->ids_end, saver->head.ids_end);
}

void snapshot_note_put(struct store *s, struct bytes key, struct bytes value)
{
	if (key.len == 1 && *(const uint8_t *)key.p == KEY_SNAPSHOT)
		set_head(s->snapshot_saver, value);
}

uint64_t snapshot_newest_id(struct store *s)
{
	return s->snapshot_saver->head.id;
}

uint64_t snapshot_ids_end(struct store *s)
{
	return atomic_load(&s->snapshot_saver->ids_end);
}

enum vs_err snapshot_plan_begin(struct store *s, struct tree_ref *miss)
{
	struct bytes value;
	struct key k;
	enum vs_err err;

	s->snapshot_saver->planned = false;
	if (s->snapshot_saver->loaded)
		return VS_OK;
	key_kind(&k, KEY_SNAPSHOT);
	err = tree_get(s->tree, key_bytes(&k), &value, miss);
	if (err && err != VS_ERR_NOENT)
		return err;
	set_head(s->snapshot_saver, err ? bytes_of("", 0) : value);
	return VS_OK;
}

static enum vs_err choose(struct store *s, const struct txn_item *it, const struct key *version,
			  struct tree_ref *miss, enum action *out)
{
	struct tree_cursor c;
	struct bytes value;
	enum vs_err err;

	/* Unless a newer snapshot was deleted there are no higher tags, and a lookup is enough. */
	if (s->snapshot_saver->head.id == snapshot_last_id(&s->snapshot_saver->head)) {
		err = tree_look(s->tree, key_bytes(version), &value, miss);
		*out = err ? SAVE : it->kind == TXN_DEL && !version_value(value).p ? CANCEL : KEEP;
		return err == VS_ERR_NOENT ? VS_OK : err;
	}
	tree_cursor_init(&c, s->tree, NULL);
	err = tree_cursor_seek(&c, key_bytes(version), miss);
	*out = !err && key_is_version_of(c.key, it->key) ? KEEP : SAVE;
	/* Without this, every temporary file would leave a version of its name behind. */
	if (*out == KEEP && it->kind == TXN_DEL && !version_value(c.value).p &&
	    !bytes_cmp(c.key, key_bytes(version))) {
		err = tree_cursor_next(&c, miss);
		if (err || !key_is_version_of(c.key, it->key))
			*out = CANCEL;
	}
	return err == VS_ERR_END ? VS_OK : err;
}

enum vs_err snapshot_plan(struct store *s, const struct txn_item *it, uint32_t item,
			  uint32_t *changes, struct tree_ref *miss)
{
	struct chunk_id chunk;
	enum action action;
	struct bytes old = {"", 0};
	struct key k;
	enum vs_err err;

	if (item >= TXN_ITEMS_MAX)
		return VS_ERR_CORRUPT_VALUE;
	s->snapshot_saver->plan[item] = KEEP;
	if (txn_is_condition(it->kind) || !snapshot_covers(&s->snapshot_saver->head, it->key))
		return VS_OK;
	key_version(&k, it->key, s->snapshot_saver->head.id);
	err = choose(s, it, &k, miss, &action);
	if (err || action == KEEP)
		return err;
	s->snapshot_saver->plan[item] = (uint8_t)action;
	s->snapshot_saver->planned = true;
	err = tree_touch(s->tree, key_bytes(&k), miss);
	if (!err)
		err = tree_look(s->tree, it->key, &old, miss);
	/* A put in place splits no page, so the version can use the page reserved for it. */
	*changes += action == SAVE && (err || !it->value.p || it->value.len != old.len);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	if (old.len == TREE_VALUE_MAX)
		return VS_ERR_CORRUPT_VALUE;
	if (!key_references(it->key, old, &chunk))
		return VS_OK;
	key_chunk(&k, chunk.index, chunk.data_off);
	return tree_touch(s->tree, key_bytes(&k), miss);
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
	}
}

void snapshot_apply(struct store *s, struct txn_reader r, uint64_t tag, bool before)
{
	struct txn_item it;
	struct bytes value;
	struct key version;

	for (uint32_t i = 0; s->snapshot_saver->planned && txn_reader_next(&r, &it) == VS_OK; i++) {
		if (s->snapshot_saver->plan[i] != (before ? SAVE : CANCEL))
			continue;
		key_version(&version, it.key, tag);
		if (before)
			save(s, it.key, key_bytes(&version));
		else if (!state_get(s, it.key, &value))
			state_unload(s, key_bytes(&version));
	}
}

bool snapshot_retains(struct store *s, const struct txn *t)
{
	bool retains = false;
	struct txn_reader r;
	struct txn_item it;

	if (txn_reader_init(&r, bytes_of(t->buf, t->len)))
		return false;
	while (txn_reader_next(&r, &it) == VS_OK) {
		uint8_t kind = it.kind == TXN_DEL ? *(const uint8_t *)it.key.p : 0;

		/* Cleaning up after a session is part of starting, which must always work (P7). */
		if (kind == KEY_PENDING || kind == KEY_PENDING_CONTENT || kind == KEY_UNLINKED ||
		    kind == KEY_RECOVERED)
			return false;
		retains |= kind && kind != KEY_ENTRY &&
			   snapshot_covers(&s->snapshot_saver->head, it.key);
	}
	return retains;
}
