/*
 * catalog: a store's list of its metadata backups, which is one replicated value.
 *
 *   RUNNING -> COMPLETE -> EXPIRED -> removed, once its objects are deleted
 *      |          `-> DAMAGED -^
 *      `-----------------------'
 *
 * A backup is entered before its state is pinned, and keeps its packs in every state.
 * Little-endian:
 *
 *   u8 version, u64 next number, u32 retention in seconds, u32 error, and for each backup from
 *   the oldest on: u64 number, u64 time, u64 nonce, u64 epoch, u8 state
 *
 * Thread rule: pure.
 */
#ifndef VS_ENGINE_CATALOG_H
#define VS_ENGINE_CATALOG_H

#include "engine/base/bytes.h"
#include "engine/base/err.h"

#define CATALOG_COMPLETE_MAX 100u
#define CATALOG_ENTRIES_MAX 120u
#define CATALOG_BYTES_MAX (17 + 33 * CATALOG_ENTRIES_MAX)

enum backup_state { BACKUP_RUNNING = 1, BACKUP_COMPLETE, BACKUP_EXPIRED, BACKUP_DAMAGED };

struct catalog_entry {
	uint64_t number, time_s, nonce;
	uint64_t epoch; /* it names no pack of a later one */
	enum backup_state state;
};

/* All zero before the first backup. */
struct catalog {
	uint64_t next;     /* above every number that was used */
	uint32_t keep_s;   /* 0: the default */
	enum vs_err error; /* why the last attempt failed; VS_ERR_COND: it was abandoned */
	uint32_t count;
	struct catalog_entry entry[CATALOG_ENTRIES_MAX];
};

struct bytes catalog_encode(const struct catalog *c, uint8_t buf[CATALOG_BYTES_MAX]);
/* VS_ERR_NEWER_FORMAT, _CORRUPT_VALUE. */
enum vs_err VS_MUST_USE catalog_decode(struct bytes value, struct catalog *out);

static inline bool catalog_is_kept(const struct catalog_entry *e)
{
	return e->state == BACKUP_COMPLETE || e->state == BACKUP_DAMAGED;
}

uint32_t catalog_count(const struct catalog *c, enum backup_state state);
/* The last entry in that state, or NULL. */
const struct catalog_entry *catalog_newest(const struct catalog *c, enum backup_state state);
/* The damaged backups that no complete one follows. */
uint32_t catalog_count_unreplaced(const struct catalog *c);
/* Whether a backup with a number below `before` may name a pack of that epoch. */
bool catalog_may_name(const struct catalog *c, uint64_t epoch, uint64_t before);

/* Enter a running backup, whose number is at least c->next.  One that ran before is abandoned. */
void catalog_begin(struct catalog *c, uint64_t number, uint64_t time_s, uint64_t nonce);
/*
 * End the running backup, if there is one.  Beyond the limit a damaged backup expires, or else the
 * densest.
 */
void catalog_complete(struct catalog *c, uint64_t epoch);
void catalog_fail(struct catalog *c, enum vs_err err);
/* Mark that backup as damaged.  False: there is no such complete one. */
bool catalog_condemn(struct catalog *c, uint64_t nonce);

#endif
