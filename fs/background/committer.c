/* committer: periodic commits, and saved versions of the files that cannot be committed yet. */
#include "fs/background/background.h"
#include "fs/coherence/handover.h"
#include "fs/coherence/pending.h"
#include "fs/draft/draft.h"
#include "fs/ops/writeback.h"
#include "fs/record/aside.h"
#include "fs/record/space.h"

static enum vs_err VS_MUST_USE txn_publish(struct fs *fs, struct txn *t, struct inode *i)
{
	const struct draft *d = inode_draft(i);
	struct object_aside a = aside_of(fs, d ? ASIDE_NEXT : ASIDE_PENDING, i->id);
	struct object_raw raw;
	struct object o;
	enum vs_err err = record_get(fs, i->id, &raw, &o);

	if (err)
		return err;
	if (d) {
		a.content = d->content;
		a.size = d->size;
		a.mtime_ns = d->mtime_ns;
		o.rdev = fs->session;
		err = guard_txn_draft(fs, t, i, &o);
	}
	object_txn_aside(t, fs->session, i->id, &a);
	pending_txn_show(fs, t, i->id, &o, &raw);
	i->aside = true; /* also when the outcome is unknown */
	return err;
}

static enum vs_err VS_MUST_USE save(struct fs *fs, struct inode *i)
{
	struct draft *d = inode_draft(i);
	bool replaces = draft_replaces(d);
	struct update u;
	enum vs_err err;

	if (i->aside && (!d || !d->changed || d->saved_ctime_ns == d->ctime_ns))
		return VS_OK;
	err = replaces ? commit_early(fs, i, NULL) : commit_draft(fs, i, NULL);
	if (err)
		return err;
	update_begin(&u, fs, NULL, NULL);
	do
		err = txn_publish(fs, &u.txn, i);
	while (update_again(&u, &err));
	if (!err && replaces)
		d->saved_ctime_ns = d->ctime_ns;
	return err;
}

static bool save_is_due(struct fs *fs, struct inode *i)
{
	const struct draft *d = inode_draft(i);

	if (name_is_unlinked(i) || writeback_commits(i) ||
	    !(name_is_pending(i) || draft_replaces(d)))
		return false;
	return fs->ending || fs_now_ms(fs) - i->saved_ms >=
				     fs->config.commit_ms - fs->config.commit_ms / COMMITTER_TICKS;
}

void save_run(struct fs *fs)
{
	struct inode_walk w = {0};
	struct inode *i;

	/* A save without an answer would cost the writer its draft (V11). */
	if (!fs->config.recovered_s || (!fs->ending && !replica_has_leader(fs->replica)))
		return;
	while ((i = inode_next_dirty(&fs->table, &w))) {
		enum vs_err err = VS_OK;

		inode_claim(&fs->table, i);
		if (save_is_due(fs, i)) {
			i->saved_ms = fs_now_ms(fs);
			err = save(fs, i);
		}
		/* Until the mount ends the data stays in the draft, and the close reports errors.
		 */
		if (err && fs->ending)
			record_note_error(fs, i, err);
		inode_give(&fs->table, i);
	}
}

/* After a failure the data stays in the draft, and the other node finds the file busy. */
void committer_hand_over(struct fs *fs)
{
	for (struct question q; handover_next(fs, &q); handover_done(fs)) {
		struct inode *i = inode_find(&fs->table, q.id);

		if (!i)
			continue;
		inode_claim(&fs->table, i);
		if (i->aside && !name_is_unlinked(i) && replica_has_leader(fs->replica))
			(void)!(q.kind == QUESTION_SAVE ? save(fs, i) : commit_all(fs, i, NULL));
		inode_give(&fs->table, i);
	}
}

void committer_tick(struct fs *fs, bool commits)
{
	/* A commit without an answer would cost the writer its draft (V11). */
	if (commits && replica_has_leader(fs->replica)) {
		(void)writeback_run(fs, false);
		defrag_run(fs);
		recovered_expire(fs);
		space_relieve(fs);
	}
	save_run(fs);
}
