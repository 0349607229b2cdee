/*
 * integrity: the damage that reads and scrubs have found, and how far the scrub has come.
 *
 * Thread rule: thread-safe; it has a mutex of its own.
 */
#ifndef VS_ENGINE_STORE_INTEGRITY_H
#define VS_ENGINE_STORE_INTEGRITY_H

#include "engine/store/store_int.h"
#include "engine/store/superblock.h"

enum integrity_event {
	INTEGRITY_CORRUPT_PAGE,
	INTEGRITY_CORRUPT_CHUNK, /* not repaired; a finished scrub resets this count */
	INTEGRITY_REPAIRED_CHUNK,
	INTEGRITY_EVENTS,
};

struct integrity *integrity_new(void);
void integrity_free(struct integrity *in);
/* Take the last scrub and the interrupted one from a checkpoint. */
void integrity_restore(struct store *s, const struct superblock *sb);

void integrity_count(struct store *s, enum integrity_event event);
uint64_t integrity_total(struct store *s, enum integrity_event event);

/* Add a chunk to the list of damaged ones, or remove it. */
void integrity_set_damaged(struct store *s, struct chunk_id id, bool damaged);
/* Copy the list, which may name deleted chunks.  Returns its length. */
uint32_t integrity_damaged(struct store *s, struct chunk_id out[STORE_DAMAGED_MAX]);

/* Where an unfinished scrub stands; every checkpoint records it.  Phase 0: there is none. */
struct superblock_cursor integrity_scrub_cursor(struct store *s);
void integrity_set_scrub_cursor(struct store *s, struct superblock_cursor cursor);
void integrity_finish_scrub(struct store *s, const struct store_scrub_result *result);
struct store_scrub_result integrity_last_scrub(struct store *s);

#endif
