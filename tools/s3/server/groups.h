/*
 * groups: the supplementary groups of a user whom the endpoint acts as.
 *
 * Format: u16 count | count x u32 gid
 *
 * Thread rule: pure.
 */
#ifndef VS_TOOLS_GROUPS_H
#define VS_TOOLS_GROUPS_H

#include "engine/base/bytes.h"

#define GROUPS_MAX 256u
#define GROUPS_BYTES_MAX (2u + 4u * GROUPS_MAX)

struct groups {
	uint32_t count, gid[GROUPS_MAX];
};

static inline bool groups_have(const struct groups *g, uint32_t gid)
{
	for (uint32_t n = 0; n < g->count; n++)
		if (g->gid[n] == gid)
			return true;
	return false;
}

/* False: there are too many. */
static inline bool groups_add(struct groups *g, uint32_t gid)
{
	if (g->count < GROUPS_MAX && !groups_have(g, gid))
		g->gid[g->count++] = gid;
	return groups_have(g, gid);
}

static inline void groups_write(const struct groups *g, struct writer *w)
{
	writer_le16(w, (uint16_t)g->count);
	for (uint32_t n = 0; n < g->count; n++)
		writer_le32(w, g->gid[n]);
}

/* Too many make the reader bad. */
static inline void groups_read(struct reader *r, struct groups *out)
{
	const uint32_t count = reader_le16(r);

	r->bad |= count > GROUPS_MAX;
	for (out->count = 0; out->count < count && !r->bad; out->count++)
		out->gid[out->count] = reader_le32(r);
}

#endif
