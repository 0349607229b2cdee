/*
 * restore_record: what another session needs to finish a restore that has begun to change the live
 * tree.  It belongs to a staging directory (staging.h), which stays for as long as it exists, and
 * only the holder of that directory changes it.  The copy itself shows what is left to do.
 *
 * ['S' "restore/" top64] -> u8 version 1, u8 lacks_settings, u64 snapshot, volume, dir, copies,
 *                           u16 length of `above`, path
 * ['S' "restored"] -> u64 index of the last entry in which any restore has changed names
 *
 * A restore of the root of a store with volumes has one record for the whole, whose staging
 * directory is empty, and one for the part that is being exchanged.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_RESTORE_RECORD_H
#define VS_FS_RESTORE_RECORD_H

#include "engine/snapshot/staging.h"

#define RESTORE_RECORD_LEVEL 6u /* earlier releases would remove the staging directory */
#define RESTORE_PATH_MAX 4200u  /* bytes */

struct restore_record {
	uint64_t top;
	uint64_t snapshot; /* only of a whole, which has no other field but `volume` */
	uint64_t volume;   /* of a whole: those with lower ids are done or recorded */
	uint64_t dir, copies;
	bool lacks_settings;      /* a program has written the copy */
	struct bytes above, rest; /* the path of dir, and what follows it */
};

void restore_record_key(struct key *k, uint64_t top);
void restore_record_txn_put(struct txn *t, const struct restore_record *r);
/* The first one after `top`.  *out points into *pair.  VS_ERR_END, _CORRUPT_VALUE. */
enum vs_err VS_MUST_USE restore_record_next(struct keyspace *keys, uint64_t top,
					    struct key_pair *pair, struct restore_record *out);
/* The path from the root. */
struct bytes restore_record_path(const struct restore_record *r);

/*
 * Delete the record, if there is one.  VS_ERR_STALE: another session has taken `own` over.  Without
 * `own`, delete it whoever holds it, and release its directory.
 */
enum vs_err VS_MUST_USE restore_record_end(struct keyspace *keys, uint64_t top,
					   const struct staging *own);

void restore_record_txn_note_change(struct txn *t);
/* *out differs after each such transaction. */
enum vs_err VS_MUST_USE restore_record_last_change(struct keyspace *keys, uint64_t *out);

#endif
