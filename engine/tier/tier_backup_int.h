/*
 * tier_backup_int: what the files for metadata backups share.  Each calls only those before it.
 *
 * Only the leader's backup step and checks of the bucket change the catalog, each on condition of
 * the value that it has read.  So a deposed leader can make a backup fail, but cannot damage one.
 */
#ifndef VS_ENGINE_TIER_BACKUP_INT_H
#define VS_ENGINE_TIER_BACKUP_INT_H

#include "engine/repository/repository.h"
#include "engine/tier/tier_int.h"

/* The ids of TIER_REQUEST records, whose values are numbers of backups. */
enum backup_request {
	REQUEST_BACKUP,    /* make one with at least this number */
	REQUEST_DROP,      /* delete those below it */
	REQUEST_OUTDATED,  /* those below it must not be restored */
	REQUEST_NOTED,     /* those up to it have their grants recorded, or are outdated */
	REQUEST_ENCRYPTED, /* those from it on are known to be encrypted */
	REQUEST_LEAVE,     /* leave all of them, and the packs, to another store; always 0 */
	REQUEST_LACKING,   /* this one omits file data, so replace it once another would not */
};

/* --- tier_catalog.c --- */

/* All zero if there is none.  VS_ERR_NEWER_FORMAT, _CORRUPT_VALUE. */
enum vs_err VS_MUST_USE tier_catalog_get(struct store *s, const struct store_pin *pin,
					 struct catalog *out);
void tier_catalog_txn(struct txn *txn, const struct catalog *c);
/* Replace the catalog, and *c, if it is still *c.  VS_ERR_COND. */
enum vs_err VS_MUST_USE tier_catalog_change(struct tier *t, struct catalog *c,
					    const struct catalog *next);
/*
 * A check reports damaged backups by tier_backups_condemn, with a catalog in which they are marked.
 * The finding stays in memory, and enters the stored catalog whenever this node may commit.  So
 * checks and the status read the catalog with tier_catalog_view, which has all findings.
 */
enum vs_err VS_MUST_USE tier_backups_condemn(struct tier *t, const struct catalog *found);
enum vs_err VS_MUST_USE tier_catalog_view(struct tier *t, struct catalog *out);
enum vs_err VS_MUST_USE tier_catalog_store_findings(struct tier *t);
/* The number of the newest complete backup that may name a pack, or 0. */
enum vs_err VS_MUST_USE tier_backup_naming(struct tier *t, const struct pack_id *id,
					   uint64_t *newest);
/* The same for a damaged garbage pack: mark those backups as damaged, and ask for another. */
enum vs_err VS_MUST_USE tier_backups_lose_pack(struct tier *t, const struct pack_id *id,
					       uint64_t *newest);
/* For a faulty pack that is retired: replace the newest backup if it needs it, or else forget it.
 */
enum vs_err VS_MUST_USE tier_backups_outlive_fault(struct tier *t, const struct tier_fault *f);
uint64_t tier_now_s(struct tier *t);
uint32_t tier_backup_keep_s(const struct tier *t, const struct catalog *c);
/* The shortest interval that a member has.  0: none has a schedule. */
uint64_t tier_backup_every_s(const struct tier *t);
/* Shorter before the first backup, since nothing can be restored without one.  0: no schedule. */
uint64_t tier_backup_interval_s(const struct tier *t, const struct catalog *c);
/*
 * The time since the newest backup, or else since the tier became active.  A time in the future
 * counts too, so that a clock that was set back suspends neither the schedule nor its alarm.
 */
uint64_t tier_backup_distance_s(struct tier *t, const struct tier_state *st,
				const struct catalog *c);
/* Whether the backups were dropped, and none has been made since. */
bool tier_backups_are_dropped(struct tier *t, const struct catalog *c);
/* Whether the newest backup omits data that was damaged or refused. */
bool tier_backup_lacks_data(struct tier *t, const struct catalog *c);
/* Whether the newest backup may be unencrypted, or need an older key that no pack has any more. */
bool tier_backup_lags_key(struct tier *t, const struct tier_state *st, const struct catalog *c);
/* Call before the backup with that number is pinned. */
enum vs_err VS_MUST_USE tier_backup_note_key(struct tier *t, uint64_t key_id, uint64_t number);

/* The tier's bucket as a repository, whose requests are counted and reported.  It must not move. */
struct tier_place {
	struct objstore objects; /* first, since that is what its functions get */
	struct tier *t;
	struct repository r;
};

void tier_place_init(struct tier *t, struct tier_place *p);
/* The same, and list the backups of that tier.  Call repository_fini after an error too. */
enum vs_err VS_MUST_USE tier_place_list(struct tier *t, uint64_t tier, struct tier_place *p);
void tier_manifest_name(uint64_t tier, const struct catalog_entry *e, char name[MANIFEST_NAME_MAX]);
/* VS_ERR_NOENT; VS_ERR_TIER_REFUSED also if it exists but was not listed, so has no length. */
enum vs_err VS_MUST_USE tier_place_find(struct tier_place *p, const struct catalog_entry *e,
					const struct listed_backup **out);
enum vs_err VS_MUST_USE tier_manifest_get(struct tier_place *p, const struct catalog_entry *e,
					  struct manifest *out);

/* --- tier_outdated.c --- */

/* Record the grants of that backup, before its manifest is uploaded or after it is restored. */
enum vs_err VS_MUST_USE tier_backup_note_grants(struct tier *t, const struct store_pin *pin,
						uint64_t number);
/* At the same times, record that it omits file data. */
enum vs_err VS_MUST_USE tier_backup_note_lack(struct tier *t, uint64_t number);
/* Ask for a backup if the existing ones may hold a grant that was withdrawn.  VS_ERR_COND. */
enum vs_err VS_MUST_USE tier_backups_review_grants(struct tier *t);
/* Whether the newest backup is still to be replaced after that, or after tier_outdate_backups. */
bool tier_backup_is_outdated(struct tier *t);

/* --- tier_backup_verify.c --- */

/*
 * Mark the backups in *c that cannot be restored; the caller reports that.  With read_back their
 * parts are downloaded, else only those that are suspect or not listed.  *superseded: a restore
 * would choose another backup.
 */
enum vs_err VS_MUST_USE tier_backup_verify(struct tier *t, const struct tier_state *st,
					   const struct vs_progress *read_back, struct catalog *c,
					   bool *superseded);

enum backup_check { CHECK_NEWEST, CHECK_ALL };

/*
 * The same without read_back, and report the result.  No effect on a store that may be a copy.
 * VS_ERR_COND: the leader has yet to record another store's marker.
 */
enum vs_err VS_MUST_USE tier_backups_check(struct tier *t, const struct tier_state *st,
					   enum backup_check which, bool *superseded);

/* --- tier_backup_write.c --- */

/* Make a backup, and update *c. */
enum vs_err VS_MUST_USE tier_backup_write(struct tier *t, const struct tier_state *st,
					  struct catalog *c);

/* --- tier_backup.c --- */

/* Keep the timers of all backups running, so that a change of leader does not reset them. */
void tier_backups_age(struct tier *t);
/* Set *next to *c with all backups expired that are no longer wanted. */
enum vs_err VS_MUST_USE tier_backup_plan(struct tier *t, const struct tier_state *st,
					 const struct catalog *c, struct catalog *next);

/* --- tier_scrub.c --- */

/* The pass after a start.  VS_OK: the status now shows whatever the bucket lacks. */
enum vs_err VS_MUST_USE tier_scrub_listing(struct tier *t);

#endif
