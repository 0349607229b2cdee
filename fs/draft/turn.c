#include "fs/draft/turn.h"

#include "fs/record/record.h"
#include "fs/record/record_int.h"

#define TURN_MS 250u /* the other node may have given up */

static struct turn *turn_of(struct fs *fs, uint64_t id)
{
	return &fs->records->turn[id % TURNS];
}

void turn_note_refusal(struct fs *fs, uint64_t id)
{
	struct turn *t = turn_of(fs, id);

	t->until_ms = fs_now_ms(fs) + TURN_MS;
	t->id = id;
}

void turn_note_success(struct fs *fs, uint64_t id)
{
	atomic_compare_exchange_strong(&turn_of(fs, id)->id, &id, 0);
}

void turn_request(struct fs *fs, uint64_t id)
{
	struct txn_result result;
	struct object_raw raw;
	struct object o;
	struct key k;
	struct txn t;

	if (object_get(fs->keys, id, &raw, &o))
		return;
	key_u64(&k, KEY_OBJECT, id);
	txn_init(&t);
	txn_if_absent(&t, &k);
	object_txn_put(&t, id, &o, &raw);
	(void)!keyspace_propose(fs->keys, &t, &result);
	txn_fini(&t);
}

bool turn_await(struct fs *fs, uint64_t id)
{
	const struct turn *t = turn_of(fs, id);
	const uint64_t until_ms = t->until_ms;
	struct fs_wait w = {.id = id};

	for (uint64_t now_ms; t->id == id && (now_ms = fs_now_ms(fs)) < until_ms;)
		(void)wait_sleep(fs, &w, NULL, until_ms - now_ms);
	return wait_end(fs, &w);
}
