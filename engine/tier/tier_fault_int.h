/*
 * tier_fault_int: the packs that the bucket does not return intact, and the proof that it does.
 *
 * The list of faults is replicated (TIER_FAULT in pack.h).  A finding is in memory until
 * tier_faults_store, and stays there on a read-only node.  An entry counts only while its pack is
 * recorded or the newest backup needs it, since packs are retired without a look at the list.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_TIER_FAULT_INT_H
#define VS_ENGINE_TIER_FAULT_INT_H

#include "engine/object/object_names.h"
#include "engine/tier/tier.h"

/* --- tier_fault.c --- */

/* Stored.  A finding replaces only an entry of a lower kind. */
enum fault_kind {
	FAULT_NONE,
	FAULT_UNREADABLE, /* refused, archived or silent */
	FAULT_DAMAGED,    /* missing, truncated or altered */
	FAULT_UNREPAIRED, /* the same, and a repair has failed */
};

struct tier_fault {
	struct pack_id pack;
	enum fault_kind kind;
	uint32_t node;     /* that found it */
	uint32_t off, len; /* the bytes of the object that are unreadable */
	uint32_t chunks;   /* that are damaged */
};

struct tier_faults *tier_faults_new(void);
void tier_faults_free(struct tier_faults *all);
/* These two do not block. */
void tier_fault_add(struct tier *t, struct tier_fault f);
void tier_fault_add_damage(struct tier *t, const struct pack_id *id, uint32_t chunks);
enum vs_err VS_MUST_USE tier_faults_store(struct tier *t);
enum vs_err VS_MUST_USE tier_fault_remove(struct tier *t, const struct pack_id *id);
void tier_fault_txn(struct txn *txn, const struct tier_fault *f);
/* FAULT_DAMAGED if the entry cannot be read. */
enum fault_kind tier_fault_of(struct tier *t, const struct pack_id *id);
/* The entry after *at, which is empty at first; those of retired packs too.  VS_ERR_END. */
enum vs_err VS_MUST_USE tier_fault_next(struct tier *t, struct key *at, struct tier_fault *out);
/* Set out->damaged, and out->error if that is empty. */
void tier_faults_status(struct tier *t, struct tier_status *out);

/* Naming the files of damaged chunks in the log, once each. */
struct tier_damage *tier_damage_new(void);
void tier_damage_free(struct tier_damage *d);
void tier_damage_add(struct tier *t, struct chunk_id id);
enum vs_err VS_MUST_USE tier_damage_log_files(struct tier *t);

/* --- tier_verify.c.  Errors are those of tier_read_pack. --- */

struct pack_check {
	struct pack pack;
	bool missing;
	bool stale_damage; /* in deleted chunks, which a backup may name, or in the trailer */
	bool bad_trailer;
	uint32_t evicted; /* chunks that were compared and have no local copy */
	uint32_t bad_count;
	struct object_chunk bad[PACK_CHUNKS]; /* the live chunks that the bucket lacks */
};

/* Download c->pack and fill in the rest of *c.  Damage is no error, and is added to the list. */
enum vs_err VS_MUST_USE tier_check_pack(struct tier *t, struct pack_check *c);
/* Compare a pack that is no longer recorded with its own trailer. */
enum vs_err VS_MUST_USE tier_check_garbage(struct tier *t, const struct pack_id *id, bool *damaged);
/*
 * VS_OK: the bucket has just returned all data of this pack that has a local copy, intact (E41).
 * VS_ERR_NOENT: it is missing; _TIER_REFUSED also if it is altered; _COND: it was retired.
 */
enum vs_err VS_MUST_USE tier_prove_pack(struct tier *t, const struct pack_id *id);

/* --- tier_repair.c --- */

struct tier_securing {
	uint64_t request, retry_ns;
	enum tier_leaver who;
	enum vs_err result;
	uint32_t failures;
	bool wanted;
};

/*
 * After tier_check_pack: replace a damaged pack, or take an intact one off the list.  *spoilt: the
 * newest backup that had named the damaged pack, or 0.  VS_ERR_CORRUPT_CHUNK: it stays damaged.
 */
enum vs_err VS_MUST_USE tier_repair_pack(struct tier *t, const struct pack_check *c,
					 uint64_t *spoilt);
/* The part of the watch step that works through the list. */
enum vs_err VS_MUST_USE tier_repair_step(struct tier *t);
/* The part that serves tier_secure_poll. */
void tier_secure_step(struct tier *t);

#endif
