/* veristore-admin backup schedule: set, show and run the backups that the daemon makes. */
#include "engine/repository/schedule.h"
#include "tools/admin/admin_options.h"
#include "tools/admin/backup_source.h"
#include "tools/common/human.h"
#include "tools/common/units.h"
#include "tools/common/words.h"
#include "tools/control/wire/json.h"
#include "tools/s3/client/backup_place.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#define USAGE                                                                                    \
	"backup schedule [PLACE] [--hourly N] [--daily N] [--weekly N]\n"                        \
	"      back up to PLACE, a directory or s3://BUCKET/PREFIX, and keep so many backups;\n" \
	"      without arguments, show the schedule and the last backup\n"                       \
	"  --every DURATION --keep N   also back up at this interval, and keep N of those\n"     \
	"  -o tier-endpoint=URL        the server of the bucket; also tier-region=, "            \
	"tier-addressing=\n"                                                                     \
	"  --key KEY_FILE              encrypt with this file, which every member needs\n"       \
	"  --no-encrypt                do not encrypt, even if the tier is encrypted\n"          \
	"  --now                       make a backup now, and wait for it\n"                     \
	"  --delete ID                 delete that backup, and make a new one that frees its "   \
	"space\n"                                                                                \
	"  --off                       stop making backups; those in PLACE stay"

#define EVERY_MAX_MS (366 * UNITS_DAY)

struct arguments {
	const char *place, *options, *every, *delete_id;
	const char *counts[BACKUP_PERIODS];
	bool is_plain, now, off;
};

/* The daemon has another working directory. */
static bool put_path(struct admin_request *r, const char *field, const char *path)
{
	char absolute[MOUNTINFO_PATH_MAX];

	if (!*path || mountinfo_absolute(path, absolute) || strlen(absolute) >= OBJSTORE_URL_MAX) {
		admin_say("invalid path '%s': expected 1 to %u bytes", path, OBJSTORE_URL_MAX - 1);
		return false;
	}
	admin_put_bytes(&r->w, field, bytes_text(absolute));
	return true;
}

static bool put_place(struct admin_request *r, const struct arguments *a)
{
	static struct config c;

	if (!a->place || !backup_place_is_bucket(a->place)) {
		if (a->options)
			admin_say(
				"-o describes the server of an s3:// address, and none was given");
		else if (a->place && strstr(a->place, "://"))
			admin_say("invalid place: expected a directory or s3://BUCKET/PREFIX");
		else
			return !a->place || put_path(r, "place", a->place);
		return false;
	}
	if (!backup_parse_options(a->options ? a->options : "", a->place, true, &c))
		return false;
	if (*c.tier_key) {
		admin_say("name the key file with --key");
		return false;
	}
	admin_put_bytes(&r->w, "place", bytes_text(c.tier.url));
	admin_put_bytes(&r->w, "endpoint", bytes_text(c.tier.endpoint));
	admin_put_bytes(&r->w, "region", bytes_text(c.tier.region));
	admin_put_number(&r->w, "virtual_host", c.tier.virtual_host);
	return true;
}

static bool put_periods(struct admin_request *r, const struct arguments *a)
{
	uint64_t number;

	for (enum backup_period p = 0; p < BACKUP_PERIODS; p++) {
		if (!a->counts[p])
			continue;
		if (!admin_digits(a->counts[p], BACKUP_KEEP_MAX, &number)) {
			admin_say("invalid count '%s' for --%s: expected 0 to %u", a->counts[p],
				  backup_period_name(p), BACKUP_KEEP_MAX);
			return false;
		}
		admin_put_number(&r->w, backup_period_name(p), number);
	}
	if (!a->every)
		return true;
	if (units_duration(a->every, UNITS_SECOND, UNITS_SECOND, EVERY_MAX_MS, &number)) {
		admin_say("invalid duration '%s' for --every: expected 1s to 366d%s", a->every,
			  units_duration_hint(a->every, EVERY_MAX_MS));
		return false;
	}
	admin_put_number(&r->w, "every_s", number / UNITS_SECOND);
	return true;
}

static bool put_key(struct admin_request *r, const struct admin_client *c, bool is_plain)
{
	struct stat st;

	if (is_plain) {
		admin_put_bytes(&r->w, "key_file", bytes_text(""));
		admin_put_number(&r->w, "plain", 1);
		return true;
	}
	if (!c->keys)
		return true;
	if (!stat(c->key_path, &st) && S_ISREG(st.st_mode))
		return put_path(r, "key_file", c->key_path);
	admin_say("the daemon reads the key for every backup, so %s must be a regular file",
		  c->key_path);
	return false;
}

static void print_schedule(const struct admin_frame *f)
{
	char time[HUMAN_MAX], age[HUMAN_MAX], every[UNITS_TEXT_MAX];
	struct admin_field text;

	if (!*admin_text(f, "place", &text)) {
		puts("no backups are scheduled");
		return;
	}
	words_line(stdout, "place      %s", text.text);
	if (*admin_text(f, "endpoint", &text))
		words_line(stdout, "endpoint   %s", text.text);
	if (*admin_text(f, "key_file", &text))
		words_line(stdout, "encrypted  with %s", text.text);
	else
		printf("encrypted  %s\n",
		       admin_number(f, "encrypted") ? "with the tier's key" : "no");
	if (admin_number(f, "keep"))
		printf("every      %s, keep %" PRIu64 "\n",
		       units_duration_text(admin_number(f, "every_s") * UNITS_SECOND, every),
		       admin_number(f, "keep"));
	for (enum backup_period p = BACKUP_HOURLY; p < BACKUP_PERIODS; p++)
		printf("%-10s %" PRIu64 "\n", backup_period_name(p),
		       admin_number(f, backup_period_name(p)));
	printf("last good  %s", human_time(admin_number(f, "last_backup_s"), time));
	if (admin_number(f, "last_backup_s"))
		printf(", %s ago", human_seconds(admin_number(f, "backup_age_s"), age));
	puts(admin_number(f, "running") ? "; a backup is under way" : "");
	printf("verified   %s\n", human_time(admin_number(f, "last_verified_backup_s"), time));
	if (*admin_text(f, "protection", &text))
		words_line(stdout, "versions   %s", text.text);
	if (*admin_text(f, "error", &text))
		words_line(stdout, "failed     %s", text.text);
	else if (*admin_text(f, "barred_reason", &text) && admin_number(f, "barred_node"))
		words_line(stdout, "unusable   on node %" PRIu64 ": %s",
			   admin_number(f, "barred_node"), text.text);
	else if (*text.text)
		words_line(stdout, "unusable   %s", text.text);
}

enum admin_exit admin_backup_schedule(struct admin_client *c, int argc, char **argv)
{
	struct arguments a = {.place = NULL};
	const struct admin_option own[] = {{"hourly", NULL, &a.counts[BACKUP_HOURLY]},
					   {"daily", NULL, &a.counts[BACKUP_DAILY]},
					   {"weekly", NULL, &a.counts[BACKUP_WEEKLY]},
					   {"every", NULL, &a.every},
					   {"keep", NULL, &a.counts[BACKUP_EVERY]},
					   {"options", NULL, &a.options},
					   {"no-encrypt", &a.is_plain, NULL},
					   {"now", &a.now, NULL},
					   {"delete", NULL, &a.delete_id},
					   {"off", &a.off, NULL},
					   {NULL, NULL, NULL}};
	struct admin_request r;
	struct admin_frame f;
	size_t unchanged_len;
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, own, 0, 1, USAGE, &rc))
		return rc;
	a.place = argc ? argv[0] : NULL;
	admin_request_init(&r, "backup_schedule", !a.now);
	unchanged_len = r.w.len;
	if (!put_place(&r, &a) || !put_periods(&r, &a) || !put_key(&r, c, a.is_plain))
		return ADMIN_USAGE;
	if (a.delete_id)
		admin_put_bytes(&r.w, "delete",
				bytes_of(a.delete_id,
					 strnlen(a.delete_id, BACKUP_ID_TEXT_MAX - 1)));
	r.reads = r.w.len == unchanged_len && !a.now;
	if (a.off && !r.reads) {
		admin_say("--off cannot be combined with other arguments");
		return ADMIN_USAGE;
	}
	r.reads &= !a.off;
	admin_put_number(&r.w, "changes", !r.reads);
	admin_put_number(&r.w, "off", a.off);
	admin_put_number(&r.w, "now", a.now);
	rc = admin_call(c, &r, &f);
	if (!rc && c->json)
		json_fields(stdout, bytes_of(f.buf, f.len));
	else if (!rc)
		print_schedule(&f);
	return rc;
}
