/* Comparing what the bucket returns with the checksums.  One mismatch may be the network's. */
#include "engine/tier/pack/pack_trailer.h"
#include "engine/tier/tier_int.h"

#include <stdlib.h>

#define GAP_BYTES (256u << 10) /* downloaded in vain to save a request */

/* Entries [from, to) of a pack, and their place in its data. */
struct run {
	uint32_t from, to, off, len;
};

/* data NULL: the pack is missing. */
static enum vs_err compare(struct tier *t, struct pack_check *c, struct run r, const uint8_t *data,
			   bool *has_deleted)
{
	c->bad_count = c->evicted = 0;
	for (uint32_t i = r.from, off = 0; i < r.to; off += c->pack.entry[i++].len) {
		const struct pack_entry *e = &c->pack.entry[i];
		uint8_t value[CHUNK_VALUE_MAX];
		struct chunk_record rec;
		enum vs_err err =
			store_chunk_get(t->store, e->id.index, e->id.data_off, value, &rec);

		*has_deleted |= err == VS_ERR_NOENT;
		if (err == VS_ERR_NOENT)
			continue;
		if (err)
			return err;
		c->evicted += !rec.place.segment;
		if (!data || rec.len != e->len || !chunk_matches(data + off, rec.len, rec.table))
			c->bad[c->bad_count++] = (struct object_chunk){e->id.index, e->id.data_off};
	}
	return VS_OK;
}

static enum vs_err check_run(struct tier *t, struct pack_check *c, struct run r, bool *has_deleted)
{
	uint8_t *data = malloc(r.len);
	enum vs_err err = data ? VS_OK : VS_ERR_NOMEM;

	for (uint32_t reads = 0; !err && reads < 2 && (!reads || c->bad_count); reads++) {
		err = tier_read_pack(t, &c->pack.id, &c->pack.layout, r.off, data, r.len);
		c->missing = err == VS_ERR_NOENT;
		if (!err || c->missing)
			err = compare(t, c, r, c->missing ? NULL : data, has_deleted);
	}
	free(data);
	if (err || !c->bad_count)
		return err;
	if (pack_is_recorded(t->store, &c->pack.id) == VS_ERR_NOENT)
		return VS_ERR_COND;
	tier_fault_add_damage(t, &c->pack.id, c->bad_count);
	for (uint32_t i = 0; i < c->bad_count; i++)
		tier_damage_add(t, (struct chunk_id){c->bad[i].index, c->bad[i].data_off});
	return VS_OK;
}

/* --- the trailer, and deleted chunks, whose checksums are only there --- */

struct whole {
	bool with_data;   /* in */
	bool has_trailer; /* out: it is intact */
	struct pack pack;
	const uint8_t *tables[PACK_CHUNKS];
	uint8_t tail[PACK_TRAILER_MAX], data[PACK_BYTES];
};

static bool predates_trailers(struct tier *t, const struct pack_id *id)
{
	uint64_t since;
	enum vs_err err = tier_number_get(t->store, TIER_TRAILERS, 0, &since);

	return err ? err == VS_ERR_NOENT : id->epoch < since;
}

/* The length of a garbage pack is not recorded, so only its epoch tells that it had a trailer. */
static bool may_lack_trailer(struct tier *t, const struct pack_id *id)
{
	return predates_trailers(t, id) && pack_is_recorded(t->store, id) == VS_ERR_NOENT;
}

/* VS_ERR_NOENT, _CORRUPT_*: it is damaged. */
static enum vs_err compare_with_trailer(struct tier *t, uint64_t tier, const struct pack_id *id,
					uint32_t object_len, struct whole *w)
{
	const uint32_t len = object_len < PACK_TRAILER_MAX ? object_len : PACK_TRAILER_MAX;
	enum vs_err err = bucket_get(t, id, object_len - len, w->tail, len);

	if (err)
		return err;
	err = pack_trailer_parse(tier, id, t->config.keys,
				 (struct pack_tail){w->tail, len, object_len}, &w->pack, w->tables);
	if (err == VS_ERR_NOENT && object_len <= PACK_BYTES && may_lack_trailer(t, id))
		return VS_OK;
	w->has_trailer = !err;
	if (err || !w->with_data)
		return err;
	err = tier_read_pack(t, id, &w->pack.layout, 0, w->data, w->pack.bytes);
	for (uint32_t i = 0, off = 0; !err && i < w->pack.count; off += w->pack.entry[i++].len)
		if (!chunk_matches(w->data + off, w->pack.entry[i].len, w->tables[i]))
			err = VS_ERR_CORRUPT_CHUNK;
	return err;
}

static void take_length(void *out, const char *name, uint64_t len)
{
	(void)name;
	if (!*(uint32_t *)out)
		*(uint32_t *)out = (uint32_t)len;
}

static bool is_damage(enum vs_err err)
{
	return err == VS_ERR_NOENT || vs_err_class(err) == VS_CLASS_DAMAGE;
}

enum object_damage { OBJECT_INTACT, OBJECT_BAD_TRAILER, OBJECT_BAD_DATA };

/* An object of body_len bytes may be from a release that wrote no trailers. */
static enum vs_err check_object(struct tier *t, const struct pack_id *id, uint32_t body_len,
				bool with_data, enum object_damage *out)
{
	char name[PACK_NAME_MAX];
	uint32_t len = 0;
	struct objstore_listing listing = {.prefix = name, .each = take_length, .arg = &len};
	struct tier_state st;
	struct whole *w;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	*out = OBJECT_INTACT;
	pack_name(st.id, id, name);
	if (!err)
		err = bucket_list_prefix(t, &listing);
	if (err || (len && len == body_len && predates_trailers(t, id)))
		return err;
	w = malloc(sizeof *w);
	if (!w)
		return VS_ERR_NOMEM;
	w->with_data = with_data;
	w->has_trailer = false;
	for (uint32_t reads = 0; reads < 2 && (!reads || is_damage(err)); reads++)
		err = len ? compare_with_trailer(t, st.id, id, len, w)
			  : bucket_get(t, id, 0, w->tail, 1);
	if (is_damage(err) && err != VS_ERR_NO_KEY && err != VS_ERR_NEWER_FORMAT)
		*out = w->has_trailer ? OBJECT_BAD_DATA : OBJECT_BAD_TRAILER;
	free(w);
	/* One with a key that was rotated out cannot be checked here. */
	return *out || err == VS_ERR_NO_KEY || err == VS_ERR_NEWER_FORMAT ? VS_OK : err;
}

enum vs_err tier_check_garbage(struct tier *t, const struct pack_id *id, bool *damaged)
{
	enum object_damage damage;
	enum vs_err err = check_object(t, id, 0, true, &damage);

	*damaged = damage != OBJECT_INTACT;
	return err;
}

enum vs_err tier_check_pack(struct tier *t, struct pack_check *c)
{
	enum object_damage damage;
	bool has_deleted = false;
	enum vs_err err =
		check_run(t, c, (struct run){0, c->pack.count, 0, c->pack.bytes}, &has_deleted);

	c->stale_damage = !err && c->missing && has_deleted;
	c->bad_trailer = false;
	if (err || c->missing || c->bad_count)
		return err;
	err = check_object(t, &c->pack.id, pack_body_bytes(&c->pack), has_deleted, &damage);
	/* A pack that was retired meanwhile may be gone. */
	if (damage && pack_is_recorded(t->store, &c->pack.id) == VS_ERR_NOENT)
		return VS_ERR_COND;
	c->stale_damage = damage != OBJECT_INTACT;
	c->bad_trailer = damage == OBJECT_BAD_TRAILER;
	return err;
}

/* --- before a local copy goes --- */

static bool has_copy(struct tier *t, struct chunk_id id)
{
	uint8_t value[CHUNK_VALUE_MAX];
	struct chunk_record rec;
	enum vs_err err = store_chunk_get(t->store, id.index, id.data_off, value, &rec);

	return err ? err != VS_ERR_NOENT : rec.place.segment != 0;
}

/* The chunks with a local copy that follow `last`; its len is 0 if there are none. */
static struct run next_run(struct tier *t, const struct pack *p, struct run last)
{
	struct run r = {.len = 0};

	for (uint32_t i = last.to, off = last.off + last.len; i < p->count;
	     off += p->entry[i++].len) {
		if (r.len && off - r.off - r.len > GAP_BYTES)
			break;
		if (!has_copy(t, p->entry[i].id))
			continue;
		if (!r.len)
			r = (struct run){.from = i, .off = off};
		r.to = i + 1;
		r.len = off + p->entry[i].len - r.off;
	}
	return r;
}

static enum vs_err prove_runs(struct tier *t, struct pack_check *c)
{
	struct run r = next_run(t, &c->pack, (struct run){.len = 0});
	enum vs_err err = r.len ? VS_OK : bucket_check_pack(t, &c->pack.id);

	for (bool unused = false; !err && r.len; r = next_run(t, &c->pack, r)) {
		err = check_run(t, c, r, &unused);
		if (!err && c->bad_count)
			err = c->missing ? VS_ERR_NOENT : VS_ERR_TIER_REFUSED;
	}
	return err;
}

enum vs_err tier_prove_pack(struct tier *t, const struct pack_id *id)
{
	struct pack_check *c;
	enum vs_err err;

	if (tier_fault_of(t, id) >= FAULT_DAMAGED) {
		err = bucket_check_pack(t, id);
		return err ? err : VS_ERR_TIER_REFUSED;
	}
	c = malloc(sizeof *c);
	err = c ? pack_from(t->store, id->first, &c->pack) : VS_ERR_NOMEM;
	if (err == VS_ERR_NOENT || (!err && c->pack.id.nonce != id->nonce))
		err = VS_ERR_COND;
	if (!err)
		err = prove_runs(t, c);
	free(c);
	return err;
}
