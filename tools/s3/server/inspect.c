#include "tools/s3/server/inspect.h"

#include "tools/s3/server/old_metadata.h"
#include "tools/s3/wire/media_type.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define PIECE_BYTES (1u << 20)
#define MAGIC_LEN 4u
#define SECOND_NS INT64_C(1000000000)

enum vs_err inspect_digest(struct source *s, enum sum_kind kind, uint64_t off, uint64_t len,
			   struct digest *out)
{
	uint8_t *buf = malloc(PIECE_BYTES);
	struct summer summer;
	enum vs_err err = buf ? VS_OK : VS_ERR_NOMEM;

	summer_init(&summer, kind, true);
	for (uint64_t done = 0; !err && done < len; done += PIECE_BYTES) {
		const size_t n = len - done < PIECE_BYTES ? (size_t)(len - done) : PIECE_BYTES;

		err = source_read(s, off + done, buf, n);
		if (!err)
			summer_add(&summer, bytes_of(buf, n));
	}
	*out = (struct digest){.parts = 0};
	if (!err && !summer_take(&summer, out))
		err = VS_ERR_NOMEM;
	summer_fini(&summer);
	free(buf);
	return err;
}

/* The name of the encoding, by RFC 1952 and RFC 8878, whose first frame may be skippable; or "". */
static const char *encoding_of(const uint8_t first[MAGIC_LEN])
{
	const uint32_t magic = get_le32(first);

	if ((magic & 0xffffu) == 0x8b1fu)
		return "gzip";
	return magic == 0xfd2fb528u || (magic & ~0xfu) == 0x184d2a50u ? "zstd" : "";
}

static enum vs_err VS_MUST_USE check_encoding(struct source *s, struct meta_headers *m)
{
	const char *encoding = meta_header(m, "content-encoding");
	const uint64_t size = s->version.attr.size;
	uint8_t first[MAGIC_LEN] = {0};
	enum vs_err err;

	if (!encoding || !files_commit_keeps_encoding(bytes_text(encoding)))
		return VS_OK;
	err = source_read(s, 0, first, size < MAGIC_LEN ? (size_t)size : MAGIC_LEN);
	if (!err && strcasecmp(encoding, encoding_of(first)) != 0)
		meta_headers_remove(m, "content-encoding");
	return err;
}

/*
 * Sync tools skip a file by the times and MD5s in these items.  On a file that a mount wrote they
 * are most likely those of another content, restored from an archive or copied by an old release.
 */
static void remove_sync_items(struct meta_headers *m)
{
	static const char *const names[] = {META_MTIME, "x-amz-meta-md5chksum",
					    "x-amz-meta-s3cmd-attrs", "x-amz-meta-mc-attrs"};

	for (size_t n = 0; n < sizeof names / sizeof *names; n++)
		meta_headers_remove(m, names[n]);
}

static void add_defaults(const struct files_attr *file, const char *key, struct meta_headers *m)
{
	const int64_t ns = file->mtime_ns;
	const char *type = media_type_of(key);
	char mtime[32];

	snprintf(mtime, sizeof mtime, "%s%lld.%09lld", ns < 0 ? "-" : "", llabs(ns / SECOND_NS),
		 llabs(ns % SECOND_NS));
	if (!meta_header(m, META_MTIME))
		(void)meta_headers_add(m, META_MTIME, bytes_text(mtime));
	if (type && !meta_header(m, "content-type"))
		(void)meta_headers_add(m, "content-type", bytes_text(type));
}

enum vs_err inspect_headers(struct source *s, const char *key, struct meta_headers *out)
{
	const struct version *v = &s->version;
	bool is_vouched = v->is_upload;
	enum vs_err err = meta_headers_load(s->actor, v->attr.id, out);

	if (!err && S_ISREG(v->attr.mode))
		err = old_metadata_apply(s, out, &is_vouched);
	if (!err && !v->is_upload && !is_vouched)
		err = check_encoding(s, out);
	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
	if (!is_vouched)
		remove_sync_items(out);
	if (!v->is_upload)
		add_defaults(&v->attr, key, out);
	return VS_OK;
}
