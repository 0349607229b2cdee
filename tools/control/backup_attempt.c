/* One attempt to make a scheduled backup. */
#include "engine/base/assert.h"
#include "engine/repository/series.h"
#include "engine/repository/stored_backup.h"
#include "tools/common/human.h"
#include "tools/common/logfile.h"
#include "tools/control/backup_site.h"
#include "tools/s3/client/backup_place.h"

#include <inttypes.h>
#include <openssl/rand.h>
#include <stdio.h>

struct attempt {
	struct backup_visit
		v; /* its schedule is as it was read, or as this attempt has stored it */
	struct keyspace *keys;
	struct stored_backup_job job;
	bool is_extra;     /* it is made only because of a withdrawal */
	bool has_series;   /* the repository has listed it */
	bool makes_room;   /* the attempt just before has found the place full */
	bool starts_anew;  /* it deletes what failed attempts have uploaded, instead of using it */
	bool is_full;      /* so has this one */
	bool has_bad_part; /* the place has lost or altered an upload */
};

/* False once another attempt has begun or got further, or the place has changed. */
static bool is_current(const struct attempt *a, const struct backup_schedule *s)
{
	const struct backup_schedule *own = &a->v.schedule;

	return s->number == own->number && s->written == own->written &&
	       s->is_running == own->is_running && !strcmp(s->place.url, own->place.url);
}

static bool goes_on(void *attempt, uint64_t done, uint64_t total)
{
	const struct attempt *a = attempt;
	struct backup_schedule s;

	(void)done;
	(void)total;
	return a->v.site->goes_on(a->v.site->arg) && !backup_schedule_get(a->keys, &s) &&
	       is_current(a, &s);
}

static uint64_t random_id(void)
{
	uint64_t id = 0;

	while (!id)
		vs_assert(RAND_bytes((uint8_t *)&id, sizeof id) == 1);
	return id;
}

/* --- the replicated record --- */

struct update {
	const struct attempt *attempt;
	void (*note)(const struct attempt *a, struct backup_schedule *s);
	struct backup_schedule result;
};

static void note_begin(const struct attempt *a, struct backup_schedule *s)
{
	const struct inventory *v = &a->v.repository.inventory;

	if (a->has_series) {
		s->series = v->tier;
		s->written = v->backup_count ? v->backup[v->backup_count - 1].id.number : 0;
		s->checks.salt = a->v.site->has_checks ? a->job.salt : 0;
	}
	s->number++;
	s->is_running = true;
	s->is_requested = false;
}

/* Once this is stored, every later attempt has the backup in its listing, and builds on it. */
static void note_written(const struct attempt *a, struct backup_schedule *s)
{
	s->written = s->number;
	s->written_s = a->job.id.time_s;
	if (!a->job.lost_chunks)
		s->good_s = a->job.id.time_s;
	s->is_doubted &= !a->job.reads_base;
	s->checks.salt = 0;
	s->checks.grants = a->v.site->has_checks ? a->v.site->grants->digest : 0;
	if (s->checks.barred_node == a->v.site->node)
		backup_schedule_bar(s, 0, "");
}

static void note_end(const struct attempt *a, struct backup_schedule *s)
{
	snprintf(s->error, sizeof s->error, "%.*s", (int)sizeof s->error - 1, a->v.why);
	s->is_running = false;
	if (a->has_bad_part)
		s->checks.salt = 0;
}

static enum vs_err apply_note(void *update, struct backup_schedule *s)
{
	struct update *u = update;

	if (!is_current(u->attempt, s))
		return VS_ERR_INTR;
	u->note(u->attempt, s);
	u->result = *s;
	return VS_OK;
}

static enum vs_err record(struct attempt *a,
			  void (*note)(const struct attempt *a, struct backup_schedule *s))
{
	struct update u = {.attempt = a, .note = note};
	const enum vs_err err = backup_schedule_change(a->keys, apply_note, &u);

	if (!err)
		a->v.schedule = u.result;
	return err;
}

/* --- preparing --- */

/*
 * VS_ERR_NO_KEY if a plain backup would follow an encrypted one.  The backup before a new series
 * may be that of the store from which this one was copied.
 */
static enum vs_err require_plain_place(struct attempt *a, uint64_t series)
{
	struct repository *r = &a->v.repository;
	const struct listed_backup *newest = series_newest(&r->inventory, series);
	struct manifest m = {.part = NULL};
	bool is_encrypted;
	enum vs_err err;

	if (!newest)
		newest = series_newest(&r->inventory, 0);
	if (!newest || newest->is_archived)
		return VS_OK;
	err = repository_get_manifest(r, newest, &m);
	is_encrypted = err == VS_ERR_NO_KEY || m.key_id;
	manifest_fini(&m);
	return is_encrypted ? VS_ERR_NO_KEY : repository_is_unusable(err) ? VS_OK : err;
}

/* A series without a backup goes on too, because its failed attempts may have left parts. */
static enum vs_err choose_series(struct attempt *a)
{
	const struct backup_schedule *s = &a->v.schedule;
	struct repository *r = &a->v.repository;
	uint64_t series = 0;
	enum vs_err err = series_find_own(a->keys, &r->inventory, &series);

	if (err)
		return err;
	if (!series && s->series && series_newest(&r->inventory, s->series))
		logfile(LOG_ID_BACKUP_FAILED,
			"%s has later backups of a copy of this store; they stay, and a new series "
			"begins",
			s->place.url);
	else if (!series && !s->written)
		series = s->series;
	if (!series)
		series = random_id();
	if (!a->v.key_id && !s->is_plain)
		err = require_plain_place(a, series);
	return err ? err : repository_choose_series(r, series);
}

/*
 * After a failure, the backups that the counts no longer keep go first, since they may be what
 * fills the place.  That needs a newest backup which is good, and of which the place has all parts.
 */
static bool plan_early_expiry(struct attempt *a)
{
	const struct backup_schedule *s = &a->v.schedule;
	struct repository *r = &a->v.repository;
	struct inventory *v = &r->inventory;
	const struct listed_backup *newest = series_newest(v, v->tier);
	const struct listed_backup next = {.id.time_s = backup_site_now_s(a->v.site)};
	size_t expired = 0;

	if (!newest || newest->id.time_s != s->good_s || newest->id.number != s->written ||
	    s->is_doubted ||
	    series_mark_expired(a->keys, s, v, a->makes_room ? &next : NULL, &expired))
		return false;
	expired -= newest->is_expired;
	v->backup[v->backup_count - 1].is_expired = false;
	/* It is read back if it would be the only one. */
	return expired &&
	       !repository_check(r, newest, 0, expired + 1 == v->backup_count ? UINT64_MAX : 0);
}

/* --- the backup --- */

static enum vs_err write_backup(struct attempt *a)
{
	const struct backup_site *site = a->v.site;
	const struct backup_schedule *s = &a->v.schedule;
	struct store_view view;
	struct store_pin *pin;
	enum vs_err err = site->save_open_files(site->arg, a->v.why);

	a->job.id = (struct backup_id){s->series, s->number, backup_site_now_s(site), random_id()};
	a->job.key_id = a->v.key_id;
	a->job.reads_base = s->is_doubted;
	if (!err)
		err = store_pin(site->store, true, &pin);
	if (err)
		return err;
	a->job.pin = pin;
	(void)series_has_expired(a->keys, &a->job.id, 0); /* starts its timer */
	err = grants_collect(store_view(&view, site->store, pin), site->grants);
	if (!err)
		err = series_record(a->keys, &a->job.id, &a->v.repository.inventory);
	if (!err)
		err = stored_backup_write(&a->v.repository, &a->job);
	store_unpin(site->store, pin);
	a->is_full = err == VS_ERR_TIER_REFUSED && backup_place_is_full(a->v.repository.why);
	a->has_bad_part = err == VS_ERR_BAD_SNAPSHOT;
	return err ? err : record(a, note_written);
}

static enum vs_err remove_expired(struct attempt *a, bool has_leftovers)
{
	struct repository *r = &a->v.repository;
	char name[MANIFEST_NAME_MAX];
	size_t expired = 0;
	enum vs_err err;

	manifest_name(&a->job.id, name);
	inventory_add(&r->inventory, name, a->job.listed.object_len, false, 0);
	err = inventory_finish(&r->inventory);
	if (!err)
		err = series_mark_expired(a->keys, &a->v.schedule, &r->inventory, NULL, &expired);
	/* The backup that was the newest before the withdrawals stays until a regular one. */
	for (size_t i = 0; !err && a->is_extra && i < r->inventory.backup_count; i++) {
		a->is_extra = !r->inventory.backup[i].is_expired;
		r->inventory.backup[i].is_expired = false;
	}
	if (!err)
		err = repository_remove_expired(r);
	return err || !(expired || has_leftovers) ? err : repository_remove_unused(r);
}

/* If nothing can be deleted, a backup still matters. */
static void clear_the_way(struct repository *r, bool expires)
{
	if (expires)
		(void)!repository_remove_expired(r);
	(void)!repository_remove_unused(r);
}

/* A backup that lacks data does not take the place of older ones, which may have it. */
static enum vs_err run(struct attempt *a, const struct vs_progress *progress)
{
	const struct backup_schedule *s = &a->v.schedule;
	const bool has_leftovers = s->is_running || *s->error;
	const bool was_requested = s->is_requested; /* as after the deletion of a backup */
	bool expires;
	enum vs_err begun, err = backup_visit_begin(&a->v, progress);

	if (!err)
		err = choose_series(a);
	a->has_series = !err;
	expires = !err && has_leftovers && plan_early_expiry(a);
	a->starts_anew = expires || a->makes_room || !s->checks.salt;
	a->job.salt = a->starts_anew ? random_id() : s->checks.salt;
	begun = err == VS_ERR_INTR ? err : record(a, note_begin);
	if (begun)
		return begun;
	if (!err && has_leftovers && a->starts_anew)
		clear_the_way(&a->v.repository, expires);
	if (!err)
		err = write_backup(a);
	if (!err && a->job.lost_chunks)
		snprintf(a->v.why, sizeof a->v.why,
			 "it lacks %" PRIu64
			 " damaged chunks; veristore-admin scrub names the files",
			 a->job.lost_chunks);
	else if (!err)
		err = remove_expired(a, has_leftovers || was_requested);
	if (!goes_on(a, 0, 0) || (a->is_full && !a->makes_room))
		return VS_ERR_INTR;
	if (err)
		backup_visit_explain(&a->v, err);
	if (a->is_full)
		snprintf(a->v.why + strlen(a->v.why), sizeof a->v.why - strlen(a->v.why),
			 "; free space there, or lower the counts of the schedule");
	return record(a, note_end);
}

static void log_outcome(const struct attempt *a, const char *earlier_error)
{
	const struct backup_schedule *s = &a->v.schedule;
	char size[HUMAN_MAX];

	if (s->written == s->number)
		logfile(LOG_ID_BACKUP, "backup %016" PRIx64 "-%" PRIu64 " has added %s to %s",
			a->job.id.tier, a->job.id.number, human_bytes(a->job.written_bytes, size),
			s->place.url);
	if (*a->v.why && strcmp(s->error, earlier_error) != 0)
		logfile(LOG_ID_BACKUP_FAILED, "the backup to %s failed: %s", s->place.url,
			a->v.why);
}

bool backup_site_back_up(const struct backup_site *site, const struct backup_schedule *s)
{
	struct backup_schedule now = *s;

	for (bool makes_room = false;; makes_room = true) {
		struct attempt a = {.v = {.site = site, .schedule = now},
				    .keys = store_keyspace(site->store),
				    .job.store = site->store,
				    .is_extra =
					    !backup_schedule_is_due(&now, backup_site_now_s(site)),
				    .makes_room = makes_room};
		const struct vs_progress progress = {goes_on, &a};

		if (!run(&a, &progress))
			log_outcome(&a, s->error);
		backup_visit_end(&a.v);
		if (makes_room || !a.is_full)
			return !*a.v.why;
		now = a.v.schedule;
	}
}
