#include "engine/store/manage/recover.h"

#include "engine/log/log_share.h"
#include "engine/store/replog/replog_open.h"
#include "engine/store/space/space.h"
#include "engine/store/state/apply.h"
#include "engine/store/state/checkpoint.h"
#include "engine/store/state/integrity.h"
#include "engine/store/state/pin.h"
#include "engine/store/state/replog_table.h"
#include "engine/store/state/snapshot_save.h"
#include "engine/store/state/state.h"
#include "engine/store/versioning_record.h"

#include <stdio.h>
#include <stdlib.h>

#define GROW_PAGES 256u
#define KEEP_FREE 4u

static struct log_config log_config_of(struct store *s)
{
	return (struct log_config){.env = s->env,
				   .cluster_id = s->cluster_id,
				   .segment_bytes = s->segment_bytes,
				   .reserve_segments = RESERVE_SEGMENTS,
				   .margin_bytes = space_margin_bytes(s),
				   .keep_free = KEEP_FREE,
				   .segments_max = s->segments_max};
}

static struct tree_config tree_config_of(struct store *s)
{
	/* small segments mean a small store: grow its tree in small steps */
	uint64_t grow = s->segment_bytes / TREE_PAGE;

	return (struct tree_config){.env = s->env,
				    .name = TREE_FILE,
				    .cache_bytes = s->cache_bytes,
				    .grow_pages = grow < GROW_PAGES ? grow : GROW_PAGES};
}

uint64_t recover_tree_step_bytes(struct store *s)
{
	return tree_config_of(s).grow_pages * (uint64_t)TREE_PAGE;
}

enum vs_err recover_create(struct store *s, struct store *old)
{
	const struct log_config lc = log_config_of(s);
	const struct tree_config tc = tree_config_of(s);
	enum vs_err err = old ? log_create_after(&lc, old->log, &s->log) : log_create(&lc, &s->log);

	if (!err)
		err = tree_open(&tc, NULL, &s->tree);
	return err ? err : checkpoint_create(s);
}

static enum vs_err replay_txn(struct store *s, const struct log_record *rec)
{
	struct apply_misses misses = {0};

	for (;;) {
		uint64_t first;
		uint32_t failed = 0;
		enum vs_err err;

		rwlock_wrlock(&s->lock);
		err = apply_evaluate(s, rec->meta, rec->index, rec->data_len, true, &failed,
				     &misses, &first);
		if (!err) {
			apply_commit(s, rec);
			state_backlog_add(s, backlog_of(rec));
		}
		rwlock_unlock(&s->lock);
		if (err == VS_ERR_MISS) {
			uint8_t *buf = malloc(TREE_PAGE);

			err = buf ? tree_page_read(s->tree, misses.last, buf) : VS_ERR_NOMEM;
			rwlock_wrlock(&s->lock);
			if (!err)
				err = tree_page_install(s->tree, misses.last, buf);
			rwlock_unlock(&s->lock);
			free(buf);
		} else if (err == VS_ERR_NOSPC) {
			uint64_t pages;

			err = tree_grow_file(s->tree, &pages);
			rwlock_wrlock(&s->lock);
			if (!err)
				tree_grow_done(s->tree, pages);
			rwlock_unlock(&s->lock);
		} else if (err != VS_ERR_BUSY) {
			/* a transaction is logged by a group of one only if it applies */
			return err == VS_ERR_COND || err == VS_ERR_EXIST ? VS_OK : err;
		}
		if (err == VS_ERR_BUSY) { /* no checkpoint can be taken yet */
			rwlock_wrlock(&s->lock);
			err = tree_grow_cache(s->tree);
			rwlock_unlock(&s->lock);
		}
		if (err)
			return err;
	}
}

static enum vs_err replay(void *arg, const struct log_record *rec)
{
	struct store *s = arg;
	enum vs_err err = VS_OK;
	uint64_t applied;

	rwlock_rdlock(&s->lock);
	applied = state_applied(s);
	rwlock_unlock(&s->lock);
	if (rec->index != applied + 1)
		return VS_ERR_CORRUPT_LOG;
	if (rec->type == LOG_TXN)
		err = replay_txn(s, rec);
	else if (rec->type != LOG_NOOP && rec->type != LOG_CHECKPOINT)
		err = VS_ERR_NEWER_FORMAT;
	if (err)
		return err;
	rwlock_wrlock(&s->lock);
	state_advance(s, rec->index);
	rwlock_unlock(&s->lock);
	return VS_OK;
}

/* Reset every part to the checkpoint. */
static void restore(struct store *s, const struct superblock *sb)
{
	s->cluster_id = sb->cluster_id;
	s->chunk_bytes = sb->chunk_bytes;
	s->segment_bytes = sb->segment_bytes;
	s->term = sb->term;
	rwlock_wrlock(&s->lock);
	state_restore(s, sb->applied_index, sb->counters);
	s->had_volumes = sb->features & SUPERBLOCK_VOLUMES;
	s->has_file_usage = sb->features & SUPERBLOCK_FILE_USAGE;
	s->had_versions = sb->features & VERSIONING_FEATURE;
	snapshot_forget_head(s);
	pins_set_checkpoint(s, sb);
	rwlock_unlock(&s->lock);
	integrity_restore(s, sb);
}

static enum vs_err recover_from(struct store *s, const struct superblock *sb,
				struct store_report *report)
{
	struct tree_config tc;
	struct log_config lc;
	struct log_segment *segs = NULL;
	enum vs_err err;

	restore(s, sb);
	lc = log_config_of(s);
	tc = tree_config_of(s);
	memset(&report->log, 0, sizeof report->log);
	err = segtable_read(s->env, sb->generation, sb->segments, &segs);
	if (err == VS_ERR_CORRUPT_SUPER)
		snprintf(report->log.text, sizeof report->log.text,
			 "the file %s is missing or damaged", segtable_file_name(sb->generation));
	if (!err)
		err = tree_open(&tc, &sb->tree, &s->tree);
	/* a superblock names a tree: without the file it is damage, not a directory to fill */
	if (err == VS_ERR_NOENT)
		err = VS_ERR_CORRUPT_PAGE;
	if (!err && s->replog)
		err = replog_recover(s, &lc, sb, segs, &report->log);
	else if (!err)
		err = log_open(&lc, &sb->log, segs, sb->segments.count, replay, s, &report->log,
			       &s->log);
	free(segs);
	if (err) {
		if (s->tree)
			tree_close(s->tree);
		s->tree = NULL;
		s->log = NULL;
	}
	return err;
}

enum vs_err recover_store(struct store *s, bool member, struct store_report *report)
{
	const struct superblock *sb = checkpoint_last(s);
	enum vs_err err = checkpoint_load(s);

	/* the newer generation is lost, and this one is from half-way through building */
	if (!err && !s->building && !(sb->applied_index | sb->member | sb->clean))
		err = VS_ERR_CORRUPT_SUPER;
	if (!err && (member || sb->member))
		err = replog_new(s, member);
	if (!err)
		err = recover_from(s, sb, report);
	if (err)
		return err;
	report->replayed = report->log.records;
	report->clean = s->replog ? replog_clean(s, sb) : sb->clean && !report->log.records;
	s->term = report->log.last_term > sb->term ? report->log.last_term : sb->term;
	return VS_OK;
}
