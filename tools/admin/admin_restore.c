/* veristore-admin restore: a new store from backup files, or from a metadata backup in a bucket. */
#include "consensus/cluster/cluster.h"
#include "engine/base/clock.h"
#include "engine/base/env_posix.h"
#include "engine/object/object.h"
#include "engine/object/object_saved.h"
#include "engine/repository/series.h"
#include "engine/tier/tier_restore.h"
#include "engine/volume/volume_count.h"
#include "tools/admin/admin_options.h"
#include "tools/admin/backup_source.h"
#include "tools/admin/output_check.h"
#include "tools/admin/restore_path.h"
#include "tools/admin/restore_withdrawals.h"
#include "tools/common/human.h"
#include "tools/common/key_file.h"
#include "tools/common/progress_bar.h"
#include "tools/common/words.h"
#include "tools/config/config.h"
#include "tools/control/wire/json.h"
#include "tools/s3/client/backup_place.h"
#include "tools/s3/client/s3.h"
#include "tools/s3/server/credential.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define USAGE                                                                                      \
	"restore [-o OPTIONS] FILE... DATA_DIR\n"                                                  \
	"      create the store DATA_DIR from a full backup and its incremental backups,\n"        \
	"      in any order; with -o tier=..., its data goes straight to that bucket\n"            \
	"  restore [-o OPTIONS] [--from ID] PLACE DATA_DIR\n"                                      \
	"      create it from the newest backup in PLACE, or from the one with ID; PLACE is the\n" \
	"      directory or s3://BUCKET/PREFIX of a backup schedule, or the address of a tier;\n"  \
	"      OPTIONS are mount options, such as tier-endpoint= and tier-key=\n"                  \
	"  restore [-o OPTIONS] --list [PLACE]\n"                                                  \
	"      list those backups\n"                                                               \
	"  restore --path PATH [--to NEW_PATH] [--force] [FILE... | [--from ID] [PLACE]]\n"        \
	"      bring one file or directory back into the mounted file system, or as NEW_PATH;\n"   \
	"      with --force, what has that name is replaced, but no directory at NEW_PATH;\n"      \
	"      without FILE or PLACE, this and --list read the daemon's own scheduled backups\n"   \
	"  restore --deleted ...\n"                                                                \
	"      read the backups that were deleted or overwritten in a bucket that keeps versions"

struct restore {
	const struct admin_client *client;
	const char *dir;
	struct tier_config tier;      /* an empty url: the new store has none */
	struct keyring *own_keys;     /* of tier-key= */
	const char *key_path;         /* of --key, or else of tier-key=; or NULL */
	struct backup_source *source; /* NULL: a metadata backup is restored */
	struct tier_restore *bucket;
	struct tier_restore_result result;
	bool lacks_s3_keys; /* as the backup of a snapshot always does */
	bool had_schedule;
	struct withdrawals withdrawn;
	struct bar bar;
	char why[512];
};

/* --- options --- */

/* The tier of the new store is the one that the options name, or else the one at url. */
static enum admin_exit take_options(struct restore *r, const char *options, const char *url)
{
	static struct config c;
	char why[PATH_MAX + 256];

	if (!backup_parse_options(options, url, false, &c))
		return ADMIN_USAGE;
	if (!*c.tier.url) {
		admin_say("option tier= is missing: -o is for restoring into a tier");
		return ADMIN_USAGE;
	}
	if (*c.tier_key && !key_file_load(c.tier_key, &r->own_keys, why, sizeof why)) {
		admin_say("%s", why);
		return ADMIN_FAILED;
	}
	if (*c.tier_key && !r->key_path)
		r->key_path = c.tier_key;
	/* --key counts too, so that an encrypted backup file never fills a plain bucket. */
	r->tier = (struct tier_config){.address = c.tier,
				       .timeout_ms = c.cluster.timeout_s * 1000,
				       .grace_s = c.tier_grace_s,
				       .open = s3_open,
				       .keys = r->own_keys ? r->own_keys : r->client->keys};
	s3_read_environment();
	if (!*c.tier.region)
		s3_default_region(r->tier.address.region, sizeof r->tier.address.region);
	return ADMIN_OK;
}

/* --- making the store --- */

static bool step(void *arg, uint64_t done, uint64_t total)
{
	struct restore *r = arg;

	bar_update(&r->bar, done, total);
	return !atomic_load(r->client->stop);
}

static enum vs_err push_all(struct restore *r, struct transfer_import *im)
{
	struct transfer_import_result result;
	enum vs_err err;

	err = transfer_import_backup(im, &r->source->stream);
	bar_fini(&r->source->bar);
	if (!err)
		err = transfer_import_finish(im, &result);
	if (!err)
		r->result = (struct tier_restore_result){.head = result.head, .lost = result.lost};
	return err && atomic_load(r->client->stop) ? VS_ERR_INTR : err;
}

static enum vs_err import_files(struct restore *r, struct transfer_import_config *config)
{
	struct tier_import *upload = NULL;
	struct transfer_import *im = NULL;
	enum vs_err err = VS_OK;
	uint64_t left;

	config->lacks_packs = true;
	if (*r->tier.address.url)
		err = tier_import_open(&r->tier, r->why, config, &upload);
	if (!err)
		err = transfer_import_open(config, &im);
	if (!err)
		err = push_all(r, im);
	left = tier_import_close(upload);
	transfer_import_close(im);
	if (left)
		admin_say("unused objects may remain in %s/%016" PRIx64 "/; delete that folder",
			  r->tier.address.url, left);
	return err;
}

/* Without the tier whose key the schedule has used, it needs a key file to go on encrypting. */
static enum vs_err keep_encrypting(const struct restore *r, struct backup_schedule *s)
{
	char path[MOUNTINFO_PATH_MAX];
	enum vs_err err;

	if (!r->key_path || *r->tier.address.url || *s->key_file)
		return VS_OK;
	err = mountinfo_absolute(r->key_path, path);
	if (!err &&
	    snprintf(s->key_file, sizeof s->key_file, "%s", path) >= (int)sizeof s->key_file)
		err = VS_ERR_NAMETOOLONG;
	return err;
}

/* A copy that is only tried out must not expire the backups of the original. */
static enum vs_err end_schedule(void *restore, struct backup_schedule *s)
{
	struct restore *r = restore;

	r->had_schedule = *s->place.url != 0;
	backup_schedule_clear(s);
	return r->had_schedule || r->key_path ? keep_encrypting(r, s) : VS_ERR_END;
}

/* The new store belongs to no group, and the sessions of the old one have ended. */
static enum vs_err leave_group(struct restore *r, struct env *env)
{
	struct store_config config = {.env = env};
	struct store_report report;
	struct tier *tier = NULL;
	struct credential key;
	struct store *s;
	enum vs_err err = store_open(&config, &report, &s), closed;

	if (err) {
		snprintf(r->why, sizeof r->why, "%s", report.text);
		return err;
	}
	if (*r->tier.address.url)
		err = tier_open(s, &r->tier, NULL, &tier);
	if (!err)
		err = cluster_forget(s);
	if (!err &&
	    (err = backup_schedule_change(store_keyspace(s), end_schedule, r)) == VS_ERR_END)
		err = VS_OK;
	if (!err && r->source && r->source->place) /* a backup lacks its own record */
		err = series_record(store_keyspace(s), &r->source->stored.id, NULL);
	if (!err && r->source && r->source->place)
		err = restore_withdrawals(r->source, store_keyspace(s), &r->withdrawn);
	if (!err) /* a named snapshot has no usage */
		err = volume_rebuild_all(store_keyspace(s));
	if (!err)
		err = object_commit_saved(store_keyspace(s));
	/* A named snapshot has the records of removed files that were open, but not their data. */
	if (!err)
		err = object_sweep_sessions(store_keyspace(s), 0);
	r->lacks_s3_keys = credential_next(store_keyspace(s), "", &key) == VS_ERR_END;
	if (!err && tier)
		err = tier_restore_settle(tier);
	if (tier)
		tier_close(tier);
	closed = store_close(s);
	return err ? err : closed;
}

static enum vs_err make_store(struct restore *r)
{
	struct transfer_import_config config = {.env = NULL};
	enum vs_err err = env_posix_open(r->dir, true, &config.env);

	if (err)
		return err;
	/* a history of its own: a later backup must not be taken for one of the old store */
	while (!config.cluster_id)
		config.env->ops->random(config.env, &config.cluster_id, sizeof config.cluster_id);
	bar_init(&r->bar, "restore");
	err = r->source ? import_files(r, &config)
			: tier_restore_run(r->bucket, &config, &(struct vs_progress){step, r},
					   &r->result);
	bar_fini(&r->bar);
	if (!err)
		err = leave_group(r, config.env);
	env_posix_close(config.env);
	return err;
}

static enum admin_exit failed(const struct restore *r, enum vs_err err)
{
	if (r->source && err != VS_ERR_INTR && (*r->source->why || *r->source->repository.why)) {
		(void)backup_source_finish(r->source, err);
		admin_say("%s is not usable; restore into it again, or remove it", r->dir);
		return ADMIN_FAILED;
	}
	switch (err) {
	case VS_ERR_INTR:
		admin_say("interrupted; %s is incomplete; restore into it again, or remove it",
			  r->dir);
		return ADMIN_INTERRUPTED;
	case VS_ERR_EXIST:
		admin_say("%s holds a store already; name a new directory", r->dir);
		return ADMIN_FAILED;
	case VS_ERR_BAD_SNAPSHOT:
		admin_say("the backup is damaged or incomplete; %s is not usable%s", r->dir,
			  r->source ? "" : "; choose another with --list and --from");
		return ADMIN_FAILED;
	case VS_ERR_NOSPC:
		admin_say("%s: the disk is full; the restore is incomplete", r->dir);
		return ADMIN_FAILED;
	case VS_ERR_TIER_DOWN:
	case VS_ERR_TIER_REFUSED:
		admin_say("cannot use the tier %s at %s: %s", r->tier.address.url,
			  r->tier.address.endpoint, *r->why ? r->why : vs_err_text(err));
		return ADMIN_FAILED;
	default:
		admin_say("%s: %s", r->dir ? r->dir : "restore",
			  *r->why ? r->why : vs_err_text(err));
		return ADMIN_FAILED;
	}
}

static void print_text(const struct restore *r)
{
	const struct tier_restore_result *result = &r->result;
	char size[HUMAN_MAX];

	words_line(stdout, "%s: the state as of index %" PRIu64 ", %" PRIu64 " objects, %s of data",
		   r->dir, result->head.index, result->head.counters.objects,
		   human_bytes(result->head.counters.live_bytes, size));
	if (r->source && r->source->place)
		printf("withdrawn since, according to the newest backup: %" PRIu64
		       " S3 keys, %" PRIu64 " certificates, %" PRIu64
		       " settings of public access\n",
		       r->withdrawn.s3_keys, r->withdrawn.certificates,
		       r->withdrawn.bucket_settings);
	else
		puts(r->lacks_s3_keys ? "it has no S3 keys, and knows of no access withdrawn after "
					"the backup"
				      : "its S3 keys, public buckets and revoked certificates are "
					"those of that "
					"time");
	if (r->had_schedule)
		puts("its backup schedule is off; set it again with 'veristore-admin backup "
		     "schedule'");
	if (*r->tier.address.url)
		words_line(stdout, "its data is in %s%s", r->tier.address.url,
			   r->tier.keys ? ", encrypted; mount it with tier-key=" : "");
	if (!r->source)
		puts("file data was not downloaded; 'veristore-admin fsck' verifies it\n"
		     "once the original is gone for good, mount it and run 'veristore-admin tier "
		     "take-over';\nuntil then it deletes no packs and makes no metadata backups");
}

static void print_json(const struct restore *r)
{
	const struct tier_restore_result *result = &r->result;

	json_line(stdout, json_pack("{s:I, s:I, s:I, s:o, s:b, s:b, s:I, s:I, s:I, s:I}", "index",
				    (json_int_t)result->head.index, "objects",
				    (json_int_t)result->head.counters.objects, "data_bytes",
				    (json_int_t)result->head.counters.live_bytes, "tier",
				    json_of_text(r->tier.address.url), "has_s3_keys",
				    !r->lacks_s3_keys, "schedule_turned_off", r->had_schedule,
				    "lost", (json_int_t)result->lost, "missing_packs",
				    (json_int_t)result->missing_packs, "altered_packs",
				    (json_int_t)result->altered_packs, "unreadable_packs",
				    (json_int_t)result->unreadable_packs));
}

static enum admin_exit report(const struct restore *r)
{
	const struct tier_restore_result *result = &r->result;

	if (r->client->json)
		print_json(r);
	else
		print_text(r);
	if (result->missing_packs)
		admin_say("%" PRIu64 " packs are missing from the bucket; reading their data "
			  "fails; veristore-admin scrub names the files",
			  result->missing_packs);
	if (result->altered_packs)
		admin_say("%" PRIu64
			  " packs in the bucket are altered; veristore-admin scrub names the files",
			  result->altered_packs);
	if (result->unreadable_packs)
		admin_say("%" PRIu64 " packs are unreadable; reading their data fails until the "
			  "bucket returns them: %s",
			  result->unreadable_packs, r->why);
	if (result->lost)
		admin_say("%" PRIu64 " chunks were damaged when the backup was made; reading them "
			  "fails; veristore-admin %s names the files%s",
			  result->lost, r->source ? "backup --list" : "fsck",
			  r->source ? ", unless only a snapshot has them" : "");
	return result->lost || result->missing_packs || result->altered_packs ||
			       result->unreadable_packs
		       ? ADMIN_FAILED
		       : ADMIN_OK;
}

/* tier_restore_open cannot be interrupted, and so gives up on a silent server after some seconds.
 */
static enum vs_err open_bucket(struct restore *r)
{
	const uint64_t end_ms = clock_mono_ms() + r->tier.timeout_ms;
	enum vs_err err;

	for (bool is_first = true;; is_first = false) {
		err = tier_restore_open(&r->tier, r->why, &r->bucket);
		if (err != VS_ERR_TIER_DOWN || atomic_load(r->client->stop) ||
		    clock_mono_ms() >= end_ms)
			return err;
		if (is_first)
			admin_say("waiting up to %" PRIu32 " s for %s: %s",
				  r->tier.timeout_ms / 1000, r->tier.address.endpoint, r->why);
		*r->why = 0;
	}
}

/* --- from files, or from a scheduled backup --- */

static enum admin_exit from_source(struct restore *r, struct backup_source *source)
{
	const enum admin_exit rc = backup_source_choose(source);
	enum vs_err err = VS_OK;

	if (rc)
		return rc;
	r->source = source;
	/* A wrong address or credential shows before anything is created. */
	if (*r->tier.address.url)
		err = open_bucket(r);
	if (!err)
		err = make_store(r);
	return err ? failed(r, err) : report(r);
}

/* --- from a metadata backup --- */

static bool goes_on(void *arg, uint64_t done, uint64_t total)
{
	const struct restore *r = arg;

	(void)done;
	(void)total;
	return !atomic_load(r->client->stop);
}

static enum admin_exit list(struct restore *r)
{
	const struct inventory *v = tier_restore_inventory(r->bucket);
	char id[BACKUP_ID_TEXT_MAX], time[HUMAN_MAX];
	enum vs_err err = VS_OK;

	if (!r->client->json)
		printf("%-26s %s\n", "ID", "TIME");
	for (const struct listed_backup *b = v->backup; b < v->backup + v->backup_count; b++) {
		if (err != VS_ERR_TIER_DOWN && err != VS_ERR_INTR)
			err = tier_restore_check(r->bucket, b, &(struct vs_progress){goes_on, r});
		if (r->client->json) {
			json_line(stdout, json_pack("{s:s, s:I, s:b, s:b}", "id",
						    backup_id_text(&b->id, id), "time_s",
						    (json_int_t)b->id.time_s, "checked",
						    !err || err == VS_ERR_BAD_SNAPSHOT, "damaged",
						    err == VS_ERR_BAD_SNAPSHOT));
			continue;
		}
		printf("%-26s %s", backup_id_text(&b->id, id), human_time(b->id.time_s, time));
		if (err == VS_ERR_BAD_SNAPSHOT)
			printf("  damaged");
		else if (err)
			printf("  not checked: %s",
			       err == VS_ERR_ACCES ? "it is not encrypted" : vs_err_text(err));
		putchar('\n');
	}
	return err == VS_ERR_INTR ? ADMIN_INTERRUPTED : ADMIN_OK;
}

static enum admin_exit choose(struct restore *r, const struct listed_backup *b)
{
	char id[BACKUP_ID_TEXT_MAX], time[HUMAN_MAX];
	enum vs_err err = tier_restore_choose(r->bucket, b);

	backup_id_text(&b->id, id);
	if (!err)
		fprintf(r->client->json ? stderr : stdout, "restoring backup %s of %s\n", id,
			human_time(b->id.time_s, time));
	else if (err == VS_ERR_NO_KEY)
		admin_say("backup %s is encrypted, %s; name the right file with -o tier-key=", id,
			  r->tier.keys ? "and its key is not in the key file"
				       : "but no key file was given");
	else if (err == VS_ERR_ACCES)
		admin_say("backup %s is not encrypted, so the key cannot vouch for it; if you "
			  "trust the bucket, restore it without a key",
			  id);
	else if (err == VS_ERR_BAD_SNAPSHOT)
		admin_say("backup %s is damaged or forged; choose another with --list and --from",
			  id);
	else
		return failed(r, err);
	return err ? ADMIN_FAILED : ADMIN_OK;
}

static bool is_newest(const struct inventory *v, const struct listed_backup *b)
{
	return b + 1 == v->backup + v->backup_count || b[1].id.tier != b->id.tier;
}

/* Without a directory, list the backups. */
static enum admin_exit from_tier(struct restore *r, const char *from)
{
	const struct listed_backup *b = NULL;
	enum admin_exit rc;
	enum vs_err err;

	if (!r->dir)
		return list(r);
	rc = backup_find(tier_restore_inventory(r->bucket), r->tier.address.url, from, &b);
	if (!rc)
		rc = choose(r, b);
	if (rc)
		return rc;
	if (!is_newest(tier_restore_inventory(r->bucket), b))
		admin_say(
			"this is not the newest backup, so it may grant access that was withdrawn "
			"since; check 'key list' and the public buckets before you serve it, and "
			"'revoke list' once it runs as a cluster");
	err = make_store(r);
	return err ? failed(r, err) : report(r);
}

/* --- the command --- */

/* The address is that of a tier, or else that of a schedule, and then tier= names a new tier. */
static enum admin_exit from_bucket(struct restore *r, struct backup_source *source, char *url)
{
	static struct config own;
	const char *options = source->options ? source->options : "";
	enum admin_exit rc = backup_parse_options(options, url, true, &own)
				     ? take_options(r, options, url)
				     : ADMIN_USAGE;
	const bool is_own_tier = !strcmp(own.tier.url, r->tier.address.url);

	if (is_own_tier && source->deleted) {
		r->tier.address.url[0] = 0;
	} else if (!rc && is_own_tier) {
		const enum vs_err err = open_bucket(r);

		if (err)
			return failed(r, err);
		if (tier_restore_inventory(r->bucket)->backup_count)
			return from_tier(r, source->from);
		r->tier.address.url[0] = 0;
	}
	if (!rc)
		rc = backup_source_open(source, &url, 1);
	if (rc)
		return rc;
	if (source->repository.inventory.backup_count)
		return r->dir ? from_source(r, source) : backup_source_list(source);
	if (source->deleted) {
		admin_say("%s has no version of a scheduled backup; --deleted does not read the "
			  "bucket "
			  "of a tier",
			  url);
		return ADMIN_NOT_FOUND;
	}
	if (!is_own_tier) {
		admin_say("option tier= names another bucket; a metadata backup needs the packs "
			  "beside it");
		return ADMIN_USAGE;
	}
	admin_say("%s has no metadata backup and no scheduled backup; give the address exactly as "
		  "in tier= or in 'backup schedule'",
		  own.tier.url);
	return ADMIN_NOT_FOUND;
}

/* Without a directory, list the backups. */
static enum admin_exit restore_store(struct restore *r, struct backup_source *source, char **names,
				     int count)
{
	enum admin_exit rc = ADMIN_OK;

	for (int i = 0; !rc && r->dir && i < count; i++)
		rc = output_check_new_store(r->dir, names[i]);
	if (!rc && backup_place_is_bucket(names[0]))
		return from_bucket(r, source, names[0]);
	if (!rc && source->options)
		rc = take_options(r, source->options, NULL);
	/* The backup files of an encrypted tier have that tier's key. */
	if (!backup_source_is_place(names[0]))
		source->keys = r->own_keys;
	if (!rc)
		rc = backup_source_open(source, names, count);
	if (rc)
		return rc;
	return r->dir ? from_source(r, source) : backup_source_list(source);
}

static enum admin_exit wrong_usage(const char *reason)
{
	admin_say("%s", reason);
	fprintf(stderr, "usage: veristore-admin %s\n", USAGE);
	return ADMIN_USAGE;
}

enum admin_exit admin_restore(struct admin_client *c, int argc, char **argv)
{
	struct backup_source source = {.client = c, .label = "restore"};
	struct restore_path_options one = {.path = NULL};
	bool listing = false;
	const struct admin_option own[] = {
		{"options", NULL, &source.options}, {"from", NULL, &source.from},
		{"list", &listing, NULL},           {"deleted", &source.deleted, NULL},
		{"path", NULL, &one.path},          {"to", NULL, &one.to},
		{"force", &one.force, NULL},        {NULL, NULL, NULL}};
	struct restore r = {.client = c};
	enum admin_exit rc = ADMIN_OK;

	if (admin_usage(c, &argc, &argv, own, 0, INT_MAX, USAGE, &rc))
		return rc;
	r.key_path = c->keys ? c->key_path : NULL;
	if (!listing && !one.path && argc < 2)
		return wrong_usage("missing argument");
	if (!listing && !one.path)
		r.dir = argv[--argc];
	if ((!argc || backup_source_is_place(argv[0]) ? argc > 1 : listing || source.from) ||
	    (listing && (source.from || one.path)) || (!one.path && (one.to || one.force)))
		return wrong_usage("these arguments do not go together");
	source.use = one.path ? CHAIN_EXTRACT : CHAIN_RESTORE;
	if (!argc && (rc = backup_source_ask_daemon(&source, c)))
		return rc;
	if (!one.path && argc)
		rc = restore_store(&r, &source, argv, argc);
	else if (!(rc = backup_source_open(&source, argv, argc)))
		rc = one.path ? restore_path(c, &source, &one) : backup_source_list(&source);
	backup_source_close(&source);
	tier_restore_close(r.bucket);
	keyring_free(r.own_keys);
	return rc;
}
