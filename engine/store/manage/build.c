#include "engine/log/log_share.h"
#include "engine/log/log_value.h"
#include "engine/store/store_build.h"

#include "engine/store/manage/open.h"
#include "engine/store/manage/recover.h"
#include "engine/store/read/read.h"
#include "engine/store/replog/replog_open.h"
#include "engine/store/state/checkpoint.h"
#include "engine/store/state/integrity.h"
#include "engine/store/state/state.h"
#include "engine/store/write/load.h"

#include <stdlib.h>

struct store_build {
	struct store *s;
	bool resumed, has_more_steps;
	bool inherits_spares; /* from an old store, so it needs no reserve of its own */
};

enum vs_err store_build_open(const struct store_build_config *config, struct store_build **out)
{
	struct store *old = config->old;
	struct store_config sc = {.env = config->env,
				  .cache_bytes = config->cache_bytes,
				  .chunk_bytes = old ? old->chunk_bytes : config->chunk_bytes,
				  .segment_bytes =
					  old ? old->segment_bytes : config->segment_bytes};
	struct store_build *b = calloc(1, sizeof *b);
	enum vs_err err;

	if (!b)
		return VS_ERR_NOMEM;
	b->resumed = config->resume;
	b->inherits_spares = old != NULL;
	b->has_more_steps = config->has_more_steps;
	err = b->resumed ? store_build_again(&sc, &b->s)
			 : store_build_begin(&sc, old ? old->cluster_id : config->cluster_id, old,
					     &b->s);
	if (err) {
		free(b);
		return err;
	}
	if (!log_is_after(b->s->log, old ? old->log : NULL)) {
		store_build_close(b);
		return VS_ERR_NOENT;
	}
	if (old)
		log_keep_free(b->s->log, recover_tree_step_bytes(b->s));
	*out = b;
	return VS_OK;
}

static enum vs_err put(struct store_build *b, struct bytes key, const struct bytes *value)
{
	return store_stop_if_fatal(b->s, store_load(b->s, key, value, b->resumed));
}

enum vs_err store_build_put(struct store_build *b, struct bytes key, struct bytes value)
{
	if (!key.len || key.len > TREE_KEY_MAX || value.len > TREE_VALUE_MAX ||
	    !key_replicated(key) || *(const uint8_t *)key.p == KEY_CHUNK)
		return VS_ERR_CORRUPT_VALUE;
	return put(b, key, &value);
}

/* Write the data; a full set of spares is prepared when they are used up. */
static enum vs_err append(struct store_build *b, const struct store_chunk *c, const void *data,
			  struct log_place *place)
{
	struct store *s = b->s;
	uint8_t meta[12];
	enum vs_err err;

	put_le64(meta, c->index);
	put_le32(meta + 8, c->data_off);
	err = log_value_append(s->log, bytes_of(meta, sizeof meta), data, c->len, c->table, place);
	if (err != VS_ERR_NOSPC)
		return err;
	err = log_prepare(s->log);
	if (err && (err != VS_ERR_NOSPC || !b->inherits_spares))
		return err;
	return log_value_append(s->log, bytes_of(meta, sizeof meta), data, c->len, c->table, place);
}

static enum vs_err put_chunk(struct store_build *b, const struct store_chunk *c,
			     struct log_place place)
{
	const struct chunk_record record = {place, c->len, c->refs, c->table};
	uint8_t buf[CHUNK_VALUE_MAX];
	const struct bytes value = chunk_encode(&record, buf);
	struct key k;

	key_chunk(&k, c->index, c->data_off);
	return put(b, key_bytes(&k), &value);
}

enum vs_err store_build_chunk(struct store_build *b, const struct store_chunk *c, const void *data)
{
	struct log_place place = {0, 0};
	struct store *s = b->s;
	enum vs_err err;

	if (!c->len || !c->refs || c->len > STORE_CHUNK_MAX)
		return VS_ERR_CORRUPT_VALUE;
	err = data ? store_stop_if_fatal(s, append(b, c, data, &place)) : VS_OK;
	if (!err)
		err = put_chunk(b, c, place);
	rwlock_wrlock(&s->lock);
	state_backlog_add(s, (struct backlog){.bytes = c->len});
	rwlock_unlock(&s->lock);
	return !err && checkpoint_due(s) ? store_checkpoint(s, NULL) : err;
}

void store_build_note_lost(struct store *s, struct chunk_id id)
{
	integrity_set_damaged(s, id, true);
}

enum vs_err store_build_keep(struct store_build *b, const struct store_chunk *c)
{
	uint8_t v[CHUNK_VALUE_MAX];
	struct chunk_record old;
	enum vs_err err = store_chunk_get(b->s, c->index, c->data_off, v, &old);

	if (err)
		return err;
	if (old.len != c->len || memcmp(old.table, c->table, 4u * checksum_blocks(c->len)) != 0)
		return VS_ERR_NOENT;
	return old.refs == c->refs ? VS_OK : put_chunk(b, c, old.place);
}

static bool take_key(void *arg, struct bytes key, struct bytes value)
{
	(void)value;
	key_set(arg, key);
	return false;
}

enum vs_err store_build_drop(struct store_build *b, const struct key *after, struct bytes before)
{
	struct key all = {.len = 0}, from = *after, k;
	enum vs_err err = VS_OK;

	key_advance(&from);
	while (!err) {
		k.len = 0;
		err = store_scan(b->s, NULL, &all, &from, take_key, &k);
		if (err || !k.len || (before.len && bytes_cmp(key_bytes(&k), before) >= 0))
			break;
		err = put(b, key_bytes(&k), NULL);
	}
	return err;
}

struct store *store_build_store(struct store_build *b)
{
	return b->s;
}

void store_build_counters(struct store_build *b, struct superblock_counters *out)
{
	rwlock_rdlock(&b->s->lock);
	*out = state_counters(b->s);
	rwlock_unlock(&b->s->lock);
}

enum vs_err store_build_finish(struct store_build *b, uint64_t index, uint64_t term,
			       const struct replog_hard *hard)
{
	struct store *s = b->s;
	enum vs_err err;

	log_start_at(s->log, index, term);
	rwlock_wrlock(&s->lock);
	vs_assert(!state_applied(s));
	state_restore(s, index, state_counters(s));
	s->term = term;
	rwlock_unlock(&s->lock);
	err = hard ? replog_start(s, hard) : VS_OK;
	if (!err)
		err = store_build_end(s);
	return err || b->has_more_steps ? err : store_build_release(s->env);
}

void store_build_close(struct store_build *b)
{
	if (!b)
		return;
	store_free(b->s);
	free(b);
}
