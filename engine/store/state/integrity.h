/*
 * integrity: the damage that reads and scrubs have found, and how far the scrub has come.
 *
 * Damage is in INTEGRITY_FILE before its finder reports it (E51).  If the disk refuses that, and
 * after damage has gone, the next checkpoint writes the file.
 *
 * Thread rule: thread-safe; it has a mutex of its own.
 */
#ifndef VS_ENGINE_STORE_INTEGRITY_H
#define VS_ENGINE_STORE_INTEGRITY_H

#include "engine/store/damage_list.h"
#include "engine/store/store_int.h"
#include "engine/store/superblock.h"

#define INTEGRITY_FILE "veristore.damage"

enum integrity_event {
	INTEGRITY_CORRUPT_PAGE,  /* a finished scrub resets this count if the damage is gone */
	INTEGRITY_CORRUPT_CHUNK, /* not repaired; a finished scrub resets this count */
	INTEGRITY_REPAIRED_CHUNK,
	INTEGRITY_EVENTS,
};

struct integrity *integrity_new(void);
void integrity_free(struct integrity *in);
/* Take the last scrub and the interrupted one from a checkpoint. */
void integrity_restore(struct store *s, const struct superblock *sb);
/* Read the file once the store is open; nothing is written before.  Fails only in a shortage. */
enum vs_err VS_MUST_USE integrity_load(struct store *s, const struct superblock *sb);
/* Instead, for a store that was just built: the file is to have what was found meanwhile. */
void integrity_keep(struct store *s, const struct superblock *sb);
/* Write the file if it is outdated. */
void integrity_save(struct store *s);

void integrity_count(struct store *s, enum integrity_event event);
uint64_t integrity_total(struct store *s, enum integrity_event event);

/* Add a chunk to the list of damaged ones, or remove it. */
void integrity_set_damaged(struct store *s, struct chunk_id id, bool damaged);
void integrity_flag(struct store *s, enum damage_flag flag);
/* Copy the list, which may name deleted chunks.  Returns its length. */
uint32_t integrity_damaged(struct store *s, struct chunk_id out[STORE_DAMAGED_MAX]);
bool integrity_has(struct store *s, enum damage_flag flag);
/* The chunks of the list, and one for each flag. */
uint32_t integrity_known(struct store *s);

/* Where an unfinished scrub stands; every checkpoint records it.  Phase 0: there is none. */
struct superblock_cursor integrity_scrub_cursor(struct store *s);
void integrity_set_scrub_cursor(struct store *s, struct superblock_cursor cursor);
void integrity_begin_scrub(struct store *s);
/* Clear the flags that nobody has found since it began, and add to result what others found. */
void integrity_finish_scrub(struct store *s, struct store_scrub_result *result);
struct store_scrub_result integrity_last_scrub(struct store *s);

#endif
