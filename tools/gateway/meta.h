/*
 * meta: what an object has besides its bytes, and how that is kept in extended attributes.
 *
 *   user.s3.HEADER            a stored header, such as content-type or x-amz-meta-color
 *   user.s3-stamp             "SIZE MTIME" of the content that was put, and a hash of each item of
 *                             its user metadata; then " #HEX" with 8 bytes of its ETag, if known,
 *                             and "/SIZE" of the first part if there were parts, or "/1" and, if
 *                             known, "=HEX" with the content's CRC-32C if their sizes vary;
 *                             then " @FILE_ID" if that file is older than these;
 *                             then " ~FIRST_MTIME" if MTIME has followed a touch
 *   user.s3.mtime             of a copy: the META_FILE_TIME of its source, or when it was replaced
 *   user.s3.private           "1": the upload asked for that ACL while no grant made it change the
 * mode trusted.veristore.digest  version 1 (fs/record/stored_digest.h), with the mtime as its time;
 *                             or u8 version (2) | i64 time of a copy onto itself | a version 1
 *                             with the date of the content as its mtime, or one zero byte
 *   trusted.veristore.early   stands in for user.s3* while it exists (fs/draft/metadata_early.h)
 *   trusted.veristore.parts   u8 checksum length | for each part: u32, u8 size | checksum
 *   trusted.veristore.body    the bytes of an object that is a directory
 *   trusted.veristore.made    empty; the directory was made for a key, and goes with its last one
 *
 * A stamp's items describe the content only if that has the stamp's MD5.  The file's digest shows
 * this, or else the content must be read, and they are withheld until then.  Without a usable MD5,
 * the stamp must have been put with this file, or match its size and mtime.
 *
 * The commit of a write removes the digest, the stamp and the user metadata.  An older release
 * removes only the digest, and editors copy the other two to a new file; meta_keep_current allows
 * for both.  A digest of one zero byte is unknown; an empty one means that a write has begun.
 * A directory is an object if it has a digest, and has an unknown one if it outlasted a DELETE or
 * its mark `made`.  If a program sets its body or digest, fs/ops/folder.c renews the digest.
 *
 * Thread rule: that of the actor; the rest is pure.
 */
#ifndef VS_TOOLS_META_H
#define VS_TOOLS_META_H

#include "fs/draft/metadata_stamp.h"
#include "tools/gateway/actor.h"

#define META_HEADER_PREFIX "user.s3."
/* Among the headers, but not served as one: the file's time, if Last-Modified does not tell it. */
#define META_FILE_TIME "mtime"
#define META_PRIVATE "private" /* likewise not served; it hides the object from public-read */
#define META_USER_TIME "x-amz-meta-mtime"
#define META_RCLONE_MD5 "x-amz-meta-md5chksum"
#define META_S3CMD_ATTRS "x-amz-meta-s3cmd-attrs"
#define META_XATTR_PARTS METADATA_XATTR_PARTS
#define META_XATTR_BODY VFS_XATTR_BODY

#define META_PART_MIN (5u << 20)  /* bytes of each but the last */
#define META_WHOLE_CRC UINT64_MAX /* as a part size: not an MD5, but the CRC-32C as a u64 */
#define META_MD5_LEN 16u
#define META_UPLOAD_LEN 16u
#define META_SUM_MAX 32u
#define META_DIGEST_MAX (62u + META_SUM_MAX)
#define META_ETAG_MAX 48u /* with its quotes and the NUL */
#define META_HEADERS_MAX 128u
#define META_STAMP_MAX METADATA_STAMP_MAX
#define META_HEADER_BYTES 16384u
#define META_OWN_XATTRS 3u /* that a transaction sets besides the headers */

/* The numbers are stored. */
enum sum_kind { SUM_NONE, SUM_CRC32, SUM_CRC32C, SUM_CRC64NVME, SUM_SHA1, SUM_SHA256, SUM_KINDS };

struct sum {
	enum sum_kind kind;
	bool composite; /* it is the checksum of the parts' checksums */
	uint8_t value[META_SUM_MAX];
};

size_t meta_sum_len(enum sum_kind kind);

struct digest {
	uint8_t md5[META_MD5_LEN]; /* with parts: of their MD5s */
	uint16_t parts;            /* 0: it was not a multipart upload */
	uint64_t part_size;        /* of the first, for a stamp; it is not stored here */
	bool has_crc;
	uint32_t crc; /* CRC-32C of the content; likewise */
	uint8_t upload[META_UPLOAD_LEN];
	struct sum sum;
};

/* Whether the MD5 cannot be computed again from the content and part_size. */
static inline bool meta_parts_vary(const struct digest *d)
{
	return d->parts > 1 && d->part_size == 1;
}

/* The metadata that the content has not proved right. */
enum meta_refuted { META_REFUTED_NONE, META_REFUTED_VALIDATORS, META_REFUTED_ALL };

/* One version of an object. */
struct version {
	struct vfs_attr attr; /* the size of a directory is that of its body */
	int64_t modified_ns;  /* Last-Modified */
	int64_t put_ns;       /* of its digest, even an outdated one; the mtime if unknown; or 0 */
	bool is_dated;        /* a PUT has set that time, so no earlier version has a later one */
	bool has_whole_seconds; /* release 0.3.0 has shown its times so, and tools remember them */
	bool has_digest;
	enum meta_refuted refuted;
	struct digest digest;
	char etag[META_ETAG_MAX];
};

/* The value of the attribute, in buf. */
struct bytes meta_digest_encode(const struct digest *d, uint64_t size, int64_t mtime_ns,
				uint8_t buf[META_DIGEST_MAX]);
/* The same for a file that keeps its content, and counts as modified at now_ns.  d may be NULL. */
struct bytes meta_digest_redated(const struct digest *d, const struct vfs_attr *file,
				 int64_t now_ns, uint8_t buf[META_DIGEST_MAX]);
/* Describe attr with that value, which is untrusted and may be empty. */
void meta_version_of(const struct vfs_attr *attr, struct bytes digest, struct version *out);
/* False below feature level 4, where older releases may be members. */
bool meta_all_upgraded(const struct actor *a);
/* As meta_version_of, but with the ETag of those releases during that time. */
void meta_version_for(const struct actor *a, struct vfs_attr attr, struct bytes digest,
		      struct version *out);
/* Read the value, too.  VS_ERR_NOENT: it is gone, or is neither a file nor a directory object. */
enum vs_err VS_MUST_USE meta_version_load(struct actor *a, const struct vfs_attr *attr,
					  struct version *out);
/* Whether a mount may have uncommitted changes.  The first write ends the digest, a store not. */
bool meta_may_have_writers(const struct actor *a, const struct version *v);
/* Date it as that entry.  A directory on its way was renamed at moved_ns, which may be 0. */
enum vs_err VS_MUST_USE meta_version_named(const struct actor *a, struct version *v, uint64_t dir,
					   struct bytes name, int64_t moved_ns);
/* Whether the list of an If-Match or If-None-Match header names the ETag. */
bool meta_etag_listed(const char *list, const char *etag);
/* The same, but W/"..." names none (RFC 9110, 8.8.3.2). */
bool meta_etag_listed_strongly(const char *list, const char *etag);

/* Stored headers, as attributes whose names and values also end in a NUL.  Not to be copied. */
struct meta_headers {
	uint32_t count;
	size_t len;
	struct vfs_xattr xattr[META_HEADERS_MAX];
	char text[META_HEADER_BYTES];
};

static inline void meta_headers_init(struct meta_headers *m)
{
	m->count = 0;
	m->len = 0;
}

static inline const char *meta_header_name(const struct meta_headers *m, uint32_t n)
{
	return (const char *)m->xattr[n].name.p + strlen(META_HEADER_PREFIX);
}

/* False: the name, the value or all together are too long. */
bool meta_headers_add(struct meta_headers *m, const char *name, struct bytes value);
/* vfs_getxattr for an attribute that describes the committed content. */
enum vs_err VS_MUST_USE meta_get(struct actor *a, uint64_t id, const char *name, void *buf,
				 size_t cap, size_t *len);
/* Those of object id, as far as they fit. */
enum vs_err VS_MUST_USE meta_headers_load(struct actor *a, uint64_t id, struct meta_headers *out);
/* The value of that header, or NULL. */
const char *meta_header(const struct meta_headers *m, const char *name);
/* False: that header is missing, or does not hold a sync tool's MD5. */
bool meta_tool_md5(const struct meta_headers *m, const char *name, uint8_t md5[META_MD5_LEN]);
void meta_headers_remove(struct meta_headers *m, const char *name);
/* Whether one holds only for the present content.  m may be NULL. */
bool meta_describes_content(const struct meta_headers *m);
/* Whether one of those is an application's own, which may be needed to use the content. */
bool meta_has_opaque_items(const struct meta_headers *m);
/* The value of the stamp, in buf.  d may be NULL.  id is 0 for a new file. */
struct bytes meta_stamp(const struct meta_headers *m, const struct digest *d, uint64_t size,
			int64_t mtime_ns, uint64_t id, char buf[META_STAMP_MAX]);

/* What the stamp says about a file.  Only this module reads its text.  Not to be copied. */
struct meta_stamp {
	char text[META_STAMP_MAX];
	const char *items;
	bool same_size, same_time;
	bool is_touched; /* the file had another mtime when it got its headers */
	bool is_own;     /* the file is the one that was put, and no later copy of its attributes */
	bool is_old_copy; /* there is no stamp; see find_old_copy */
};
enum vs_err VS_MUST_USE meta_load_stamp(struct actor *a, const struct version *v,
					struct meta_stamp *s);
/* The same, and all stored headers. */
enum vs_err VS_MUST_USE meta_load(struct actor *a, const struct version *v, struct meta_stamp *s,
				  struct meta_headers *all);
/* Remove the user metadata that was put with another content. */
enum vs_err VS_MUST_USE meta_keep_current(struct actor *a, const struct version *v,
					  const struct meta_stamp *s, struct meta_headers *out);
/* Give the headers of a version the time of its file. */
void meta_follow_mtime(const struct version *v, const struct meta_stamp *s, struct meta_headers *m);

/* What the content must match for its metadata to count. */
struct meta_proof {
	bool exists;
	uint64_t md5, part_size; /* the first 8 bytes; see md5_cache_find */
	enum meta_refuted otherwise;
};
/* False: the stamp has none that a content of this size could match. */
bool meta_stamp_proof(const struct version *v, const struct meta_stamp *s, struct meta_proof *out);
/* False: the stamp decides without the content. */
bool meta_find_proof(const struct version *v, const struct meta_stamp *s,
		     const struct meta_headers *all, struct meta_proof *out);
/* Copy them to xattrs, which has room for META_HEADERS_MAX.  m may be NULL.  Returns the count. */
uint32_t meta_headers_list(const struct meta_headers *m, struct vfs_xattr *xattrs);

/* The table of parts is written with these, and read by meta_parts_get. */
struct meta_part {
	uint64_t off, size;
	struct sum sum; /* SUM_NONE if the checksums did not fit */
};
void meta_parts_begin(struct writer *w, uint32_t count, enum sum_kind kind);
void meta_parts_add(struct writer *w, uint64_t size, const struct sum *sum);
/* Parts are counted from 1, and the table is untrusted.  False: there is no such part. */
bool meta_parts_get(struct bytes table, enum sum_kind kind, uint32_t number,
		    struct meta_part *part);

#endif
