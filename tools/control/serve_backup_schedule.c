#include "tools/control/serve_backup_schedule.h"

#include "engine/object/object_api.h"
#include "engine/repository/repository.h"
#include "engine/repository/series.h"
#include "engine/tier/pack/pack.h"
#include "tools/common/mountinfo.h"
#include "tools/config/config.h"
#include "tools/control/backup_runner.h"
#include "tools/s3/client/backup_place.h"
#include "tools/s3/client/s3.h"
#include "tools/s3/client/s3_versions.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define NS_PER_S UINT64_C(1000000000)
#define PROBE_MS 10000u
#define PROBE "probe"
#define PROBE_PATH BACKUP_PLACE_FOLDER "/" PROBE
#define FIRST_POLL_US 500u /* it grows slowly, so that a short backup is not prolonged */
#define LAST_POLL_US 10000u

struct change {
	struct bytes request;
	uint64_t now_s;
	uint64_t number; /* of the last attempt before it */
	char *why;
	bool deletes;
	bool is_emptied;        /* the bucket that it names lacks the earlier backups */
	const char *protection; /* of that bucket; or NULL */
};

static bool has_number(struct bytes request, const char *name, uint32_t *out)
{
	struct admin_field f;

	if (admin_find(request, name, ADMIN_NUMBER, &f))
		return false;
	*out = f.number < UINT32_MAX ? (uint32_t)f.number : UINT32_MAX;
	return true;
}

static bool has_flag(struct bytes request, const char *name)
{
	uint32_t value;

	return has_number(request, name, &value) && value;
}

static bool has_text(struct bytes request, const char *name, char *out, size_t cap)
{
	struct admin_field f;

	if (admin_find(request, name, ADMIN_BYTES, &f) || f.bytes.len >= cap)
		return false;
	memset(out, 0, cap);
	memcpy(out, f.bytes.p, f.bytes.len);
	return true;
}

static bool has_place(struct bytes request, struct objstore_address *out)
{
	*out = (struct objstore_address){.virtual_host = has_flag(request, "virtual_host")};
	(void)has_text(request, "endpoint", out->endpoint, sizeof out->endpoint);
	if (has_text(request, "region", out->region, sizeof out->region) && !*out->region)
		s3_default_region(out->region, sizeof out->region);
	return has_text(request, "place", out->url, sizeof out->url);
}

static enum vs_err refuse(char *why, const char *reason)
{
	snprintf(why, ADMIN_WHY_MAX, "%s", reason);
	return VS_ERR_INVAL;
}

/* --- checking a new place --- */

static bool is_below(const char *path, const char *directory)
{
	char real[PATH_MAX];

	return directory && *directory && realpath(directory, real) && mountinfo_below(path, real);
}

/* VS_ERR_LOOP: it would be lost with the store. */
static enum vs_err prepare_directory(const struct admin_commands *c, const char *path, bool *is_new,
				     char *why)
{
	char real[PATH_MAX];

	*is_new = !mkdir(path, 0700);
	if ((!*is_new && errno != EEXIST) || !realpath(path, real)) {
		snprintf(why, ADMIN_WHY_MAX, "cannot create %.300s: %s", path, strerror(errno));
		return VS_ERR_INVAL;
	}
	return is_below(real, c->data_dir) || (c->mount && is_below(real, c->mountpoint))
		       ? VS_ERR_LOOP
		       : VS_OK;
}

static void remove_directory(const char *path)
{
	char folder[OBJSTORE_URL_MAX + sizeof BACKUP_PLACE_FOLDER];

	snprintf(folder, sizeof folder, "%s/" BACKUP_PLACE_FOLDER, path);
	rmdir(folder);
	rmdir(path);
}

/* Whatever the name of the endpoint or mount, a probe in this file system is a file here. */
static bool is_in_own_store(const struct admin_commands *c, const char *url)
{
	char directory[MOUNTINFO_PATH_MAX], path[sizeof directory + sizeof PROBE_PATH];
	struct object_path found;

	if (backup_place_is_bucket(url))
		snprintf(path, sizeof path, "%s/" PROBE_PATH, url + strlen("s3://"));
	else if (mountinfo_store_path(url, directory))
		snprintf(path, sizeof path, "%s/" PROBE_PATH, directory);
	else
		return false;
	return !replica_barrier(c->replica) &&
	       !object_api_find(store_keyspace(c->store), bytes_text(path), &found) && found.id;
}

/* VS_ERR_LOOP: it is in the store that is to be backed up. */
static enum vs_err probe(const struct admin_commands *c, const char *url, struct repository *r,
			 struct change *change)
{
	enum vs_err err = repository_put(r, PROBE, bytes_text(PROBE), true);
	const bool is_loop = !err && is_in_own_store(c, url);

	if (!err && !is_loop && backup_place_is_bucket(url))
		change->protection = s3_versions_protection(r->objects, PROBE);
	if (!err)
		err = repository_remove(r, PROBE);
	return is_loop ? VS_ERR_LOOP : err;
}

/* To name an emptied bucket again is to begin anew there.  A directory may only lack its disk. */
static enum vs_err check_place(const struct admin_commands *c, const struct backup_schedule *s,
			       const struct vs_progress *progress, struct change *change)
{
	static const atomic_bool never = false;
	const struct objstore_address *place = &s->place;
	struct repository r = {.progress = progress, .retry_for_ms = PROBE_MS};
	char *why = change->why;
	struct tier_state tier;
	bool is_new = false;
	enum vs_err err = tier_state_get(c->store, NULL, &tier);

	if (!err && tier.mode != TIER_NONE && mountinfo_below(place->url, tier.address.url) &&
	    !strcmp(place->endpoint, tier.address.endpoint))
		err = refuse(why, "the tier uses that prefix; name another bucket or prefix");
	if (!err && !backup_place_is_bucket(place->url))
		err = prepare_directory(c, place->url, &is_new, why);
	if (err && err != VS_ERR_LOOP)
		return err;
	if (!err)
		err = backup_place_open(place, PROBE_MS, &never, &r.objects);
	if (!err)
		err = repository_list(&r);
	change->is_emptied = !err && series_is_absent(s, &r.inventory);
	if (change->is_emptied && !backup_place_is_bucket(place->url)) {
		snprintf(r.why, sizeof r.why, "%s", SERIES_ABSENT);
		err = VS_ERR_INVAL;
	}
	if (!err)
		err = probe(c, place->url, &r, change);
	if (err && is_new)
		remove_directory(place->url);
	if (err == VS_ERR_LOOP)
		err = refuse(why,
			     "backups in the file system itself or in its data directory would "
			     "be lost with it; name a place on other disks");
	else if (err)
		snprintf(why, ADMIN_WHY_MAX, "cannot use %.250s: %s", place->url,
			 *r.why ? r.why : vs_err_text(err));
	repository_fini(&r);
	return err;
}

/* --- deleting one backup --- */

static const struct listed_backup *find_own(const struct inventory *v, uint64_t series,
					    const char *id)
{
	for (size_t i = 0; i < v->backup_count; i++) {
		char text[MANIFEST_NAME_MAX];

		snprintf(text, sizeof text, "%016" PRIx64 "-%" PRIu64, series,
			 v->backup[i].id.number);
		if (v->backup[i].id.tier == series && !strcmp(text, id))
			return &v->backup[i];
	}
	return NULL;
}

/* This deletes its manifest, and the next backup the parts that no other has. */
static enum vs_err delete_backup(const struct admin_commands *c, const struct backup_schedule *s,
				 const char *id, const struct vs_progress *progress, char *why)
{
	static const atomic_bool never = false;
	struct repository r = {.progress = progress, .retry_for_ms = PROBE_MS};
	const struct listed_backup *b = NULL;
	char name[MANIFEST_NAME_MAX];
	uint64_t series = 0;
	enum vs_err err = backup_place_open(&s->place, PROBE_MS, &never, &r.objects);

	if (!err)
		err = repository_list(&r);
	if (!err)
		err = series_find_own(store_keyspace(c->store), &r.inventory, &series);
	if (!err && !(b = find_own(&r.inventory, series, id))) {
		snprintf(why, ADMIN_WHY_MAX,
			 "this store has made no such backup there; see 'restore --list'");
		err = VS_ERR_NOENT;
	} else if (!err &&
		   (b == series_newest(&r.inventory, series) || b->id.time_s >= s->good_s)) {
		err = refuse(why,
			     "a backup can be deleted only once there is a later one that is good");
	} else if (!err) {
		manifest_name(&b->id, name);
		err = repository_remove(&r, name);
	}
	if (err && !*why)
		snprintf(why, ADMIN_WHY_MAX, "cannot use %.250s: %s", s->place.url,
			 *r.why ? r.why : vs_err_text(err));
	repository_fini(&r);
	return err;
}

/* --- changing the schedule --- */

static void apply_place(const struct change *change, struct backup_schedule *s)
{
	struct objstore_address place;

	if (!has_place(change->request, &place))
		return;
	if (change->is_emptied || strcmp(place.url, s->place.url) != 0 ||
	    strcmp(place.endpoint, s->place.endpoint) != 0) {
		s->since_s = change->now_s;
		s->written_s = s->good_s = 0;
		s->is_plain &= change->is_emptied;
		s->is_running = false;
		s->checks = (struct backup_checks){.salt = 0};
		s->is_requested = true;
		s->error[0] = 0;
	}
	s->place = place;
}

static enum vs_err apply_counts(const struct change *change, struct backup_schedule *s)
{
	bool has_counts = has_number(change->request, "every_s", &s->every_s);

	for (enum backup_period p = 0; p < BACKUP_PERIODS; p++) {
		has_counts |= has_number(change->request, backup_period_name(p), &s->keep[p]);
		if (s->keep[p] > BACKUP_KEEP_MAX)
			return VS_ERR_INVAL;
	}
	if (!has_counts && !backup_schedule_interval_s(s)) {
		s->keep[BACKUP_HOURLY] = 24;
		s->keep[BACKUP_DAILY] = 7;
		s->keep[BACKUP_WEEKLY] = 4;
	}
	if (!s->keep[BACKUP_EVERY] && !has_flag(change->request, "every_s"))
		s->every_s = 0;
	if (!s->every_s != !s->keep[BACKUP_EVERY])
		return refuse(change->why, "--every and --keep need each other");
	return backup_schedule_interval_s(s)
		       ? VS_OK
		       : refuse(change->why,
				"all counts would be 0; to stop the backups, use --off");
}

/* A command has found damage in a backup.  The newest may share that object with an older one. */
static void apply_damage(struct bytes request, struct backup_schedule *s)
{
	struct admin_field series, number;
	char cause[OBJSTORE_WHY_MAX];

	if (admin_find(request, "damaged_series", ADMIN_NUMBER, &series) ||
	    admin_find(request, "damaged_number", ADMIN_NUMBER, &number) ||
	    !has_text(request, "damage", cause, sizeof cause) || series.number != s->series)
		return;
	if (number.number == s->written)
		backup_schedule_note_damage(s, cause);
	else
		s->is_doubted = s->is_requested = true;
}

static enum vs_err apply(void *arg, struct backup_schedule *s)
{
	struct change *change = arg;

	change->number = s->number;
	if (has_flag(change->request, "off")) {
		backup_schedule_clear(s);
		return VS_OK;
	}
	apply_place(change, s);
	if (!*s->place.url)
		return refuse(change->why, "there is no backup schedule; name a directory or an "
					   "s3:// address for it");
	if (has_text(change->request, "key_file", s->key_file, sizeof s->key_file))
		s->is_plain = has_flag(change->request, "plain");
	s->is_requested |= has_flag(change->request, "now") || change->deletes;
	apply_damage(change->request, s);
	return apply_counts(change, s);
}

static enum vs_err await_backup(struct keyspace *keys, uint64_t after,
				const struct vs_progress *progress, char *why)
{
	uint32_t pause_us = FIRST_POLL_US;
	struct backup_schedule s;
	enum vs_err err;

	while (!(err = backup_schedule_get(keys, &s))) {
		if (!*s.place.url)
			return refuse(why, "the schedule was turned off meanwhile");
		if (s.number > after && !s.is_running)
			break;
		if (!progress->step(progress->arg, 0, 0))
			return VS_ERR_INTR;
		usleep(pause_us);
		pause_us += pause_us < LAST_POLL_US ? pause_us / 32 : 0;
	}
	if (err || !*s.error)
		return err;
	snprintf(why, ADMIN_WHY_MAX, "the backup to %.200s failed: %s", s.place.url, s.error);
	return VS_ERR_IO_WRITE;
}

static enum vs_err change_schedule(const struct admin_commands *c, struct bytes request,
				   const struct vs_progress *progress, struct writer *w, char *why)
{
	struct keyspace *keys = store_keyspace(c->store);
	struct change change = {request, keyspace_agreed_ns(keys) / NS_PER_S, .why = why};
	struct backup_schedule trial;
	struct objstore_address place;
	char id[MANIFEST_NAME_MAX];
	enum vs_err err = c->read_only ? VS_ERR_ROFS : VS_OK;

	change.deletes = has_text(request, "delete", id, sizeof id);
	/* A refused command must not leave a new directory behind. */
	if (!err)
		err = backup_schedule_get(keys, &trial);
	if (!err)
		err = apply(&change, &trial);
	if (!err && has_place(request, &place))
		err = check_place(c, &trial, progress, &change);
	if (!err && change.deletes)
		err = delete_backup(c, &trial, id, progress, why);
	if (!err)
		err = backup_schedule_change(keys, apply, &change);
	if (err)
		return err;
	if (change.protection)
		admin_put_text(w, "protection", change.protection);
	backup_runner_wake(c->backups);
	return has_flag(request, "now") ? await_backup(keys, change.number, progress, why) : VS_OK;
}

/* --- answering --- */

void serve_put_backup_status(const struct backup_schedule *s, uint64_t now_s, struct writer *w)
{
	if (!*s->place.url)
		return;
#define PUT(key, value, name, help) admin_put_number(w, key, value);
	BACKUP_STATISTICS(PUT)
#undef PUT
}

static enum vs_err put_schedule(const struct admin_commands *c, struct writer *w)
{
	struct keyspace *keys = store_keyspace(c->store);
	struct backup_schedule s;
	struct tier_state tier;
	char series[17];
	enum vs_err err = backup_schedule_get(keys, &s);

	if (!err)
		err = tier_state_get(c->store, NULL, &tier);
	if (err)
		return err;
	admin_put_text(w, "place", s.place.url);
	admin_put_text(w, "endpoint", s.place.endpoint);
	admin_put_text(w, "region", s.place.region);
	admin_put_number(w, "virtual_host", s.place.virtual_host);
	snprintf(series, sizeof series, "%016" PRIx64, s.series);
	admin_put_text(w, "series", s.written ? series : "");
	admin_put_text(w, "key_file", s.key_file);
	admin_put_text(w, "tier_key_file", c->config ? c->config->tier_key : "");
	admin_put_number(w, "encrypted",
			 *s.key_file || (!s.is_plain && (c->first_key_id || tier.key[0].id)));
	admin_put_number(w, "every_s", s.every_s);
	for (enum backup_period p = 0; p < BACKUP_PERIODS; p++)
		admin_put_number(w, backup_period_name(p), s.keep[p]);
	admin_put_number(w, "running", s.is_running || s.is_requested);
	admin_put_text(w, "error", s.error);
	admin_put_number(w, "barred_node", s.checks.barred_node);
	admin_put_text(w, "barred_reason", s.checks.barred_why);
	serve_put_backup_status(&s, keyspace_agreed_ns(keys) / NS_PER_S, w);
	return VS_OK;
}

enum vs_err serve_backup_schedule(void *arg, struct bytes request,
				  const struct vs_progress *progress, struct writer *w, char *why)
{
	const enum vs_err err = has_flag(request, "changes")
					? change_schedule(arg, request, progress, w, why)
					: VS_OK;

	return err ? err : put_schedule(arg, w);
}
