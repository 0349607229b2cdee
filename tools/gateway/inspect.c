#include "tools/gateway/inspect.h"

#include "tools/gateway/wire/media_type.h"

#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#define PIECE_BYTES (1u << 20)
#define MAGIC_LEN 4u
#define STEP_BYTES (8u << 20)
#define KEPT_MIN (1u << 20) /* smaller files would displace those that take long */
#define POLL_US 10000u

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

void md5_cache_fini(struct md5_cache *m)
{
	for (uint32_t n = 0; n < MD5_CACHE_FILES; n++)
		summer_fini(&m->entry[n].summer);
	mutex_fini(&m->mutex);
}

/* The entry of that version, in place of the one unused longest.  NULL: another request has it. */
static struct md5_entry *take(struct md5_cache *m, const char etag[META_ETAG_MAX])
{
	struct md5_entry *e = NULL;

	mutex_lock(&m->mutex);
	for (struct md5_entry *at = m->entry; at < m->entry + MD5_CACHE_FILES; at++) {
		if (!strcmp(at->etag, etag)) {
			e = at->is_taken ? NULL : at;
			break;
		}
		if (!at->is_taken && (!e || at->last_use < e->last_use))
			e = at;
	}
	if (e) {
		if (strcmp(e->etag, etag) != 0)
			e->done = 0;
		memcpy(e->etag, etag, META_ETAG_MAX);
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
	struct digest d;
	enum vs_err err;

	if (!e->done) {
		summer_fini(&e->summer);
		summer_init(&e->summer, SUM_NONE, true);
	}
	err = add_range(s, &e->summer, &e->done,
			size - e->done > STEP_BYTES ? e->done + STEP_BYTES : size);
	if (err || e->done < size)
		return err;
	if (!summer_take(&e->summer, &d)) {
		e->done = 0;
		return VS_ERR_NOMEM;
	}
	memcpy(e->md5, d.md5, sizeof d.md5);
	summer_fini(&e->summer);
	return VS_OK;
}

/* Between two steps, the replica may be replaced and the daemon may stop. */
static enum vs_err VS_MUST_USE go_on(struct actor *a, uint64_t began_ns)
{
	if (atomic_load(&a->gate->closed) ||
	    (replica_mono_ns(actor_replica(a)) - began_ns) / 1000000 >= a->gate->timeout_ms)
		return VS_ERR_BUSY;
	actor_leave(a);
	return actor_enter(a);
}

enum vs_err md5_cache_get(struct md5_cache *m, struct source *s, uint8_t md5[META_MD5_LEN])
{
	const uint64_t began_ns = replica_mono_ns(actor_replica(s->actor));
	const uint64_t size = s->version.attr.size;
	struct md5_entry small = {.done = 0}, *e;
	enum vs_err err = VS_OK;

	if (size < KEPT_MIN) {
		err = advance(&small, s);
		summer_fini(&small.summer);
		memcpy(md5, small.md5, META_MD5_LEN);
		return err;
	}
	while (!(e = take(m, s->version.etag)) && !(err = go_on(s->actor, began_ns)))
		usleep(POLL_US);
	if (!e)
		return err;
	while (!err && e->done < size && !(err = go_on(s->actor, began_ns)))
		err = advance(e, s);
	memcpy(md5, e->md5, META_MD5_LEN);
	give(m, e);
	return err;
}

/* --- headers --- */

/* By RFC 1952 and RFC 8878, whose first frame may be skippable.  Other encodings have no magic. */
static bool contradicts(const char *encoding, uint32_t magic)
{
	if (!strcasecmp(encoding, "gzip"))
		return (magic & 0xffffu) != 0x8b1fu;
	return !strcasecmp(encoding, "zstd") && magic != 0xfd2fb528u &&
	       (magic & ~0xfu) != 0x184d2a50u;
}

enum vs_err inspect_headers(struct source *s, const char *key, struct meta_headers *out)
{
	uint8_t magic[MAGIC_LEN] = {0};
	size_t len = 0;
	enum vs_err err = meta_headers_of(s->actor, &s->version, out);
	const char *encoding = meta_header(out, "content-encoding");
	const char *type = meta_header(out, "content-type") ? NULL : media_type_of(key);

	if (err || (!encoding && !type) || s->version.has_digest)
		return err;
	/* Even a digest that is unknown or has another mtime shows that nobody has written. */
	err = vfs_getxattr(s->actor->fs, s->version.attr.id, bytes_text(VFS_XATTR_DIGEST), NULL, 0,
			   &len);
	if (err ? err != VS_ERR_NODATA : len > 0)
		return err;
	if (type)
		(void)meta_headers_add(out, "content-type", bytes_text(type));
	if (!encoding)
		return VS_OK;
	err = vfs_read(s->actor->fs, s->file, 0, magic, sizeof magic, &len);
	if (!err && contradicts(encoding, get_le32(magic)))
		meta_headers_drop(out, META_HEADER_PREFIX "content-encoding");
	return err;
}
