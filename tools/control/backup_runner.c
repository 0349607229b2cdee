#include "tools/control/backup_runner.h"

#include "engine/base/worker.h"
#include "engine/repository/repository.h"
#include "engine/repository/series.h"
#include "engine/tier/pack/pack.h"
#include "tools/common/human.h"
#include "tools/common/key_file.h"
#include "tools/common/logfile.h"
#include "tools/config/config.h"
#include "tools/control/maintenance.h"
#include "tools/control/serve_open_files.h"
#include "tools/control/serve_tier.h"
#include "tools/s3/client/backup_place.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define NS_PER_S UINT64_C(1000000000)
#define TICK_MS 1000u
#define RETRY_S 60u
#define AGING_S 60u

struct backup_runner {
	struct worker worker;
	const struct admin_commands *daemon;
	const struct keyring *tier_keys;
	uint64_t retry_ns; /* monotonic; after a failure, no attempt begins by itself before it */
	uint64_t aging_ns; /* monotonic; when series_age is due */
};

struct attempt {
	struct backup_runner *runner;
	struct keyspace *keys;
	struct backup_schedule schedule; /* as it was read, or as this attempt has stored it */
	struct keyring *own_keys;        /* of the schedule's key file */
	struct repository repository;
	struct repository_job job;
	bool has_series;         /* the repository has listed it */
	char why[ADMIN_WHY_MAX]; /* empty: no failure, or the error speaks for itself */
};

static uint64_t agreed_s(struct keyspace *keys)
{
	return keyspace_agreed_ns(keys) / NS_PER_S;
}

/* On every member, so that the next leader knows how old the backups are. */
static void age_backups(struct backup_runner *r)
{
	struct store *store = r->daemon->store;

	if (store_mono_ns(store) < r->aging_ns)
		return;
	r->aging_ns = store_mono_ns(store) + AGING_S * NS_PER_S;
	series_age(store_keyspace(store));
}

/* False once another attempt has begun or got further, or the place has changed. */
static bool is_current(const struct attempt *a, const struct backup_schedule *s)
{
	return s->number == a->schedule.number && s->written == a->schedule.written &&
	       s->is_running == a->schedule.is_running &&
	       !strcmp(s->place.url, a->schedule.place.url);
}

static bool goes_on(void *attempt, uint64_t done, uint64_t total)
{
	const struct attempt *a = attempt;
	struct backup_schedule s;

	(void)done;
	(void)total;
	age_backups(a->runner);
	return !worker_is_stopping(&a->runner->worker) && !a->runner->daemon->read_only &&
	       !backup_schedule_get(a->keys, &s) && is_current(a, &s);
}

/* --- the replicated record --- */

struct update {
	const struct attempt *attempt;
	struct backup_schedule result;
};

static enum vs_err note_begin(void *update, struct backup_schedule *s)
{
	struct update *u = update;
	const struct inventory *v = &u->attempt->repository.inventory;

	if (!is_current(u->attempt, s))
		return VS_ERR_INTR;
	if (u->attempt->has_series) {
		s->series = v->tier;
		s->written = v->backup_count ? v->backup[v->backup_count - 1].id.number : 0;
	}
	s->number++;
	s->is_running = true;
	s->is_requested = false;
	u->result = *s;
	return VS_OK;
}

/* Once this is stored, every later attempt has the backup in its listing, and builds on it. */
static enum vs_err note_written(void *update, struct backup_schedule *s)
{
	struct update *u = update;
	const struct repository_job *job = &u->attempt->job;

	if (!is_current(u->attempt, s))
		return VS_ERR_INTR;
	s->written = s->number;
	s->written_s = job->id.time_s;
	if (!job->lost_chunks)
		s->good_s = job->id.time_s;
	u->result = *s;
	return VS_OK;
}

static enum vs_err note_end(void *update, struct backup_schedule *s)
{
	struct update *u = update;
	const struct attempt *a = u->attempt;

	if (!is_current(a, s))
		return VS_ERR_INTR;
	snprintf(s->error, sizeof s->error, "%.*s", (int)sizeof s->error - 1, a->why);
	s->is_running = false;
	u->result = *s;
	return VS_OK;
}

static enum vs_err record(struct attempt *a, backup_schedule_fn *note)
{
	struct update u = {.attempt = a};
	const enum vs_err err = backup_schedule_change(a->keys, note, &u);

	if (!err)
		a->schedule = u.result;
	return err;
}

/* --- one backup --- */

static enum vs_err choose_key(struct attempt *a)
{
	struct tier_state tier;
	enum vs_err err;

	a->repository.keys = a->runner->tier_keys;
	if (*a->schedule.key_file) {
		if (!key_file_load(a->schedule.key_file, &a->own_keys, a->why, sizeof a->why))
			return VS_ERR_NO_KEY;
		a->repository.keys = a->own_keys;
		a->job.key_id = keyring_id(a->own_keys, 0);
		return VS_OK;
	}
	a->job.is_plain = a->schedule.is_plain;
	if (a->job.is_plain)
		return VS_OK;
	err = tier_state_get(a->job.store, NULL, &tier);
	if (err)
		return err;
	/* A tier that is about to be attached, encrypted or rotated gets the first key too. */
	a->job.key_id = tier.mode != TIER_NONE && tier.key[0].id
				? tier.key[0].id
				: keyring_id(a->runner->tier_keys, 0);
	return !a->job.key_id || keyring_has(a->repository.keys, a->job.key_id) ? VS_OK
										: VS_ERR_NO_KEY;
}

static uint64_t random_id(const struct attempt *a)
{
	struct env *env = a->runner->daemon->disk;
	uint64_t id = 0;

	while (!id)
		env->ops->random(env, &id, sizeof id);
	return id;
}

static bool lists_series(const struct inventory *v, uint64_t series)
{
	for (size_t i = 0; i < v->backup_count; i++)
		if (v->backup[i].id.tier == series)
			return true;
	return false;
}

/* A series without a backup goes on too, because its failed attempts may have left parts. */
static enum vs_err choose_series(struct attempt *a)
{
	const struct inventory *v = &a->repository.inventory;
	uint64_t series = 0;
	enum vs_err err = repository_list(&a->repository);

	if (!err)
		err = series_find_own(a->keys, v, &series);
	if (err)
		return err;
	if (!series && lists_series(v, a->schedule.series))
		logfile(LOG_ID_BACKUP_FAILED,
			"%s has later backups of a copy of this store; they stay, and a new series "
			"begins",
			a->schedule.place.url);
	else if (!series && !a->schedule.written)
		series = a->schedule.series;
	return repository_choose_series(&a->repository, series ? series : random_id(a));
}

static enum vs_err write_backup(struct attempt *a)
{
	const struct admin_commands *c = a->runner->daemon;
	struct store_pin *pin;
	enum vs_err err = serve_save_open_files(c->fs, 0, a->why);

	a->job.id = (struct backup_id){a->schedule.series, a->schedule.number, agreed_s(a->keys),
				       random_id(a)};
	if (!err)
		err = store_pin(c->store, true, &pin);
	if (err)
		return err;
	a->job.pin = pin;
	(void)series_has_expired(a->keys, &a->job.id, 0); /* starts its timer */
	err = series_record(a->keys, &a->job.id, &a->repository.inventory);
	if (!err)
		err = repository_write(&a->repository, &a->job);
	store_unpin(c->store, pin);
	return err ? err : record(a, note_written);
}

static void explain(struct attempt *a, enum vs_err err)
{
	const struct admin_commands *c = a->runner->daemon;

	if (*a->why)
		return;
	if (*a->repository.why &&
	    (err == VS_ERR_TIER_DOWN || err == VS_ERR_TIER_REFUSED || err == VS_ERR_BAD_SNAPSHOT))
		snprintf(a->why, sizeof a->why, "%s", a->repository.why);
	else if (err == VS_ERR_NO_KEY && !a->own_keys && !a->runner->tier_keys)
		snprintf(a->why, sizeof a->why,
			 "the backups are encrypted, but the leader has no key; give 'backup "
			 "schedule' the option --key or --no-encrypt");
	else if (replica_tier(c->replica))
		(void)!serve_tier_explain(replica_tier(c->replica), err, a->why);
	if (!*a->why)
		snprintf(a->why, sizeof a->why, "%s", vs_err_text(err));
}

static enum vs_err prepare(struct attempt *a)
{
	const struct backup_runner *r = a->runner;
	enum vs_err err = choose_key(a);

	if (!err)
		err = backup_place_open(&a->schedule.place,
					r->daemon->config->cluster.timeout_s * 1000,
					&r->worker.stopping, &a->repository.objects);
	if (!err)
		err = choose_series(a);
	a->has_series = !err;
	return err;
}

/* A backup that lacks data does not take the place of older ones, which may have it. */
static enum vs_err run(struct attempt *a)
{
	const bool has_leftovers = a->schedule.is_running || *a->schedule.error;
	enum vs_err err = prepare(a);
	const enum vs_err begun = err == VS_ERR_INTR ? err : record(a, note_begin);

	if (begun)
		return begun;
	/* They may be what fills the place.  If they cannot be deleted, a backup still matters. */
	if (!err && has_leftovers)
		(void)!repository_prune(&a->repository, &a->schedule, NULL);
	if (!err)
		err = write_backup(a);
	if (!err && a->job.lost_chunks)
		snprintf(a->why, sizeof a->why,
			 "it lacks %" PRIu64
			 " damaged chunks; veristore-admin scrub names the files",
			 a->job.lost_chunks);
	else if (!err)
		err = repository_prune(&a->repository, &a->schedule, &a->job);
	if (!goes_on(a, 0, 0))
		return VS_ERR_INTR;
	if (err)
		explain(a, err);
	return record(a, note_end);
}

static void log_outcome(const struct attempt *a, const char *earlier_error)
{
	char size[HUMAN_MAX];

	if (a->schedule.written == a->schedule.number)
		logfile(LOG_ID_BACKUP, "backup %016" PRIx64 "-%" PRIu64 " has added %s to %s",
			a->job.id.tier, a->job.id.number, human_bytes(a->job.written_bytes, size),
			a->schedule.place.url);
	if (*a->why && strcmp(a->schedule.error, earlier_error) != 0)
		logfile(LOG_ID_BACKUP_FAILED, "the backup to %s failed: %s", a->schedule.place.url,
			a->why);
}

static void make_backup(struct backup_runner *r, const struct backup_schedule *s)
{
	const uint32_t interval_s = backup_schedule_interval_s(s);
	struct store *store = r->daemon->store;
	struct attempt a = {.runner = r,
			    .keys = store_keyspace(store),
			    .schedule = *s,
			    .job.store = store};
	const struct vs_progress progress = {goes_on, &a};

	a.repository.progress = &progress;
	r->retry_ns = 0;
	if (!run(&a))
		log_outcome(&a, s->error);
	if (*a.why)
		r->retry_ns = store_mono_ns(store) +
			      (interval_s < RETRY_S ? interval_s : RETRY_S) * NS_PER_S;
	repository_fini(&a.repository);
	keyring_free(a.own_keys);
}

/* --- the thread --- */

static uint32_t step(void *runner, bool timed_out)
{
	struct backup_runner *r = runner;
	const struct admin_commands *c = r->daemon;
	struct keyspace *keys = store_keyspace(c->store);
	struct backup_schedule s;

	(void)timed_out;
	age_backups(r);
	if (!backup_schedule_get(keys, &s) && backup_schedule_is_due(&s, agreed_s(keys)) &&
	    (s.is_requested || store_mono_ns(c->store) >= r->retry_ns) &&
	    maintenance_runs_schedules(c->maintenance))
		make_backup(r, &s);
	return TICK_MS;
}

enum vs_err backup_runner_start(struct admin_commands *c, const struct keyring *tier_keys)
{
	struct backup_runner *r = calloc(1, sizeof *r);

	if (!r)
		return VS_ERR_NOMEM;
	r->daemon = c;
	r->tier_keys = tier_keys;
	worker_init(&r->worker);
	c->backups = r;
	return worker_start(&r->worker, step, r);
}

void backup_runner_stop(struct admin_commands *c)
{
	if (!c->backups)
		return;
	(void)worker_stop(&c->backups->worker);
	worker_fini(&c->backups->worker);
	free(c->backups);
	c->backups = NULL;
}

void backup_runner_wake(struct backup_runner *r)
{
	if (r)
		worker_wake(&r->worker);
}
