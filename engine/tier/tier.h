/*
 * tier: keeps the data of chunks in an object store, and the local disk as its cache.
 *
 * The leader uploads packs and deletes garbage; every node evicts and downloads by itself.  The
 * address is part of the replicated state, so a node follows the tier even without an option.
 * On a store without a tier nothing is contacted and nothing is written.
 *
 * Thread rule: thread-safe between tier_open and tier_close.
 */
#ifndef VS_ENGINE_TIER_H
#define VS_ENGINE_TIER_H

#include "engine/tier/pack/pack.h"

#define TIER_MEMBERS_MAX 16u

struct tier;

enum tier_event { TIER_EVENT_INFO, TIER_EVENT_ERROR, TIER_EVENT_DAMAGE };

/* A mount attaches its configured address at most once, so that a detach lasts. */
enum tier_attachment {
	TIER_ATTACHMENT_PENDING,
	TIER_ATTACHMENT_DONE,    /* the mount has had a tier */
	TIER_ATTACHMENT_IGNORED, /* it began with a detached one */
};

struct tier_config {
	/* Attach to it if the store has no tier.  An empty url: only follow the store. */
	struct objstore_address address;
	/* An enum tier_attachment that lasts as long as the mount.  NULL: as long as this tier. */
	_Atomic uint8_t *attachment;
	uint64_t cache_bytes; /* local copies of uploaded data; 0: as many as fit */
	uint64_t place;      /* identifies the machine and the disk, as no image does; 0: unknown */
	uint32_t pack_bytes; /* 0: PACK_BYTES, which is the most */
	uint32_t timeout_ms;
	uint32_t grace_s;       /* until an unreferenced pack is deleted; 0: as stored */
	uint32_t backup_s;      /* between metadata backups; 0: only on request */
	uint32_t backup_keep_s; /* their retention; 0: as stored */
	uint32_t retention_s;   /* the shortest of anything that users can get back; 0: unknown */
	bool passive;           /* only read: the bucket and the local copies never change */
	bool monitored;         /* even if passive, check the bucket in the background */
	objstore_open_fn *open;
	bool (*interrupted)(void);     /* the calling thread should stop waiting; may be NULL */
	uint32_t (*nonblock_ms)(void); /* of that thread, for store_chunk_try_read; may be NULL */
	void (*event)(void *arg, enum tier_event kind, const char *text); /* may be NULL */
	void *arg;
	const struct keyring *keys; /* borrowed; NULL: none */
};

/* The cluster, as far as the tier needs it. */
struct tier_group {
	uint32_t self;
	/* Catch up with the cluster. */
	enum vs_err (*prepare)(void *arg);
	uint32_t (*members)(void *arg, uint32_t ids[TIER_MEMBERS_MAX]);
	void *arg;
	/* Make that member the leader; blocks.  May be NULL. */
	enum vs_err (*transfer)(void *arg, uint32_t to);
};

/* Whether a mount has had a tier in that state, and attaches none again.  It then needs no key. */
bool tier_is_detached(const struct tier_state *st, enum tier_attachment attachment);
/* Whether this member agreed to one of keys, so the others may have changed to it without it. */
bool tier_may_have_rotated(struct store *s, uint32_t node, const struct keyring *keys);
/* Whether keys has every key that the tier uses.  VS_ERR_NO_KEY, with why unless that is NULL. */
enum vs_err VS_MUST_USE tier_require_keys(const struct tier_state *st, const struct keyring *keys,
					  char *why);
/* The same for the tier that a data directory names, without opening its store. */
enum vs_err VS_MUST_USE tier_require_keys_of(struct env *env, const struct keyring *keys,
					     char *why);
/* The address and keys last in use.  After a crash, a member's tree is behind until it has a
 * leader. */
enum vs_err VS_MUST_USE tier_state_at_start(struct store *s, struct tier_state *out);

/* Have a store delete no packs until it takes over, if it has a tier.  As store_propose. */
enum vs_err VS_MUST_USE tier_mark_copy(struct store *s);

/*
 * Whether the bucket at config->address answers one request, and has the packs of s if it needs
 * any.  VS_ERR_TIER_DOWN and _TIER_REFUSED come with why (OBJSTORE_WHY_MAX).
 */
enum vs_err VS_MUST_USE tier_check_bucket(struct store *s, const struct tier_config *config,
					  const atomic_bool *stop, char *why);

/* Call before other threads use s.  group is NULL on a single node.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE tier_open(struct store *s, const struct tier_config *config,
				  const struct tier_group *group, struct tier **out);
/* Start the threads that call the steps below.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE tier_start(struct tier *t);
/* A read-only node starts no change to the bucket, except as a member of a store that is no copy.
 */
void tier_set_read_only(struct tier *t, bool read_only);
/* End all waits; then wait for the threads; then, when nothing else uses the store, free it. */
void tier_cancel(struct tier *t);
void tier_join(struct tier *t);
void tier_close(struct tier *t);

/* One bounded step of the work on the bucket, or on the local disk.  *more: call again. */
enum vs_err VS_MUST_USE tier_step_bucket(struct tier *t, bool *more);
enum vs_err VS_MUST_USE tier_step_cache(struct tier *t, bool *more);
/* Write a whole metadata backup, or delete the expired ones, if that is due. */
enum vs_err VS_MUST_USE tier_step_backup(struct tier *t, bool *more);
/* Scrub the next few objects, and attend to those that have failed, if that is due. */
enum vs_err VS_MUST_USE tier_step_watch(struct tier *t, bool *more);

struct tier_backup_status {
	uint64_t count;     /* of complete metadata backups */
	uint64_t damaged;   /* further ones, whose objects are missing or altered */
	uint64_t replaced;  /* the same, but a later one is complete */
	uint64_t undeleted; /* further ones, which have expired or failed */
	uint64_t time_s;    /* of the newest; 0: there is none */
	uint64_t age_s;     /* of the newest, or else of the tier */
	uint64_t keep_s;
	enum vs_err error;      /* of the last attempt */
	bool scheduled;         /* by this node or another member */
	bool overdue;           /* two scheduled backups are missing */
	bool dropped;           /* all were dropped, and the schedule has not made another yet */
	bool outdated;          /* the newest must not be restored */
	bool lacks_data;        /* the newest omits data that was damaged or refused */
	bool superseded;        /* a restore would take one that this store has not recorded */
	uint64_t old_key_count; /* of those that may need an older key, or are not encrypted */
	bool needs_old_key;     /* the newest does, and another would not */
	bool may_need_old_key;  /* the same, or the leader has not recorded the key yet */
	bool read_only;         /* this node makes none */
};
const char *tier_backup_error_text(enum vs_err err);

struct tier_status {
	struct tier_state state; /* with the address that this node uses, and its rival */
	uint64_t pending_bytes;  /* not uploaded yet */
	uint64_t cached_bytes;   /* uploaded, with a local copy */
	uint64_t remote_bytes;   /* without a local copy */
	uint64_t requests, failures, uploaded_bytes, downloaded_bytes; /* since the start */
	uint64_t damaged; /* chunks that could not be read from their packs */
	uint64_t grace_s;
	uint32_t other_key_node; /* a member whose first key differs from that of this one; or 0 */
	struct tier_backup_status backups;
	bool attaching;  /* the configured tier is still to be attached */
	bool detached;   /* this mount has had a tier, and attaches none again */
	bool rotating;   /* the first key alone would not yet do for a start and a restore */
	bool lacks_data; /* this member has no copy of some data that no pack keeps */
	bool copy;       /* this store is a copy, and has not taken over */
	bool versioned;  /* this node has seen that the bucket keeps deleted objects */
	bool writable;   /* a full disk only slows writers down */
	char error[OBJSTORE_WHY_MAX]; /* why the bucket cannot be used; empty if it can */
};
/* Contacts neither the bucket nor other nodes. */
void tier_status(struct tier *t, struct tier_status *out);
/* Whether the bucket has not been compared with the store since the start. */
bool tier_is_unproven(struct tier *t);
/* Wait for that and the first periodic checks, but only in the seconds after the first call. */
void tier_await_proof(struct tier *t);
/* What cannot be used now for lack of the bucket, for expiry_suspend. */
uint32_t tier_unusable_kinds(struct tier *t);
const char *tier_mode_name(enum tier_mode mode);
/* Turn the figures of the local disk into those of the file system. */
void tier_space(struct tier *t, struct store_space *space);
/* Whether fallocate leaves too little of it for data to pass through, and no upload frees more. */
bool tier_is_all_reserved(struct tier *t, const struct store_space *space);

/* --- commands.  VS_ERR_NOTSUP: no active tier; _TIER_DOWN, _TIER_REFUSED, _NO_KEY, _INTR --- */

/* Wait until all data that is stored now has been uploaded.  VS_ERR_ROFS. */
enum vs_err VS_MUST_USE tier_flush(struct tier *t, const struct vs_progress *p);
/*
 * Download, or drop, this node's copy of a file or tree; adds to *bytes.
 * VS_ERR_NOSPC; VS_ERR_BUSY: nothing is dropped while packs are missing.
 */
enum vs_err VS_MUST_USE tier_warm(struct tier *t, uint64_t object, const struct vs_progress *p,
				  uint64_t *bytes);
enum vs_err VS_MUST_USE tier_evict(struct tier *t, uint64_t object, const struct vs_progress *p,
				   uint64_t *bytes);
/*
 * Return when every member has all data.  After an error the tier stays attached.
 * VS_ERR_NOSPC; VS_ERR_CHANGED: a node gave up.
 */
enum vs_err VS_MUST_USE tier_detach(struct tier *t, const struct vs_progress *p);

/* Signs that the bucket holds a later state than this store, which a take-over would delete. */
struct tier_risks {
	uint64_t newer_backup; /* the number of a metadata backup that this store did not make */
	uint64_t
		missing_packs; /* of this store, while the bucket has packs that it does not know */
	bool later_data;       /* in a pack of another copy */
};
enum vs_err VS_MUST_USE tier_take_over_risks(struct tier *t, struct tier_risks *out);
/*
 * Declare that no other copy of this store needs the packs in the bucket that it reaches now.
 * Deleting resumes after the grace period.  VS_ERR_ROFS.
 */
enum vs_err VS_MUST_USE tier_take_over(struct tier *t);

/*
 * Have the leader back up the metadata, and wait for it; or have it delete all backups so far.
 * VS_ERR_INVAL: the tier's mode does not allow it; VS_ERR_PERM: the store may be a copy;
 * VS_ERR_NOTSUP: the cluster is not upgraded; VS_ERR_ROFS; whatever made the backup fail.
 */
enum vs_err VS_MUST_USE tier_back_up(struct tier *t, const struct vs_progress *p);
enum vs_err VS_MUST_USE tier_drop_backups(struct tier *t);
/* A restore would give a wrong result.  Ask for a new backup, and report that until then. */
enum vs_err VS_MUST_USE tier_outdate_backups(struct tier *t);
/* Ask for a backup, if the store has any.  The request is recorded even while they are suspended.
 */
enum vs_err VS_MUST_USE tier_backups_renew(struct tier *t);
/* True if the catalog cannot be read. */
bool tier_has_backups(struct tier *t);

/*
 * Download and verify every pack and metadata backup, adding to *result.  A damaged pack is
 * uploaded again if copies of its chunks exist; otherwise damaged is called for each affected file.
 * The leader replaces a damaged backup.  VS_OK without a tier.
 */
enum vs_err VS_MUST_USE tier_scrub(struct tier *t, const struct vs_progress *p,
				   struct store_scrub_result *result,
				   void (*damaged)(void *arg, const char *path), void *arg);

enum tier_leaver {
	TIER_LEAVER_SELF,
	TIER_LEAVER_RUNNING, /* another member, which answers requests for chunks */
	TIER_LEAVER_SILENT,  /* one that cannot open its store */
};

/*
 * Before a member's store is given up: verify the packs of which it may have the last local copy,
 * and save what the bucket does not return.  The member itself uploads that again; another takes a
 * copy.  p may be NULL.  VS_OK without a tier; after any error the store must be kept.
 */
enum vs_err VS_MUST_USE tier_secure(struct tier *t, enum tier_leaver who,
				    const struct vs_progress *p);
/* The same in the background, repeated while it fails and is asked for.  VS_ERR_BUSY at first. */
enum vs_err VS_MUST_USE tier_secure_poll(struct tier *t, enum tier_leaver who, uint64_t request);

struct tier_rebuild_result {
	bool tier, address;               /* there is one; its address was lost and is restored */
	uint64_t packs, chunks;           /* index entries and chunk records that were restored */
	uint64_t placeholders, unindexed; /* chunks that still lack checksums, or a pack */
};

/*
 * Mark a store that was salvaged from `original` as a copy, and restore from the bucket what it
 * lost of the tier's records.  damaged: salvage lost something.  t is not started.  *out is set
 * after an error too.  VS_ERR_TIER_*, _NO_KEY, _NEWER_FORMAT, _NOSPC.
 */
enum vs_err VS_MUST_USE tier_rebuild(struct tier *t, struct env *original, bool damaged,
				     struct tier_rebuild_result *out);

#endif
