/*
 * inspect: what only the bytes of an object can tell, because a mount may have written them.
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
 * As meta_headers_of.  What a mount has written has the type of its key by default, and no
 * Content-Encoding that it contradicts.
 */
enum vs_err VS_MUST_USE inspect_headers(struct source *s, const char *key,
					struct meta_headers *out);

#define MD5_CACHE_FILES 4096u

/* MD5s by ETag, for all threads.  A request that runs out of time leaves its progress here. */
struct md5_cache {
	struct mutex mutex;
	uint64_t uses;
	struct md5_entry {
		char etag[META_ETAG_MAX];
		uint64_t last_use;
		bool is_taken; /* by one request, which owns the rest */
		uint64_t done; /* bytes */
		struct summer summer;
		uint8_t md5[META_MD5_LEN]; /* when all are done */
	} entry[MD5_CACHE_FILES];
};

void md5_cache_init(struct md5_cache *m); /* m is zeroed */
void md5_cache_fini(struct md5_cache *m);
/* VS_ERR_BUSY: the actor's timeout has passed.  Other errors are those of source_read. */
enum vs_err VS_MUST_USE md5_cache_get(struct md5_cache *m, struct source *s,
				      uint8_t md5[META_MD5_LEN]);

#endif
