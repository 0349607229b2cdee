/* recovered: deleting the entries of /.recovered by age or for space. */
#include "engine/object/object_date.h"
#include "engine/object/object_lifetime.h"
#include "engine/object/object_session.h"
#include "fs/record/hold.h"
#include "fs/record/record_int.h"
#include "fs/record/saved.h"
#include "fs/record/space.h"

#include <stdio.h>

#define EXPIRE_MAX 256u      /* objects deleted by one call */
#define LOOK_AHEAD 64u       /* objects of an entry that show whether deleting it frees space */
#define DEPTH_MAX 64u        /* of the directories whose space is counted */
#define COUNT_MAX (1u << 22) /* entries whose space is counted; a directory may have two names */
#define NS INT64_C(1000000000)
#define IN_USE_S 60 /* when space is short, a file that was written so recently stays */

struct victim {
	uint64_t dir;
	struct key key; /* of its entry */
	struct object_entry e;
	struct object_raw raw;
	struct object o;
};

/* One pass over /.recovered, from its oldest entry on. */
struct pass {
	struct fs *fs;
	bool (*run)(struct pass *p); /* in one volume.  True: the job is done */
	int64_t amount;              /* of bytes or objects that are left */
	bool is_done;
	uint64_t root; /* /.recovered, or that of a volume */
	bool for_space;
	bool for_quota;      /* with for_space: what a snapshot keeps is gained, too */
	uint32_t lifetime_s; /* unless for_space */
	uint32_t counted;
	struct key from;    /* the entries before it stay */
	struct victim top;  /* the entry of /.recovered that is being deleted */
	struct victim last; /* what was deleted last; at first its dir is `root` */
};

static struct bytes name_of(const struct victim *v)
{
	return bytes_of(v->key.b + 9, v->key.len - 9u);
}

/* The first entry of dir by name, from key `from` on if that is not empty.  VS_ERR_END. */
static enum vs_err VS_MUST_USE first_entry(struct fs *fs, uint64_t dir, const struct key *from,
					   struct victim *v)
{
	struct key prefix;
	enum vs_err err;

	v->dir = dir;
	key_u64(&prefix, KEY_ENTRY, dir);
	v->key = from && from->len ? *from : prefix;
	err = object_first_key(fs->keys, &prefix, &v->key);
	if (!err)
		err = object_lookup(fs->keys, dir, name_of(v), &v->e);
	return err ? err : object_get(fs->keys, v->e.object, &v->raw, &v->o);
}

static bool has_expired(struct fs *fs, enum expiry_kind kind, const struct victim *top,
			int64_t since_ns, int64_t lifetime_s)
{
	return keyspace_has_expired(fs->keys, kind, top->e.object, (uint64_t)since_ns,
				    (uint64_t)(lifetime_s * NS));
}

static bool was_written_lately(struct fs *fs, const struct pass *p)
{
	const struct object *o = &p->last.o;
	/* The date has the majority's time, but the mtime and ctime have the writer's. */
	const struct object_date date = object_date(o);
	const int64_t written_ns =
		date.is_stored || date.time_ns < o->mtime_ns ? date.time_ns : o->mtime_ns;
	const int64_t lifetime_s = p->for_space ? IN_USE_S : p->lifetime_s;
	const int64_t period_ns = lifetime_s * NS + 1, now = (int64_t)keyspace_agreed_ns(fs->keys);

	if (written_ns <= p->top.o.btime_ns || (!date.is_stored && o->ctime_ns == o->btime_ns))
		return false;
	/* A writer that needs the space cannot wait for a timer, unless the time tells nothing. */
	if (p->for_space && (!fs->is_shared || written_ns <= now))
		return fs->is_shared && written_ns >= now - IN_USE_S * NS;
	/* A pass ends at the first such file, so those of one period share a timer. */
	return !has_expired(fs, EXPIRY_RECOVERED_WRITE, &p->top,
			    written_ns - written_ns % period_ns + period_ns, lifetime_s);
}

/* Opens on other nodes are not known here, but their writes are. */
static bool is_in_use(struct fs *fs, const struct pass *p)
{
	const struct object *o = &p->last.o;
	bool open = !S_ISDIR(o->mode) && inode_is_open(&fs->table, p->last.e.object, false);
	bool written = S_ISREG(o->mode) && was_written_lately(fs, p);

	return ((open || written) && o->nlink == 1) || (o->session && !object_is_abandoned(o));
}

static enum vs_err VS_MUST_USE delete_entry(struct fs *fs, struct victim *v, bool for_space)
{
	/* Another node that has the file open then takes it over, as after unlink(2). */
	const bool hold = fs->is_shared && !for_space && S_ISREG(v->o.mode) && v->o.nlink == 1;
	enum vs_err err = VS_OK;
	struct txn t;

	txn_init(&t);
	t.use_reserve = true;
	object_txn_unlink(&t, v->dir, name_of(v), &v->e, fs_now(fs));
	record_txn_nlink(&t, v->dir, S_ISDIR(v->o.mode) ? -1 : 0);
	record_txn_settle(fs, &t, v->e.object, &v->o);
	if (S_ISDIR(v->o.mode) || (v->o.nlink == 1 && !hold)) {
		err = object_txn_delete(fs->keys, &t, v->e.object, &v->raw, &v->o);
	} else {
		v->o.nlink--;
		record_txn_put(&t, v->e.object, &v->o, &v->raw);
	}
	if (hold)
		hold_txn_add(fs, &t, KEY_UNLINKED, v->e.object, v->e.object, hold_end_of_grace(fs));
	if (!err)
		err = record_propose(fs, &t, NULL, NULL);
	txn_fini(&t);
	if (!err)
		space_freed(fs, v->o.alloc_bytes);
	return err;
}

/* Where to go on after v was deleted; starting at the top each time is quadratic in the depth. */
static uint64_t next_dir(struct fs *fs, uint64_t root, struct victim *v)
{
	uint64_t volume;

	/* A directory that is not sealed yet can be moved out, and a confined client's can lie. */
	if (v->dir == root || object_get(fs->keys, v->dir, &v->raw, &v->o) ||
	    !(v->o.flags & OBJECT_IN_RECOVERED) || volume_of(fs->keys, v->o.parent, &volume) ||
	    volume + OBJECT_RECOVERED_ROOT != root)
		return root;
	return v->o.entries ? v->dir : v->o.parent;
}

/* The next entry of /.recovered that may go.  Every younger one gets its timer on the way. */
static enum vs_err VS_MUST_USE find_top(struct fs *fs, struct pass *p)
{
	enum vs_err err;

	while (!(err = first_entry(fs, p->root, &p->from, &p->last))) {
		p->top = p->last;
		if (p->for_space ||
		    has_expired(fs, EXPIRY_RECOVERED, &p->top, p->top.o.btime_ns, p->lifetime_s))
			break;
		p->from = p->top.key;
		key_advance(&p->from);
	}
	return err;
}

/* Find the next file or empty directory.  Names in /.recovered sort by age.  VS_ERR_END. */
static enum vs_err VS_MUST_USE find_oldest(struct fs *fs, struct pass *p)
{
	struct victim *v = &p->last;
	const uint64_t dir = next_dir(fs, p->root, v);
	enum vs_err err = dir == p->root ? find_top(fs, p) : first_entry(fs, dir, NULL, v);

	/* Brent's test finds a cycle, which a confined client can make. */
	for (uint64_t depth = 1, passed = 0; !err && S_ISDIR(v->o.mode) && v->o.entries; depth++) {
		if (v->e.object == passed)
			return VS_ERR_LOOP;
		passed = depth & (depth - 1) ? passed : v->e.object;
		err = first_entry(fs, v->e.object, NULL, v);
	}
	return err;
}

enum gain { GAIN_NONE, GAIN_SPACE, GAIN_SHARED };

/* Small files are worth deleting only on the way to a large one, or if there are many. */
static enum gain find_gain(struct fs *fs, uint64_t id, struct victim *v, uint32_t *budget)
{
	enum gain gain = GAIN_NONE;
	struct key from = {.len = 0};

	if (!S_ISDIR(v->o.mode) && !replica_frees_space(fs->replica, id))
		return GAIN_SHARED;
	if (!--*budget || (v->o.alloc_bytes && !(v->o.flags & OBJECT_INLINE)))
		return GAIN_SPACE;
	while (gain == GAIN_NONE && !first_entry(fs, id, &from, v)) {
		from = v->key;
		key_advance(&from);
		gain = find_gain(fs, v->e.object, v, budget);
	}
	return gain;
}

/*
 * Whether p->last was saved from an unfinished file that is no longer under its name.  Such a
 * version is as young as its entry and private, unlike the originals that a restore moves here.
 */
static bool is_only_copy(struct fs *fs, const struct pass *p)
{
	const struct victim *v = &p->last;
	struct object_entry live;
	struct object o;

	if (!S_ISREG(v->o.mode) || (v->o.mode & (S_IRWXG | S_IRWXO)) || v->o.nlink > 1 ||
	    v->o.btime_ns < p->top.o.btime_ns)
		return false;
	/* A directory of an entry names its original in rdev. */
	return object_get(fs->keys, v->dir, NULL, &o) ||
	       object_lookup(fs->keys, o.rdev, name_of(v), &live) ||
	       object_get(fs->keys, live.object, NULL, &o) || !S_ISREG(o.mode) || o.session;
}

static bool must_stay(struct fs *fs, const struct pass *p)
{
	struct victim v = p->top;
	uint32_t budget = LOOK_AHEAD;

	if (is_in_use(fs, p) || (is_only_copy(fs, p) && !(p->for_space && p->for_quota)))
		return true;
	return p->for_space && !p->for_quota && !S_ISDIR(p->last.o.mode) &&
	       (!replica_frees_space(fs->replica, p->last.e.object) ||
		find_gain(fs, v.e.object, &v, &budget) != GAIN_SPACE);
}

/* The entry is named by its path from the root, which shows its volume. */
static void report_deletion(struct fs *fs, const struct pass *p)
{
	const uint64_t volume = p->root - OBJECT_RECOVERED_ROOT;
	const struct bytes name = name_of(&p->top);
	char path[VOLUME_NAME_MAX + sizeof "/.recovered/" + KEY_NAME_MAX];
	struct volume v = {.id = 0};
	const bool has_name = volume && !volume_get(fs->keys, volume, &v);

	snprintf(path, sizeof path, "%s%s.recovered/%.*s", v.name, has_name ? "/" : "",
		 (int)name.len, (const char *)name.p);
	fs->config.expiring(bytes_text(path), p->for_space);
}

/* A file that must stay holds up only its own entry of /.recovered. */
static enum vs_err VS_MUST_USE delete_oldest(struct fs *fs, struct pass *p)
{
	enum vs_err err;

	while (!(err = find_oldest(fs, p)) && must_stay(fs, p)) {
		p->from = p->top.key;
		key_advance(&p->from);
		p->last.dir = p->root;
	}
	if (!err)
		err = delete_entry(fs, &p->last, p->for_space);
	if (!err && fs->config.expiring &&
	    atomic_exchange(&fs->records->expiring, p->top.e.object) != p->top.e.object)
		report_deletion(fs, p);
	return err;
}

/* Subtract what deleting p->last would free.  False: a file holds up the rest of its entry. */
static bool count_gain(struct fs *fs, struct pass *p, uint32_t depth, int64_t *missing)
{
	const uint64_t id = p->last.e.object;
	struct key from = {.len = 0};

	if (depth > DEPTH_MAX || ++p->counted > COUNT_MAX || must_stay(fs, p))
		return false;
	if (!S_ISDIR(p->last.o.mode)) {
		*missing -= (int64_t)p->last.o.alloc_bytes;
		return true;
	}
	while (*missing > 0 && !first_entry(fs, id, &from, &p->last)) {
		from = p->last.key;
		key_advance(&from);
		if (!count_gain(fs, p, depth + 1, missing))
			return false;
	}
	return true;
}

/* --- the directories of all volumes --- */

static enum vs_err run_in(struct pass *p, uint64_t volume)
{
	p->root = p->last.dir = volume + OBJECT_RECOVERED_ROOT;
	p->from.len = 0;
	p->counted = 0;
	p->is_done = p->run(p);
	return p->is_done ? VS_ERR_END : VS_OK;
}

static enum vs_err run_if_ready(void *pass, const struct volume *v)
{
	return v->state == VOLUME_READY ? run_in(pass, v->id) : VS_OK;
}

/* Returns whether it is done.  A client would need a round trip for each volume. */
static bool run_job(struct pass *p, uint64_t volume)
{
	p->for_quota = volume != 0;
	if (!run_in(p, volume) && !volume && !replica_is_remote(p->fs->replica))
		(void)!volume_each(p->fs->keys, run_if_ready, p);
	return p->is_done;
}

static bool count_gains(struct pass *p)
{
	while (p->amount > 0 && !find_top(p->fs, p)) {
		(void)count_gain(p->fs, p, 0, &p->amount);
		p->from = p->top.key;
		key_advance(&p->from);
	}
	return p->amount <= 0;
}

bool recovered_can_free(struct fs *fs, uint64_t volume, int64_t bytes)
{
	struct pass p = {.fs = fs, .for_space = true, .run = count_gains, .amount = bytes};

	return run_job(&p, volume);
}

static bool delete_expired(struct pass *p)
{
	for (; p->amount && p->fs->config.recovered_s && replica_may_discard(p->fs->replica);
	     p->amount--)
		if (delete_oldest(p->fs, p))
			return false;
	return true;
}

void recovered_expire(struct fs *fs)
{
	struct pass p = {.fs = fs,
			 .lifetime_s = fs->config.recovered_s,
			 .run = delete_expired,
			 .amount = EXPIRE_MAX};

	if (!fs->config.leaves_expiry &&
	    !lifetime_extend(fs->keys, LIFETIMES_RECOVERED, &p.lifetime_s))
		(void)run_job(&p, 0);
}

bool recovered_drop_previous(struct fs *fs, uint64_t volume)
{
	struct object_saved a;
	struct key prefix, k;

	key_u64(&prefix, KEY_RECOVERED, fs->session);
	for (k = prefix; !object_first_key(fs->keys, &prefix, &k); key_advance(&k)) {
		uint64_t id = get_be64(k.b + 9), owner;

		if (!object_saved_get(fs->keys, fs->session, id, &a) && a.kind == SAVED_PREVIOUS &&
		    (!volume || (!volume_of(fs->keys, id, &owner) && owner == volume)))
			return !saved_drop_previous(fs, id);
	}
	return false;
}

/* The oldest file, and the empty directories before it.  False: nothing was deleted. */
static bool delete_for_space(struct pass *p)
{
	uint32_t n = 0;

	while (n < EXPIRE_MAX && (!n || S_ISDIR(p->last.o.mode)) && !delete_oldest(p->fs, p))
		n++;
	return n > 0;
}

bool recovered_evict(struct fs *fs, uint64_t volume)
{
	struct pass p = {.fs = fs, .for_space = true, .run = delete_for_space};

	if (replica_is_read_only(fs->replica) ||
	    (!run_job(&p, volume) && !recovered_drop_previous(fs, volume)))
		return false;
	space_collect(fs);
	return true;
}
