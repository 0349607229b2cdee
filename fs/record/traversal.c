#include "fs/record/traversal.h"

#include "fs/record/delegation_int.h"

#define LISTING_MS 10000u /* after its last use, a listing counts as finished */
#define GROWTH 4u

struct position {
	uint64_t dir, cookie;
};

static struct traversal *traversal_of(struct fs *fs)
{
	return delegations_of(fs) ? &delegations_of(fs)->traversal : NULL;
}

void traversal_note_listing(struct fs *fs, uint64_t dir)
{
	struct traversal *t = traversal_of(fs);

	if (t) {
		t->listing[dir % TRAVERSAL_LISTINGS].dir = dir;
		t->listing[dir % TRAVERSAL_LISTINGS].until_ms = fs_now_ms(fs) + LISTING_MS;
	}
}

void traversal_note_entry(struct fs *fs, uint64_t dir, const struct object_entry *e)
{
	struct traversal *t = traversal_of(fs);

	if (t) {
		t->place[e->object % TRAVERSAL_PLACES].dir = dir;
		t->place[e->object % TRAVERSAL_PLACES].cookie = e->cookie;
	}
}

void traversal_note_change(struct fs *fs)
{
	traversal_of(fs)->changes++;
}

/* The first entry from that position on.  False: there is none. */
static bool read_entry(struct fs *fs, struct position from, struct object_entry *e)
{
	struct key prefix, first;
	struct key_pair pair;

	key_u64(&prefix, KEY_DIRENT, from.dir);
	key_u64_u64(&first, KEY_DIRENT, from.dir, from.cookie);
	return !keyspace_first(fs->keys, &prefix, &first, &pair) &&
	       !object_dirent_decode(key_bytes(&pair.key), pair_value(&pair), e,
				     &(struct bytes){0});
}

/* The position behind object id, in a directory that is being listed.  False: there is none. */
static bool locate(struct fs *fs, uint64_t id, struct position *at)
{
	const struct traversal *t = traversal_of(fs);
	struct object_entry e;

	at->dir = t->place[id % TRAVERSAL_PLACES].dir;
	at->cookie = t->place[id % TRAVERSAL_PLACES].cookie;
	if (t->listing[at->dir % TRAVERSAL_LISTINGS].dir != at->dir ||
	    t->listing[at->dir % TRAVERSAL_LISTINGS].until_ms <= fs_now_ms(fs) ||
	    at->dir == OBJECT_ROOT || !read_entry(fs, *at, &e) || e.object != id)
		return false;
	traversal_note_listing(fs, at->dir);
	at->cookie = e.cookie + 1;
	return true;
}

static uint32_t next_reach(struct fs *fs)
{
	struct traversal *t = traversal_of(fs);
	const uint32_t changes = atomic_exchange(&t->changes, 0);
	const uint32_t last = fs_now_ms(fs) < t->until_ms && t->reach ? t->reach : 1;
	const uint32_t proven = changes < last ? changes : last;

	t->until_ms = fs_now_ms(fs) + DELEGATION_UNUSED_MS;
	t->reach = proven < TRAVERSAL_MAX / GROWTH ? GROWTH * proven : TRAVERSAL_MAX;
	return t->reach;
}

void traversal_forecast(struct fs *fs, uint64_t id, uint32_t most, traversal_fn *each, void *arg)
{
	struct position path[TRAVERSAL_MAX + 1], *at = path;
	uint32_t left;

	if (!locate(fs, id, at))
		return;
	left = next_reach(fs);
	for (left = left < most ? left : most; left;) {
		struct object_entry e;

		if (read_entry(fs, *at, &e)) {
			at->cookie = e.cookie + 1;
			left--;
			if (each(arg, e.object) && S_ISDIR((uint32_t)e.type << 12))
				*++at = (struct position){e.object, 0};
		} else if (at > path) {
			at--;
		} else { /* a directory is changed after its entries */
			left--;
			if (!each(arg, at->dir) || !locate(fs, at->dir, at))
				return;
		}
	}
}
