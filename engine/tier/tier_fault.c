/* The replicated list of the packs that are unreadable, missing or altered. */
#include "engine/tier/tier_int.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define VERSION 1u
#define VALUE_LEN 18u
#define FOUND_MAX 1024u  /* a further finding is entered when it is made again */
#define STATUS_MAX 1024u /* entries that a status counts */

struct tier_faults {
	struct mutex mutex;
	struct tier_fault found[FOUND_MAX]; /* not stored yet */
	uint32_t count;
};

struct tier_faults *tier_faults_new(void)
{
	struct tier_faults *all = calloc(1, sizeof *all);

	if (all)
		mutex_init(&all->mutex);
	return all;
}

void tier_faults_free(struct tier_faults *all)
{
	if (all)
		mutex_fini(&all->mutex);
	free(all);
}

static void fault_key(struct key *k, const struct pack_id *id)
{
	pack_dead_key(k, id);
	k->b[1] = TIER_FAULT;
}

void tier_fault_txn(struct txn *txn, const struct tier_fault *f)
{
	uint8_t value[VALUE_LEN];
	struct writer w = writer_of(value, sizeof value);
	struct key k;

	writer_u8(&w, VERSION);
	writer_u8(&w, (uint8_t)f->kind);
	writer_le32(&w, f->node);
	writer_le32(&w, f->off);
	writer_le32(&w, f->len);
	writer_le32(&w, f->chunks);
	fault_key(&k, &f->pack);
	if (f->kind == FAULT_NONE)
		txn_del(txn, &k);
	else
		txn_put(txn, &k, bytes_of(value, w.len));
}

/* An entry that cannot be understood keeps the local copies until the pack is verified. */
static struct tier_fault stored(struct tier *t, const struct pack_id *id)
{
	const struct tier_fault unknown = {.pack = *id, .kind = FAULT_DAMAGED, .chunks = 1};
	struct tier_fault f = {.pack = *id};
	uint8_t value[VALUE_LEN];
	struct reader r = reader_of(value, sizeof value);
	struct key k;
	size_t len;
	enum vs_err err;

	fault_key(&k, id);
	err = store_get(t->store, &k, value, sizeof value, &len);
	if (err || len != sizeof value || reader_u8(&r) != VERSION)
		return err == VS_ERR_NOENT ? f : unknown;
	f.kind = reader_u8(&r);
	f.node = reader_le32(&r);
	f.off = reader_le32(&r);
	f.len = reader_le32(&r);
	f.chunks = reader_le32(&r);
	return f.kind && f.kind <= FAULT_UNREPAIRED && f.len <= 2 * PACK_BYTES ? f : unknown;
}

static uint32_t position(const struct tier_faults *all, const struct pack_id *id)
{
	uint32_t i = 0;

	while (i < all->count && all->found[i].pack.nonce != id->nonce)
		i++;
	return i;
}

/* Memory comes first, because a finding leaves it after it was stored. */
static struct tier_fault find(struct tier *t, const struct pack_id *id)
{
	struct tier_faults *all = t->faults;
	struct tier_fault f = {.kind = FAULT_NONE}, old;
	uint32_t i;

	mutex_lock(&all->mutex);
	i = position(all, id);
	if (i < all->count)
		f = all->found[i];
	mutex_unlock(&all->mutex);
	old = stored(t, id);
	return f.kind > old.kind ? f : old;
}

enum fault_kind tier_fault_of(struct tier *t, const struct pack_id *id)
{
	return find(t, id).kind;
}

void tier_fault_add(struct tier *t, struct tier_fault f)
{
	struct tier_faults *all = t->faults;
	uint32_t i;

	if (tier_fault_of(t, &f.pack) >= f.kind || pack_is_recorded(t->store, &f.pack))
		return;
	f.node = t->group.self;
	mutex_lock(&all->mutex);
	i = position(all, &f.pack);
	if (i < FOUND_MAX) {
		all->found[i] = f;
		all->count += i == all->count;
	}
	mutex_unlock(&all->mutex);
}

void tier_fault_add_damage(struct tier *t, const struct pack_id *id, uint32_t chunks)
{
	tier_fault_add(t,
		       (struct tier_fault){.pack = *id, .kind = FAULT_DAMAGED, .chunks = chunks});
}

static void forget(struct tier_faults *all, const struct pack_id *id, enum fault_kind up_to)
{
	uint32_t i;

	mutex_lock(&all->mutex);
	i = position(all, id);
	if (i < all->count && all->found[i].kind <= up_to)
		all->found[i] = all->found[--all->count];
	mutex_unlock(&all->mutex);
}

static enum vs_err commit(struct tier *t, const struct tier_fault *f)
{
	struct txn txn;
	struct key k;

	txn_init(&txn);
	fault_key(&k, &f->pack);
	if (f->kind == FAULT_UNREADABLE)
		txn_if_absent(&txn, &k);
	tier_fault_txn(&txn, f);
	return tier_commit(t, &txn, NULL, NULL);
}

enum vs_err tier_faults_store(struct tier *t)
{
	struct tier_faults *all = t->faults;

	while (!t->read_only) {
		struct tier_fault f = {.kind = FAULT_NONE};
		enum vs_err err;

		mutex_lock(&all->mutex);
		if (all->count)
			f = all->found[0];
		mutex_unlock(&all->mutex);
		if (f.kind == FAULT_NONE)
			break;
		err = stored(t, &f.pack).kind < f.kind ? commit(t, &f) : VS_OK;
		if (err && err != VS_ERR_COND)
			return err;
		forget(all, &f.pack, f.kind);
	}
	return VS_OK;
}

enum vs_err tier_fault_remove(struct tier *t, const struct pack_id *id)
{
	forget(t->faults, id, FAULT_UNREPAIRED);
	if (t->read_only || stored(t, id).kind == FAULT_NONE)
		return VS_OK;
	return commit(t, &(struct tier_fault){.pack = *id});
}

static bool take_key(void *out, struct bytes key, struct bytes value)
{
	struct pack_id id;

	(void)value;
	if (!pack_dead_parse(key, &id))
		return true;
	key_set(out, key);
	return false;
}

enum vs_err tier_fault_next(struct tier *t, struct key *at, struct tier_fault *out)
{
	struct tier_faults *all = t->faults;
	struct key prefix, k, found = {.len = 0}, next = {.len = 0};
	struct pack_id id;
	enum vs_err err;

	tier_key(&prefix, TIER_FAULT);
	if (!at->len)
		*at = prefix;
	mutex_lock(&all->mutex);
	for (uint32_t i = 0; i < all->count; i++) {
		fault_key(&k, &all->found[i].pack);
		if (bytes_cmp(key_bytes(&k), key_bytes(at)) >= 0 &&
		    (!found.len || bytes_cmp(key_bytes(&k), key_bytes(&found)) < 0))
			found = k;
	}
	mutex_unlock(&all->mutex);
	err = store_scan(t->store, NULL, &prefix, at, take_key, &next);
	if (found.len && (!next.len || bytes_cmp(key_bytes(&found), key_bytes(&next)) < 0))
		next = found;
	*at = next;
	if (err || !pack_dead_parse(key_bytes(&next), &id))
		return err ? err : VS_ERR_END;
	key_advance(at);
	*out = find(t, &id);
	return VS_OK;
}

void tier_faults_status(struct tier *t, struct tier_status *out)
{
	struct key at = {.len = 0};
	char name[PACK_NAME_MAX];
	struct tier_fault f;

	for (uint32_t count = 0; count < STATUS_MAX && !tier_fault_next(t, &at, &f);) {
		if (pack_is_recorded(t->store, &f.pack))
			continue;
		count++;
		out->damaged += f.chunks;
		if (f.kind != FAULT_UNREADABLE || *out->error)
			continue;
		pack_name(out->state.id, &f.pack, name);
		if (f.node && f.node != t->group.self)
			snprintf(out->error, sizeof out->error, "node %" PRIu32 " cannot read %s",
				 f.node, name);
		else
			snprintf(out->error, sizeof out->error, "cannot read %s", name);
	}
}

/* --- naming the files of damaged chunks --- */

#define DAMAGED_MAX 256u

struct tier_damage {
	struct mutex mutex;
	struct object_chunk chunk[DAMAGED_MAX];
	uint32_t count, logged;
};

struct tier_damage *tier_damage_new(void)
{
	struct tier_damage *d = calloc(1, sizeof *d);

	if (d)
		mutex_init(&d->mutex);
	return d;
}

void tier_damage_free(struct tier_damage *d)
{
	if (d)
		mutex_fini(&d->mutex);
	free(d);
}

void tier_damage_add(struct tier *t, struct chunk_id id)
{
	struct tier_damage *d = t->damage;
	bool known = false;

	mutex_lock(&d->mutex);
	for (uint32_t i = 0; i < d->count; i++)
		known |= d->chunk[i].index == id.index && d->chunk[i].data_off == id.data_off;
	if (!known && d->logged == DAMAGED_MAX)
		d->count = d->logged = 0;
	if (!known && d->count < DAMAGED_MAX)
		d->chunk[d->count++] = (struct object_chunk){id.index, id.data_off};
	mutex_unlock(&d->mutex);
}

static void log_path(void *t, const char *path)
{
	tier_log(t, TIER_EVENT_DAMAGE, "a missing or altered pack holds data of /%s", path);
}

enum vs_err tier_damage_log_files(struct tier *t)
{
	struct tier_damage *d = t->damage;
	struct object_chunk chunks[DAMAGED_MAX];
	uint32_t count;

	mutex_lock(&d->mutex);
	count = d->count - d->logged;
	memcpy(chunks, d->chunk + d->logged, count * sizeof *chunks);
	d->logged = d->count;
	mutex_unlock(&d->mutex);
	return count ? object_names(t->store, NULL, chunks, count, log_path, t) : VS_OK;
}
