#include "engine/repair/salvage_int.h"

#include "engine/base/assert.h"
#include "engine/transfer/transfer_format.h"
#include "engine/volume/volume_count.h"

#include <stdlib.h>

static enum vs_err build(struct salvage *s)
{
	const struct store_build_config bc = {.env = s->config->to,
					      .chunk_bytes = s->sb.chunk_bytes,
					      .segment_bytes = s->sb.segment_bytes,
					      .has_more_steps = true};
	/* the log's entries are written into the new store as a member of a group
	 * would */
	const struct replog_hard hard = {.term = s->sb.term};
	enum vs_err err = store_build_open(&bc, &s->build);

	if (!err)
		err = salvage_tree(s);
	if (!err)
		err = salvage_step(s, 0);
	if (!err)
		err = store_build_finish(s->build, s->sb.applied_index, s->sb.term,
					 s->found ? NULL : &hard);
	store_build_close(s->build);
	s->build = NULL;
	return err;
}

static enum vs_err make_up_for_lost_pages(struct salvage *s)
{
	const struct store_config config = {.env = s->config->to, .unfinished = true};
	struct store_report report;
	struct store *store;
	enum vs_err closed, err = store_open(&config, &report, &store);

	if (err)
		return err;
	err = salvage_gaps(s, store);
	if (!err)
		err = salvage_references(s, store);
	if (!err)
		err = salvage_volumes(s, store);
	if (!err)
		err = store_checkpoint(store, NULL);
	if (!err)
		err = salvage_ids(store);
	if (!err && s->lost_kind[KEY_XATTR])
		err = salvage_grants(s, store);
	if (!err)
		err = volume_rebuild_all(store_keyspace(store));
	closed = store_close(store);
	return err ? err : closed;
}

enum vs_err salvage(const struct salvage_config *config, struct salvage_result *out)
{
	struct salvage *s = calloc(1, sizeof *s);
	enum vs_err err = VS_ERR_NOMEM;

	if (!s)
		return err;
	s->config = config;
	s->from = config->from;
	s->data = malloc(FRAME_DATA_MAX);
	if (s->data)
		err = config->others[0] ? salvage_copies_open(s) : VS_OK;
	if (!err)
		err = salvage_find(s);
	s->r.base = s->from;
	s->total = s->sb.counters.live_bytes + s->sb.tree.used_pages * TREE_PAGE;
	if (!err && !s->shortage)
		err = build(s);
	s->r.index = s->sb.applied_index;
	if (!err && !s->shortage && !s->found)
		err = salvage_log(s);
	if (s->shortage)
		err = s->shortage;
	if (!err && s->lacks_keys)
		err = make_up_for_lost_pages(s);
	*out = s->r;
	salvage_copies_close(s);
	salvage_close_files(s);
	free(s->data);
	free(s);
	return err;
}
