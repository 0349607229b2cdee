/*
 * inspect: what an open object tells beyond its version: the digest of a range, and its headers.
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_INSPECT_H
#define VS_TOOLS_INSPECT_H

#include "tools/s3/server/source.h"
#include "tools/s3/server/sum.h"

/* The MD5 and the checksum of a range.  Errors are those of source_read. */
enum vs_err VS_MUST_USE inspect_digest(struct source *s, enum sum_kind kind, uint64_t off,
				       uint64_t len, struct digest *out);
/*
 * The headers that every client gets.  Those of an upload are as they were stored.  A file that a
 * mount wrote also has its mtime, by default the type of its key, and no Content-Encoding that its
 * first bytes contradict.  VS_ERR_STALE: the file has changed or is gone.
 */
enum vs_err VS_MUST_USE inspect_headers(struct source *s, const char *key,
					struct meta_headers *out);

#endif
