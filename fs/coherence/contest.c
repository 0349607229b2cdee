#include "fs/coherence/contest.h"

#include "fs/coherence/coherence_int.h"

#define OPEN_MS 30000u /* the change may wait for a new leader */
#define ATTEMPTS 10u   /* for a mount that is busy; after that it gets one, until it answers */
#define PASSED_MS 500u /* between those, so that a stopped node does not delay every change */

enum { HAS_DRAFT = 1, HAS_WRITER = 2 };

struct announcement {
	struct fs *fs;
	uint8_t refusals; /* these bits of an answer */
	struct question question;
};

static enum vs_err ask(void *arg, uint64_t session)
{
	const struct announcement *a = arg;
	struct turn *silent = &a->fs->coherence->silent[session % CONTESTS];
	uint8_t answer = 0;

	if (silent->id == session && fs_now_ms(a->fs) < silent->until_ms)
		return VS_OK;
	for (uint32_t left = silent->id == session ? 1 : ATTEMPTS; left; left--) {
		if (question_ask(a->fs, session, &a->question, &answer)) {
			atomic_compare_exchange_strong(&silent->id, &session, 0);
			return answer & a->refusals ? VS_ERR_BUSY : VS_OK;
		}
	}
	silent->until_ms = fs_now_ms(a->fs) + PASSED_MS;
	silent->id = session;
	return VS_OK;
}

static void open_contest(struct fs *fs, uint64_t id)
{
	struct turn *t = &fs->coherence->contest[id % CONTESTS];

	t->until_ms = fs_now_ms(fs) + OPEN_MS;
	t->id = id;
}

bool contest_marks_record(struct fs *fs)
{
	return !fs->grace_ms || replica_knows_owners(fs->replica);
}

enum vs_err contest_announce(struct fs *fs, const struct inode *i, const struct object *o)
{
	struct announcement a = {fs, HAS_DRAFT, {.kind = QUESTION_CONTEST, .id = i->id}};

	if (o->nlink > 1 || !contest_marks_record(fs)) {
		if (handles_write(i))
			return VS_ERR_BUSY;
		a.refusals |= HAS_WRITER;
		open_contest(fs, i->id); /* an open may be waiting for the claim */
	}
	return replica_each_session(fs->replica, ask, &a);
}

/* The contest opens first, so the answer sees the draft or the writer sees the contest. */
uint8_t contest_answer(struct fs *fs, uint64_t id)
{
	struct inode *i;
	bool is_dirty, has_writer;

	open_contest(fs, id);
	i = inode_find(&fs->table, id);
	if (!i)
		return 0;
	is_dirty = inode_draft(i);
	has_writer = i->opens;
	if (inode_try_claim(&fs->table, i)) {
		has_writer = handles_write(i);
		is_dirty = inode_draft(i) && inode_draft(i)->changed;
		inode_unclaim(&fs->table, i);
	}
	inode_put(&fs->table, i);
	return (is_dirty ? HAS_DRAFT : 0) | (has_writer ? HAS_WRITER : 0);
}

bool contest_is_open(struct fs *fs, uint64_t id)
{
	const struct turn *t = &fs->coherence->contest[id % CONTESTS];

	return t->id == id && fs_now_ms(fs) < t->until_ms;
}

enum vs_err contest_check_write(struct fs *fs, uint64_t id)
{
	struct object_raw raw;
	struct object o;
	enum vs_err err;

	if (contest_marks_record(fs))
		return VS_OK;
	err = record_get(fs, id, &raw, &o);
	return err || o.nlink ? err : VS_ERR_LOST;
}
