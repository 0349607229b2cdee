/*
 * group_sim_tier: the object store of a simulated cluster, and those who use it.  Private to
 * tests/sim/group_sim*.c.
 */
#ifndef VS_TESTS_GROUP_SIM_TIER_H
#define VS_TESTS_GROUP_SIM_TIER_H

#include "engine/tier/bucket/bucket_reply.h"
#include "tests/lib/objstore_mem.h"
#include "tests/sim/group_sim_archive.h"

#define TIER_GRACE_S 4u

enum bucket_role {
	BUCKET_MEMBER,
	BUCKET_COPY,   /* of a data directory: it may upload, but must delete no data */
	BUCKET_READER, /* it must change nothing */
};

struct bucket_user {
	struct group_sim *s;
	enum bucket_role role;
	uint32_t node; /* of a member */
	struct tier_config config;
};

enum bucket_fault {
	BUCKET_WORKS,
	BUCKET_DOWN,
	BUCKET_REPLIES, /* with one row of the table, to some kinds of request and some objects */
	BUCKET_HANGS,   /* requests time out, and may take effect all the same */
	BUCKET_FLAKY,   /* some fail at once, likewise */
	BUCKET_FORGETS, /* some uploads are confirmed and dropped */
	BUCKET_GARBLES, /* some downloads have a flipped bit */
	BUCKET_FAULTS
};

struct group_tier {
	struct objstore_mem bucket;
	struct keyring *keys; /* NULL: none */
	uint64_t cache_bytes;
	struct bucket_user member[MESH_NODES + 1], copy, reader;
	struct bucket_outage {
		enum bucket_fault fault;
		uint64_t until_ns;
		const struct bucket_reply *reply;
		uint32_t methods, objects; /* bit masks; the second is over hashes of names */
	} outage[MESH_NODES + 1];
	bool garbled; /* a download has been wrong in this run */
	struct rnd rnd;
	uint64_t markers, last_marker; /* how many the members have written; a hash of its name */
	struct chunk_id newest_pack;   /* the highest first chunk of a pack */

	uint64_t backup_begin; /* the moment of the last acknowledged metadata backup; 0: none */
	bool dropped;          /* `tier drop-backups` was run, which covers damaged ones too */
	bool copy_runs;
	struct env_mem *image;  /* of a member's disk, to be used later; NULL: none */
	uint64_t image_markers; /* `markers` when it was taken */
};

/* --- group_sim_bucket.c; arg is a struct bucket_user */

objstore_open_fn group_bucket_open;

#endif
