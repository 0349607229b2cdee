#include "fs/state/shared_chunks.h"

#include "engine/base/checksum.h"

void shared_chunks_reset(struct shared_chunks *s, uint64_t salt)
{
	memset(s, 0, sizeof *s);
	s->salt = salt;
}

static uint64_t hash_of(const struct shared_chunks *s, struct chunk_id id)
{
	const uint64_t words[] = {s->salt, id.index, id.data_off};

	return checksum_xxh3(words, sizeof words);
}

uint64_t shared_chunks_add(struct shared_chunks *s, const struct chunk_status *chunk,
			   uint32_t extents, uint64_t bytes)
{
	const uint64_t hash = hash_of(s, chunk->id);
	struct shared_chunk *slot = &s->slot[hash % SHARED_CHUNKS_SLOTS];

	if (chunk_id_cmp(slot->id, chunk->id)) {
		/* The lowest hash wins, so the winner has had the slot since it was first seen. */
		if (slot->id.index && hash_of(s, slot->id) < hash)
			return 0;
		*slot = (struct shared_chunk){.id = chunk->id, .unseen = chunk->refs};
	}
	slot->unseen -= extents < slot->unseen ? extents : slot->unseen;
	slot->used_bytes += bytes;
	return slot->unseen ? 0 : slot->used_bytes;
}

uint64_t shared_chunks_used(const struct shared_chunks *s, struct chunk_id id)
{
	const struct shared_chunk *slot = &s->slot[hash_of(s, id) % SHARED_CHUNKS_SLOTS];

	return chunk_id_cmp(slot->id, id) || slot->unseen ? 0 : slot->used_bytes;
}
