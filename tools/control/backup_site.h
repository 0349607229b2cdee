/*
 * backup_site: a node's work for the backup schedule: making a backup, and checking the place.
 *
 * An attempt lists the place, finds its own series there (series.h), takes the next number in the
 * replicated schedule, writes the backup, records the outcome and deletes what has expired.  It
 * stops as soon as another has taken a later number.  It deletes only objects that it listed before
 * it took its own, and only once the salt that named them is out of use.  So even one that has not
 * noticed yet harms no later backup.
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_TOOLS_BACKUP_SITE_H
#define VS_TOOLS_BACKUP_SITE_H

#include "engine/repository/repository.h"
#include "engine/repository/schedule.h"
#include "tools/control/admin_server.h"
#include "tools/control/withdrawals.h"

/* The callbacks get arg. */
struct backup_site {
	struct store *store;
	const struct keyring *tier_keys; /* may be NULL */
	uint32_t node;                   /* 0: there is no cluster */
	uint32_t timeout_ms, threads;
	bool has_checks; /* the feature level is at least BACKUP_CHECKS_LEVEL */
	enum vs_err (*open)(void *arg, const struct objstore_address *place, struct objstore **out);
	enum vs_err (*save_open_files)(void *arg, char *why);
	/* Describe an error of the store in why, or leave that empty. */
	void (*explain)(void *arg, enum vs_err err, char *why);
	bool (*goes_on)(void *arg);
	void *arg;
	struct grants *grants; /* gets those of each state that is backed up */
};

/* --- backup_visit.c: what the other two files share --- */

/* Set the first two fields, and zero the rest. */
struct backup_visit {
	const struct backup_site *site;
	struct backup_schedule schedule;
	struct repository repository;
	struct keyring *own_keys; /* of the schedule's key file */
	uint64_t key_id;          /* for a new backup; 0: none */
	char why[ADMIN_WHY_MAX];  /* empty: no failure, or the error speaks for itself */
};

/*
 * Load the keys, and list the backups of all series.  VS_ERR_STALE: the place lacks the series that
 * the schedule has written there.  Call backup_visit_end after an error too.
 */
enum vs_err VS_MUST_USE backup_visit_begin(struct backup_visit *v,
					   const struct vs_progress *progress);
void backup_visit_end(struct backup_visit *v);
/* Set v->why, unless it has a text. */
void backup_visit_explain(struct backup_visit *v, enum vs_err err);
uint64_t backup_site_now_s(const struct backup_site *site);

/* --- backup_attempt.c --- */

/* Make a backup, and record the outcome in the schedule, of which *s is a copy.  False: it failed.
 */
bool backup_site_back_up(const struct backup_site *site, const struct backup_schedule *s);

/* --- backup_check.c --- */

/*
 * Check that this node could make the next backup, and record that in the schedule.  With `writes`,
 * it also stores and deletes an object.  False: it could not, or the check was interrupted.
 */
bool backup_site_check_access(const struct backup_site *site, const struct backup_schedule *s,
			      bool writes);
/*
 * Check that the place has all of the newest backup, and read back the next parts of all backups.
 * Damage to the newest asks for another.  True: more is to be read at once.
 */
bool backup_site_rehearse(const struct backup_site *site, const struct backup_schedule *s);

#endif
