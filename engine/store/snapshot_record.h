/*
 * snapshot_record: one named snapshot, and which keys it can contain.  The format is described in
 * snapshot_catalog.h.
 *
 * Thread rule: pure.
 */
#ifndef VS_ENGINE_STORE_SNAPSHOT_RECORD_H
#define VS_ENGINE_STORE_SNAPSHOT_RECORD_H

#include "engine/base/err.h"
#include "engine/store/keys.h"

#define SNAPSHOTS_MAX 1024u /* of the store, and of each volume */
#define SNAPSHOT_UNUSED_MAX 64u
#define SNAPSHOT_RECORD_MAX (34u + 8u * SNAPSHOT_UNUSED_MAX + KEY_NAME_MAX)
#define SNAPSHOT_RECORD_INDEX_OFF 8u

struct snapshot_record {
	uint64_t id;         /* snapshot_id; its number counts up from 1, and is never reused */
	uint64_t index;      /* of the log entry that took it */
	uint64_t created_ns; /* since 1970 */
	uint64_t ids_end;    /* ids from here on were allocated later */
	uint8_t period;      /* of the schedule that took it; 0: taken by hand */
	bool has_saved;      /* it has the saved versions of open files; from feature level 5 on */
	uint8_t unused_count;
	uint64_t unused[SNAPSHOT_UNUSED_MAX]; /* contents that belonged to no named file */
	char name[KEY_NAME_MAX + 1];
};

static inline uint64_t snapshot_last_id(const struct snapshot_record *head)
{
	return head->created_ns;
}

/* The key of the head of a volume's catalog, or of the store's.  The snapshots follow it. */
void snapshot_head_key(struct key *k, uint64_t volume);
/* The key that says that pruning is due for that catalog. */
void snapshot_prune_key(struct key *k, uint64_t volume);

/* The result points into out. */
struct bytes snapshot_record_encode(const struct snapshot_record *n,
				    uint8_t out[SNAPSHOT_RECORD_MAX]);
/* VS_ERR_CORRUPT_VALUE. */
enum vs_err VS_MUST_USE snapshot_record_decode(struct bytes value, struct snapshot_record *out);

/* The id that tells the volume of a key that snapshots can contain; 0 for any other key. */
uint64_t snapshot_subject(struct bytes key);
/* Whether a snapshot can contain key.  For one of a volume, the key must be of that volume. */
bool snapshot_covers(const struct snapshot_record *snapshot, struct bytes key);
bool snapshot_covers_content(const struct snapshot_record *n, uint64_t content);

#endif
