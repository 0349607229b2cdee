/*
 * volume_view: a read-only keyspace with the keys and chunks of one volume.  All others are absent.
 *
 * A key is shown only if it reveals that volume:
 *
 *   'O' 'E' 'D' 'X' 'A' 'R' 'G' 'L' 'I'   by its first id
 *   'P' 'N' 'U' 'V' 'M'                   by its second id; a lock epoch by the viewer's session
 *   'W' 'F' 'T'                           by the volume's id, or that of one of its snapshots
 *
 * It also shows three figures of the whole store that every mount needs: the next id, the sum of
 * all reservations, and whether split blocks are allowed.  An id never changes its volume, so the
 * answer for a key cannot become wrong.  A chunk is shown while the volume or one of its snapshots
 * refers to it.
 *
 * Thread rule: thread-safe.  Errors as of a keyspace.
 */
#ifndef VS_ENGINE_VOLUME_VIEW_H
#define VS_ENGINE_VOLUME_VIEW_H

#include "engine/store/volume_record.h"

struct volume_view {
	struct keyspace keyspace;
	struct keyspace *live; /* says who owns what */
	struct keyspace *base; /* has the keys: the same, or a snapshot */
	uint64_t volume, session;
};

/* The result points into v, which must not move.  volume is not 0. */
struct keyspace *volume_view_init(struct volume_view *v, struct keyspace *live,
				  struct keyspace *base, uint64_t volume, uint64_t session);

/* Whether it would show such a thing, if that existed.  VS_ERR_NOENT: no. */
enum vs_err VS_MUST_USE volume_view_admit_id(const struct volume_view *v, uint64_t id);
enum vs_err VS_MUST_USE volume_view_admit_key(const struct volume_view *v, struct bytes key);
enum vs_err VS_MUST_USE volume_view_admit_snapshot(const struct volume_view *v, uint64_t snapshot);
/* Whether it shows that chunk.  VS_ERR_NOENT: no. */
enum vs_err VS_MUST_USE volume_view_admit_chunk(const struct volume_view *v, struct chunk_id chunk);

/*
 * What a certificate names a volume by: its id, and above that a hash of its time of creation.
 * Another cluster of the same CA, or one that was restored, may give the id to another volume.
 */
static inline uint64_t volume_tag(uint64_t id, uint64_t created_ns)
{
	uint8_t time[8];

	put_le64(time, created_ns);
	return checksum_xxh3(time, sizeof time) << SNAPSHOT_OBJECT_BITS | id;
}

static inline uint64_t volume_tag_id(uint64_t tag)
{
	return tag & ((UINT64_C(1) << SNAPSHOT_OBJECT_BITS) - 1);
}

#endif
