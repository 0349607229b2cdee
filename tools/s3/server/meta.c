#include "tools/s3/server/meta.h"

#include "engine/object/stored_digest.h"

#include <inttypes.h>
#include <stdio.h>

#define SECOND_NS INT64_C(1000000000)
#define REDATED_VERSION 2u
#define REDATED_LEN 9u /* before the digest */
#define PART_SIZE_LEN 5u

_Static_assert(META_DIGEST_MAX == REDATED_LEN + STORED_DIGEST_MIN + META_SUM_MAX, "a digest fits");

size_t meta_sum_len(enum sum_kind kind)
{
	static const uint8_t lengths[SUM_KINDS] = {
		[SUM_CRC32] = 4,   [SUM_CRC32C] = 4,    [SUM_CRC64NVME] = 8, [SUM_SHA1] = 20,
		[SUM_SHA256] = 32, [SUM_SHA512] = 64,   [SUM_MD5] = 16,      [SUM_XXHASH64] = 8,
		[SUM_XXHASH3] = 8, [SUM_XXHASH128] = 16};

	return lengths[kind];
}

/* --- digests and ETags --- */

struct bytes meta_digest_encode(const struct digest *d, uint64_t size, int64_t mtime_ns,
				uint8_t buf[META_DIGEST_MAX])
{
	struct stored_digest stored = {.size = size,
				       .time_ns = mtime_ns,
				       .parts = d->parts,
				       .sum_kind = (uint8_t)d->sum.kind,
				       .is_composite = d->sum.composite,
				       .sum = {d->sum.value, meta_sum_len(d->sum.kind)}};

	memcpy(stored.md5, d->md5, sizeof d->md5);
	memcpy(stored.upload, d->upload, sizeof d->upload);
	return stored_digest_encode(&stored, buf);
}

struct bytes meta_digest_redated(const struct digest *d, const struct files_attr *file,
				 int64_t now_ns, uint8_t buf[META_DIGEST_MAX])
{
	uint8_t inner[META_DIGEST_MAX];
	const struct bytes digest =
		d ? meta_digest_encode(d, file->size, file->date.time_ns, inner) : bytes_of("", 1);

	buf[0] = REDATED_VERSION;
	put_le64(buf + 1, (uint64_t)now_ns);
	memcpy(buf + REDATED_LEN, digest.p, digest.len);
	return bytes_of(buf, REDATED_LEN + digest.len);
}

static bool has_date(const struct files_attr *a, int64_t time_ns)
{
	return a->date.is_stored && a->date.time_ns == time_ns - time_ns % OBJECT_DATE_TICK_NS;
}

/* Whether the file has the content that was put at that time.  The date outlasts a new mtime. */
static bool was_put_at(const struct files_attr *a, int64_t time_ns)
{
	return time_ns == a->mtime_ns || has_date(a, time_ns);
}

static bool decode_digest(struct bytes value, struct version *v)
{
	struct stored_digest d;

	if (!stored_digest_decode(value, &d) || d.sum_kind >= SUM_KINDS)
		return false;
	if (d.sum.len != meta_sum_len(d.sum_kind) ||
	    (S_ISDIR(v->attr.mode) ? d.size > VFS_PLACE_XATTR_MAX
				   : d.size != v->attr.size || !was_put_at(&v->attr, d.time_ns)))
		return false;
	v->attr.size = d.size;
	/* The date of a record is coarser than the time in its digest. */
	if (S_ISDIR(v->attr.mode) || d.time_ns > v->modified_ns)
		v->modified_ns = d.time_ns;
	if (S_ISDIR(v->attr.mode))
		v->attr.mtime_ns = d.time_ns;
	v->digest = (struct digest){.parts = d.parts,
				    .sum = {.kind = d.sum_kind, .composite = d.is_composite}};
	memcpy(v->digest.md5, d.md5, sizeof d.md5);
	memcpy(v->digest.upload, d.upload, sizeof d.upload);
	memcpy(v->digest.sum.value, d.sum.p, d.sum.len);
	return true;
}

/* Clients take an ETag with "-1" for that of a multipart upload, not for an MD5 of the content. */
static void hash_version(const struct files_attr *a, uint8_t out[META_MD5_LEN])
{
	const uint64_t fields[] = {a->id, a->content, a->size,
				   (uint64_t)(a->date.is_stored ? a->date.time_ns : a->mtime_ns),
				   a->date.is_stored ? 0 : a->change};
	uint8_t b[sizeof fields];

	for (size_t n = 0; n < sizeof fields / sizeof *fields; n++)
		put_le64(b + 8 * n, fields[n]);
	put_be64(out, checksum_xxh3(b, sizeof b));
	put_be64(out + 8, checksum_xxh3(b + 8, sizeof b - 8));
}

static void note_move(struct version *v, int64_t moved_ns)
{
	v->is_dated &= !moved_ns;
	if (moved_ns > v->modified_ns)
		v->modified_ns = moved_ns;
}

/* A put that came later, by more than the clocks differ, is not affected by a directory's move. */
static void note_dir_move(struct version *v, int64_t moved_ns)
{
	if (moved_ns >= v->modified_ns - SECOND_NS)
		note_move(v, moved_ns);
}

void meta_version_of(const struct files_attr *attr, struct bytes digest, struct version *out)
{
	const uint8_t *value = digest.p;
	const bool is_unhashed = digest.len == 1;
	const bool has_put_time = attr->date.is_stored && attr->date.time_ns == attr->mtime_ns;
	uint8_t hash[META_MD5_LEN];
	unsigned parts;

	*out = (struct version){.attr = *attr, .modified_ns = attr->date.time_ns};
	if (digest.len > REDATED_LEN && *value == REDATED_VERSION) {
		note_move(out, (int64_t)get_le64(value + 1));
		digest = bytes_of(value + REDATED_LEN, digest.len - REDATED_LEN);
	}
	out->has_digest = decode_digest(digest, out);
	/* A put gives the file the same mtime and date, and every commit of a mount ends that. */
	out->is_upload =
		out->has_digest || digest.len == 1 || (digest.p && !digest.len && has_put_time);
	out->is_dated = out->has_digest || (S_ISREG(attr->mode) && is_unhashed && has_put_time);
	if (S_ISDIR(attr->mode))
		note_dir_move(out, attr->moved_ns);
	else
		note_move(out, attr->moved_ns);
	parts = out->has_digest ? out->digest.parts : 1;
	if (out->has_digest)
		memcpy(hash, out->digest.md5, sizeof hash);
	else
		hash_version(attr, hash);
	snprintf(out->etag, sizeof out->etag, "\"%016" PRIx64 "%016" PRIx64 "%s%.0u\"",
		 get_be64(hash), get_be64(hash + 8), parts ? "-" : "", parts);
}

enum vs_err meta_version_load(struct actor *a, const struct files_attr *attr, struct version *out)
{
	uint8_t value[META_DIGEST_MAX];
	size_t len = 0;
	enum vs_err err = S_ISREG(attr->mode) || S_ISDIR(attr->mode)
				  ? vfs_getxattr(a->fs, attr->id, bytes_text(VFS_XATTR_DIGEST),
						 value, sizeof value, &len)
				  : VS_ERR_NOENT;

	if (err && err != VS_ERR_NODATA && err != VS_ERR_RANGE)
		return err;
	meta_version_of(attr, err ? bytes_of(NULL, 0) : bytes_of(value, len), out);
	return S_ISDIR(attr->mode) && !out->has_digest ? VS_ERR_NOENT : VS_OK;
}

bool meta_may_have_writers(const struct actor *a, const struct version *v)
{
	return S_ISREG(v->attr.mode) && (!v->has_digest || files_has_writers(a->fs, v->attr.id));
}

enum vs_err meta_version_named(const struct actor *a, struct version *v, uint64_t dir,
			       struct bytes name, int64_t moved_ns)
{
	const int64_t now_ns = actor_now_ns(a);
	const int64_t shown_ns = clock_shown_ns(now_ns, v->modified_ns, v->attr.ctime_ns);
	int64_t linked_ns = 0;
	const enum vs_err err =
		S_ISREG(v->attr.mode) && v->attr.moved_ns
			? files_date_of_name(a->fs, dir, name, v->attr.id, &linked_ns)
			: VS_OK;

	v->is_dated &= shown_ns == v->modified_ns;
	v->modified_ns = shown_ns;
	if (linked_ns)
		note_move(v, clock_shown_ns(now_ns, linked_ns, v->attr.ctime_ns));
	if (moved_ns)
		note_dir_move(v, clock_shown_ns(now_ns, moved_ns, moved_ns));
	return err;
}

static bool is_listed(const char *list, const char *etag, bool takes_weak)
{
	const size_t etag_len = strlen(etag) - 2;
	bool is_weak = false;

	for (size_t len; *(list += strspn(list, " \t,\"")); list += len) {
		len = strcspn(list, " \t,\"");
		if ((takes_weak || !is_weak) && ((len == 1 && *list == '*') ||
						 (len == etag_len && !memcmp(list, etag + 1, len))))
			return true;
		is_weak = !strncmp(list, "W/\"", 3);
	}
	return false;
}

bool meta_etag_listed(const char *list, const char *etag)
{
	return is_listed(list, etag, true);
}

bool meta_etag_listed_strongly(const char *list, const char *etag)
{
	return is_listed(list, etag, false);
}

/* --- stored headers --- */

bool meta_headers_add(struct meta_headers *m, const char *name, struct bytes value)
{
	const size_t name_len = strlen(META_HEADER_PREFIX) + strlen(name);
	char *at = m->text + m->len;

	if (m->count == META_HEADERS_MAX || name_len > KEY_NAME_MAX ||
	    value.len > VFS_PLACE_XATTR_MAX || name_len + value.len + 2 > sizeof m->text - m->len)
		return false;
	snprintf(at, name_len + 1, META_HEADER_PREFIX "%s", name);
	memcpy(at + name_len + 1, value.p, value.len);
	at[name_len + 1 + value.len] = 0;
	m->xattr[m->count++] = (struct vfs_xattr){{at, name_len}, {at + name_len + 1, value.len}};
	m->len += name_len + value.len + 2;
	return true;
}

enum vs_err meta_get(struct actor *a, uint64_t id, const char *name, void *buf, size_t cap,
		     size_t *len)
{
	return vfs_getxattr(a->fs, id, bytes_text(name), buf, cap, len);
}

static void add_stored(void *headers, struct bytes name, struct bytes value)
{
	const size_t skip = strlen(META_HEADER_PREFIX);
	char header[KEY_NAME_MAX + 1];

	snprintf(header, sizeof header, "%.*s", (int)(name.len - skip),
		 (const char *)name.p + skip);
	(void)meta_headers_add(headers, header, value);
}

enum vs_err meta_headers_load(struct actor *a, uint64_t id, struct meta_headers *out)
{
	meta_headers_init(out);
	return files_each_header(a->fs, id, add_stored, out);
}

enum vs_err meta_load_tags(struct actor *a, uint64_t id, char out[VFS_PLACE_XATTR_MAX + 1])
{
	size_t len = 0;
	const enum vs_err err =
		meta_get(a, id, META_HEADER_PREFIX META_TAGS, out, VFS_PLACE_XATTR_MAX, &len);

	out[err ? 0 : len] = 0;
	return err == VS_ERR_NODATA || err == VS_ERR_RANGE ? VS_OK : err;
}

const char *meta_storage_class(struct actor *a, uint64_t id)
{
	char value[sizeof META_CLASS_IA] = "";
	size_t len;

	return !meta_get(a, id, META_HEADER_PREFIX META_CLASS, value, sizeof value - 1, &len) &&
			       !strcmp(value, META_CLASS_IA)
		       ? META_CLASS_IA
		       : "STANDARD";
}

const char *meta_header(const struct meta_headers *m, const char *name)
{
	for (uint32_t n = 0; n < m->count; n++)
		if (!strcmp(meta_header_name(m, n), name))
			return m->xattr[n].value.p;
	return NULL;
}

void meta_headers_remove(struct meta_headers *m, const char *name)
{
	uint32_t kept = 0;

	for (uint32_t n = 0; n < m->count; n++)
		if (strcmp(meta_header_name(m, n), name) != 0)
			m->xattr[kept++] = m->xattr[n];
	m->count = kept;
}

uint32_t meta_headers_list(const struct meta_headers *m, struct vfs_xattr *xattrs)
{
	for (uint32_t n = 0; m && n < m->count; n++)
		xattrs[n] = m->xattr[n];
	return m ? m->count : 0;
}

/* --- the table of parts --- */

void meta_parts_begin(struct writer *w, uint32_t count, enum sum_kind kind)
{
	const size_t len = meta_sum_len(kind);

	writer_u8(w, 1 + count * (PART_SIZE_LEN + len) <= w->cap ? (uint8_t)len : 0);
}

void meta_parts_add(struct writer *w, uint64_t size, const struct sum *sum)
{
	writer_le32(w, (uint32_t)size);
	writer_u8(w, (uint8_t)(size >> 32));
	writer_bytes(w, sum->value, w->p[0]);
}

bool meta_parts_get(struct bytes table, enum sum_kind kind, uint32_t number, struct meta_part *part)
{
	struct reader r = reader_of(table.p, table.len);
	const uint8_t sum_len = reader_u8(&r);

	*part = (struct meta_part){.sum.kind = sum_len ? kind : SUM_NONE};
	if (sum_len != meta_sum_len(part->sum.kind))
		return false;
	for (uint32_t n = 0; n < number && !r.bad; n++) {
		const uint8_t *sum;

		part->off += part->size;
		part->size = reader_le32(&r);
		part->size |= (uint64_t)reader_u8(&r) << 32;
		sum = reader_take(&r, sum_len);
		if (sum)
			memcpy(part->sum.value, sum, sum_len);
	}
	return number && !r.bad;
}
