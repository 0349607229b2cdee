/*
 * spans: a set of byte offsets, as sorted ranges that do not touch.  All zeros is the
 * empty set.
 *
 * Thread rule: pure; one owner.
 */
#ifndef VS_FS_SPANS_H
#define VS_FS_SPANS_H

#include "engine/base/err.h"

#include <stdbool.h>
#include <stdint.h>

struct spans {
	struct span {
		uint64_t start, end; /* end: the first byte behind it */
	} * v;
	uint32_t count, cap;
};

/* [start, end), not empty, is in the set from now on, or not.  VS_ERR_NOMEM: nothing changed. */
enum vs_err VS_MUST_USE spans_set(struct spans *s, uint64_t start, uint64_t end, bool in);
/* Make room for so many ranges.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE spans_reserve(struct spans *s, uint32_t count);
/* The first range that ends behind off; NULL: there is none. */
const struct span *spans_from(const struct spans *s, uint64_t off);
/* Empty, and without memory. */
void spans_clear(struct spans *s);

#endif
