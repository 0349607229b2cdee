/* store_propose: a commit that waits for the collector and the tier when space is short. */
#include "engine/store/space/cleaner.h"
#include "engine/store/space/reclaim.h"
#include "engine/store/space/space.h"
#include "engine/store/store_tier.h"
#include "engine/store/write/collect.h"
#include "engine/store/write/commit.h"

/* One call may gain less than is needed.  It fails when there is nothing more to gain. */
static enum vs_err make_space(struct store *s, enum shortage shortage)
{
	enum vs_err err = collect_all(s);

	if (!err)
		err = reclaim_space(s, shortage == SHORTAGE_LOG);
	return store_stop_if_fatal(s, err);
}

static enum vs_err commit_collecting(struct store *s, struct commit *c, struct txn_result *out)
{
	c->flushed = false;
	for (;;) {
		enum vs_err err = commit_run(s, c, out);

		if (c->shortage == SHORTAGE_NONE)
			return err;
		err = make_space(s, c->shortage);
		if (err)
			return err;
	}
}

static enum vs_err commit_waiting(struct store *s, const struct txn *t, struct txn_result *out)
{
	struct commit c;
	enum vs_err err = commit_init(s, t, &c);

	if (err)
		return err;
	do
		err = commit_collecting(s, &c, out);
	while (err == VS_ERR_NOSPC && !t->use_reserve && store_tier_wait(s, t->data.len > 0));
	commit_fini(&c);
	return err;
}

static enum vs_err commit_within_overdraft(struct store *s, const struct txn *t,
					   struct txn_result *out)
{
	enum vs_err err;

	if (!space_overdraft_begin(s, t))
		return VS_ERR_NOSPC;
	err = commit_waiting(s, t, out);
	space_overdraft_end(s, t, err);
	return err;
}

enum vs_err store_propose(struct store *s, const struct txn *t, struct txn_result *out)
{
	enum vs_err err = commit_within_overdraft(s, t, out);

	if (err != VS_ERR_NOSPC || s->replog || env_shortage(s->env) ||
	    !(t->use_reserve ? t->data.len != 0 : space_is_lent(s) && !t->moves_data))
		return err;
	/* Compaction spreads its gain over many segments, so it may not have made one cleanable. */
	err = store_stop_if_fatal(s, cleaner_scrape(s));
	if (err)
		return err;
	space_overdraft_renew(s);
	return commit_within_overdraft(s, t, out);
}
