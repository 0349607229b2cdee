#include "tools/gateway/inspect.h"

#include "fs/draft/metadata.h"
#include "tools/gateway/capture.h"
#include "tools/gateway/wire/media_type.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#define PIECE_BYTES (1u << 20)
#define MAGIC_LEN 4u
#define AS_FORMAT (META_WHOLE_CRC - 1) /* as a part size */
#define STEP_BYTES (8u << 20)
#define KEPT_MIN (1u << 20) /* reading a smaller local file costs less than a log entry */
#define POLL_US 10000u
#define PREFIX "md5/"
#define LAYOUT_PREFIX "chunk-md5/"
#define NAME_TEXT_MAX 96u
#define VERSION 1u
#define HEAD_LEN (1u + META_MD5_LEN)
#define SWEPT_KEYS 8u /* for each one that is stored */

/* Add the bytes from *off to end, and advance *off as far as they could be read. */
static enum vs_err VS_MUST_USE add_range(struct source *s, struct summer *summer, uint64_t *off,
					 uint64_t end)
{
	uint8_t *buf = malloc(PIECE_BYTES);
	enum vs_err err = buf ? VS_OK : VS_ERR_NOMEM;

	while (!err && *off < end) {
		const size_t n = end - *off < PIECE_BYTES ? (size_t)(end - *off) : PIECE_BYTES;

		err = source_read(s, *off, buf, n);
		if (!err) {
			summer_add(summer, bytes_of(buf, n));
			*off += n;
		}
	}
	free(buf);
	return err;
}

enum vs_err inspect_digest(struct source *s, enum sum_kind kind, uint64_t off, uint64_t len,
			   struct digest *out)
{
	struct summer summer;
	enum vs_err err;

	summer_init(&summer, kind, true);
	err = add_range(s, &summer, &off, off + len);
	*out = (struct digest){.parts = 0};
	if (!err && !summer_take(&summer, out))
		err = VS_ERR_NOMEM;
	summer_fini(&summer);
	return err;
}

/* --- the MD5 of a whole file --- */

void md5_cache_init(struct md5_cache *m)
{
	mutex_init(&m->mutex);
}

static void end_sums(struct md5_entry *e)
{
	summer_fini(&e->part);
	summer_fini(&e->parts);
}

void md5_cache_fini(struct md5_cache *m)
{
	for (uint32_t n = 0; n < MD5_CACHE_FILES; n++)
		end_sums(&m->entry[n]);
	mutex_fini(&m->mutex);
}

/* --- stored results --- */

/* The chunks of a content, however its extents divide them. */
struct layout {
	uint64_t size, hash;
	struct object_extent run;    /* the adjacent extents that are not in the hash yet */
	struct object_extent newest; /* its index is 0 if there are no chunks */
};

static void end_run(struct layout *l)
{
	const struct object_extent *e = &l->run;
	const uint64_t fields[] = {l->hash, e->start, e->end, e->index, e->data_off, e->skip};
	uint8_t b[sizeof fields];

	for (size_t n = 0; n < sizeof fields / sizeof *fields; n++)
		put_le64(b + 8 * n, fields[n]);
	l->hash = checksum_xxh3(b, sizeof b);
	if (e->index > l->newest.index)
		l->newest = *e;
}

static enum vs_err add_extent(void *arg, struct bytes key, struct bytes value)
{
	struct layout *l = arg;
	struct object_extent e, *run = &l->run;
	const enum vs_err err = object_extent_decode(key, value, &e);

	if (err || e.start >= l->size)
		return err;
	if (e.index != run->index || e.data_off != run->data_off || e.start != run->end ||
	    e.skip != run->skip + (run->end - run->start)) {
		end_run(l);
		*run = e;
	}
	run->end = e.end < l->size ? e.end : l->size;
	return VS_OK;
}

/* VS_ERR_STALE: the file is changing, or is no longer that version.  VS_ERR_NODATA: no chunks. */
static enum vs_err VS_MUST_USE layout_key(const struct source *s, uint64_t part_size, struct key *k)
{
	struct actor *a = s->actor;
	struct version now = s->version;
	const uint64_t size =
		part_size == AS_FORMAT && now.attr.size > MAGIC_LEN ? MAGIC_LEN : now.attr.size;
	struct layout l = {.size = size, .hash = size};
	char name[NAME_TEXT_MAX];
	struct vfs_attr file;
	enum vs_err err = vfs_stat_committed(a->fs, now.attr.id, &file);

	if (!err && file.change != now.attr.change)
		err = meta_version_load(a, &file, &now);
	if (!err)
		err = keyspace_walk_id(replica_keyspace(actor_replica(a)), KEY_EXTENT,
				       now.attr.content, add_extent, &l);
	if (!err)
		err = vfs_stat_committed(a->fs, now.attr.id, &file);
	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
	/* Every change of a file's extents also changes its record. */
	if (file.change != now.attr.change || strcmp(now.etag, s->version.etag) != 0)
		return VS_ERR_STALE;
	end_run(&l);
	snprintf(name, sizeof name, LAYOUT_PREFIX "%" PRIu64 "/%" PRIu64 "/%" PRIu32 "/%" PRIu64,
		 l.hash, l.newest.index, l.newest.data_off, part_size);
	key_text(k, KEY_SYSTEM, bytes_text(name));
	return l.newest.index ? VS_OK : VS_ERR_NODATA;
}

static void key_of(struct key *k, uint64_t id, uint64_t part_size)
{
	char name[NAME_TEXT_MAX];

	snprintf(name, sizeof name, PREFIX "%" PRIu64 "/%" PRIu64, id, part_size);
	key_text(k, KEY_SYSTEM, bytes_text(name));
}

/* etag is empty for the key of a layout. */
static bool get(const struct actor *a, const struct key *k, const char *etag,
		uint8_t md5[META_MD5_LEN])
{
	uint8_t value[HEAD_LEN + META_ETAG_MAX];
	size_t len;

	if (keyspace_get(replica_keyspace(actor_replica(a)), k, value, sizeof value, &len) ||
	    len != HEAD_LEN + strlen(etag) || *value != VERSION ||
	    memcmp(value + HEAD_LEN, etag, len - HEAD_LEN) != 0)
		return false;
	memcpy(md5, value + 1, META_MD5_LEN);
	return true;
}

bool md5_cache_find(const struct source *s, uint64_t part_size, uint8_t md5[META_MD5_LEN])
{
	struct key k;

	key_of(&k, s->version.attr.id, part_size);
	return get(s->actor, &k, s->version.etag, md5) ||
	       (!layout_key(s, part_size, &k) && get(s->actor, &k, "", md5));
}

bool md5_cache_has_file(const struct source *s)
{
	struct key k;

	key_of(&k, s->version.attr.id, 0);
	return !keyspace_get(replica_keyspace(actor_replica(s->actor)), &k, &(uint8_t){0}, 0,
			     &(size_t){0});
}

/* These get the first number of a key, and the text after it. */
typedef bool is_gone_fn(const struct actor *a, uint64_t first, const char *rest);

static bool file_is_gone(const struct actor *a, uint64_t id, const char *rest)
{
	(void)rest;
	return vfs_stat_committed(a->fs, id, &(struct vfs_attr){0}) == VS_ERR_NOENT;
}

static bool chunk_is_gone(const struct actor *a, uint64_t hash, const char *rest)
{
	uint64_t number[2];
	char *end;

	(void)hash;
	for (size_t n = 0; n < 2; n++, rest = end)
		number[n] = strtoull(rest + (*rest == '/'), &end, 10);
	return keyspace_chunk_len(replica_keyspace(actor_replica(a)), number[0],
				  (uint32_t)number[1], &(uint32_t){0}) == VS_ERR_NOENT;
}

static void txn_sweep(const struct actor *a, struct txn *t, const char *kind,
		      _Atomic uint64_t *next, is_gone_fn *is_gone)
{
	char name[NAME_TEXT_MAX], *rest;
	struct key prefix, k;

	key_text(&prefix, KEY_SYSTEM, bytes_text(kind));
	snprintf(name, sizeof name, "%s%" PRIu64, kind, atomic_load(next));
	key_text(&k, KEY_SYSTEM, bytes_text(name));
	for (uint32_t n = 0; n < SWEPT_KEYS; n++, key_advance(&k)) {
		uint64_t first;

		if (object_first_key(replica_keyspace(actor_replica(a)), &prefix, &k)) {
			*next = 0;
			return;
		}
		snprintf(name, sizeof name, "%.*s", (int)(k.len - prefix.len),
			 (const char *)k.b + prefix.len);
		*next = first = strtoull(name, &rest, 10);
		if (is_gone(a, first, rest))
			txn_del(t, &k);
	}
}

static void txn_put_md5(struct txn *t, const struct key *k, const char *etag,
			const uint8_t md5[META_MD5_LEN])
{
	uint8_t value[HEAD_LEN + META_ETAG_MAX] = {VERSION};
	const size_t etag_len = strlen(etag);

	memcpy(value + 1, md5, META_MD5_LEN);
	memcpy(value + HEAD_LEN, etag, etag_len + 1);
	txn_put(t, k, bytes_of(value, HEAD_LEN + etag_len));
}

/* Either key may be NULL. */
static enum vs_err VS_MUST_USE propose(struct md5_cache *m, const struct source *s,
				       const struct key *of_file, const struct key *of_layout,
				       const uint8_t md5[META_MD5_LEN])
{
	struct txn_result result;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	txn_sweep(s->actor, &t, PREFIX, &m->next_file, file_is_gone);
	txn_sweep(s->actor, &t, LAYOUT_PREFIX, &m->next_layout, chunk_is_gone);
	if (of_file)
		txn_put_md5(&t, of_file, s->version.etag, md5);
	if (of_layout)
		txn_put_md5(&t, of_layout, "", md5);
	err = keyspace_propose(replica_keyspace(actor_replica(s->actor)), &t, &result);
	txn_fini(&t);
	return err;
}

static enum vs_err VS_MUST_USE store(struct md5_cache *m, const struct source *s,
				     const struct md5_entry *e)
{
	struct key of_file, of_layout;
	const bool has_layout = !layout_key(s, e->part_size, &of_layout);

	key_of(&of_file, e->id, e->part_size);
	return propose(m, s, &of_file, has_layout ? &of_layout : NULL, e->md5);
}

enum vs_err md5_cache_keep(struct md5_cache *m, const struct source *s,
			   const uint8_t md5[META_MD5_LEN])
{
	struct key k;
	const enum vs_err err = layout_key(s, 0, &k);

	if (err || get(s->actor, &k, "", (uint8_t[META_MD5_LEN]){0}))
		return err ? err : VS_ERR_NODATA;
	return propose(m, s, NULL, &k, md5);
}

/* --- computing --- */

static bool is_for(const struct md5_entry *e, const struct version *v, uint64_t part_size)
{
	return e->id == v->attr.id && e->part_size == part_size && !strcmp(e->etag, v->etag);
}

/* The entry of that version, in place of the one unused longest.  NULL: another request has it. */
static struct md5_entry *take(struct md5_cache *m, const struct version *v, uint64_t part_size)
{
	struct md5_entry *e = NULL;

	mutex_lock(&m->mutex);
	for (struct md5_entry *at = m->entry; at < m->entry + MD5_CACHE_FILES; at++) {
		if (is_for(at, v, part_size)) {
			e = at->is_taken ? NULL : at;
			break;
		}
		if (!at->is_taken && (!e || at->last_use < e->last_use))
			e = at;
	}
	if (e) {
		if (!is_for(e, v, part_size))
			e->done = 0;
		e->id = v->attr.id;
		e->part_size = part_size;
		memcpy(e->etag, v->etag, META_ETAG_MAX);
		e->last_use = ++m->uses;
		e->is_taken = true;
	}
	mutex_unlock(&m->mutex);
	return e;
}

static void give(struct md5_cache *m, struct md5_entry *e)
{
	mutex_lock(&m->mutex);
	e->is_taken = false;
	mutex_unlock(&m->mutex);
}

static enum vs_err VS_MUST_USE advance(struct md5_entry *e, struct source *s)
{
	const uint64_t size = s->version.attr.size;
	const uint64_t part_left = e->part_size ? e->part_size - e->done % e->part_size : size;
	const uint64_t end = part_left < size - e->done ? e->done + part_left : size;
	struct digest d = {.parts = 0};
	enum vs_err err;
	bool ok;

	if (!e->done) {
		end_sums(e);
		summer_init(&e->part, SUM_NONE, true);
		summer_init(&e->parts, SUM_NONE, e->part_size != 0);
	}
	err = add_range(s, &e->part, &e->done,
			end - e->done > STEP_BYTES ? e->done + STEP_BYTES : end);
	if (err || e->done < end)
		return err;
	ok = summer_take(&e->part, &d);
	summer_add(&e->parts, bytes_of(d.md5, sizeof d.md5));
	if (ok && end == size) {
		if (e->part_size == META_WHOLE_CRC)
			put_be64(d.md5, d.crc);
		else if (e->part_size)
			ok = summer_take(&e->parts, &d);
		memcpy(e->md5, d.md5, sizeof d.md5);
		end_sums(e);
	}
	if (!ok)
		e->done = 0;
	return ok ? VS_OK : VS_ERR_NOMEM;
}

static enum vs_err VS_MUST_USE go_on(const struct source *s, const struct vs_progress *p,
				     uint64_t done)
{
	return p->step(p->arg, done, s->version.attr.size) ? actor_yield(s->actor) : VS_ERR_INTR;
}

/* *out is the completed entry, for give. */
static enum vs_err VS_MUST_USE compute(struct md5_cache *m, struct source *s, uint64_t part_size,
				       const struct vs_progress *p, struct md5_entry **out)
{
	struct md5_entry *e;
	enum vs_err err = VS_OK;

	while (!(e = take(m, &s->version, part_size)) && !(err = go_on(s, p, 0)))
		usleep(POLL_US);
	if (!e)
		return err;
	/* An empty file needs one step too. */
	if (!s->version.attr.size)
		err = advance(e, s);
	while (!err && e->done < s->version.attr.size && !(err = go_on(s, p, e->done)))
		err = advance(e, s);
	if (err)
		give(m, e);
	else
		*out = e;
	return err;
}

static bool is_before(void *deadline_ns, uint64_t done, uint64_t total)
{
	(void)done;
	(void)total;
	return opstats_now_ns() < *(const uint64_t *)deadline_ns;
}

enum vs_err md5_cache_get(struct md5_cache *m, struct source *s, uint64_t part_size, bool may_store,
			  uint8_t md5[META_MD5_LEN])
{
	uint64_t deadline_ns = opstats_now_ns() + s->actor->gate->timeout_ms * UINT64_C(1000000);
	const uint64_t size = s->version.attr.size;
	struct md5_entry small = {.part_size = part_size}, *e;
	enum vs_err err;

	if (md5_cache_find(s, part_size, md5))
		return VS_OK;
	if (size < KEPT_MIN && !capture_needs_tier(s->actor, &s->version.attr)) {
		do
			err = advance(&small, s);
		while (!err && small.done < size);
		end_sums(&small);
		memcpy(md5, small.md5, META_MD5_LEN);
		return err;
	}
	err = compute(m, s, part_size, &(struct vs_progress){is_before, &deadline_ns}, &e);
	if (err)
		return err == VS_ERR_INTR ? VS_ERR_BUSY : err;
	memcpy(md5, e->md5, META_MD5_LEN);
	/* Reads go on when the disk is full (P7), and the next request tries again. */
	if (may_store && !replica_is_read_only(actor_replica(s->actor)))
		(void)!store(m, s, e);
	give(m, e);
	return VS_OK;
}

enum vs_err md5_cache_store(struct md5_cache *m, struct source *s, uint64_t part_size,
			    const struct vs_progress *p)
{
	struct md5_entry *e;
	enum vs_err err = compute(m, s, part_size, p, &e);

	if (err)
		return err;
	/* Another thread or node may have been faster. */
	if (!md5_cache_find(s, part_size, (uint8_t[META_MD5_LEN]){0}))
		err = store(m, s, e);
	give(m, e);
	return err;
}

/* --- headers --- */

/* The name of the encoding, by RFC 1952 and RFC 8878, whose first frame may be skippable; or "". */
static void format_of(const uint8_t first[MAGIC_LEN], char out[META_MD5_LEN])
{
	const uint32_t magic = get_le32(first);

	memset(out, 0, META_MD5_LEN);
	if ((magic & 0xffffu) == 0x8b1fu)
		snprintf(out, META_MD5_LEN, "gzip");
	else if (magic == 0xfd2fb528u || (magic & ~0xfu) == 0x184d2a50u)
		snprintf(out, META_MD5_LEN, "zstd");
}

enum vs_err inspect_store_format(struct md5_cache *m, const struct source *unopened)
{
	const struct vfs_attr *file = &unopened->version.attr;
	struct actor *a = unopened->actor;
	uint8_t magic[MAGIC_LEN] = {0};
	char format[META_MD5_LEN];
	struct source s;
	struct key k;
	size_t len;
	enum vs_err err =
		meta_get(a, file->id, METADATA_XATTR_ENCODING, format, sizeof format, &len);

	if (err == VS_ERR_RANGE || (!err && !metadata_encoding_has_magic(bytes_of(format, len))))
		return VS_ERR_NODATA;
	if (err || (err = layout_key(unopened, AS_FORMAT, &k)))
		return err;
	if (get(a, &k, "", (uint8_t *)format) || capture_needs_tier(a, file))
		return VS_ERR_NODATA;
	err = source_open_found(a, file, &s);
	if (!err)
		err = source_read(&s, 0, magic, file->size < MAGIC_LEN ? file->size : MAGIC_LEN);
	format_of(magic, format);
	if (!err) /* the file may have changed before it was opened */
		err = layout_key(&s, AS_FORMAT, &k);
	if (!err)
		err = propose(m, &s, NULL, &k, (const uint8_t *)format);
	source_close(&s);
	return err;
}

static enum vs_err VS_MUST_USE find_format(const struct source *s, char out[META_MD5_LEN])
{
	uint8_t magic[MAGIC_LEN] = {0};
	enum vs_err err;

	if (replica_has_tier(actor_replica(s->actor)) &&
	    md5_cache_find(s, AS_FORMAT, (uint8_t *)out))
		return VS_OK;
	err = vfs_read(s->actor->fs, s->file, 0, magic, sizeof magic, &(size_t){0});
	format_of(magic, out);
	return err;
}

enum vs_err inspect_headers(struct source *s, const char *key, struct meta_headers *out)
{
	char format[META_MD5_LEN];
	size_t len = 0;
	const char *encoding = meta_header(out, "content-encoding");
	const char *type = meta_header(out, "content-type") ? NULL : media_type_of(key);
	enum vs_err err;

	if ((!encoding && !type) || (s->version.has_digest && !s->version.refuted))
		return VS_OK;
	/* Even a digest that is unknown or has another mtime shows that nobody has written. */
	err = vfs_getxattr(s->actor->fs, s->version.attr.id, bytes_text(VFS_XATTR_DIGEST), NULL, 0,
			   &len);
	if (err ? err != VS_ERR_NODATA : len && !s->version.refuted)
		return err;
	if (type && !len)
		(void)meta_headers_add(out, "content-type", bytes_text(type));
	if (!encoding || !metadata_encoding_has_magic(bytes_text(encoding)))
		return VS_OK;
	err = find_format(s, format);
	if (!err && strncasecmp(encoding, format, sizeof format) != 0)
		meta_headers_remove(out, "content-encoding");
	return err;
}
