#include "engine/log/record.h"
#include "engine/store/manage/recover.h"
#include "engine/store/state/checkpoint.h"
#include "engine/store/store_files.h"
#include "engine/store/store_int.h"
#include "engine/store/superblock.h"
#include "engine/tree/tree_page.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define END_SEGMENTS 512u

bool store_lacks_file(struct store *s, const char *dir,
		      bool (*is_missing)(const char *dir, const char *name))
{
	uint32_t count;
	struct log_segment now, *all = store_segments(s, &count);
	bool lacks = is_missing(dir, SUPERBLOCK_FILE) || is_missing(dir, TREE_FILE) ||
		     is_missing(dir, "segments.0") || is_missing(dir, "segments.1");

	for (uint32_t i = 0; i < count && !lacks; i++) {
		char name[16];

		if (i >= END_SEGMENTS && count - i > END_SEGMENTS)
			continue;
		snprintf(name, sizeof name, "log/%08x", all[i].slot);
		/* It may have been freed and deleted meanwhile. */
		lacks = is_missing(dir, name) && !log_segment_get(s->log, all[i].id, &now);
	}
	free(all);
	return lacks;
}

struct unused_search {
	struct log_segment *used; /* by slot */
	uint32_t count;
	const char *dir;
	bool (*test)(const char *dir, const char *name);
};

static int by_slot(const void *a, const void *b)
{
	const struct log_segment *x = a, *y = b;

	return (x->slot > y->slot) - (x->slot < y->slot);
}

static enum vs_err test_if_unused(void *arg, const char *name)
{
	const struct unused_search *u = arg;
	char *end, path[16];
	const struct log_segment key = {.slot = (uint32_t)strtoul(name, &end, 16)};

	if (*end || end - name != 8 || bsearch(&key, u->used, u->count, sizeof key, by_slot))
		return VS_OK;
	snprintf(path, sizeof path, "log/%08x", key.slot);
	return u->test(u->dir, path) ? VS_ERR_EXIST : VS_OK;
}

bool store_any_unused_segment(struct store *s, const char *dir,
			      bool (*test)(const char *dir, const char *name))
{
	struct unused_search u = {.dir = dir, .test = test};
	bool found;

	u.used = store_segments(s, &u.count);
	if (!u.used)
		return false;
	qsort(u.used, u.count, sizeof *u.used, by_slot);
	found = s->env->ops->list(s->env, "log", test_if_unused, &u) == VS_ERR_EXIST;
	free(u.used);
	return found;
}

/* By name, because another file may have taken the place of the open one.  Pads with zeros. */
static enum vs_err read_file(struct env *env, const char *name, uint64_t off, uint8_t *buf,
			     size_t len)
{
	memset(buf, 0, len);
	return env_read_file(env, name, buf, len, off, &(size_t){0});
}

static enum vs_err check_page(struct env *env, struct env_file *tree, struct tree_ref ref)
{
	_Alignas(uint64_t) uint8_t page[TREE_PAGE] = {0};
	size_t got;
	const enum vs_err err =
		env->ops->pread(tree, page, sizeof page, ref.page * TREE_PAGE, &got);

	return !err && tpage_sum(page) != ref.sum ? VS_ERR_CORRUPT_PAGE : err;
}

static enum vs_err check_checkpoint(struct env *env, uint64_t generation, uint64_t *tail_segment)
{
	struct log_segment *table = NULL;
	struct superblock sb;
	struct env_file *f;
	uint32_t valid;
	enum vs_err err = env->ops->open(env, SUPERBLOCK_FILE, ENV_READ, &f);

	if (err)
		return err;
	err = superblock_read(env, f, &sb, &valid);
	env->ops->close(f);
	if (vs_err_is_shortage(err))
		return err;
	if (err || sb.generation < generation)
		return VS_ERR_CORRUPT_SUPER;
	*tail_segment = sb.log.segment;
	err = segtable_read(env, sb.generation, sb.segments, &table);
	free(table);
	if (!err)
		err = env->ops->open(env, TREE_FILE, ENV_READ, &f);
	if (err)
		return err;
	for (uint32_t i = 0; i < sb.tree.bitmap_count && !err; i++)
		err = check_page(env, f, sb.tree.bitmap[i]);
	if (!err && sb.tree.height)
		err = check_page(env, f, sb.tree.root);
	env->ops->close(f);
	return err;
}

static enum vs_err check_log_tail(struct store *s, struct env *env, uint64_t tail_segment)
{
	uint8_t block[RECORD_BLOCK];
	struct record_segment header;
	struct record first;
	uint32_t count;
	struct log_segment *all = store_segments(s, &count);
	enum vs_err err = VS_OK;

	for (uint32_t i = 0; i < count && !err; i++) {
		char name[16];

		if (all[i].kind != LOG_KIND_LOG || all[i].id < tail_segment ||
		    (all[i].state != LOG_SEG_ACTIVE && all[i].state != LOG_SEG_SEALED))
			continue;
		snprintf(name, sizeof name, "log/%08x", all[i].slot);
		err = read_file(env, name, 0, block, sizeof block);
		if (!err)
			err = record_segment_decode(block, &header);
		/* A start then goes by the first record. */
		if (err && !read_file(env, name, RECORD_BLOCK, block, LOG_RECORD_HEADER) &&
		    record_decode(block, &first))
			err = VS_OK;
	}
	free(all);
	return err;
}

bool store_start_is_damaged(struct store *s, struct env *env)
{
	struct store_stats before, after;
	uint64_t tail_segment = 0;
	enum vs_err err;

	checkpoint_stats(s, &before);
	err = check_checkpoint(env, before.generation, &tail_segment);
	if (!err)
		err = check_log_tail(s, env, tail_segment);
	/* A checkpoint frees what the previous one used. */
	checkpoint_stats(s, &after);
	return (vs_err_class(err) == VS_CLASS_DAMAGE || err == VS_ERR_IO_READ) &&
	       after.generation == before.generation;
}
