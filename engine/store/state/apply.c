#include "engine/store/state/apply.h"

#include "engine/store/state/snapshot_save.h"
#include "engine/store/state/state.h"
#include "engine/store/state/usage.h"
#include "engine/store/txn_value.h"

/* --- evaluation --- */

static enum vs_err check_empty(struct store *s, struct bytes prefix, struct tree_ref *miss)
{
	struct tree_cursor c;
	enum vs_err err;

	tree_cursor_init(&c, s->tree, NULL);
	err = tree_cursor_seek(&c, prefix, miss);
	if (err == VS_ERR_END)
		return VS_OK;
	if (err)
		return err;
	return bytes_starts(c.key, prefix) ? VS_ERR_COND : VS_OK;
}

static enum vs_err check_item(struct store *s, const struct txn_item *it, struct tree_ref *miss)
{
	struct bytes v, part;
	enum vs_err err;

	if (it->kind == TXN_IF_EMPTY)
		return check_empty(s, it->key, miss);
	err = tree_look(s->tree, it->key, &v, miss);
	if (err == VS_ERR_NOENT)
		return it->kind == TXN_IF_ABSENT ? VS_OK : VS_ERR_COND;
	if (err)
		return err;
	switch (it->kind) {
	case TXN_IF_ABSENT:
		return VS_ERR_COND;
	case TXN_IF_VALUE:
		part = state_replicated_part(it->key, v);
		return checksum_xxh3(part.p, part.len) == it->number ? VS_OK : VS_ERR_COND;
	case TXN_ADD:
	case TXN_MAX:
		return txn_field_fits(it, v.len) ? VS_OK : VS_ERR_COND;
	case TXN_REF:
		return v.len >= CHUNK_FIXED ? VS_OK : VS_ERR_CORRUPT_VALUE;
	default:
		return VS_OK;
	}
}

/* Condition or feasibility of one item; makes the key it changes resident. */
static enum vs_err evaluate_item(struct store *s, const struct txn_item *it, uint64_t index,
				 uint32_t data_len, struct tree_ref *miss)
{
	struct key k;
	enum vs_err err;

	switch (it->kind) {
	case TXN_PUT:
	case TXN_PUT_SELF:
	case TXN_DEL:
		return tree_touch(s->tree, it->key, miss);
	case TXN_CHUNK:
		if ((uint64_t)it->data_off + it->len > data_len ||
		    CHUNK_FIXED + 4 * (uint64_t)checksum_blocks(it->len) > CHUNK_VALUE_MAX)
			return VS_ERR_CORRUPT_VALUE;
		key_chunk(&k, index, it->data_off);
		return tree_touch(s->tree, key_bytes(&k), miss);
	default:
		err = check_item(s, it, miss);
		if (err || txn_is_condition(it->kind))
			return err;
		return tree_touch(s->tree, it->key, miss);
	}
}

/*
 * The session table: has this proposal been applied?  (F76, F97)
 * Value of a 'Z' key: u64 sequence, u64 index of the last one; if its
 * conditions failed, u32 the item.
 */
static enum vs_err evaluate_session(struct store *s, const struct txn_reader *r,
				    struct tree_ref *miss, uint32_t *failed, uint64_t *first_index)
{
	struct bytes v;
	struct key k;
	enum vs_err err;

	if (!r->session || !r->sequence)
		return VS_OK;
	key_u64(&k, KEY_SESSION, r->session);
	err = tree_get(s->tree, key_bytes(&k), &v, miss);
	if (err && err != VS_ERR_NOENT)
		return err;
	if (!err && v.len >= 16 && get_le64(v.p) == r->sequence) {
		*first_index = get_le64((const uint8_t *)v.p + 8);
		*failed = v.len == 20 ? get_le32((const uint8_t *)v.p + 16) : STORE_DONE;
		return VS_ERR_EXIST;
	}
	/* a late copy: its proposer had the answer and went on */
	if (!err && v.len >= 16 && get_le64(v.p) > r->sequence)
		return VS_ERR_STALE;
	return tree_touch(s->tree, key_bytes(&k), miss);
}

/* On success, *ops is what tree_reserve has to allow for. */
static enum vs_err evaluate(struct store *s, struct bytes meta, uint64_t index, uint32_t data_len,
			    uint32_t *failed, struct tree_ref *miss, uint64_t *first_index,
			    uint32_t *ops) REQUIRES(s->lock)
{
	struct txn_reader r;
	struct txn_item it;
	uint32_t n = 0, inserts = 1, deletes = 0, versions = 0;
	enum vs_err err = txn_reader_init(&r, meta);

	if (!err)
		err = snapshot_plan_begin(s, miss);
	if (!err)
		err = evaluate_session(s, &r, miss, failed, first_index);
	if (err)
		return err;
	for (;; n++) {
		err = txn_reader_next(&r, &it);
		if (err)
			break;
		inserts += it.kind == TXN_PUT || it.kind == TXN_PUT_SELF || it.kind == TXN_CHUNK;
		deletes += it.kind == TXN_DEL || it.kind == TXN_REF;
		err = evaluate_item(s, &it, index, data_len, miss);
		if (!err)
			err = snapshot_plan(s, &it, n, &versions, miss);
		if (err)
			break;
	}
	*failed = n;
	if (err != VS_ERR_END)
		return err;
	err = usage_evaluate(s, meta, index, &inserts, &deletes, miss);
	if (err == VS_ERR_DQUOT || err == VS_ERR_COND)
		*failed = err == VS_ERR_DQUOT ? STORE_OVER_QUOTA : STORE_MISCOUNTED;
	if (err)
		return err;
	/*
	 * An insert may split a leaf.  A delete costs a page only if it removes a leaf and a later
	 * insert copies the neighbour that took over; versions are inserted before all deletes.
	 */
	*ops = versions + inserts + (deletes < inserts ? deletes : inserts);
	return VS_OK;
}

/* With more misses than the cache has pages, a transaction is evicting its own. */
static enum vs_err end_thrashing(struct store *s, struct apply_misses *misses) REQUIRES(s->lock)
{
	enum vs_err err;

	if (!misses->has_asked_for_checkpoint) { /* dirty pages may take its room */
		*misses = (struct apply_misses){.has_asked_for_checkpoint = true};
		return VS_ERR_BUSY;
	}
	err = tree_grow_cache(s->tree);
	if (err)
		return err;
	misses->count = 0;
	return VS_ERR_MISS;
}

enum vs_err apply_evaluate(struct store *s, struct bytes meta, uint64_t index, uint32_t data_len,
			   bool use_reserve, uint32_t *failed, struct apply_misses *misses,
			   uint64_t *first_index)
{
	uint32_t ops = 0;
	enum vs_err err;

	tree_forget_touches(s->tree);
	err = evaluate(s, meta, index, data_len, failed, &misses->last, first_index, &ops);
	if (err == VS_ERR_MISS && ++misses->count > tree_frames(s->tree))
		return end_thrashing(s, misses);
	while (!err && !tree_can_hold(s->tree, ops))
		err = tree_grow_cache(s->tree);
	return err ? err : tree_reserve(s->tree, ops, use_reserve ? 0 : TREE_SLACK_PAGES / 2);
}

/* --- application --- */

static void apply_put(struct store *s, struct bytes key, struct bytes value) REQUIRES(s->lock)
{
	state_put(s, key, value);
	snapshot_note_put(s, key, value);
}

static void apply_put_self(struct store *s, const struct txn_item *it, uint64_t index)
	REQUIRES(s->lock)
{
	uint8_t v[TREE_VALUE_MAX];

	apply_put(s, it->key, txn_value_after(it, index, bytes_of(NULL, 0), v));
}

/* Transactions change several fields of one record in a row: it is found and hashed once. */
static void apply_field(struct store *s, const struct txn_item *it, struct state_edit *e)
	REQUIRES(s->lock)
{
	if (!e->value || bytes_cmp(e->key, it->key)) {
		state_edit_end(s, e);
		state_edit_begin(s, it->key, e);
	}
	/* an earlier item of the same transaction may have changed the key */
	if (e->value)
		txn_set_field(it, 0, e->value, e->len);
}

static void apply_chunk(struct store *s, const struct txn_item *it, const struct log_record *rec)
	REQUIRES(s->lock)
{
	const struct chunk_record c = {
		.place = {rec->data.segment, rec->data.off + it->data_off},
		.len = it->len,
		.refs = it->refs,
		.table = rec->table + 4 * (it->data_off / CHECKSUM_BLOCK),
	};

	state_add_chunk(s, (struct chunk_id){rec->index, it->data_off}, &c);
}

static void apply_item(struct store *s, const struct txn_item *it, const struct log_record *rec,
		       struct state_edit *edit) REQUIRES(s->lock)
{
	if (txn_updates_field(it->kind)) {
		apply_field(s, it, edit);
		return;
	}
	state_edit_end(s, edit);
	switch (it->kind) {
	case TXN_PUT:
		apply_put(s, it->key, it->value);
		break;
	case TXN_PUT_SELF:
		apply_put_self(s, it, rec->index);
		break;
	case TXN_DEL:
		state_del(s, it->key);
		break;
	case TXN_CHUNK:
		apply_chunk(s, it, rec);
		break;
	case TXN_REF:
		state_ref(s, it->key, it->refs);
		break;
	default:
		break;
	}
}

/* Remember the last proposal of a session; failed: STORE_DONE or an item. */
static void apply_session(struct store *s, const struct txn_reader *r, uint64_t index,
			  uint32_t failed) REQUIRES(s->lock)
{
	uint8_t v[20];
	struct key k;

	if (!r->session || !r->sequence)
		return;
	put_le64(v, r->sequence);
	put_le64(v + 8, index);
	put_le32(v + 16, failed);
	key_u64(&k, KEY_SESSION, r->session);
	apply_put(s, key_bytes(&k), bytes_of(v, failed == STORE_DONE ? 16 : 20));
}

void apply_commit(struct store *s, const struct log_record *rec)
{
	struct txn_reader r, items;
	struct txn_item it;
	struct state_edit edit = {.value = NULL};
	enum vs_err err;

	vs_assert(rec->type == LOG_TXN && rec->index == state_applied(s) + 1);
	err = txn_reader_init(&r, rec->meta);
	vs_assert(err == VS_OK);
	items = r;
	snapshot_apply(s, items, true);
	while ((err = txn_reader_next(&r, &it)) == VS_OK)
		apply_item(s, &it, rec, &edit);
	vs_assert(err == VS_ERR_END);
	state_edit_end(s, &edit);
	snapshot_apply(s, items, false);
	usage_apply(s);
	apply_session(s, &r, rec->index, STORE_DONE);
}

enum vs_err apply_refuse(struct store *s, const struct log_record *rec, uint32_t failed)
{
	struct txn_reader r;
	struct tree_ref miss;
	uint64_t first;
	enum vs_err err = txn_reader_init(&r, rec->meta);

	vs_assert(err == VS_OK && failed != STORE_DONE);
	tree_forget_touches(s->tree); /* the items' pages may not fit (E9) */
	err = evaluate_session(s, &r, &miss, &failed, &first);
	vs_assert(err == VS_OK);
	err = tree_reserve(s->tree, 1, 0);
	if (!err)
		apply_session(s, &r, rec->index, failed);
	return err;
}
