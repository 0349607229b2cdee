#include "engine/store/manage/open.h"

#include "engine/store/chunk/chunk_read.h"
#include "engine/store/chunk/mover.h"
#include "engine/store/chunk_record.h"
#include "engine/store/install.h"
#include "engine/store/manage/recover.h"
#include "engine/store/manage/store_keyspace.h"
#include "engine/store/replog/replog_open.h"
#include "engine/store/space/reclaim.h"
#include "engine/store/space/space.h"
#include "engine/store/state/checkpoint.h"
#include "engine/store/state/integrity.h"
#include "engine/store/state/pin.h"
#include "engine/store/state/replog_table.h"
#include "engine/store/state/snapshot_save.h"
#include "engine/store/state/state.h"
#include "engine/store/state/tier_hooks.h"
#include "engine/store/state/usage.h"
#include "engine/store/store_build.h"
#include "engine/store/write/collect.h"
#include "engine/store/write/commit.h"
#include "engine/store/write/ids.h"

#include <stdio.h>
#include <stdlib.h>

#define LOCK_FILE "lock"
#define CREATING_FILE "creating"
#define BUILDING_FILE "building"

static bool parts_new(struct store *s)
{
	s->state = state_new();
	s->tier = tier_hooks_new();
	s->snapshot_saver = snapshot_saver_new();
	s->usage_plan = usage_plan_new();
	s->pins = pins_new();
	s->integrity = integrity_new();
	s->checkpointer = checkpointer_new(s->started_ns);
	s->mover = mover_new();
	s->chunk_reader = chunk_reader_new();
	s->space = space_new();
	s->reclaimer = reclaimer_new();
	s->committer = committer_new();
	s->collector = collector_new();
	s->ids = ids_new();
	s->expiry = expiry_new(s->env);
	return s->state && s->tier && s->snapshot_saver && s->usage_plan && s->pins &&
	       s->integrity && s->checkpointer && s->mover && s->chunk_reader && s->space &&
	       s->reclaimer && s->committer && s->collector && s->ids && s->expiry;
}

static void parts_free(struct store *s)
{
	expiry_free(s->expiry);
	ids_free(s->ids);
	free(s->collector);
	free(s->committer);
	free(s->reclaimer);
	free(s->space);
	free(s->chunk_reader);
	mover_free(s->mover);
	checkpointer_free(s->checkpointer, s->env);
	integrity_free(s->integrity);
	free(s->pins);
	replog_free(s);
	usage_plan_free(s->usage_plan);
	free(s->snapshot_saver);
	free(s->tier);
	free(s->state);
}

static struct store *store_new(const struct store_config *config)
{
	struct store *s = calloc(1, sizeof *s);

	if (!s)
		return NULL;
	s->keyspace = (struct keyspace){&store_keyspace_ops, s};
	s->env = config->env;
	s->cache_bytes = config->cache_bytes ? config->cache_bytes : STORE_CACHE_DEFAULT;
	s->started_ns = config->env->ops->now_mono_ns(config->env);
	s->read_only = config->read_only;
	s->segments_max = config->segments_max ? config->segments_max : LOG_SEGMENTS_MAX;
	s->tree_pages_max = config->tree_pages_max;
	if (!parts_new(s)) {
		parts_free(s);
		free(s);
		return NULL;
	}
	rwlock_init(&s->lock);
	return s;
}

void store_free(struct store *s)
{
	if (s->log)
		log_close(s->log);
	if (s->tree)
		tree_close(s->tree);
	parts_free(s);
	rwlock_fini(&s->lock);
	s->env->ops->unlock(s->env);
	free(s);
}

/* --- a new store --- */

/* What the data directory holds. */
struct contents {
	bool super, creating, building, parts, foreign;
};

static enum vs_err look_at(void *arg, const char *name)
{
	struct contents *c = arg;

	if (!strcmp(name, SUPERBLOCK_FILE))
		c->super = true;
	else if (!strcmp(name, CREATING_FILE))
		c->creating = true;
	else if (!strcmp(name, BUILDING_FILE))
		c->building = true;
	else if (!strcmp(name, TREE_FILE) || !strcmp(name, "log") || !strncmp(name, "segments.", 9))
		c->parts = true;
	else if (strcmp(name, LOCK_FILE) != 0 && strcmp(name, "admin.sock") != 0 &&
		 strcmp(name, "lost+found") != 0 && strcmp(name, INSTALL_DIR) != 0 &&
		 strcmp(name, INSTALL_LOG) != 0 && strncmp(name, "veristore.", 10) != 0)
		c->foreign = true;
	return VS_OK;
}

static enum vs_err require_segment_name(void *arg, const char *name)
{
	(void)arg;
	return strlen(name) == 8 && strspn(name, "0123456789abcdef") == 8 ? VS_OK
									  : VS_ERR_NOT_STORE;
}

/* What stands beside a mark is overwritten, so a user's file of that name must not pass for one. */
static enum vs_err check_remains(struct env *env, const struct contents *c)
{
	struct env_file *f;
	uint64_t size = 0;
	enum vs_err err =
		env->ops->open(env, c->building ? BUILDING_FILE : CREATING_FILE, ENV_READ, &f);

	if (err)
		return err;
	err = env->ops->size(f, &size);
	env->ops->close(f);
	if (err || size || c->foreign)
		return err ? err : VS_ERR_NOT_STORE;
	err = env->ops->list(env, "log", require_segment_name, NULL);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

static enum vs_err read_contents(struct env *env, struct contents *c)
{
	enum vs_err err;

	*c = (struct contents){.super = false};
	err = env->ops->list(env, "", look_at, c);
	return err || !(c->building || c->creating) ? err : check_remains(env, c);
}

/*
 * The segment size of a new store that names none: the default, less on a
 * small disk, where the few segments that are always kept would fill it.
 */
static uint64_t fitting_segment(struct env *env, uint64_t chunk)
{
	uint64_t segment = STORE_SEGMENT_DEFAULT;
	struct env_space space;

	if (env->ops->space(env, &space))
		return segment;
	while (segment > 4 * chunk && segment > space.free_bytes / 64)
		segment /= 2;
	return segment;
}

static enum vs_err check_sizes(const struct store_config *c, struct store *s)
{
	uint64_t chunk = c->chunk_bytes ? c->chunk_bytes : STORE_CHUNK_DEFAULT;
	uint64_t segment = c->segment_bytes ? c->segment_bytes : fitting_segment(c->env, chunk);

	if (chunk & (chunk - 1) || chunk < (64u << 10) || chunk > STORE_CHUNK_MAX ||
	    segment % CHECKSUM_BLOCK || segment < LOG_SEGMENT_MIN || segment > LOG_SEGMENT_MAX ||
	    segment < 4 * chunk)
		return VS_ERR_CONFIG;
	s->chunk_bytes = (uint32_t)chunk;
	s->segment_bytes = (uint32_t)segment;
	return VS_OK;
}

static enum vs_err unlink_one(void *arg, const char *name)
{
	struct env *env = arg;
	char path[64];

	if (snprintf(path, sizeof path, "log/%s", name) >= (int)sizeof path)
		return VS_ERR_NOT_STORE;
	return env->ops->unlink(env, path);
}

/* Mark the directory as half made, durably, then remove what an interrupted creation left. */
static enum vs_err begin_creating(struct env *env, const char *mark)
{
	struct env_file *f;
	enum vs_err err = env->ops->open(env, mark, ENV_WRITE | ENV_CREATE, &f);

	if (err)
		return err;
	err = env->ops->sync(f);
	env->ops->close(f);
	if (!err)
		err = env->ops->dir_sync(env, "");
	if (!err)
		err = env->ops->mkdir(env, "log");
	if (!err)
		err = env->ops->list(env, "log", unlink_one, env);
	return err;
}

/*
 * While the file "creating" is there the directory holds nothing anybody was
 * told about: a crash before its removal is durable starts over.  Without it, a
 * missing or invalid superblock is damage and nothing is ever overwritten.
 */
static enum vs_err create(struct store *s, const struct store_config *config, const char *mark,
			  struct store *old)
{
	enum vs_err err = check_sizes(config, s);

	if (!err)
		err = begin_creating(s->env, mark);
	if (err)
		return err;
	while (!s->cluster_id)
		s->env->ops->random(s->env, &s->cluster_id, sizeof s->cluster_id);
	return recover_create(s, old);
}

static enum vs_err remove_mark(struct env *env, const char *mark)
{
	enum vs_err err = env->ops->dir_sync(env, "");

	if (!err)
		err = env->ops->unlink(env, mark);
	return err ? err : env->ops->dir_sync(env, "");
}

static enum vs_err end_creating(struct store *s)
{
	const enum vs_err err = checkpoint_take(s, false, NULL);

	return err ? err : remove_mark(s->env, CREATING_FILE);
}

/* --- opening and closing --- */

/* One sentence for the operator: what is wrong and what to do. */
static const char *sentence(enum vs_err err)
{
	switch (err) {
	case VS_ERR_NOTSUP: /* a read-only environment refused the renames of install_switch */
		return "the node stopped while it was replacing its store; start the node once, "
		       "without -o ro, to finish that";
	case VS_ERR_CORRUPT_SUPER:
		return "the store has no valid superblock (file super); veristore-admin repair "
		       "salvages what verifies into a new store";
	case VS_ERR_CORRUPT_PAGE:
		return "the file tree is missing or a page of it that start-up needs is damaged; "
		       "veristore-admin repair salvages what verifies into a new store";
	case VS_ERR_LOCKED:
		return "the data directory is in use by another veristore process";
	case VS_ERR_NEWER_FORMAT:
		return "the store was written by a newer version of veristore; upgrade the program";
	case VS_ERR_NOT_STORE:
		return "the data directory is not empty and holds no VeriStore store; name an "
		       "empty one";
	case VS_ERR_CONFIG:
		return "chunk must be a power of two from 64K to 4M, segment from 256K to 1G and "
		       "at least 4 chunks";
	case VS_ERR_UNFINISHED:
		return "a restore or repair into the data directory was interrupted; run it again";
	case VS_ERR_NOENT:
		return "there is no VeriStore store in the data directory";
	case VS_ERR_NOSPC:
		return "the file system of the data directory is full, or a quota is reached";
	default:
		return vs_err_text(err);
	}
}

static void explain(struct store_report *report, enum vs_err err)
{
	if (report->log.text[0])
		snprintf(report->text, sizeof report->text,
			 "%s; veristore-admin repair salvages what verifies", report->log.text);
	else
		snprintf(report->text, sizeof report->text, "%s", sentence(err));
}

/* What is in the directory; an error when this is no place for a store. */
static enum vs_err survey(const struct store_config *config, struct contents *c)
{
	enum vs_err err = read_contents(config->env, c);

	if (err)
		return err;
	if (c->building && !config->unfinished)
		return VS_ERR_UNFINISHED;
	if (c->super || c->creating || install_pending(config->env))
		return VS_OK;
	if (c->parts)
		return VS_ERR_CORRUPT_SUPER;
	if (c->foreign)
		return VS_ERR_NOT_STORE;
	return config->create ? VS_OK : VS_ERR_NOENT;
}

/* Open what is there, or make a store where nothing is; never overwrite one. */
static enum vs_err open_or_create(struct store *s, const struct store_config *config,
				  struct store_report *report)
{
	struct contents c;
	enum vs_err err = survey(config, &c); /* again: now we have the lock */

	if (err)
		return err;
	if (c.super && !c.creating)
		return recover_store(s, config->member, report);
	if (!config->create)
		return VS_ERR_NOENT;
	report->created = true;
	err = create(s, config, CREATING_FILE, NULL);
	return !err && config->member ? replog_new(s, true) : err;
}

/* A new term begins with a NOOP, so that stale records behind the log's end cannot continue it. */
static enum vs_err begin_term(struct store *s)
{
	struct log_append a = {.type = LOG_NOOP};
	struct log_place place;
	uint64_t index = 0;
	enum vs_err err;

	s->opened_end = (struct store_log_end){store_last_index(s), s->term};
	s->term++;
	a.term = s->term;
	err = store_append(s, &a, &index, &place);
	/* the last life used up the reserve, and ended before a checkpoint gave it back (P7) */
	if (err == VS_ERR_NOSPC && !(err = store_checkpoint(s, NULL)))
		err = store_append(s, &a, &index, &place);
	if (err)
		return err;
	rwlock_wrlock(&s->lock);
	state_advance(s, index);
	rwlock_unlock(&s->lock);
	return log_sync(s->log, index);
}

/* Whether the superblock says something else than what the store is now. */
static bool outdated(struct store *s, const struct store_config *config)
{
	return (checkpoint_last(s)->features & SUPERBLOCK_FEATURES) != SUPERBLOCK_FEATURES ||
	       checkpoint_last(s)->member != config->member;
}

enum vs_err store_open(const struct store_config *config, struct store_report *report,
		       struct store **out)
{
	struct store *s;
	struct contents c;
	enum vs_err err;

	memset(report, 0, sizeof *report);
	s = store_new(config);
	if (!s)
		return VS_ERR_NOMEM;
	err = survey(config, &c); /* a foreign directory gets no lock file */
	if (!err)
		err = s->env->ops->lock(s->env, LOCK_FILE);
	if (!err)
		err = install_switch(s->env);
	if (!err)
		err = open_or_create(s, config, report);
	if (!err && s->replog && !config->member)
		err = replog_leave(s);
	if (!err)
		err = s->replog ? replog_begin(s, report->created) : begin_term(s);
	if (!err && report->created)
		err = end_creating(s);
	/* before anybody is promised anything: an older program must not read it as it was */
	else if (!err && outdated(s, config))
		err = store_checkpoint(s, NULL);
	if (!err)
		err = integrity_load(s, checkpoint_last(s));
	if (err) {
		explain(report, err);
		store_free(s);
		return err;
	}
	checkpoint_reset_age(s);
	*out = s;
	return VS_OK;
}

struct store_log_end store_opened_end(const struct store *s)
{
	return s->opened_end;
}

struct store_log_end store_member_end(const struct store *s)
{
	return s->member_end;
}

enum vs_err store_close(struct store *s)
{
	enum vs_err err = VS_ERR_STOPPED;

	if (s->replog && !atomic_load(&s->stopped))
		(void)!replog_sync(s);
	if (!atomic_load(&s->stopped))
		err = checkpoint_take(s, true, NULL);
	store_free(s);
	return err;
}

/* --- stores built from pairs (store_build.h) --- */

/* A place for a new store: empty, or with the remains of one that nobody was promised. */
static enum vs_err vacant(struct env *env)
{
	struct contents c;
	enum vs_err err = read_contents(env, &c);

	if (err || c.building || c.creating)
		return err;
	if (c.super || c.parts)
		return VS_ERR_EXIST;
	return c.foreign ? VS_ERR_NOT_STORE : VS_OK;
}

enum vs_err store_build_begin(const struct store_config *config, uint64_t cluster_id,
			      struct store *old, struct store **out)
{
	struct store *s = store_new(config);
	enum vs_err err;

	if (!s)
		return VS_ERR_NOMEM;
	s->cluster_id = cluster_id;
	s->building = true;
	err = vacant(s->env); /* a foreign directory gets no lock file */
	if (!err)
		err = s->env->ops->lock(s->env, LOCK_FILE);
	if (!err)
		err = vacant(s->env); /* again: now we have the lock */
	if (!err)
		err = create(s, config, BUILDING_FILE, old);
	if (!err)
		err = s->env->ops->unlink(s->env, CREATING_FILE);
	/* the files' names, for store_build_again */
	if (!err || err == VS_ERR_NOENT)
		err = s->env->ops->dir_sync(s->env, "");
	if (err)
		store_free(s);
	else
		*out = s;
	return err;
}

enum vs_err store_build_again(const struct store_config *config, struct store **out)
{
	struct store *s = store_new(config);
	struct store_report report;
	struct contents c;
	enum vs_err err;

	if (!s)
		return VS_ERR_NOMEM;
	s->building = true;
	err = survey(config, &c) == VS_ERR_UNFINISHED ? s->env->ops->lock(s->env, LOCK_FILE)
						      : VS_ERR_NOENT;
	if (!err)
		err = recover_store(s, config->member, &report);
	/* only the mark was left to take off: its log has begun */
	if (!err && checkpoint_last(s)->applied_index)
		err = VS_ERR_NOENT;
	if (err)
		store_free(s);
	else
		*out = s;
	return err;
}

enum vs_err store_build_end(struct store *s)
{
	integrity_keep(s, checkpoint_last(s));
	return checkpoint_take(s, true, NULL);
}

enum vs_err store_build_release(struct env *env)
{
	return remove_mark(env, BUILDING_FILE);
}
