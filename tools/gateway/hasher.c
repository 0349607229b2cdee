#include "tools/gateway/hasher.h"

#define MS_NS UINT64_C(1000000)
#define PAUSE_MS 1000u
#define PAUSE_FACTOR 20u        /* scanning takes at most this fraction of the time */
#define HOLD_NS (10000 * MS_NS) /* that new data stays at least, for its file to be completed */
/* The old bytes for which a file must stay unchanged for a millisecond. */
#define FIRST_HASH_RATE 32768u
#define REHASH_RATE 1024u
#define COMMAND_CREDIT_MS (1u << 20) /* of that time; it covers 1 GiB of holes */

struct pass {
	const struct hasher *hasher;
	struct actor actor;
	const struct vs_progress *progress;
	uint64_t old_index; /* chunks up to it are old */
	uint64_t credit_ms;
	uint64_t wait_ms; /* until the first file that was put off is due */
	uint64_t hashing_ns;
	uint64_t new_bytes; /* of the present file */
};

static struct pass pass_of(const struct hasher *h, const struct vs_progress *progress)
{
	return (struct pass){.hasher = h,
			     .actor = {.fs = h->fs, .gate = h->gate, .privileged = true},
			     .progress = progress,
			     .wait_ms = UINT32_MAX};
}

/* VS_ERR_NODATA: it is evicted. */
static enum vs_err count_extent(void *arg, struct bytes key, struct bytes value)
{
	struct pass *p = arg;
	struct object_extent e;
	const enum vs_err err = object_extent_decode(key, value, &e);

	if (err)
		return err;
	p->new_bytes += e.index > p->old_index ? e.end - e.start : 0;
	return replica_chunk_is_evicted(actor_replica(&p->actor), e.index, e.data_off)
		       ? VS_ERR_NODATA
		       : VS_OK;
}

/* VS_ERR_NODATA: a part of the file is evicted, or it is put off. */
static enum vs_err VS_MUST_USE check_due(struct pass *p, const struct source *s)
{
	const struct vfs_attr *file = &s->version.attr;
	const int64_t age_ns = actor_now_ns(&p->actor) - file->date.time_ns;
	const uint64_t waited_ms = p->credit_ms + (age_ns > 0 ? (uint64_t)age_ns / MS_NS : 0);
	uint64_t needed_ms;
	enum vs_err err;

	p->new_bytes = 0;
	err = keyspace_walk_id(replica_keyspace(actor_replica(&p->actor)), KEY_EXTENT,
			       file->content, count_extent, p);
	if (err || p->new_bytes >= file->size)
		return err;
	needed_ms = (file->size - p->new_bytes) /
		    (md5_cache_has_file(s) ? REHASH_RATE : FIRST_HASH_RATE);
	if (needed_ms <= waited_ms)
		return VS_OK;
	if (needed_ms - waited_ms < p->wait_ms)
		p->wait_ms = needed_ms - waited_ms;
	return VS_ERR_NODATA;
}

/* Metadata that is copied, now or later, may need the MD5 of parts as its proof. */
static enum vs_err VS_MUST_USE store_proof(const struct pass *p, struct source *s)
{
	struct meta_stamp stamp;
	struct meta_proof proof;
	const enum vs_err err = meta_load_stamp(s->actor, &s->version, &stamp);

	if (err || !meta_stamp_proof(&s->version, &stamp, &proof) || !proof.part_size)
		return err;
	return md5_cache_store(p->hasher->md5s, s, proof.part_size, p->progress);
}

static enum vs_err VS_MUST_USE read_file(struct pass *p, const struct vfs_attr *file)
{
	struct source s;
	enum vs_err err = source_open_found(&p->actor, file, &s);

	if (!err)
		err = store_proof(p, &s);
	if (!err) /* last, because it marks the file as done */
		err = md5_cache_store(p->hasher->md5s, &s, 0, p->progress);
	source_close(&s);
	return err;
}

static bool find_md5(const struct source *s, uint8_t md5[META_MD5_LEN])
{
	memcpy(md5, s->version.digest.md5, META_MD5_LEN);
	return (s->version.has_digest && !s->version.digest.parts) || md5_cache_find(s, 0, md5);
}

static enum vs_err VS_MUST_USE hash_file(struct pass *p, uint64_t id)
{
	struct source s = {.actor = &p->actor};
	uint8_t md5[META_MD5_LEN];
	struct vfs_attr file;
	uint64_t began_ns;
	enum vs_err err = vfs_stat_committed(p->actor.fs, id, &file);

	if (err || (err = meta_version_load(&p->actor, &file, &s.version)))
		return err;
	began_ns = opstats_now_ns();
	err = inspect_store_format(p->hasher->md5s, &s);
	if (err && err != VS_ERR_NODATA)
		return err;
	/* A copy on a mount gets no digest, and defragmentation gives a file other chunks. */
	if (find_md5(&s, md5))
		err = md5_cache_keep(p->hasher->md5s, &s, md5);
	else if (!(err = check_due(p, &s)))
		err = read_file(p, &file);
	if (err != VS_ERR_NODATA) /* that was only scanning */
		p->hashing_ns += opstats_now_ns() - began_ns;
	return err;
}

/* Such an error does not keep the pass from the other files. */
static bool concerns_one_file(enum vs_err err)
{
	return err == VS_ERR_NODATA || err == VS_ERR_NOENT || err == VS_ERR_STALE ||
	       err == VS_ERR_IO_READ || err == VS_ERR_TIER_DOWN || err == VS_ERR_TIER_REFUSED ||
	       vs_err_class(err) == VS_CLASS_DAMAGE;
}

static enum vs_err visit(void *arg, struct bytes key, struct bytes value)
{
	struct pass *p = arg;
	struct object o;
	enum vs_err err = actor_yield(&p->actor);

	if (err || object_decode(value, &o) || !S_ISREG(o.mode) || (o.flags & OBJECT_INLINE) ||
	    !o.size || !o.nlink)
		return err;
	err = hash_file(p, key_id(key));
	return concerns_one_file(err) && p->actor.entered ? VS_OK : err;
}

static enum vs_err VS_MUST_USE run_pass(struct hasher *h, struct pass *p, uint64_t began_ns)
{
	struct keyspace *keys = replica_keyspace(actor_replica(&p->actor));
	const uint64_t index = replica_last_index(actor_replica(&p->actor));
	enum vs_err err;

	p->old_index = h->guard->index;
	err = keyspace_walk_kind(keys, KEY_OBJECT, visit, p);
	if (err)
		return err;
	if (began_ns - h->held_ns >= HOLD_NS) {
		h->guard->index = h->held_index;
		h->held_index = index;
		h->held_ns = began_ns;
	}
	h->seen_index = index;
	h->due_ns = began_ns + p->wait_ms * MS_NS;
	if (h->guard->index != index && h->held_ns + HOLD_NS < h->due_ns)
		h->due_ns = h->held_ns + HOLD_NS;
	return VS_OK;
}

static bool goes_on(void *arg, uint64_t done, uint64_t total)
{
	(void)arg;
	(void)done;
	(void)total;
	return true;
}

uint32_t hasher_step(void *hasher, bool timed_out)
{
	static const struct vs_progress silent = {goes_on, NULL};
	struct hasher *h = hasher;
	struct pass p = pass_of(h, &silent);
	struct replica *r = actor_replica(&p.actor);
	uint64_t began_ns;

	(void)timed_out;
	if (actor_enter(&p.actor))
		return PAUSE_MS;
	began_ns = opstats_now_ns();
	if (replica_is_read_only(r))
		h->guard->index = replica_last_index(r); /* it cannot store an MD5 */
	else if (replica_has_tier(r) && fs_has_leader(h->fs) &&
		 (replica_last_index(r) != h->seen_index || began_ns >= h->due_ns))
		(void)!run_pass(h, &p, began_ns); /* the next step tries again */
	actor_leave(&p.actor);
	return PAUSE_MS +
	       PAUSE_FACTOR * (uint32_t)((opstats_now_ns() - began_ns - p.hashing_ns) / MS_NS);
}

enum vs_err hasher_prepare(void *hasher, uint64_t file, const struct vs_progress *progress)
{
	struct pass p = pass_of(hasher, progress);
	enum vs_err err = actor_enter(&p.actor);

	p.credit_ms = COMMAND_CREDIT_MS;
	if (!err && !replica_is_read_only(actor_replica(&p.actor)))
		err = hash_file(&p, file);
	actor_leave(&p.actor);
	return err == VS_ERR_INTR ? err : VS_OK;
}
