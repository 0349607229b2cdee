#include "tools/s3/server/old_metadata.h"

#include "engine/base/checksum.h"
#include "tools/s3/server/inspect.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define STAMP_MAX 1280u
#define EARLY_VERSION 1u
#define EARLY_MAX 32768u
#define READ_MAX (1u << 20) /* a larger file is not read to check its stamp */

enum verdict { SAME_CONTENT, UNKNOWN_CONTENT, OTHER_CONTENT };

static void take_early_items(struct reader r, struct meta_headers *m)
{
	const size_t skip = strlen(META_HEADER_PREFIX);
	char header[KEY_NAME_MAX + 1];

	for (bool is_known = reader_u8(&r) == EARLY_VERSION; is_known;) {
		struct bytes name, value;

		name.len = reader_u8(&r);
		name.p = reader_take(&r, name.len);
		value.len = reader_le16(&r);
		value.p = reader_take(&r, value.len);
		if (r.bad)
			return;
		if (!bytes_starts(name, bytes_text(META_HEADER_PREFIX)))
			continue;
		snprintf(header, sizeof header, "%.*s", (int)(name.len - skip),
			 (const char *)name.p + skip);
		meta_headers_remove(m, header);
		(void)meta_headers_add(m, header, value);
	}
}

/* VS_ERR_NODATA: there is no early copy. */
static enum vs_err VS_MUST_USE apply_early_copy(const struct source *s, struct meta_headers *m)
{
	uint8_t *value = malloc(EARLY_MAX);
	size_t len;
	const enum vs_err err = value ? meta_get(s->actor, s->version.attr.id, VFS_XATTR_EARLY,
						 value, EARLY_MAX, &len)
				      : VS_ERR_NOMEM;

	if (!err)
		take_early_items(reader_of(value, len), m);
	free(value);
	return err == VS_ERR_RANGE ? VS_ERR_NODATA : err;
}

static enum vs_err VS_MUST_USE compare_stamp(struct source *s, const char *stamp, enum verdict *out)
{
	const struct version *v = &s->version;
	struct digest content = v->digest;
	char *end, *etag = strchr(stamp, '#');
	const uint64_t size = strtoull(stamp, &end, 10);
	const bool has_same_time = strtoll(end, NULL, 10) == v->attr.mtime_ns;
	const uint64_t md5 = etag ? strtoull(etag + 1, &end, 16) : 0;
	const bool has_md5 = etag && *end != '/';
	bool knows_md5 = v->has_digest && !content.parts, is_same;

	if (size == v->attr.size && has_md5 && !knows_md5 && size <= READ_MAX) {
		const enum vs_err err = inspect_digest(s, SUM_NONE, 0, size, &content);

		if (err)
			return err;
		knows_md5 = true;
	}
	is_same = etag && (v->has_digest || knows_md5) && md5 == get_be64(content.md5);
	if (size != v->attr.size || (has_md5 && knows_md5 && !is_same))
		*out = OTHER_CONTENT;
	else if (is_same || has_same_time || (!etag && v->is_upload))
		*out = SAME_CONTENT;
	else
		*out = UNKNOWN_CONTENT;
	return VS_OK;
}

static void remove_stamped_items(const char *stamp, struct meta_headers *m)
{
	uint32_t kept = 0;

	for (uint32_t n = 0; n < m->count; n++) {
		const struct vfs_xattr *x = &m->xattr[n];
		char hash[16];

		/* In meta_headers.text, the value follows the name and its NUL. */
		snprintf(hash, sizeof hash, " %08" PRIx32,
			 (uint32_t)checksum_xxh3(x->name.p, x->name.len + 1 + x->value.len));
		if (!strstr(stamp, hash))
			m->xattr[kept++] = *x;
	}
	m->count = kept;
}

enum vs_err old_metadata_apply(struct source *s, struct meta_headers *m, bool *is_vouched)
{
	char stamp[STAMP_MAX];
	enum verdict verdict;
	size_t len;
	enum vs_err err = s->version.is_upload ? VS_ERR_NODATA : apply_early_copy(s, m);

	if (err != VS_ERR_NODATA || !m->count)
		return err == VS_ERR_NODATA ? VS_OK : err;
	err = meta_get(s->actor, s->version.attr.id, VFS_XATTR_STAMP, stamp, sizeof stamp - 1,
		       &len);
	if (err)
		return err == VS_ERR_NODATA || err == VS_ERR_RANGE ? VS_OK : err;
	stamp[len] = 0;
	err = compare_stamp(s, stamp, &verdict);
	if (err)
		return err;
	if (verdict == OTHER_CONTENT)
		remove_stamped_items(stamp, m);
	*is_vouched = verdict == SAME_CONTENT;
	return VS_OK;
}
