/* veristore-admin fsck and repair: check, repair or salvage a store that no daemon holds. */
#include "consensus/cluster/cluster.h"
#include "consensus/cluster/datadir.h"
#include "consensus/cluster/revocation.h"
#include "engine/base/env_overlay.h"
#include "engine/base/env_posix.h"
#include "engine/object/object_names.h"
#include "engine/repair/object_check.h"
#include "engine/repair/object_isolate.h"
#include "engine/repair/salvage.h"
#include "engine/store/store_count.h"
#include "engine/transfer/transfer.h"
#include "tools/admin/admin_options.h"
#include "tools/admin/output_check.h"
#include "tools/common/human.h"
#include "tools/common/progress_bar.h"
#include "tools/common/words.h"
#include "tools/control/serve_tier.h"
#include "tools/control/wire/json.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FSCK_USAGE                                                           \
	"fsck [DATA_DIR]            check a store that no daemon has open\n" \
	"  fsck --repair [DATA_DIR]   also repair what it can; the report\n" \
	"                             is kept in DATA_DIR/veristore.fsck"
#define REPAIR_USAGE                                                                          \
	"repair DATA_DIR... NEW_DIR\n\n"                                                      \
	"Save what verifies of a damaged store into a new one. Given the directories of\n"    \
	"several members of a cluster, save the latest, and fill its gaps from the others.\n" \
	"The report is kept in NEW_DIR/veristore.fsck."
#define SOURCES_MAX (SALVAGE_OTHERS_MAX + 1)
#define REPORT "veristore.fsck"
#define LOST_MAX 65536u
#define CACHE_BYTES (32u << 20) /* most reads are sequential */

struct work {
	bool unreachable_tier; /* one of the findings */
	const struct admin_client *c;
	const char *dir;
	FILE *report; /* NULL: none is kept */
	struct bar bar;
	uint64_t findings;
	json_t *json; /* what is printed at the end; NULL without --json */
};

struct losses {
	struct object_chunk *chunk; /* ascending; to be freed */
	uint32_t count;
};

static void begin_output(struct work *w)
{
	if (w->c->json)
		w->json = json_pack("{s:[], s:[]}", "findings", "notes");
}

static enum admin_exit end_output(struct work *w, enum admin_exit rc)
{
	if (w->json) {
		json_object_set_new(w->json, "ok", json_boolean(rc == ADMIN_OK));
		json_line(stdout, w->json);
	}
	return rc;
}

static void put_number(const struct work *w, const char *name, uint64_t value)
{
	if (w->json)
		json_object_set_new(w->json, name, json_integer((json_int_t)value));
}

static void print_line(const struct work *w, const char *list, const char *text)
{
	if (w->json)
		json_array_append_new(json_object_get(w->json, list), json_of_text(text));
	else
		words_line(stdout, "%s", text);
}

static void note(const struct work *w, const char *format, ...)
	__attribute__((format(printf, 2, 3)));

/* A line that is no finding. */
static void note(const struct work *w, const char *format, ...)
{
	char text[PATH_MAX + 256];
	va_list ap;

	va_start(ap, format);
	vsnprintf(text, sizeof text, format, ap);
	va_end(ap);
	print_line(w, "notes", text);
}

static void say(void *arg, const char *text)
{
	struct work *w = arg;

	w->findings++;
	bar_fini(&w->bar);
	print_line(w, "findings", text);
	if (w->report)
		words_line(w->report, "%s", text);
}

static void say_path(void *arg, const char *path)
{
	char text[4200];

	snprintf(text, sizeof text, "damaged file: %s", path);
	say(arg, text);
}

static bool step(void *arg, uint64_t done, uint64_t total)
{
	struct work *w = arg;

	bar_update(&w->bar, done, total);
	return !atomic_load(w->c->stop);
}

static enum admin_exit failed(const char *dir, enum vs_err err)
{
	if (err == VS_ERR_INTR) {
		admin_say("interrupted");
		return ADMIN_INTERRUPTED;
	}
	if (err == VS_ERR_LOCKED) {
		admin_say("%s is in use; unmount it first", dir);
		return ADMIN_UNREACHABLE;
	}
	admin_say("%s: %s", dir, vs_err_text(err));
	return err == VS_ERR_NOENT ? ADMIN_NOT_FOUND : ADMIN_FAILED;
}

/* The report of a repair is kept beside what it is about. */
static enum admin_exit open_report(struct work *w)
{
	char name[4096 + 32];
	int fd;

	snprintf(name, sizeof name, "%s/" REPORT, w->dir);
	fd = open(name, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
	w->report = fd < 0 ? NULL : fdopen(fd, "w");
	if (w->report)
		return ADMIN_OK;
	admin_say("%s: cannot be written: %s", name, strerror(errno));
	if (fd >= 0)
		close(fd);
	return ADMIN_FAILED;
}

static enum admin_exit close_report(struct work *w, enum admin_exit rc)
{
	if (w->report && (fflush(w->report) || fsync(fileno(w->report)) < 0)) {
		admin_say("%s/" REPORT ": cannot be written: %s", w->dir, strerror(errno));
		rc = rc ? rc : ADMIN_FAILED;
	}
	if (w->report)
		fclose(w->report);
	return rc;
}

/* --- which files are damaged --- */

static void note_loss(void *arg, const struct store_chunk *c, enum vs_err err)
{
	struct losses *l = arg;

	(void)err;
	if (l->count < LOST_MAX)
		l->chunk[l->count++] = (struct object_chunk){c->index, c->data_off};
}

/* Read all data once more to learn which chunks are damaged. */
static enum vs_err find_damaged(struct work *w, struct store *s, struct losses *l)
{
	const struct transfer_export_config config = {.keep_tier = true,
						      .lost = note_loss,
						      .arg = l};
	uint8_t *buf = malloc(1u << 20);
	struct store_pin *pin;
	struct transfer_export *x = NULL;
	size_t got = 1u << 20;
	enum vs_err err;

	l->chunk = malloc(LOST_MAX * sizeof *l->chunk);
	err = l->chunk && buf ? store_pin(s, true, &pin) : VS_ERR_NOMEM;
	if (!err) {
		err = transfer_export_open(s, pin, &config, &x);
		while (!err && got == 1u << 20)
			err = atomic_load(w->c->stop)
				      ? VS_ERR_INTR
				      : transfer_export_read(x, buf, 1u << 20, &got);
		transfer_export_close(x);
		store_unpin(s, pin);
	}
	free(buf);
	return err;
}

/* A full disk does not keep the rest from being repaired. */
static enum vs_err isolate_damaged(struct work *w, struct store *s, const struct losses *l)
{
	char size[HUMAN_MAX];
	uint64_t copied;
	const enum vs_err err = object_isolate(s, l->chunk, l->count, &copied);

	if (copied)
		note(w, "%s of intact data were copied out of damaged chunks",
		     human_bytes(copied, size));
	if (err != VS_ERR_NOSPC)
		return err;
	say(w, "there is too little space to copy all intact data out of damaged chunks");
	return VS_OK;
}

static enum vs_err name_damaged(struct work *w, struct store *s, bool repair)
{
	struct losses l = {NULL, 0};
	enum vs_err err = find_damaged(w, s, &l);

	if (!err && repair)
		err = isolate_damaged(w, s, &l);
	if (!err)
		err = object_names(s, NULL, l.chunk, l.count, say_path, w);
	free(l.chunk);
	return err;
}

/* Without its keys the packs could not be read, and intact files would be reported as lost. */
static bool lacks_keys(const struct admin_client *c, struct env *env, const char *dir)
{
	char why[OBJSTORE_WHY_MAX];

	if (!tier_require_keys_of(env, c->keys, why))
		return false;
	admin_say("%s: %s; name the right file with --key", dir, why);
	return true;
}

/* --- fsck --- */

static enum vs_err scrub(struct work *w, struct store *s, struct store_scrub_result *r)
{
	const struct vs_progress p = {step, w};
	enum vs_err err;

	bar_init(&w->bar, "fsck");
	w->bar.bytes = true;
	err = store_scrub(s, &p, r);
	bar_fini(&w->bar);
	return err;
}

static enum vs_err check_disk(struct work *w, struct store *s, bool repair)
{
	struct store_scrub_result r;
	char text[256];
	enum vs_err err = scrub(w, s, &r);

	if (err || !r.errors)
		return err;
	err = name_damaged(w, s, repair);
	/* Damaged pages are no reason to stop: object_check says what it cannot read. */
	if (vs_err_class(err) == VS_CLASS_DAMAGE)
		err = VS_OK;
	else if (!err && repair)
		err = scrub(w, s, &r); /* a chunk is gone if no file used its damaged part */
	if (err || !r.errors)
		return err;
	snprintf(text, sizeof text, "%" PRIu64 " damaged pieces on disk; the first: %s", r.errors,
		 r.first_error);
	say(w, text);
	return VS_OK;
}

/* An unreachable bucket is a finding, and does not keep the rest from being checked. */
static enum vs_err check_tier(struct work *w, struct tier *tier)
{
	const struct vs_progress p = {step, w};
	struct store_scrub_result r = {.errors = 0};
	char why[ADMIN_WHY_MAX] = "";
	const char *gap;
	enum vs_err err;

	bar_init(&w->bar, "fsck");
	w->bar.bytes = true;
	err = serve_tier_explain(tier, tier_scrub(tier, &p, &r, say_path, w), why);
	bar_fini(&w->bar);
	if (r.errors)
		say(w, r.first_error);
	if (*why)
		say(w, why);
	gap = serve_tier_scrub_gap(tier);
	if (gap)
		admin_say("note: %s", gap);
	w->unreachable_tier = *why != 0;
	return *why ? VS_OK : err;
}

static enum vs_err check_data(struct work *w, struct store *s, bool repair)
{
	const struct tier_config config = serve_tier_passive(w->c->keys);
	struct tier *tier;
	enum vs_err err = tier_open(s, &config, NULL, &tier);

	if (err)
		return err;
	err = check_disk(w, s, repair);
	if (!err)
		err = check_tier(w, tier);
	tier_close(tier);
	return err;
}

static enum vs_err check(struct work *w, struct store *s, bool repair,
			 struct object_check_result *r)
{
	const struct vs_progress p = {step, w};
	const struct object_check_config config = {.repair = repair,
						   .uid = geteuid(),
						   .gid = getegid(),
						   .say = say,
						   .arg = w,
						   .progress = &p};
	enum vs_err err;

	bar_init(&w->bar, "fsck");
	err = object_check(s, &config, r);
	if (!err)
		err = store_count(s, say, w);
	bar_fini(&w->bar);
	return err;
}

static enum admin_exit summary(const struct work *w, const struct object_check_result *r,
			       bool repair)
{
	char a[HUMAN_MAX], b[HUMAN_MAX];
	uint64_t fixed = r->errors - (r->left < r->errors ? r->left : r->errors);

	put_number(w, "objects", r->objects);
	put_number(w, "chunks", r->chunks);
	put_number(w, "repaired", repair ? fixed : 0);
	if (!w->findings) {
		note(w, "%s: clean: %s objects, %s chunks", w->dir, human_count(r->objects, a),
		     human_count(r->chunks, b));
		return ADMIN_OK;
	}
	if (w->unreachable_tier && w->findings == 1) {
		admin_say("%s: the data directory is clean, but the bucket could not be checked",
			  w->dir);
		return ADMIN_FAILED;
	}
	if (repair && fixed)
		note(w, "%s: %" PRIu64 " errors were repaired", w->dir, fixed);
	if (repair && fixed == w->findings)
		return ADMIN_OK;
	admin_say("%s: %" PRIu64 " errors found%s", w->dir, w->findings - fixed,
		  repair ? "; see " REPORT " in it"
			 : "; veristore-admin fsck --repair repairs what it can");
	return ADMIN_FAILED;
}

static void check_identity(struct work *w, struct env *env)
{
	struct identity id;
	const enum vs_err err = identity_read(env, &id);

	if (err == VS_ERR_CORRUPT_VALUE || err == VS_ERR_IO_READ)
		say(w, "the file " IDENTITY_FILE " is damaged, so this member cannot start");
}

static enum admin_exit fsck_store(struct work *w, struct env *env, bool repair)
{
	const struct store_config config = {.env = env, .cache_bytes = CACHE_BYTES};
	struct object_check_result r = {.errors = 0};
	struct store_report report;
	struct store *s;
	enum vs_err err = store_open(&config, &report, &s), closed;

	if (err && report.text[0] && err != VS_ERR_LOCKED) {
		admin_say("%s: %s", w->dir, report.text);
		return ADMIN_FAILED;
	}
	if (err)
		return failed(w->dir, err);
	if (report.log.torn_tail)
		note(w, "the end of the log was not written whole: normal after a power loss");
	check_identity(w, env);
	/* Copying blocks out of damaged chunks relies on correct extents and reference counts. */
	err = repair ? check(w, s, true, &r) : check_data(w, s, false);
	if (!err)
		err = repair ? check_data(w, s, true) : check(w, s, false, &r);
	closed = store_close(s);
	err = err ? err : closed;
	if (vs_err_class(err) == VS_CLASS_DAMAGE) {
		admin_say("%s: %s; veristore-admin repair saves what verifies into a new store",
			  w->dir, vs_err_text(err));
		return ADMIN_FAILED;
	}
	return err ? failed(w->dir, err) : summary(w, &r, repair);
}

enum admin_exit admin_fsck(struct admin_client *c, int argc, char **argv)
{
	bool repair = false;
	const struct admin_option own[] = {{"repair", &repair, NULL}, {NULL, NULL, NULL}};
	struct work w = {.c = c};
	struct env *env, *overlay = NULL;
	char why[512] = "";
	enum admin_exit rc;
	enum vs_err err;

	if (admin_usage(c, &argc, &argv, own, 0, 1, FSCK_USAGE, &rc))
		return rc;
	w.dir = argc ? argv[0] : c->path;
	if (admin_refuses_mount(w.dir))
		return ADMIN_FAILED;
	err = env_posix_open(w.dir, false, &env);
	if (err)
		return failed(w.dir, err);
	if (lacks_keys(c, env, w.dir)) {
		env_posix_close(env);
		return ADMIN_FAILED;
	}
	err = repair ? datadir_check_standalone(env, why, sizeof why)
		     : env_overlay_open(env, &overlay);
	if (err && err != VS_ERR_LOCKED && why[0]) {
		admin_say("%s: %s", w.dir, why);
		env_posix_close(env);
		return ADMIN_FAILED;
	}
	if (!err && repair)
		rc = open_report(&w);
	else
		rc = err ? failed(w.dir, err) : ADMIN_OK;
	if (!rc) {
		begin_output(&w);
		rc = end_output(&w,
				close_report(&w, fsck_store(&w, repair ? env : overlay, repair)));
	}
	env_overlay_close(overlay);
	env_posix_close(env);
	return rc;
}

/* --- repair --- */

/* The damaged stores. */
struct sources {
	uint32_t count;
	char **dir;
	struct env *disk[SOURCES_MAX];
	struct env *env[SOURCES_MAX]; /* overlays, which keep the disks unchanged */
};

static enum vs_err rebuild_tier(struct work *w, struct store *s, struct env *from)
{
	struct tier_config config = serve_tier_passive(w->c->keys);
	char why[ADMIN_WHY_MAX] = "", text[ADMIN_WHY_MAX + 128];
	struct tier_rebuild_result r;
	struct tier *tier;
	enum vs_err err;

	config.passive = false;
	err = tier_open(s, &config, NULL, &tier);
	if (err)
		return err;
	err = serve_tier_explain(tier, tier_rebuild(tier, from, w->findings > 0, &r), why);
	tier_close(tier);
	if (r.address || r.packs || r.chunks)
		note(w,
		     "restored from the bucket: the index of %" PRIu64
		     " packs and the checksums of %" PRIu64 " chunks",
		     r.packs, r.chunks);
	if (r.tier) {
		note(w,
		     "the packs in the bucket were not verified; 'veristore-admin fsck' does that");
		note(w, "the new store deletes no packs until you run 'veristore-admin tier "
			"take-over'");
	}
	if (err == VS_ERR_NO_KEY ||
	    (!*why && err != VS_ERR_CORRUPT_VALUE && err != VS_ERR_NEWER_FORMAT))
		return err;
	snprintf(text, sizeof text, "the tier's index was not rebuilt; %s: %s",
		 *why ? "repeat the repair when the bucket can be used" : "a record is unreadable",
		 *why ? why : vs_err_text(err));
	say(w, text);
	return VS_OK;
}

static enum vs_err restore_revocations(struct work *w, struct store *s, struct env *from)
{
	const enum vs_err err = revocation_restore(store_keyspace(s), from);

	if (err != VS_ERR_CORRUPT_VALUE && err != VS_ERR_IO_READ)
		return err;
	say(w, "the file " REVOCATION_FILE " is damaged; check the revoked keys");
	return VS_OK;
}

/* The new store is sound by itself; make its files fit together, too. */
static enum vs_err repair_new(struct work *w, const struct sources *from, struct env *base,
			      struct env *env)
{
	const struct store_config config = {.env = env,
					    .cache_bytes = CACHE_BYTES,
					    .unfinished = true};
	struct object_check_result r;
	struct store_report report;
	struct store *s;
	enum vs_err err = store_open(&config, &report, &s), closed;

	if (err)
		return err;
	err = rebuild_tier(w, s, base);
	if (!err)
		err = cluster_forget(s);
	for (uint32_t i = 0; i < from->count && !err; i++)
		err = restore_revocations(w, s, from->env[i]);
	if (!err)
		err = object_sweep_sessions(store_keyspace(s), 0);
	if (!err)
		err = check(w, s, true, &r);
	if (!err) {
		const struct tier_config passive = serve_tier_passive(w->c->keys);
		struct tier *tier;

		err = tier_open(s, &passive, NULL, &tier);
		if (!err) {
			err = name_damaged(w, s, true);
			tier_close(tier);
		}
	}
	closed = store_close(s);
	return err ? err : closed;
}

static enum vs_err salvage_into(struct work *w, const struct sources *from, struct env *to,
				struct salvage_result *r)
{
	const struct vs_progress p = {step, w};
	struct salvage_config config = {
		.from = from->env[0], .to = to, .say = say, .arg = w, .progress = &p};
	enum vs_err err;

	memcpy(config.others, from->env + 1, sizeof config.others);
	bar_init(&w->bar, "repair");
	w->bar.bytes = true;
	err = salvage(&config, r);
	bar_fini(&w->bar);
	if (!err)
		err = repair_new(w, from, r->base, to);
	return err ? err : store_build_release(to);
}

static enum admin_exit repaired(const struct work *w, const struct sources *from,
				const struct salvage_result *r, enum vs_err err)
{
	char size[HUMAN_MAX];

	if (err == VS_ERR_CORRUPT_SUPER) {
		admin_say("%s: nothing in it says what belongs where; nothing can be saved",
			  from->dir[0]);
		return ADMIN_FAILED;
	}
	if (err == VS_ERR_EXIST) {
		admin_say("%s holds a store already; name a new directory", w->dir);
		return ADMIN_FAILED;
	}
	if (vs_err_is_shortage(err)) {
		admin_say("%s: %s; the repair is incomplete: remove that directory, and repeat it",
			  w->dir, vs_err_text(err));
		return ADMIN_FAILED;
	}
	if (err)
		return failed(w->dir, err);
	for (uint32_t i = 0; i < from->count && from->count > 1; i++)
		if (from->env[i] == r->base)
			note(w,
			     "%s had the latest state; the others gave %" PRIu64
			     " records and %" PRIu64 " pieces of data",
			     from->dir[i], r->borrowed_pairs, r->borrowed_chunks);
	put_number(w, "index", r->index);
	put_number(w, "saved_bytes", r->bytes);
	put_number(w, "lost_pages", r->lost_pages);
	put_number(w, "lost_chunks", r->lost_chunks);
	note(w,
	     "%s: the state as of index %" PRIu64 ", %s of data; %" PRIu64 " pages and %" PRIu64
	     " pieces of data were damaged",
	     w->dir, r->index, human_bytes(r->bytes, size), r->lost_pages, r->lost_chunks);
	if (r->torn_tail)
		note(w, "the log ends in an incomplete write: normal after a power loss, but "
			"otherwise the latest changes may be lost");
	if (!w->findings)
		return ADMIN_OK;
	admin_say("damage was found; what could not be saved is in %s/" REPORT, w->dir);
	return ADMIN_FAILED;
}

/* Keys and chunks of different file systems have the same names. */
static enum admin_exit check_one_cluster(const struct sources *from)
{
	struct identity id;
	uint64_t cluster = 0;

	for (uint32_t i = 0; i < from->count && from->count > 1; i++) {
		const enum vs_err err = identity_read(from->disk[i], &id);

		if (err || !id.cluster) {
			admin_say("%s has no readable " IDENTITY_FILE
				  ", so it is not known to be a member of the same cluster; repair "
				  "it alone",
				  from->dir[i]);
			return ADMIN_FAILED;
		}
		if (i && id.cluster != cluster) {
			admin_say("%s and %s belong to different clusters, and cannot be merged",
				  from->dir[0], from->dir[i]);
			return ADMIN_FAILED;
		}
		cluster = id.cluster;
	}
	return ADMIN_OK;
}

static enum admin_exit open_source(const struct work *w, struct sources *from, uint32_t i)
{
	const char *dir = from->dir[i];
	enum admin_exit rc;
	enum vs_err err;

	if (admin_refuses_mount(dir))
		return ADMIN_FAILED;
	rc = output_check_new_store(w->dir, dir);
	if (rc)
		return rc;
	err = env_posix_open(dir, false, &from->disk[i]);
	if (err)
		return failed(dir, err);
	if (lacks_keys(w->c, from->disk[i], dir))
		return ADMIN_FAILED;
	err = env_overlay_open(from->disk[i], &from->env[i]);
	if (!err)
		err = from->env[i]->ops->lock(from->env[i], CLUSTER_STORE_LOCK);
	return err ? failed(dir, err) : ADMIN_OK;
}

enum admin_exit admin_repair(struct admin_client *c, int argc, char **argv)
{
	struct salvage_result r = {.index = 0};
	struct sources from = {0};
	struct work w = {.c = c};
	struct env *to = NULL;
	enum admin_exit rc;
	enum vs_err err;

	if (admin_usage(c, &argc, &argv, NULL, 2, SOURCES_MAX + 1, REPAIR_USAGE, &rc))
		return rc;
	from.dir = argv;
	from.count = (uint32_t)argc - 1;
	w.dir = argv[from.count];
	rc = ADMIN_OK;
	for (uint32_t i = 0; i < from.count && !rc; i++)
		rc = open_source(&w, &from, i);
	if (!rc)
		rc = check_one_cluster(&from);
	if (!rc) {
		err = env_posix_open(w.dir, true, &to);
		rc = err ? failed(w.dir, err) : open_report(&w);
	}
	if (!rc) {
		begin_output(&w);
		err = salvage_into(&w, &from, to, &r);
		rc = end_output(&w, close_report(&w, repaired(&w, &from, &r, err)));
	}
	env_posix_close(to);
	for (uint32_t i = 0; i < from.count; i++) {
		env_overlay_close(from.env[i]);
		env_posix_close(from.disk[i]);
	}
	return rc;
}
