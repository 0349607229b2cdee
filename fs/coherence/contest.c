#include "fs/coherence/contest.h"

#include "fs/coherence/coherence_int.h"

#define OPEN_MS 30000u /* the change may wait for a new leader */
#define ATTEMPTS 10u   /* for a mount that is busy; after that it gets one, until it answers */
#define PASSED_MS 500u /* between those, so that a stopped node does not delay every change */

struct announcement {
	struct fs *fs;
	struct question question;
};

static enum vs_err ask(void *arg, uint64_t session)
{
	const struct announcement *a = arg;
	struct turn *silent = &a->fs->coherence->silent[session % CONTESTS];
	uint8_t is_dirty = false;

	if (silent->id == session && fs_now_ms(a->fs) < silent->until_ms)
		return VS_OK;
	for (uint32_t left = silent->id == session ? 1 : ATTEMPTS; left; left--) {
		if (question_ask(a->fs, session, &a->question, &is_dirty)) {
			atomic_compare_exchange_strong(&silent->id, &session, 0);
			return is_dirty ? VS_ERR_BUSY : VS_OK;
		}
	}
	silent->until_ms = fs_now_ms(a->fs) + PASSED_MS;
	silent->id = session;
	return VS_OK;
}

enum vs_err contest_announce(struct fs *fs, uint64_t id)
{
	return replica_each_session(fs->replica, ask,
				    &(struct announcement){fs,
							   {.kind = QUESTION_CONTEST, .id = id}});
}

/* The contest opens first, so the answer sees the draft or the writer sees the contest. */
bool contest_answer(struct fs *fs, uint64_t id)
{
	struct turn *t = &fs->coherence->contest[id % CONTESTS];
	struct inode *i;
	bool is_dirty;

	t->until_ms = fs_now_ms(fs) + OPEN_MS;
	t->id = id;
	i = inode_find(&fs->table, id);
	if (!i)
		return false;
	is_dirty = inode_draft(i);
	if (is_dirty && inode_try_claim(&fs->table, i)) {
		is_dirty = inode_draft(i) && inode_draft(i)->changed;
		inode_unclaim(&fs->table, i);
	}
	inode_put(&fs->table, i);
	return is_dirty;
}

bool contest_is_open(struct fs *fs, uint64_t id)
{
	const struct turn *t = &fs->coherence->contest[id % CONTESTS];

	return t->id == id && fs_now_ms(fs) < t->until_ms;
}
