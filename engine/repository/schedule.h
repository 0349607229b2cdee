/*
 * schedule: where and when a store backs itself up, and how the last attempt went.
 *
 * It is one replicated value, so every member can report on it and a new leader goes on with it.
 * A backup begins by taking the next number, and may finish only while that is still the newest.
 * Little-endian:
 *
 *   u8 version, u8 flags, u64 series, u64 number, u64 written, u64 each of the three times,
 *   u32 every_s, u32 each count, and with u16 lengths: url, endpoint, region, key file, error
 *
 * Version 2 goes on with the fields of struct backup_checks.  It is used only if one of them is
 * set.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_SCHEDULE_H
#define VS_ENGINE_SCHEDULE_H

#include "engine/manifest/inventory.h"
#include "engine/store/keyspace.h"
#include "engine/tier/pack/objstore.h"

#define BACKUP_KEEP_MAX 1000u /* of each period */
#define BACKUP_ERROR_MAX 256u

enum backup_period { BACKUP_EVERY, BACKUP_HOURLY, BACKUP_DAILY, BACKUP_WEEKLY, BACKUP_PERIODS };

#define BACKUP_CHECKS_LEVEL 6u

/* All zero below BACKUP_CHECKS_LEVEL. */
struct backup_checks {
	uint64_t salt;        /* of the attempts since the last backup (backup_writer.h); 0: none */
	uint64_t grants;      /* a digest of the access that the last backup grants */
	uint64_t verified_s;  /* the time of the last backup that was read back whole; 0: none */
	uint64_t round_s;     /* when the last round of reading began */
	uint64_t round_of_s;  /* the time of the backup that it verifies; 0: it has ended */
	uint64_t cursor;      /* the nonce with which it goes on */
	uint32_t barred_node; /* a node that cannot use the place */
	char barred_why[BACKUP_ERROR_MAX]; /* empty: there is none */
};

/* All zero if there never was one. */
struct backup_schedule {
	struct objstore_address place;   /* url: s3://... or an absolute path; empty: it is off */
	char key_file[OBJSTORE_URL_MAX]; /* empty: encrypt as the tier does */
	bool is_plain;                   /* do not encrypt at all */
	uint32_t every_s;                /* the length of BACKUP_EVERY */
	uint32_t keep[BACKUP_PERIODS];

	uint64_t series;    /* random: separates stores that share a place (series.h) */
	uint64_t number;    /* of the last attempt */
	uint64_t written;   /* the number of the last backup of the series; 0: it has none */
	bool is_running;    /* that attempt has not ended, or its node was lost */
	bool is_requested;  /* one more is to begin, whatever the time */
	bool is_doubted;    /* the last backup was found damaged, so the next reads all it shares */
	uint64_t since_s;   /* when the place was set; this and the next two are Unix times */
	uint64_t written_s; /* of the state in the last backup; 0: there is none */
	uint64_t good_s;    /* the same for the last one that lacks no data */
	char error[BACKUP_ERROR_MAX]; /* of the last attempt that ended; empty: it was good */
	struct backup_checks checks;
};

/* "keep", "hourly", "daily" or "weekly": the name of the count in commands. */
const char *backup_period_name(enum backup_period period);

/* VS_ERR_NEWER_FORMAT, _CORRUPT_VALUE, and the errors of keyspace_get. */
enum vs_err VS_MUST_USE backup_schedule_get(struct keyspace *ks, struct backup_schedule *out);
/*
 * Let `change` edit the present value, and store the result durably.  It is called again if the
 * value changes meanwhile.  Its error, those above and those of keyspace_propose.
 */
typedef enum vs_err backup_schedule_fn(void *arg, struct backup_schedule *s);
enum vs_err VS_MUST_USE backup_schedule_change(struct keyspace *ks, backup_schedule_fn *change,
					       void *arg);
/*
 * Turn it off, and end a running backup.  The series goes on if it is turned on again, so the
 * counts and the key file stay: the defaults would delete backups of that series, and add plain
 * ones.
 */
void backup_schedule_clear(struct backup_schedule *s);
void backup_schedule_bar(struct backup_schedule *s, uint32_t node, const char *why);
/* The last backup cannot be restored: it no longer counts as good, and another is asked for. */
void backup_schedule_note_damage(struct backup_schedule *s, const char *why);

/* The shortest period that has a count; 0 if none has. */
uint32_t backup_schedule_interval_s(const struct backup_schedule *s);
bool backup_schedule_is_due(const struct backup_schedule *s, uint64_t now_s);
/* The time since the last good backup, or without one since the place was set. */
uint64_t backup_schedule_age_s(const struct backup_schedule *s, uint64_t now_s);
bool backup_schedule_is_overdue(const struct backup_schedule *s, uint64_t now_s);
/* The same for the last backup that was read back whole. */
uint64_t backup_schedule_verified_age_s(const struct backup_schedule *s, uint64_t now_s);
/* Whether the reading has been stuck for a month. */
bool backup_schedule_is_unverified(const struct backup_schedule *s, uint64_t now_s);

/*
 * Set is_kept[i] for each of the backups, which are in the order of their numbers.  Each count
 * keeps the first backup of that many of the latest periods that have one.  The newest is kept too.
 */
void backup_schedule_retain(const struct backup_schedule *s, const struct listed_backup *backups,
			    size_t count, bool *is_kept);
/* For how long the counts keep backups[i] if every period has a backup. */
uint64_t backup_schedule_lifetime_s(const struct backup_schedule *s,
				    const struct listed_backup *backups, size_t i);

#endif
