/*
 * inspect: what only the bytes of an object can tell, because a mount may have written them.
 *
 * An MD5 that was costly is stored for all nodes.  It is kept apart from the file, so storing it
 * changes no record and disturbs no mount, and a write need not remove it.  It is stored for the
 * file's version, which outlasts defragmentation, and for its chunks, which never change and which
 * renames, copies and snapshots share.  Each new one removes some whose file or newest chunk is
 * gone.
 *
 *   ['S' "md5/" file id "/" part size] -> u8 version (1) | 16 bytes MD5 | the ETag
 *   ['S' "chunk-md5/" hash of size and extents "/" log index "/" offset of the newest chunk "/"
 *        part size] -> u8 version (1) | 16 bytes MD5
 *
 * The numbers are decimal.  With the part size 2^64 - 2, the second kind covers only the first four
 * bytes, and holds the encoding whose magic number they are, padded with zeros.
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_INSPECT_H
#define VS_TOOLS_INSPECT_H

#include "tools/gateway/source.h"
#include "tools/gateway/sum.h"

/* The MD5 and the checksum of a range.  Errors are those of source_read. */
enum vs_err VS_MUST_USE inspect_digest(struct source *s, enum sum_kind kind, uint64_t off,
				       uint64_t len, struct digest *out);
/*
 * Complete the current headers.  What a mount has written has the type of its key by default, and
 * no Content-Encoding that it contradicts.
 */
enum vs_err VS_MUST_USE inspect_headers(struct source *s, const char *key,
					struct meta_headers *out);

#define MD5_CACHE_FILES 4096u

/* The results of this node, and the progress of requests that have run out of time. */
struct md5_cache {
	struct mutex mutex;
	uint64_t uses;
	_Atomic uint64_t next_file, next_layout; /* to sweep: the first numbers of the keys */
	struct md5_entry {
		uint64_t id, part_size;
		char etag[META_ETAG_MAX];
		uint64_t last_use;
		bool is_taken; /* by one request, which owns the rest */
		uint64_t done; /* bytes */
		struct summer part, parts;
		uint8_t md5[META_MD5_LEN]; /* when all are done */
	} entry[MD5_CACHE_FILES];
};

void md5_cache_init(struct md5_cache *m); /* m is zeroed */
void md5_cache_fini(struct md5_cache *m);

/*
 * A part size other than 0 asks for the MD5 of the parts' MD5s, or with META_WHOLE_CRC for that in
 * the first 8 bytes.  False: none is stored.
 */
bool md5_cache_find(const struct source *s, uint64_t part_size, uint8_t md5[META_MD5_LEN]);
/* Whether the MD5 of any version of the file is stored. */
bool md5_cache_has_file(const struct source *s);
/*
 * As md5_cache_find, but it reads the content if need be.  VS_ERR_BUSY: the actor's timeout has
 * passed, and the next call continues.  Other errors are those of source_read.
 */
enum vs_err VS_MUST_USE md5_cache_get(struct md5_cache *m, struct source *s, uint64_t part_size,
				      bool may_store, uint8_t md5[META_MD5_LEN]);
/* Store a known one for the chunks that the file has now.  VS_ERR_NODATA: there is no need. */
enum vs_err VS_MUST_USE md5_cache_keep(struct md5_cache *m, const struct source *s,
				       const uint8_t md5[META_MD5_LEN]);
/* Compute and store it, for as long as p allows.  Errors are also those of a proposal. */
enum vs_err VS_MUST_USE md5_cache_store(struct md5_cache *m, struct source *s, uint64_t part_size,
					const struct vs_progress *p);
/*
 * Store what inspect_headers would read, while the file is local.  The source has only its actor
 * and version.  VS_ERR_NODATA: there is no need, or it is too late.
 */
enum vs_err VS_MUST_USE inspect_store_format(struct md5_cache *m, const struct source *unopened);

#endif
