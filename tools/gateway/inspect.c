#include "tools/gateway/inspect.h"

#include "tools/gateway/sum.h"

#include <stdlib.h>
#include <strings.h>

#define PIECE_BYTES (1u << 20)
#define MAGIC_LEN 4u

enum vs_err inspect_digest(struct source *s, enum sum_kind kind, uint64_t off, uint64_t len,
			   struct digest *out)
{
	uint8_t *buf = malloc(PIECE_BYTES);
	enum vs_err err = buf ? VS_OK : VS_ERR_NOMEM;
	struct summer summer;

	summer_init(&summer, kind, true);
	for (size_t n; len && !err; off += n, len -= n) {
		n = len < PIECE_BYTES ? (size_t)len : PIECE_BYTES;
		err = source_read(s, off, buf, n);
		summer_add(&summer, bytes_of(buf, err ? 0 : n));
	}
	*out = (struct digest){.parts = 0};
	if (!err && !summer_take(&summer, out))
		err = VS_ERR_NOMEM;
	summer_fini(&summer);
	free(buf);
	return err;
}

/* By RFC 1952 and RFC 8878, whose first frame may be skippable.  Other encodings have no magic. */
static bool contradicts(const char *encoding, uint32_t magic)
{
	if (!strcasecmp(encoding, "gzip"))
		return (magic & 0xffffu) != 0x8b1fu;
	return !strcasecmp(encoding, "zstd") && magic != 0xfd2fb528u &&
	       (magic & ~0xfu) != 0x184d2a50u;
}

enum vs_err inspect_headers(struct source *s, struct meta_headers *out)
{
	uint8_t magic[MAGIC_LEN] = {0};
	size_t len = 0;
	enum vs_err err = meta_headers_of(s->actor, &s->version, out);
	const char *encoding = meta_header(out, "content-encoding");

	if (err || !encoding || s->version.has_digest)
		return err;
	/* Even a digest that is unknown or has another mtime shows that nobody has written. */
	err = vfs_getxattr(s->actor->fs, s->version.attr.id, bytes_text(VFS_XATTR_DIGEST), NULL, 0,
			   &len);
	if (err ? err != VS_ERR_NODATA : len > 0)
		return err;
	err = vfs_read(s->actor->fs, s->file, 0, magic, sizeof magic, &len);
	if (!err && contradicts(encoding, get_le32(magic)))
		meta_headers_drop(out, META_HEADER_PREFIX "content-encoding");
	return err;
}
