/*
 * The store's front: proposing, reading, ids, pins and figures.
 *
 * Crash story of a proposal: before log_order nothing happened; between
 * log_order and the end of log_write the record may or may not be in the log
 * after kill -9, and nobody was answered; after log_write it survives kill -9;
 * after log_sync it survives power loss.
 */
#include "engine/store/replog_int.h"
#include "engine/store/snapshot_int.h"
#include "engine/store/space_int.h"

#include "engine/base/assert.h"

#include <stdlib.h>

#define ID_BLOCK 65536u
#define FIRST_ID 1024u /* below are the root and what a format may need */
#define GROUP_CHANGES 682u

enum vs_err store_stop(struct store *s, enum vs_err err)
{
	enum vs_err none = VS_OK;

	vs_assert(err != VS_OK);
	atomic_compare_exchange_strong(&s->stopped, &none, err);
	return err;
}

/*
 * Between the miss and the read two checkpoints may have passed and the place
 * been used again: a page is damaged when the same reference fails twice in a
 * row.
 */
static enum vs_err judge_page(struct tree_ref miss, enum vs_err err)
{
	static _Thread_local struct tree_ref last;
	bool again = last.page == miss.page && last.sum == miss.sum;

	last = err == VS_ERR_CORRUPT_PAGE ? miss : (struct tree_ref){0, 0};
	return err == VS_ERR_CORRUPT_PAGE && !again ? VS_OK : err;
}

enum vs_err store_judge(struct store *s, enum vs_err err)
{
	if (vs_err_stops(err))
		store_stop(s, err);
	return err;
}

enum vs_err store_fault(struct store *s, struct tree_ref miss)
{
	uint8_t *buf = malloc(TREE_PAGE);
	enum vs_err err;

	if (!buf)
		return VS_ERR_NOMEM;
	err = tree_page_read(s->tree, miss, buf);
	if (err == VS_ERR_CORRUPT_PAGE) {
		free(buf);
		err = judge_page(miss, err);
		atomic_fetch_add(&s->corrupt_pages, err != VS_OK);
		return err;
	}
	atomic_fetch_add(&s->corrupt_pages, err == VS_ERR_IO_READ);
	(void)judge_page(miss, VS_OK);
	while (!err) {
		rwlock_wrlock(&s->lock);
		err = tree_page_install(s->tree, miss, buf);
		rwlock_unlock(&s->lock);
		if (err != VS_ERR_BUSY)
			break;
		err = store_ckpt_relieve(s);
	}
	free(buf);
	return err;
}

static enum vs_err grow_tree(struct store *s)
{
	uint64_t pages;
	enum vs_err err;

	store_ckpt_acquire(s);
	err = tree_grow_file(s->tree, &pages);
	if (err == VS_ERR_NOSPC && log_delete_free(s->log))
		err = tree_grow_file(s->tree, &pages);
	if (!err) {
		rwlock_wrlock(&s->lock);
		tree_grow_done(s->tree, pages);
		rwlock_unlock(&s->lock);
	}
	store_ckpt_release(s);
	return err;
}

/*
 * No space: a checkpoint gives back what was freed since the last one, a
 * cleaning step turns garbage into a free segment.  Vain attempts are not
 * repeated until something more was freed.
 */
static enum vs_err relieve(struct store *s, bool shrink_tree)
{
	uint64_t freed, cleaned = 0, moved = 0;
	bool shrunk = false;
	enum vs_err err;

	rwlock_rdlock(&s->lock);
	freed = s->freed_bytes + atomic_load(&s->releases) + 1;
	rwlock_unlock(&s->lock);
	if (atomic_load(&s->relief_freed) == freed)
		return VS_ERR_NOSPC;
	err = store_checkpoint(s, NULL);
	if (!err && shrink_tree)
		err = store_shrink_tree(s, true, &shrunk);
	if (err || shrunk)
		return err;
	err = store_clean_step(s, true, &cleaned, &moved);
	/* one that ran out of room half-way has less to do next time */
	if (err == VS_ERR_NOSPC && moved)
		err = VS_OK;
	if (!err && (cleaned || moved))
		err = store_checkpoint(s, NULL);
	else if (!err)
		atomic_store(&s->relief_freed, freed);
	return err;
}

enum vs_err store_relieve(struct store *s)
{
	return relieve(s, true);
}

/* Page ids are short and the file cannot grow: a checkpoint frees what died since the last one. */
static enum vs_err free_pages(struct store *s)
{
	uint64_t changed;

	rwlock_rdlock(&s->lock);
	changed = s->since_records;
	rwlock_unlock(&s->lock);
	return changed ? store_ckpt_relieve(s) : VS_ERR_NOSPC;
}

enum vs_err store_help(struct store *s, enum vs_err why, struct tree_ref miss, bool *relieved)
{
	enum vs_err err;

	switch (why) {
	case VS_ERR_MISS:
		return store_fault(s, miss);
	case VS_ERR_BUSY:
		return store_ckpt_relieve(s);
	case VS_ERR_NOSPC:
		err = grow_tree(s);
		if (err != VS_ERR_NOSPC)
			return err;
		if (*relieved)
			return VS_ERR_NOSPC;
		*relieved = true;
		return free_pages(s);
	default:
		return why;
	}
}

/* Replaced and deleted contents that wait for maintenance go now. */
static enum vs_err collect_all(struct store *s)
{
	uint64_t contents = 0, bytes = 0;
	bool more = true;
	enum vs_err err = VS_OK;

	while (!err && more)
		err = store_collect_step(s, &more, &contents, &bytes);
	return err == VS_ERR_NOSPC ? VS_OK : err;
}

/* As store_help, for a proposal: garbage in the log may have to make room for the tree. */
static enum vs_err help_tree(struct store *s, const struct txn *t, enum vs_err why,
			     struct tree_ref miss, bool *relieved)
{
	enum vs_err err = store_help(s, why, miss, relieved);

	if (err != VS_ERR_NOSPC || t->use_reserve)
		return err;
	err = collect_all(s);
	return err ? err : relieve(s, false);
}

/*
 * Room in the log for one more record: prepare a segment, or free one.  frees: the
 * record frees space itself, as those of the collection do.
 */
static enum vs_err help_log(struct store *s, enum vs_err why, bool frees)
{
	enum vs_err err = log_prepare(s->log); /* also after "no space", which may be old news */

	if (err != VS_ERR_NOSPC)
		return err;
	if (why == VS_ERR_BUSY) /* even so: ask log_room again, the reserve may do */
		return VS_OK;
	err = frees ? VS_OK : collect_all(s);
	/* one step may win less than a segment; it fails when there is nothing more to win */
	return err ? err : store_relieve(s);
}

enum vs_err store_order(struct store *s, const struct log_append *a, uint64_t *index,
			struct log_place *place)
{
	for (;;) {
		enum vs_err err = log_room(s->log, a->meta.len, a->data.len, true);

		if (!err)
			return log_order(s->log, a, index, place);
		if (err != VS_ERR_BUSY)
			return err;
		err = log_prepare(s->log);
		/* without space for more, what is there may do */
		if (err && err != VS_ERR_NOSPC)
			return err;
	}
}

/* Evaluate, order and apply under one hold of the lock; what is missing comes back as an error. */
static enum vs_err propose_once(struct store *s, const struct txn *t, const uint8_t *table,
				struct txn_result *out, struct tree_ref *miss, bool *in_log)
	REQUIRES(s->lock)
{
	struct bytes meta = bytes_of(t->buf, t->len);
	struct log_append a = {LOG_TXN, s->term, meta, t->data, table};
	struct log_record rec = {.type = LOG_TXN,
				 .term = s->term,
				 .index = s->applied + 1,
				 .meta = meta,
				 .data_len = (uint32_t)t->data.len,
				 .table = table};
	struct tree_stats tree;
	uint64_t index;
	enum vs_err err;

	err = store_evaluate(s, meta, rec.index, rec.data_len, t->use_reserve, &out->failed_item,
			     miss, &out->index);
	tree_stats(s->tree, &tree);
	/* With the versions that it saves, a transaction may not fit even an empty cache. */
	if (err == VS_ERR_BUSY && s->snapshots.planned && !tree.dirty_pages && !tree.frozen_pages)
		return VS_ERR_TOOBIG;
	if (!err && !t->use_reserve && store_tree_at_limit(s, tree.used_pages - tree.dead_pages))
		return VS_ERR_FBIG;
	if (err)
		return err;
	*in_log = true;
	err = log_room(s->log, meta.len, t->data.len, t->use_reserve);
	if (!err)
		err = log_order(s->log, &a, &index, &rec.data);
	if (err)
		return err;
	vs_assert(index == rec.index); /* E1 */
	store_apply(s, &rec);
	s->applied = index;
	s->since_records++;
	s->since_meta += meta.len;
	s->since_bytes += LOG_RECORD_HEADER + meta.len + t->data.len;
	out->index = index;
	return VS_OK;
}

static enum vs_err propose(struct store *s, const struct txn *t, const uint8_t *table,
			   struct txn_result *out)
{
	bool relieved = false;

	for (;;) {
		struct tree_ref miss = {0, 0};
		bool in_log = false;
		enum vs_err err = atomic_load(&s->stopped);

		if (err)
			return VS_ERR_STOPPED;
		rwlock_wrlock(&s->lock);
		err = propose_once(s, t, table, out, &miss, &in_log);
		rwlock_unlock(&s->lock);
		if (!err) {
			if (t->lazy)
				return VS_OK;
			err = log_write(s->log, out->index);
			return err ? store_stop(s, err) : VS_OK;
		}
		if (err == VS_ERR_EXIST) /* applied before: the first answer */
			return out->failed_item == STORE_DONE ? VS_OK : VS_ERR_COND;
		if (err == VS_ERR_FBIG) /* the tree is at its limit, where nothing helps */
			return VS_ERR_NOSPC;
		if (err != VS_ERR_MISS && err != VS_ERR_BUSY && err != VS_ERR_NOSPC)
			return err;
		err = in_log ? help_log(s, err, t->use_reserve)
			     : help_tree(s, t, err, miss, &relieved);
		if (err)
			return store_judge(s, err);
	}
}

static uint32_t changes_that_fit(const struct store *s, uint32_t frames_each)
{
	uint64_t n = s->cache_bytes / TREE_PAGE / frames_each,
		 max = s->replog ? GROUP_CHANGES : TXN_ITEMS_MAX;

	return (uint32_t)(n < max ? n : max);
}

uint32_t store_changes_max(struct store *s)
{
	/* A saved version may take a leaf and its copy as well. */
	return changes_that_fit(s, atomic_load(&s->snapshot_ids_end) ? 6 : 3);
}

enum vs_err store_propose(struct store *s, const struct txn *t, struct txn_result *out)
{
	uint8_t small[64], *table = small;
	size_t need = 4u * (size_t)checksum_blocks(t->data.len);
	enum vs_err err;

	vs_assert(!s->read_only &&
		  !(t->lazy && t->data.len)); /* data is borrowed until it is written */
	if (t->bad)
		return t->bad;
	if (t->changes > changes_that_fit(s, 3))
		return VS_ERR_TOOBIG;
	if (t->data.len > LOG_DATA_MAX ||
	    LOG_RECORD_HEADER + t->len + need + t->data.len + 2 * CHECKSUM_BLOCK >
		    s->segment_bytes / 2)
		return VS_ERR_TOOBIG;
	err = t->use_reserve ? store_admit_delete(s, t) : VS_OK;
	if (err)
		return err;
	if (need > sizeof small && !(table = malloc(need)))
		return VS_ERR_NOMEM;
	checksum_table(t->data.p, t->data.len, table);
	vs_assert(!s->replog || s->order);
	do
		err = s->replog ? s->order(s->order_arg, t, table, out) : propose(s, t, table, out);
	while (err == VS_ERR_NOSPC && !t->use_reserve && store_tier_wait(s));
	if (table != small)
		free(table);
	return err;
}

void store_set_order(struct store *s, store_order_fn fn, void *arg)
{
	vs_assert(s->replog);
	s->order = fn;
	s->order_arg = arg;
}

/* --- durability --- */

enum vs_err store_sync(struct store *s, uint64_t index)
{
	enum vs_err err = s->replog ? VS_OK : log_sync(s->log, index);

	if (err)
		return store_stop(s, err);
	/* another file of the store may have failed: nothing is acknowledged any more (F54) */
	return atomic_load(&s->stopped) ? VS_ERR_STOPPED : VS_OK;
}

void store_sync_async(struct store *s, struct sync_waiter *w)
{
	if (atomic_load(&s->stopped))
		w->done(w, VS_ERR_STOPPED);
	else if (s->replog)
		w->done(w, VS_OK);
	else
		log_sync_async(s->log, w);
}

static uint64_t applied_index(struct store *s)
{
	uint64_t index;

	rwlock_rdlock(&s->lock);
	index = s->applied;
	rwlock_unlock(&s->lock);
	return index;
}

uint64_t store_last_index(struct store *s)
{
	return s->replog ? applied_index(s) : log_last_index(s->log);
}

uint64_t store_synced_index(struct store *s)
{
	return s->replog ? applied_index(s) : log_synced_index(s->log);
}

/* --- ids --- */

void store_ids_key(struct key *k)
{
	key_text(k, KEY_SYSTEM, bytes_of("next-id", 7));
}

enum vs_err store_txn_ids_end(struct store *s, struct txn *t, uint64_t *end)
{
	uint8_t value[8];
	struct key k;
	enum vs_err err = store_ids_end(s, end);

	if (err)
		return err;
	store_ids_key(&k);
	put_le64(value, *end);
	if (*end == FIRST_ID)
		txn_if_absent(t, &k);
	else
		txn_if_value(t, &k, bytes_of(value, sizeof value));
	return VS_OK;
}

/* Take the next block of ids from the replicated counter (E6). */
static enum vs_err next_id_block(struct store *s, uint64_t *first)
{
	struct txn_result res;
	struct key k;
	struct txn t;
	enum vs_err err;

	store_ids_key(&k);
	txn_init(&t);
	do {
		uint8_t new[8];

		txn_reset(&t);
		t.use_reserve = true;
		err = store_txn_ids_end(s, &t, first);
		if (err)
			break;
		put_le64(new, *first + ID_BLOCK);
		txn_put(&t, &k, bytes_of(new, sizeof new));
		err = store_propose(s, &t, &res);
	} while (err == VS_ERR_COND);
	txn_fini(&t);
	/*
	 * Durable before the first id is given out: after power loss the block
	 * would be given out again, and a handle kept elsewhere (NFS) would name
	 * another file.
	 */
	return err ? err : store_sync(s, res.index);
}

enum vs_err store_ids_end(struct store *s, uint64_t *end)
{
	uint8_t v[8];
	struct key k;
	size_t len;
	enum vs_err err;

	store_ids_key(&k);
	err = store_get(s, &k, v, sizeof v, &len);
	if (err && err != VS_ERR_NOENT)
		return err;
	*end = err ? FIRST_ID : get_le64(v);
	return !err && len != sizeof v ? VS_ERR_CORRUPT_VALUE : VS_OK;
}

enum vs_err store_new_ids(struct store *s, uint32_t count, uint64_t *first)
{
	vs_assert(count && count <= ID_BLOCK);
	for (;;) {
		uint64_t block;
		enum vs_err err;

		mutex_lock(&s->id_mutex);
		/* Keys with ids from before a snapshot would each need a version: drop the block.
		 */
		if (s->id_next < atomic_load(&s->snapshot_ids_end))
			s->id_next = s->id_end;
		if (s->id_end - s->id_next >= count) {
			*first = s->id_next;
			s->id_next += count;
			mutex_unlock(&s->id_mutex);
			return VS_OK;
		}
		mutex_unlock(&s->id_mutex);
		err = next_id_block(s, &block);
		if (err)
			return err;
		mutex_lock(&s->id_mutex);
		if (s->id_end - s->id_next < count) {
			s->id_next = block;
			s->id_end = block + ID_BLOCK;
		}
		mutex_unlock(&s->id_mutex);
	}
}

/* --- reading --- */

enum vs_err store_get(struct store *s, const struct key *k, void *buf, size_t cap, size_t *len)
{
	for (;;) {
		struct tree_ref miss;
		struct bytes v;
		enum vs_err err;

		rwlock_rdlock(&s->lock);
		err = tree_get(s->tree, key_bytes(k), &v, &miss);
		if (!err) {
			*len = v.len;
			memcpy(buf, v.p, v.len < cap ? v.len : cap);
		}
		rwlock_unlock(&s->lock);
		if (err != VS_ERR_MISS)
			return err;
		err = store_fault(s, miss);
		if (err)
			return err;
	}
}

/*
 * One run of a scan under one hold of the lock, at most `burst` entries, so
 * that a long listing does not keep writers out.  *next: where to go on.
 */
static enum vs_err scan_run(struct store *s, const struct store_pin *pin, struct bytes prefix,
			    struct key *next, keyspace_scan_fn each, void *arg,
			    struct tree_ref *miss, bool *done) REQUIRES_RD(s->lock)
{
	struct tree_cursor c;
	uint32_t burst = 256;
	enum vs_err err;

	if (pin && pin->snapshot.id)
		return snapshot_scan_run(s, pin, prefix, next, each, arg, miss, done);
	tree_cursor_init(&c, s->tree, pin ? pin->pin : NULL);
	err = tree_cursor_seek(&c, key_bytes(next), miss);
	while (!err && burst--) {
		if (!bytes_starts(c.key, prefix) || !each(arg, c.key, c.value)) {
			*done = true;
			return VS_OK;
		}
		memcpy(next->b, c.key.p, c.key.len);
		next->len = (uint16_t)c.key.len;
		key_advance(next);
		err = tree_cursor_next(&c, miss);
	}
	*done = err == VS_ERR_END;
	return *done ? VS_OK : err;
}

enum vs_err store_scan(struct store *s, const struct store_pin *pin, const struct key *prefix,
		       const struct key *first, keyspace_scan_fn each, void *arg)
{
	struct key next = *first;
	bool done = false;

	vs_assert(prefix->len <= TREE_KEY_MAX && first->len <= TREE_KEY_MAX);
	while (!done) {
		struct tree_ref miss;
		enum vs_err err;

		rwlock_rdlock(&s->lock);
		err = scan_run(s, pin, key_bytes(prefix), &next, each, arg, &miss, &done);
		rwlock_unlock(&s->lock);
		if (err == VS_ERR_MISS)
			err = store_fault(s, miss);
		if (err)
			return err;
	}
	return VS_OK;
}

struct chunk_slice {
	struct log_place place;
	uint32_t chunk_len;
	uint8_t table[CHUNK_VALUE_MAX];
};

/* Where the chunk stands and the checksums of the blocks of [off, off+len). */
static enum vs_err chunk_locate(struct store *s, const struct key *k, uint32_t off, uint32_t len,
				struct chunk_slice *out)
{
	for (;;) {
		struct chunk_record c = {.len = 0};
		struct tree_ref miss;
		struct bytes v;
		enum vs_err err;

		rwlock_rdlock(&s->lock);
		err = tree_get(s->tree, key_bytes(k), &v, &miss);
		if (!err)
			err = chunk_decode(v, &c);
		if (!err && (uint64_t)off + len > c.len)
			err = VS_ERR_CORRUPT_VALUE;
		if (!err) {
			out->place = c.place;
			out->chunk_len = c.len;
			memcpy(out->table, c.table + 4 * (off / CHECKSUM_BLOCK),
			       4u * checksum_blocks(len));
		}
		rwlock_unlock(&s->lock);
		if (err != VS_ERR_MISS)
			return err;
		err = store_fault(s, miss);
		if (err)
			return err;
	}
}

bool chunk_matches(const uint8_t *buf, uint32_t len, const uint8_t *table)
{
	for (uint32_t done = 0; done < len; done += CHECKSUM_BLOCK, table += 4) {
		uint32_t n = len - done < CHECKSUM_BLOCK ? len - done : CHECKSUM_BLOCK;

		if (checksum_crc32c(buf + done, n) != get_le32(table))
			return false;
	}
	return true;
}

void store_set_fetch(struct store *s, store_fetch_fn fn, void *arg)
{
	s->fetch = fn;
	s->fetch_arg = arg;
}

/* The chunk is damaged where it is; VS_OK: another replica had it, read again, but only once. */
static enum vs_err damaged_chunk(struct store *s, uint64_t index, uint32_t data_off,
				 struct log_place bad, enum vs_err why, bool *mended)
{
	if (!*mended && store_chunk_mend(s, index, data_off, bad) == VS_OK) {
		atomic_fetch_add(&s->mended_chunks, 1);
		store_set_damaged(s, (struct chunk_id){index, data_off}, false);
		*mended = true;
		return VS_OK;
	}
	if (bad.segment || !store_tier_has(s, NULL, (struct chunk_id){index, data_off})) {
		atomic_fetch_add(&s->corrupt_chunks, why == VS_ERR_CORRUPT_CHUNK);
		if (why == VS_ERR_CORRUPT_CHUNK)
			store_set_damaged(s, (struct chunk_id){index, data_off}, true);
	}
	return why;
}

enum vs_err store_chunk_len(struct store *s, uint64_t index, uint32_t data_off, uint32_t *len)
{
	uint8_t v[CHUNK_FIXED];
	struct key k;
	size_t got;
	enum vs_err err;

	key_chunk(&k, index, data_off);
	err = store_get(s, &k, v, sizeof v, &got);
	if (!err && got < sizeof v)
		err = VS_ERR_CORRUPT_VALUE;
	if (!err)
		*len = get_le32(v + 16);
	return err;
}

/* From the tier, or else from another replica.  VS_ERR_STALE: look for a local copy again. */
static enum vs_err read_evicted(struct store *s, const struct chunk_request *r, bool *mended)
{
	enum vs_err err = store_tier_read(s, r);

	if (!err || err == VS_ERR_INTR)
		return err;
	*mended = true;
	if (store_chunk_mend(s, r->id.index, r->id.data_off, (struct log_place){0, 0}))
		return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
	atomic_fetch_add(&s->mended_chunks, 1);
	return VS_ERR_STALE;
}

/* mended: another replica was asked before, or must not be. */
static enum vs_err chunk_read(struct store *s, uint64_t index, uint32_t data_off, uint32_t off,
			      void *buf, uint32_t len, bool mended)
{
	struct log_place tried = {UINT64_MAX, 0};
	struct chunk_slice c;
	struct key k;

	vs_assert(off % CHECKSUM_BLOCK == 0);
	key_chunk(&k, index, data_off);
	for (;;) {
		enum vs_err err = chunk_locate(s, &k, off, len, &c);

		if (err)
			return err;
		vs_assert(len % CHECKSUM_BLOCK == 0 || off + len == c.chunk_len);
		if (!c.place.segment && !mended) {
			const struct chunk_request r = {NULL, {index, data_off}, off,
							len,  c.table,           buf,
							true};

			err = read_evicted(s, &r, &mended);
			if (err != VS_ERR_STALE)
				return err;
			continue;
		}
		if (s->tier)
			s->tier->used(s->tier_arg, c.place.segment);
		/* the same place a second time: it did not move, it is damaged */
		if (c.place.segment == tried.segment && c.place.off == tried.off) {
			err = damaged_chunk(s, index, data_off, tried, VS_ERR_CORRUPT_CHUNK,
					    &mended);
			if (err)
				return err;
			continue;
		}
		tried = c.place;
		err = log_read(s->log, index, c.place, off, buf, len);
		if (err == VS_OK && chunk_matches(buf, len, c.table))
			return VS_OK;
		if (err == VS_ERR_IO_READ)
			err = damaged_chunk(s, index, data_off, tried, err, &mended);
		/* the cleaner may have moved it and its segment been used again */
		if (err && err != VS_ERR_STALE)
			return err;
	}
}

enum vs_err store_chunk_read(struct store *s, uint64_t index, uint32_t data_off, uint32_t off,
			     void *buf, uint32_t len)
{
	return chunk_read(s, index, data_off, off, buf, len, false);
}

enum vs_err store_chunk_read_own(struct store *s, uint64_t index, uint32_t data_off, uint32_t off,
				 void *buf, uint32_t len)
{
	return chunk_read(s, index, data_off, off, buf, len, true);
}

/* --- pins --- */

static enum vs_err pin_checkpoint(struct store *s, bool fresh, bool data, struct store_pin **out)
{
	struct store_pin *p = calloc(1, sizeof *p);
	enum vs_err err = p ? VS_OK : VS_ERR_NOMEM;

	if (!err && fresh)
		err = store_checkpoint(s, NULL);
	if (!err) {
		rwlock_wrlock(&s->lock);
		err = tree_pin(s->tree, &p->pin);
		if (!err && data)
			s->pins.gen[s->pins.count++] = tree_pin_gen(p->pin);
		p->data = data;
		p->state = s->done;
		rwlock_unlock(&s->lock);
	}
	if (err)
		free(p);
	else
		*out = p;
	return err;
}

enum vs_err store_pin(struct store *s, bool fresh, struct store_pin **out)
{
	return pin_checkpoint(s, fresh, true, out);
}

enum vs_err store_pin_keys(struct store *s, struct store_pin **out)
{
	return pin_checkpoint(s, true, false, out);
}

struct store_pins store_pins_now(struct store *s)
{
	struct store_pins pins;

	rwlock_rdlock(&s->lock);
	pins = s->pins;
	rwlock_unlock(&s->lock);
	return pins;
}

bool store_pins_hold(const struct store_pins *pins, const struct log_segment *g)
{
	for (uint32_t i = 0; i < pins->count; i++)
		if (g->live_from <= pins->gen[i] && pins->gen[i] <= g->live_until)
			return true;
	return false;
}

void store_unpin(struct store *s, struct store_pin *p)
{
	rwlock_wrlock(&s->lock);
	for (uint32_t i = 0; p->data; i++) {
		vs_assert(i < s->pins.count);
		if (s->pins.gen[i] == tree_pin_gen(p->pin)) {
			s->pins.gen[i] = s->pins.gen[--s->pins.count];
			break;
		}
	}
	tree_unpin(s->tree, p->pin);
	atomic_fetch_add(&s->releases, 1);
	rwlock_unlock(&s->lock);
	free(p);
}

uint64_t store_pin_index(const struct store_pin *p)
{
	return p->state.index;
}

/* --- figures --- */

void store_stats(struct store *s, struct store_stats *out)
{
	uint64_t now = s->env->ops->now_mono_ns(s->env), local;

	memset(out, 0, sizeof *out);
	out->cluster_id = s->cluster_id;
	out->chunk_bytes = s->chunk_bytes;
	out->segment_bytes = s->segment_bytes;
	out->term = s->replog ? replog_hard_term(s->replog) : s->term;
	out->last_index = log_last_index(s->log);
	out->synced_index = log_synced_index(s->log);
	out->checkpoint_index = atomic_load(&s->ckpt_index);
	out->generation = atomic_load(&s->ckpt_generation);
	out->last_checkpoint_ns = atomic_load(&s->ckpt_ns);
	out->corrupt_chunks = atomic_load(&s->corrupt_chunks);
	out->mended_chunks = atomic_load(&s->mended_chunks);
	out->uptime_ns = now - s->started_ns;
	out->stopped = atomic_load(&s->stopped);
	rwlock_rdlock(&s->lock);
	out->applied_index = s->applied;
	out->objects = s->counters.objects;
	out->keys = s->counters.keys;
	out->chunks = s->counters.chunks;
	out->live_bytes = s->counters.live_bytes;
	local = store_local_bytes(s);
	out->garbage_contents = s->counters.garbage_contents;
	out->state_hash = s->counters.state_hash;
	tree_stats(s->tree, &out->tree);
	rwlock_unlock(&s->lock);
	out->tree.corrupt_pages = atomic_load(&s->corrupt_pages);
	log_stats(s->log, &out->log);
	log_sync_times(s->log, &out->log);
	out->garbage_bytes = store_garbage(s, &out->log, local);
	mutex_lock(&s->ckpt_mutex);
	out->checkpoints = s->ckpt_done;
	mutex_unlock(&s->ckpt_mutex);
	mutex_lock(&s->scrub_mutex);
	out->scrub = s->scrub;
	mutex_unlock(&s->scrub_mutex);
}

uint64_t store_now_ns(struct store *s)
{
	return s->env->ops->now_real_ns(s->env);
}

uint64_t store_mono_ns(struct store *s)
{
	return s->env->ops->now_mono_ns(s->env);
}
