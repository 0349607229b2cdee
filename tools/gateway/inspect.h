/*
 * inspect: what only the bytes of an object can tell, because a mount may have written them.
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_INSPECT_H
#define VS_TOOLS_INSPECT_H

#include "tools/gateway/source.h"

/* The MD5 and the checksum of a range.  Errors are those of source_read. */
enum vs_err VS_MUST_USE inspect_digest(struct source *s, enum sum_kind kind, uint64_t off,
				       uint64_t len, struct digest *out);
/* As meta_headers_of, and without a Content-Encoding that a new content contradicts. */
enum vs_err VS_MUST_USE inspect_headers(struct source *s, struct meta_headers *out);

#endif
