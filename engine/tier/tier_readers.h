/*
 * tier_readers: reading a chunk from its pack after the chunk's deletion.
 *
 * A reader holds packs in this node's memory.  The collector passes those over, and a follower that
 * finds one among the garbage has the leader delete nothing for a while.  Holds end with the tier.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_TIER_READERS_H
#define VS_ENGINE_TIER_READERS_H

#include "engine/tier/tier.h"

struct tier_pack {
	struct pack_id id;
	struct pack_layout layout;
};

/* The pack of a live chunk, and the chunk's offset in it.  VS_ERR_NOENT: it is not uploaded. */
enum vs_err VS_MUST_USE tier_find_pack(struct tier *t, struct chunk_id id, struct tier_pack *pack,
				       uint32_t *off);
/* Whether the pack of a live chunk is known to be missing or altered. */
bool tier_has_damaged_pack(struct tier *t, struct chunk_id id);
void tier_hold_pack(struct tier *t, const struct tier_pack *pack);
void tier_release_pack(struct tier *t, const struct tier_pack *pack);
/* The caller verifies the bytes.  It blocks.  VS_ERR_NOENT, _CORRUPT_CHUNK, _TIER_*. */
enum vs_err VS_MUST_USE tier_read_held(struct tier *t, const struct tier_pack *pack, uint32_t off,
				       void *buf, uint32_t len);

/* For the tier: whether a pack is held here, and whether another node may delete such a pack. */
bool tier_has_readers(struct tier *t, const struct pack_id *id);
bool tier_readers_need_hold(struct tier *t);

#endif
