/*
 * meta: what an object has besides its bytes, and how that is kept in extended attributes.
 *
 *   user.s3.HEADER            a stored header, such as content-type (fs/draft/metadata.h)
 *   user.s3.private           "1": an endpoint of release 0.4.0 must not serve it to the public
 *   trusted.veristore.digest  one of the values below
 *   trusted.veristore.parts   u8 checksum length | for each part: u32, u8 size | checksum
 *   trusted.veristore.body    the bytes of an object that is a directory
 *   trusted.veristore.made    empty; the directory was made for a key, and goes with its last one
 *
 * The digest tells where the content came from:
 *
 *   absent          a mount wrote it
 *   empty           a request stored it, and a mount has begun a write that is not committed
 *   one zero byte   a request stored it without reading it, so its MD5 is unknown
 *   version 1       a request stored it (engine/object/stored_digest.h); the time is the mtime
 *   version 2       a copy onto itself: u8 version | i64 time of the copy | one zero byte, or a
 *                   version 1 whose time is the date of the content
 *
 * A directory is an object if it has a digest, and has an unknown one if it outlasted a DELETE or
 * its mark `made`.  If a program sets its body or digest, fs/ops/xattr.c renews the digest.
 *
 * Thread rule: that of the actor; the rest is pure.
 */
#ifndef VS_TOOLS_META_H
#define VS_TOOLS_META_H

#include "engine/store/versioning_record.h"
#include "tools/s3/server/actor.h"

#define META_HEADER_PREFIX VFS_XATTR_HEADER
#define META_PRIVATE "private"    /* among the headers, but not served */
#define META_TAGS "x-amz-tagging" /* likewise */
#define META_CLASS "x-amz-storage-class"
#define META_CLASS_IA "STANDARD_IA" /* the only one that is stored */
#define META_MTIME "x-amz-meta-mtime"
#define META_NULL_ID "null" /* of the version that a put replaces */
#define META_XATTR_PARTS VFS_XATTR_PARTS
#define META_XATTR_BODY VFS_XATTR_BODY

#define META_PART_MIN (5u << 20) /* bytes of each but the last */
#define META_MD5_LEN 16u
#define META_UPLOAD_LEN 16u
#define META_SUM_MAX 64u
#define META_DIGEST_MAX (62u + META_SUM_MAX)
#define META_ETAG_MAX 48u /* with its quotes and the NUL */
#define META_HEADERS_MAX 128u
#define META_HEADER_BYTES 16384u
#define META_OWN_XATTRS 3u /* that a transaction sets besides the headers */

/* The numbers are stored. */
enum sum_kind {
	SUM_NONE,
	SUM_CRC32,
	SUM_CRC32C,
	SUM_CRC64NVME,
	SUM_SHA1,
	SUM_SHA256,
	/* Release 0.4.0 cannot read a digest or an upload that has one of these. */
	SUM_SHA512,
	SUM_MD5,
	SUM_XXHASH64,
	SUM_XXHASH3,
	SUM_XXHASH128,
	SUM_KINDS,
};

struct sum {
	enum sum_kind kind;
	bool composite; /* it is the checksum of the parts' checksums */
	uint8_t value[META_SUM_MAX];
};

size_t meta_sum_len(enum sum_kind kind);

struct digest {
	uint8_t md5[META_MD5_LEN]; /* with parts: of their MD5s */
	uint16_t parts;            /* 0: it was not a multipart upload */
	uint8_t upload[META_UPLOAD_LEN];
	struct sum sum;
};

struct version_lock {
	enum retention_mode mode;
	bool is_held;
	int64_t until_ms;
};

/* What a versioned bucket records about a version (versions.h).  In a plain bucket it is zeroed. */
struct version_note {
	uint64_t number, nonce;
	bool is_null, is_marker;
	struct version_lock lock;
};

/* One version of an object. */
struct version {
	struct version_note note;
	bool is_noncurrent;
	struct files_attr attr; /* the size of a directory is that of its body */
	int64_t modified_ns;    /* Last-Modified */
	bool is_dated;          /* a PUT has set that time, so no earlier version has a later one */
	bool is_upload; /* a request stored the content, and no mount has committed another */
	bool has_digest;
	struct digest digest;
	char etag[META_ETAG_MAX];
};

/* The value of the attribute, in buf. */
struct bytes meta_digest_encode(const struct digest *d, uint64_t size, int64_t mtime_ns,
				uint8_t buf[META_DIGEST_MAX]);
/* The same for a file that keeps its content, and counts as modified at now_ns.  d may be NULL. */
struct bytes meta_digest_redated(const struct digest *d, const struct files_attr *file,
				 int64_t now_ns, uint8_t buf[META_DIGEST_MAX]);
/* Describe attr with that value, which is untrusted and may be empty. */
void meta_version_of(const struct files_attr *attr, struct bytes digest, struct version *out);
/* Read the value, too.  VS_ERR_NOENT: it is gone, or is neither a file nor a directory object. */
enum vs_err VS_MUST_USE meta_version_load(struct actor *a, const struct files_attr *attr,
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
/* vfs_getxattr for the actor. */
enum vs_err VS_MUST_USE meta_get(struct actor *a, uint64_t id, const char *name, void *buf,
				 size_t cap, size_t *len);
/* Those of object id, as far as they fit. */
enum vs_err VS_MUST_USE meta_headers_load(struct actor *a, uint64_t id, struct meta_headers *out);
/* Its tags in their stored form, which is empty if there are none. */
enum vs_err VS_MUST_USE meta_load_tags(struct actor *a, uint64_t id,
				       char out[VFS_PLACE_XATTR_MAX + 1]);
/* The storage class of object id, or of the upload with that directory.  It is only a label. */
const char *meta_storage_class(struct actor *a, uint64_t id);
/* The value of that header, or NULL. */
const char *meta_header(const struct meta_headers *m, const char *name);
void meta_headers_remove(struct meta_headers *m, const char *name);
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
