/* Background maintenance: one bounded step of each kind that is due. */
#include "engine/store/space/cleaner.h"
#include "engine/store/space/reclaim.h"
#include "engine/store/space/space.h"
#include "engine/store/state/checkpoint.h"
#include "engine/store/write/collect.h"

void store_prepare(struct store *s)
{
	enum vs_err err = VS_OK;

	if (!atomic_load(&s->stopped) && log_wants_prepare(s->log))
		err = log_prepare(s->log);
	store_stop_if_fatal(s, err);
}

/*
 * A member cannot refuse what the group ordered, so it cleans ahead when most of its room is
 * garbage.  A store of its own waits for its last segment, so that writers seldom have to clean.
 * But on btrfs its overwrites need free space on the disk, so there it cleans ahead too.
 * Both clean to end a shortage of space for overwrites.
 */
static bool cleans_ahead(struct store *s)
{
	struct store_space space;

	if (env_shortage(s->env))
		return space_allows_overwrite(s, true) && space_reclaimable(s).cleanable_bytes;
	return !store_space(s, &space) && space.ready_bytes < space.sure_bytes / 2 &&
	       (s->replog || s->env->keeps_old_extents || space.room_bytes < s->segment_bytes);
}

/* A member offers no garbage that is spread thinly, and compaction leaves just that. */
static bool must_scrape(struct store *s)
{
	struct store_space space;

	return s->replog && !env_shortage(s->env) && !store_space(s, &space) &&
	       space.sure_bytes < s->segment_bytes && space_reclaimable(s).is_scrapable;
}

/* Only what is below a checkpoint can be cleaned, and reclaim_space takes one when that gains. */
static enum vs_err scrape(struct store *s)
{
	const enum vs_err err = reclaim_space(s, false);

	return err == VS_ERR_NOSPC ? cleaner_scrape_step(s) : err;
}

bool store_wants_cleaning(struct store *s)
{
	return !env_shortage(s->env) && (cleans_ahead(s) || must_scrape(s));
}

bool store_maintain(struct store *s)
{
	uint64_t contents = 0, bytes = 0, cleaned = 0, moved = 0;
	bool more = false;
	enum vs_err err = VS_OK;

	if (atomic_load(&s->stopped))
		return false;
	if (!space_allows_overwrite(s, false))
		(void)log_delete_free(s->log);
	store_prepare(s);
	if (checkpoint_due(s))
		err = store_checkpoint(s, NULL);
	if (!err && !atomic_load(&s->follows))
		err = collect_step(s, &more, &contents, &bytes);
	if (err == VS_ERR_NOSPC) /* the next steps may make room */
		err = VS_OK;
	if (!err && cleans_ahead(s))
		more |= store_stop_if_fatal(s, reclaim_space(s, true)) == VS_OK;
	if (!err && !more && must_scrape(s))
		more = store_stop_if_fatal(s, scrape(s)) == VS_OK;
	if (!err && !more && !env_shortage(s->env))
		err = reclaim_tree(s, false, &more);
	if (!err && !more && !env_shortage(s->env))
		err = cleaner_step(s, false, &cleaned, &moved);
	store_stop_if_fatal(s, err);
	return !err && (more || cleaned);
}
