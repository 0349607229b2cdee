#include "fs/draft/park.h"

#include "fs/record/hold.h"

/* Storing this much takes about as many transactions as the largest shadow does (commit.c). */
#define PARK_BYTES (32u << 20)

uint64_t park_limit(const struct fs *fs)
{
	return PARK_BYTES < fs->config.dirty_bytes / 2 ? PARK_BYTES : fs->config.dirty_bytes / 2;
}

/* Sets r->index. */
static enum vs_err VS_MUST_USE park_run(struct step *s, uint64_t content, struct run *r)
{
	const struct object_extent e = {.start = r->off, .end = r->off + r->len};
	struct txn_result result;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	t.data = bytes_of(r->p, r->len);
	hold_txn_add(s->fs, &t, KEY_PENDING_CONTENT, content, s->i->id, false);
	txn_chunk(&t, 0, r->len, 1);
	object_txn_put_extent(&t, content, &e);
	err = replica_propose(s->fs->replica, &t, &result);
	txn_fini(&t);
	if (!err)
		r->index = result.index;
	return err;
}

enum vs_err park_and_run(struct step *s, struct run *runs, struct vfs_call *c)
{
	uint64_t carried = 0, content = 0;
	enum vs_err err = VS_OK;

	vs_assert(s->final && s->run == runs && s->d->state == DATA_IN_PLACE);
	for (struct run *r = runs; r < runs + s->count && !err; r++) {
		vs_assert(!r->index && !r->staged);
		/* Any store's segments can take a transaction with one chunk's worth of data. */
		if (carried + block_up(r->len) <= s->fs->chunk_bytes) {
			carried += block_up(r->len);
			continue;
		}
		if (!content) {
			err = volume_new_ids_beside(s->fs->keys, s->i->id, 1, &content);
			r->staged = content;
		}
		if (!err)
			err = park_run(s, content, r);
	}
	if (!err)
		err = step_run(s, c);
	if (err && content)
		(void)hold_release(s->fs, KEY_PENDING_CONTENT, content);
	return err;
}
