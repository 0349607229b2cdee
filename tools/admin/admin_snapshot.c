/* veristore-admin snapshot: named snapshots, or without a subcommand a checkpoint. */
#include "engine/base/array.h"
#include "engine/base/assert.h"
#include "engine/snapshot/snapshots.h"
#include "engine/volume/volume.h"
#include "tools/admin/admin_options.h"
#include "tools/common/human.h"
#include "tools/common/mountinfo.h"
#include "tools/common/words.h"
#include "tools/control/wire/json.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define ARGUMENT_MAX 4096u
#define WHOLE_NAME_MAX (VOLUME_NAME_MAX + KEY_NAME_MAX + 2)

static const char usage[] =
	"snapshot [SUBCOMMAND]\n"
	"  snapshot                    take a checkpoint and release log space\n"
	"  snapshot create NAME        keep the present state as MOUNT/.snapshots/NAME\n"
	"    --if-absent               succeed if NAME exists, and keep that snapshot\n"
	"  snapshot list               list the snapshots and the space they hold\n"
	"  snapshot delete NAME        delete a snapshot and free its space\n"
	"  snapshot diff NAME [NEWER]  list what was added, changed and removed since NAME\n"
	"  snapshot restore [--dry-run] [--yes] NAME PATH\n"
	"                              replace a file or tree by its version in NAME, and\n"
	"                              move the present one to MOUNT/.recovered;\n"
	"                              PATH starts at the root of the file system\n"
	"  snapshot schedule [--hourly N] [--daily N] [--weekly N]\n"
	"                              show or set how many automatic snapshots are kept\n"
	"With VOLUME@NAME or --volume VOLUME, these are about the volume's own snapshots, in\n"
	"MOUNT/VOLUME/.snapshots, and paths start at the volume.\n"
	"    --whole-store             NAME is a snapshot of the store, although it has an '@'\n"
	"  snapshot list --volumes     list the snapshots of all volumes\n"
	"  snapshot schedule --volume VOLUME --none | --inherit\n"
	"                              take no automatic snapshots, or as many as the store";

static struct bytes bytes_field(const struct admin_frame *f, const char *name)
{
	struct admin_field field;

	return admin_find(bytes_of(f->buf, f->len), name, ADMIN_BYTES, &field) ? bytes_of("", 0)
									       : field.bytes;
}

/* NAME, or VOLUME@NAME as volume create --from takes it. */
static const char *whole_name(const struct admin_frame *f, char out[WHOLE_NAME_MAX])
{
	struct admin_field a, b;
	const char *volume = admin_text(f, "volume", &a);

	snprintf(out, WHOLE_NAME_MAX, "%.*s%s%.*s", (int)VOLUME_NAME_MAX, volume,
		 *volume ? "@" : "", (int)KEY_NAME_MAX, admin_text(f, "name", &b));
	return out;
}

static void print_checkpoint(const struct admin_frame *f)
{
	char a[HUMAN_MAX], b[HUMAN_MAX], t[HUMAN_MAX];

	printf("checkpoint at index %" PRIu64 " in %s: %s written, %s freed\n",
	       admin_number(f, "index"), human_ns(admin_number(f, "duration_ns"), t),
	       human_bytes(admin_number(f, "written_bytes"), a),
	       human_bytes(admin_number(f, "freed_bytes"), b));
	admin_say("note: a checkpoint keeps no version of any file; for that, run "
		  "veristore-admin snapshot create NAME");
}

static void print_created(const struct admin_frame *f)
{
	char whole[WHOLE_NAME_MAX];

	words_line(stdout, "%s snapshot %s at index %" PRIu64,
		   admin_number(f, "changed") ? "created" : "kept the existing",
		   whole_name(f, whole), admin_number(f, "index"));
}

static enum admin_exit refuse_existing(const struct admin_frame *f)
{
	char when[HUMAN_MAX], whole[WHOLE_NAME_MAX];

	admin_say("snapshot %s already exists, with the files of %s; delete it first, choose "
		  "another name, or keep it with --if-absent",
		  whole_name(f, whole),
		  human_time(admin_number(f, "created_ns") / 1000000000, when));
	return ADMIN_FAILED;
}

static void print_deleted(const struct admin_frame *f)
{
	char whole[WHOLE_NAME_MAX];

	words_line(stdout, "deleted snapshot %s", whole_name(f, whole));
}

static const char *entries(uint64_t count)
{
	return count == 1 ? "entry" : "entries";
}

static void print_restored(const struct admin_frame *f)
{
	struct bytes path = bytes_field(f, "path");
	uint64_t files = admin_number(f, "files"), replaced = admin_number(f, "replaced_files");
	bool dry_run = admin_number(f, "dry_run");
	struct admin_field text;
	char size[HUMAN_MAX], whole[WHOLE_NAME_MAX];

	words_line(stdout, "%s %.*s from snapshot %s: %" PRIu64 " %s, %s",
		   dry_run ? "would restore" : "restored", (int)path.len, (const char *)path.p,
		   whole_name(f, whole), files, entries(files),
		   human_bytes(admin_number(f, "restored_bytes"), size));
	if (dry_run && replaced)
		printf("would move %" PRIu64 " %s to .recovered\n", replaced, entries(replaced));
	else if (*admin_text(f, "recovered", &text))
		words_line(stdout, "what it replaced is in %s", text.text);
	if (admin_number(f, "versioned_buckets"))
		printf("versioned S3 buckets that are left as they are: %" PRIu64 "\n",
		       admin_number(f, "versioned_buckets"));
	if (admin_number(f, "space_short"))
		admin_say("warning: space is short, so the next writes delete what is in "
			  ".recovered; to keep it, take a snapshot or copy it elsewhere");
}

/* Whether the shell would take path for something else than a path from the root of a mount. */
static bool is_ambiguous(const char *path)
{
	static struct mountinfo m;
	char start[MOUNTINFO_PATH_MAX];
	struct stat st;

	if (mountinfo_absolute(*path == '/' ? path : ".", start) || mountinfo_find(start, &m) ||
	    strcmp(m.type, "fuse.veristore") != 0)
		return !lstat(path, &st);
	return *path != '/' && strcmp(start, m.point) != 0;
}

static bool confirm_path(const char *volume, const char *path)
{
	if (!*path || !isatty(STDIN_FILENO) || !is_ambiguous(path))
		return true;
	words_line(stderr, "PATH starts at the root of the %s: this replaces MOUNT/%s%s%s,",
		   volume ? "volume" : "VeriStore file system", volume ? volume : "",
		   volume ? "/" : "", path + strspn(path, "/"));
	words_line(stderr, "not what '%s' means to the shell here.", path);
	return admin_confirmed();
}

static void print_schedule(const struct admin_frame *f)
{
	for (uint32_t p = SNAPSHOT_HOURLY; p < SNAPSHOT_PERIODS; p++)
		printf("%-6s %" PRIu64 "\n", snapshot_period_name(p),
		       admin_number(f, snapshot_period_name(p)));
	if (admin_number(f, "inherited"))
		puts("inherited from the store");
}

#define LIST_HEADING \
	"NAME                      CREATED                    INDEX        HELD   EXCLUSIVE"

static void print_listed(const struct admin_frame *f)
{
	char when[HUMAN_MAX], held[HUMAN_MAX], exclusive[HUMAN_MAX], whole[WHOLE_NAME_MAX];

	words_line(stdout, "%-24s  %-19s  %11" PRIu64 "  %10s  %10s", whole_name(f, whole),
		   human_time(admin_number(f, "created_ns") / 1000000000, when),
		   admin_number(f, "index"), human_bytes(admin_number(f, "held_bytes"), held),
		   human_bytes(admin_number(f, "exclusive_bytes"), exclusive));
}

/* A path that arrives in several rows. */
struct long_path {
	char *p;
	size_t len, cap;
};

static bool append(struct long_path *path, struct bytes piece)
{
	if (!array_reserve(path->p, path->cap, path->len + piece.len + 1))
		return false;
	vs_assert(path->p);
	memcpy(path->p + path->len, piece.p, piece.len);
	path->len += piece.len;
	return true;
}

/* False: out of memory. */
static bool print_change(const struct admin_frame *f, struct long_path *path, bool json)
{
	struct admin_field text;
	struct writer row;

	if (!append(path, bytes_field(f, "path")))
		return false;
	if (json) {
		uint8_t *buf = malloc(path->len + f->len);

		if (!buf)
			return false;
		row = writer_of(buf, path->len + f->len);
		admin_put_text(&row, "change", admin_text(f, "change", &text));
		admin_put_bytes(&row, "path", bytes_of(path->p, path->len));
		admin_put_text(&row, "type", admin_text(f, "type", &text));
		json_fields(stdout, bytes_of(buf, row.len));
		free(buf);
	} else {
		printf("%-7s ", admin_text(f, "change", &text));
		words_write_escaped(stdout, bytes_of(path->p, path->len), "\\");
		putchar('\n');
	}
	path->len = 0;
	return true;
}

static const struct subcommand {
	const char *name, *request;
	int min, max;                               /* arguments */
	const char *second;                         /* the field of the second argument */
	void (*print)(const struct admin_frame *f); /* NULL: print_change */
	const char *rows, *heading; /* for an answer in rows: their JSON key, and the first line */
} subcommands[] = {
	{NULL, "snapshot", 0, 0, NULL, print_checkpoint, NULL, NULL},
	{"create", "snapshot_create", 1, 1, NULL, print_created, NULL, NULL},
	{"delete", "snapshot_delete", 1, 1, NULL, print_deleted, NULL, NULL},
	{"restore", "snapshot_restore", 2, 2, "path", print_restored, NULL, NULL},
	{"schedule", "snapshot_schedule", 0, 0, NULL, print_schedule, NULL, NULL},
	{"list", "snapshot_list", 0, 0, NULL, print_listed, "snapshots", LIST_HEADING},
	{"diff", "snapshot_diff", 1, 2, "to", NULL, "changes", NULL},
};

/* False: out of memory. */
static bool take_row(const struct admin_client *c, const struct subcommand *sub,
		     const struct admin_frame *f, struct long_path *path, uint64_t *rows)
{
	struct bytes start = bytes_field(f, "path_start");

	if (start.len)
		return append(path, start);
	if (c->json && (*rows)++)
		putchar(',');
	if (!sub->print)
		return print_change(f, path, c->json);
	if (c->json)
		json_fields(stdout, bytes_of(f->buf, f->len));
	else
		sub->print(f);
	return true;
}

/* Rows are printed as they arrive: a diff may have millions. */
static enum admin_exit print_rows(struct admin_client *c, const struct admin_request *r,
				  const struct subcommand *sub)
{
	struct long_path path = {.p = NULL};
	struct admin_frame f;
	uint64_t total, rows = 0;
	bool last = false;
	enum admin_exit rc = admin_begin(c, r, &total);

	if (!rc && c->json)
		printf("{\"%s\": [\n", sub->rows);
	else if (!rc && sub->heading)
		puts(sub->heading);
	while (!rc && !last) {
		rc = admin_take(c, r, &f, &last);
		if (rc || f.type != ADMIN_DATA || take_row(c, sub, &f, &path, &rows))
			continue;
		admin_break(c);
		admin_say("%s", vs_err_text(VS_ERR_NOMEM));
		rc = ADMIN_FAILED;
	}
	free(path.p);
	if (!rc && c->json)
		puts("]}");
	return rc;
}

static const struct subcommand *choose(int argc, char **argv)
{
	if (!argc)
		return subcommands;
	for (size_t i = 1; i < sizeof subcommands / sizeof *subcommands; i++) {
		const struct subcommand *sub = &subcommands[i];

		if (strcmp(sub->name, argv[0]) != 0)
			continue;
		if (argc - 1 >= sub->min && argc - 1 <= sub->max)
			return sub;
		admin_say("snapshot %s: %s; see veristore-admin snapshot --help", sub->name,
			  argc - 1 < sub->min ? "missing argument" : "too many arguments");
		return NULL;
	}
	admin_say("unknown subcommand '%s'; a new snapshot needs 'snapshot create NAME'; see "
		  "veristore-admin snapshot --help",
		  argv[0]);
	return NULL;
}

static bool put_arguments(struct admin_request *r, const struct subcommand *sub, int argc,
			  char **argv)
{
	for (int i = 1; i < argc; i++) {
		struct bytes word = bytes_of(argv[i], strlen(argv[i]));
		const char *invalid = i == 1 ? snapshot_name_invalid(word) : NULL;

		if (invalid) {
			admin_say("invalid snapshot name '%.300s': %s", argv[i], invalid);
			return false;
		}
		if (word.len > ARGUMENT_MAX) {
			admin_say("argument too long: the limit is %u bytes", ARGUMENT_MAX);
			return false;
		}
		admin_put_bytes(&r->w, i == 1 ? "name" : sub->second, word);
	}
	return true;
}

static bool put_counts(struct admin_request *r, const struct subcommand *sub,
		       const char *const *counts)
{
	for (uint32_t p = SNAPSHOT_HOURLY; p < SNAPSHOT_PERIODS; p++) {
		uint64_t count;

		if (!counts[p])
			continue;
		if (sub->print != print_schedule) {
			admin_say("--%s is an option of snapshot schedule",
				  snapshot_period_name(p));
			return false;
		}
		if (!admin_digits(counts[p], SNAPSHOTS_MAX - 1, &count)) {
			admin_say("invalid count '%s' for --%s: expected 0 to %u", counts[p],
				  snapshot_period_name(p), SNAPSHOTS_MAX - 1);
			return false;
		}
		admin_put_number(&r->w, snapshot_period_name(p), count);
		r->reads = false;
	}
	return true;
}

struct options {
	const char *counts[SNAPSHOT_PERIODS], *volume;
	bool dry_run, yes, volumes, none, inherit, if_absent, whole_store;
	char command[32]; /* the request points to it */
};

/* Make each VOLUME@NAME among the names into NAME and --volume VOLUME.  It changes the words. */
static bool take_volume_from_names(char **names, int count, struct options *o)
{
	for (int i = 0; i < count && !o->whole_store; i++) {
		char *at = strchr(names[i], '@');

		if (!at)
			continue;
		*at = 0;
		if (o->volume && strcmp(o->volume, names[i]) != 0) {
			admin_say("two volumes are named: '%.300s' and '%.300s'", o->volume,
				  names[i]);
			return false;
		}
		o->volume = names[i];
		names[i] = at + 1;
	}
	return true;
}

/* What is wrong with the options of a subcommand; or NULL. */
static const char *misuse(const struct subcommand *sub, const struct options *o)
{
	const bool has_count = o->counts[SNAPSHOT_HOURLY] || o->counts[SNAPSHOT_DAILY] ||
			       o->counts[SNAPSHOT_WEEKLY];

	if ((o->dry_run || o->yes) && sub->print != print_restored)
		return o->dry_run ? "--dry-run is an option of snapshot restore"
				  : "--yes is an option of snapshot restore";
	if (o->if_absent && sub->print != print_created)
		return "--if-absent is an option of snapshot create";
	if (o->whole_store && (o->volume || !sub->min))
		return "--whole-store goes with the NAME of a snapshot, and not with --volume";
	if (o->volume && !sub->name)
		return "--volume needs a subcommand; see veristore-admin snapshot --help";
	if (o->volumes && (o->volume || sub->print != print_listed))
		return "--volumes is an option of snapshot list, instead of --volume";
	if ((o->none || o->inherit) && (!o->volume || sub->print != print_schedule))
		return "--none and --inherit are options of snapshot schedule --volume";
	return o->none + o->inherit + has_count > 1 ? "give either counts, --none or --inherit"
						    : NULL;
}

static bool make_request(struct admin_request *r, const struct subcommand *sub, struct options *o)
{
	const char *problem = misuse(sub, o);

	if (problem) {
		admin_say("%s", problem);
		return false;
	}
	if (o->volume && (problem = volume_name_problem(o->volume))) {
		admin_say("invalid volume name '%.300s': %s", o->volume, problem);
		return false;
	}
	/* Requests of their own: an older daemon would ignore a field, and restore. */
	snprintf(o->command, sizeof o->command, "%s%s", o->volume || o->volumes ? "volume_" : "",
		 o->dry_run ? "snapshot_plan" : sub->request);
	admin_request_init(r, o->command, sub->name != NULL);
	r->reads = o->dry_run || sub->rows || (sub->print == print_schedule && !o->inherit);
	if (o->volume)
		admin_put_text(&r->w, "volume", o->volume);
	if (o->inherit)
		admin_put_number(&r->w, "inherit", 1);
	for (uint32_t p = SNAPSHOT_HOURLY; o->none && p < SNAPSHOT_PERIODS; p++)
		o->counts[p] = "0";
	return put_counts(r, sub, o->counts);
}

enum admin_exit admin_snapshot(struct admin_client *c, int argc, char **argv)
{
	struct options o = {.volume = NULL};
	const struct admin_option own[] = {{"dry-run", &o.dry_run, NULL},
					   {"yes", &o.yes, NULL},
					   {"hourly", NULL, &o.counts[SNAPSHOT_HOURLY]},
					   {"daily", NULL, &o.counts[SNAPSHOT_DAILY]},
					   {"weekly", NULL, &o.counts[SNAPSHOT_WEEKLY]},
					   {"volume", NULL, &o.volume},
					   {"volumes", &o.volumes, NULL},
					   {"none", &o.none, NULL},
					   {"inherit", &o.inherit, NULL},
					   {"if-absent", &o.if_absent, NULL},
					   {"whole-store", &o.whole_store, NULL},
					   {NULL, NULL, NULL}};
	const struct subcommand *sub;
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc;

	if (admin_usage(c, &argc, &argv, own, 0, 3, usage, &rc))
		return rc;
	sub = choose(argc, argv);
	if (!sub ||
	    !take_volume_from_names(argv + 1, sub->print == print_restored ? 1 : argc - 1, &o) ||
	    !make_request(&r, sub, &o) || !put_arguments(&r, sub, argc, argv))
		return ADMIN_USAGE;
	if (sub->print == print_restored && !o.dry_run && !o.yes &&
	    !confirm_path(o.volume, argv[2]))
		return ADMIN_USAGE;
	if (sub->rows)
		return print_rows(c, &r, sub);
	rc = admin_call(c, &r, &f);
	if (!rc && sub->print == print_created && !o.if_absent && !admin_number(&f, "changed"))
		return refuse_existing(&f);
	if (!rc && c->json)
		json_fields(stdout, bytes_of(f.buf, f.len));
	else if (!rc)
		sub->print(&f);
	return rc;
}
