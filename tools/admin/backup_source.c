#include "tools/admin/backup_source.h"

#include "tools/common/human.h"
#include "tools/common/key_file.h"
#include "tools/common/words.h"
#include "tools/control/wire/json.h"
#include "tools/s3/client/backup_place.h"
#include "tools/s3/client/s3.h"
#include "tools/s3/client/s3_versions.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#define SERIES_LEN 16u
#define RETRY_TIMEOUTS 10u /* a restore that gives up has to begin again */

bool backup_source_is_place(const char *name)
{
	struct stat st;

	return backup_place_is_bucket(name) || (!stat(name, &st) && S_ISDIR(st.st_mode));
}

/* --- opening --- */

static bool step(void *source, uint64_t done, uint64_t total)
{
	struct backup_source *s = source;

	if (total)
		bar_update(&s->bar, done, total);
	return !atomic_load(s->client->stop);
}

enum admin_exit backup_source_ask_daemon(struct backup_source *s, struct admin_client *c)
{
	static struct admin_field key_file; /* c keeps it */
	struct objstore_address *a = &s->scheduled;
	struct admin_request r;
	struct admin_field text;
	struct admin_frame f;
	enum admin_exit rc;

	admin_request_init(&r, "backup_schedule", true);
	r.reads = true;
	rc = admin_call(c, &r, &f);
	if (rc || !*admin_text(&f, "place", &text)) {
		admin_say("%sname the backup files, or the place of the backups",
			  rc ? "" : "no backups are scheduled; ");
		return ADMIN_USAGE;
	}
	snprintf(a->url, sizeof a->url, "%.511s", text.text);
	snprintf(a->endpoint, sizeof a->endpoint, "%.511s", admin_text(&f, "endpoint", &text));
	snprintf(a->region, sizeof a->region, "%.63s", admin_text(&f, "region", &text));
	a->virtual_host = admin_number(&f, "virtual_host") != 0;
	snprintf(s->series, sizeof s->series, "%.16s", admin_text(&f, "series", &text));
	s->daemon = c;
	if (c->keys || !admin_number(&f, "encrypted"))
		return ADMIN_OK;
	if (!*admin_text(&f, "key_file", &key_file))
		(void)admin_text(&f, "tier_key_file", &key_file);
	c->key_path = key_file.text;
	if (key_file_load(c->key_path, &c->keys, s->why, sizeof s->why))
		return ADMIN_OK;
	admin_say("%s; name the key file with --key", s->why);
	return ADMIN_FAILED;
}

/* Without a bucket, the options describe the tier of a new store, and not the backup. */
static enum admin_exit take_options(struct backup_source *s, struct objstore_address *address,
				    uint32_t *timeout_ms)
{
	static struct config c;
	const bool is_known = *s->scheduled.url && !s->options;

	if (!backup_parse_options(s->options ? s->options : "", is_known ? NULL : s->place, true,
				  &c))
		return ADMIN_USAGE;
	if (*c.tier_key && !s->keys) {
		if (!key_file_load(c.tier_key, &s->own_keys, s->why, sizeof s->why))
			return backup_source_finish(s, VS_ERR_CONFIG);
		s->keys = s->own_keys;
	}
	*address = is_known ? s->scheduled : c.tier;
	*timeout_ms = c.cluster.timeout_s * 1000;
	s3_read_environment();
	if (!*address->region)
		s3_default_region(address->region, sizeof address->region);
	return ADMIN_OK;
}

static enum admin_exit open_place(struct backup_source *s)
{
	static const atomic_bool never = false;
	struct objstore_address address = {.virtual_host = 0};
	enum admin_exit rc = ADMIN_OK;
	uint32_t timeout_ms = 0;
	enum vs_err err = VS_OK;

	if (backup_place_is_bucket(s->place))
		rc = take_options(s, &address, &timeout_ms);
	else if (snprintf(address.url, sizeof address.url, "%s", s->place) >=
		 (int)sizeof address.url)
		err = VS_ERR_NAMETOOLONG;
	if (rc)
		return rc;
	s->repository = (struct repository){.keys = s->keys,
					    .progress = &s->progress,
					    .retry_for_ms = timeout_ms < UINT32_MAX / RETRY_TIMEOUTS
								    ? RETRY_TIMEOUTS * timeout_ms
								    : UINT32_MAX,
					    .first_retry_for_ms = timeout_ms,
					    .threads = REPOSITORY_THREADS_MAX};
	if (!err)
		err = backup_place_open(&address, timeout_ms, &never, &s->repository.objects);
	if (!err && s->deleted)
		err = s3_versions_read_first(&s->repository.objects);
	if (!err)
		err = repository_list(&s->repository);
	return err ? backup_source_finish(s, err) : ADMIN_OK;
}

enum admin_exit backup_source_open(struct backup_source *s, char *const *names, int count)
{
	const struct keyring *keys = s->client->keys ? s->client->keys : s->keys;
	const struct backup_chain_config config = {keys, &s->progress, s->why, sizeof s->why,
						   s->use};
	enum vs_err err;

	s->keys = keys;
	s->progress = (struct vs_progress){step, s};
	bar_init(&s->bar, s->label);
	s->bar.bytes = true;
	s->place = count == 1 && backup_source_is_place(names[0]) ? names[0] : NULL;
	if (!count)
		s->place = s->scheduled.url;
	if (s->deleted && !(s->place && backup_place_is_bucket(s->place))) {
		admin_say("--deleted needs the s3:// address of scheduled backups; for a "
			  "directory, use "
			  "a snapshot of its disk");
		return ADMIN_USAGE;
	}
	if (s->place)
		return open_place(s);
	if (s->from) {
		admin_say("--from needs the directory or s3:// address of scheduled backups");
		return ADMIN_USAGE;
	}
	err = backup_chain_open(names, count, &config, &s->chain);
	return err ? backup_source_finish(s, err) : ADMIN_OK;
}

static enum admin_exit check_has_backups(const struct backup_source *s)
{
	if (s->repository.inventory.backup_count)
		return ADMIN_OK;
	admin_say("%s has no scheduled backup; give the place exactly as in 'backup schedule'",
		  s->place);
	return ADMIN_NOT_FOUND;
}

static enum admin_exit open_stored(struct backup_source *s, const struct listed_backup *b)
{
	const enum vs_err err = stored_backup_open(&s->repository, b, &s->stored);
	char id[BACKUP_ID_TEXT_MAX], time[HUMAN_MAX];

	backup_id_text(&b->id, id);
	if (err == VS_ERR_NO_KEY) {
		admin_say("backup %s %s", id,
			  s->keys ? "is encrypted with a key that is not in the key file; name "
				    "another file with --key"
				  : ZREADER_NEEDS_KEY);
		return ADMIN_FAILED;
	}
	if (err)
		return backup_source_finish(s, err);
	/* Whoever can write to the place could have made it. */
	if (s->keys && !s->stored.manifest.key_id) {
		admin_say(
			"backup %s is not encrypted, so the key cannot vouch for it; if you trust "
			"%s, read it without a key%s",
			id, s->place,
			s->daemon ? ": name that place in the command, so that the schedule's key "
				    "is not used"
				  : "");
		return ADMIN_FAILED;
	}
	words_line(stderr, "reading backup %s of %s", id, human_time(b->id.time_s, time));
	s->stream = stored_backup_stream(&s->stored);
	return ADMIN_OK;
}

enum admin_exit backup_source_choose(struct backup_source *s)
{
	const struct listed_backup *b;
	enum admin_exit rc;

	if (s->chain) {
		s->stream = backup_chain_stream(s->chain);
		return ADMIN_OK;
	}
	rc = check_has_backups(s);
	if (!rc && s->deleted && (!s->from || strlen(s->from) == SERIES_LEN)) {
		admin_say("whoever has deleted backups may also have added some; choose one by its "
			  "time "
			  "in 'restore --list --deleted', and name it with --from");
		return ADMIN_USAGE;
	}
	if (!rc)
		rc = backup_find(&s->repository.inventory, s->place,
				 s->from || !*s->series ? s->from : s->series, &b);
	return rc ? rc : open_stored(s, b);
}

enum admin_exit backup_source_list(struct backup_source *s)
{
	const struct inventory *v = &s->repository.inventory;
	const enum admin_exit rc = check_has_backups(s);
	char id[BACKUP_ID_TEXT_MAX], time[HUMAN_MAX], stored[HUMAN_MAX];

	if (!rc && !s->client->json)
		printf("%-26s %-*s%s\n", "ID", s->deleted ? 26 : 0, "TIME",
		       s->deleted ? "STORED" : "");
	for (size_t i = 0; i < v->backup_count; i++) {
		const struct backup_id *b = &v->backup[i].id;

		backup_id_text(b, id);
		if (s->client->json)
			json_line(stdout,
				  json_pack("{s:s, s:I, s:o*}", "id", id, "time_s",
					    (json_int_t)b->time_s, "stored_s",
					    s->deleted ? json_integer(
								 (json_int_t)v->backup[i].stored_s)
						       : NULL));
		else
			printf("%-26s %-*s%s\n", id, s->deleted ? 26 : 0,
			       human_time(b->time_s, time),
			       s->deleted ? human_time(v->backup[i].stored_s, stored) : "");
	}
	return rc;
}

const char *backup_source_input(const struct backup_source *s, size_t i)
{
	return s->chain ? backup_chain_name(s->chain, i) : i ? NULL : s->place;
}

/* Otherwise the next backup would share the damaged object. */
static void report_damage(const struct backup_source *s, const char *cause)
{
	struct admin_request r;
	struct admin_frame f;

	admin_request_init(&r, "backup_schedule", true);
	admin_put_number(&r.w, "changes", 1);
	admin_put_number(&r.w, "damaged_series", s->stored.id.tier);
	admin_put_number(&r.w, "damaged_number", s->stored.id.number);
	admin_put_bytes(&r.w, "damage", bytes_text(cause));
	if (s->daemon && !admin_call(s->daemon, &r, &f) && admin_number(&f, "running"))
		admin_say("the daemon now makes a backup that does not depend on damaged objects");
	else
		admin_say("if a schedule still writes there, delete any object named above and run "
			  "'backup schedule --now', so that later backups do not depend on it");
}

enum admin_exit backup_source_finish(struct backup_source *s, enum vs_err err)
{
	const char *cause = *s->repository.why ? s->repository.why : vs_err_text(err);

	bar_fini(&s->bar);
	if (!err || err == VS_ERR_INTR)
		return err ? ADMIN_INTERRUPTED : ADMIN_OK;
	if (*s->why)
		admin_say("%s", s->why);
	else if (s->place && err == VS_ERR_BAD_SNAPSHOT)
		admin_say("%s: the backup is damaged: %s; see 'restore --list' for others",
			  s->place, cause);
	else if (s->place)
		admin_say("cannot read %s: %s", s->place, cause);
	else
		admin_say("cannot read the backup: %s", cause);
	if (s->place && err == VS_ERR_BAD_SNAPSHOT && *s->repository.why && !s->deleted)
		report_damage(s, cause);
	return err == VS_ERR_NOENT ? ADMIN_NOT_FOUND : ADMIN_FAILED;
}

void backup_source_close(struct backup_source *s)
{
	backup_chain_close(s->chain);
	stored_backup_fini(&s->stored);
	repository_fini(&s->repository);
	keyring_free(s->own_keys);
}

/* --- shared with the metadata backups of a tier --- */

bool backup_parse_options(const char *options, const char *url, bool url_last, struct config *out)
{
	char why[CONFIG_WHY_MAX], tier[2 * OBJSTORE_URL_MAX + 8] = "tier=";
	const char *argv[] = {"restore", "DATA_DIR", "MOUNTPOINT", "-o", options, "-o", options};
	size_t len = strlen(tier);

	if (url && !strstr(options, "tier-endpoint=")) {
		admin_say("name the server of the bucket with -o tier-endpoint=URL");
		return false;
	}
	for (const char *p = url; p && *p && len + 2 < sizeof tier; p++) {
		if (*p == ',' || *p == '\\')
			tier[len++] = '\\';
		tier[len++] = *p;
	}
	if (url)
		argv[url_last ? 6 : 4] = tier;
	if (!config_parse(url ? 7 : 5, argv, out, why))
		return true;
	admin_say("%s", why);
	return false;
}

const char *backup_id_text(const struct backup_id *id, char buf[BACKUP_ID_TEXT_MAX])
{
	snprintf(buf, BACKUP_ID_TEXT_MAX, "%016" PRIx64 "-%" PRIu64, id->tier, id->number);
	return buf;
}

enum admin_exit backup_find(const struct inventory *v, const char *place, const char *from,
			    const struct listed_backup **out)
{
	const struct listed_backup *found = NULL;

	for (const struct listed_backup *b = v->backup; b < v->backup + v->backup_count; b++) {
		char id[BACKUP_ID_TEXT_MAX];

		backup_id_text(&b->id, id);
		if (from && strlen(from) == SERIES_LEN)
			id[SERIES_LEN] = 0;
		if (from && strcmp(from, id) != 0)
			continue;
		if (found && found->id.tier != b->id.tier) {
			admin_say("%s has backups of several file systems; choose one with --list "
				  "and --from",
				  place);
			return ADMIN_FAILED;
		}
		found = b;
	}
	*out = found;
	if (!found)
		admin_say("%s has no backup %s; see --list", place, from);
	return found ? ADMIN_OK : ADMIN_NOT_FOUND;
}
