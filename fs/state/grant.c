#include "fs/state/grant.h"

#include "engine/base/thread.h"

#include <stdlib.h>

#define SLOTS 65536u
#define FENCES 64u
#define CHANGES 64u
#define BIRTHS 1021u
#define RENEWAL_RECALLS 8u
#define ANY_READER UINT32_MAX
#define SHARED_DIRS 1024u
#define SHARED_MS 30000u    /* after a fence that only time could end, no names are granted there */
#define KEPT_MS 30000u      /* a slot remembers for so long a name that another node removed */
#define SHARED_ALL_MS 5000u /* nor anywhere else: its cause may work in many directories */

struct slot {
	uint64_t id;
	uint64_t dir;              /* of the name; 0: the kernel may have moved it */
	uint64_t attr_ms, name_ms; /* when the kernel has certainly forgotten them */
	uint64_t kept_ms;          /* no other object takes the slot before */
	uint32_t name;             /* grant_name_hash of the one that the kernel may use; 0: none */
	uint32_t reader;           /* with has_times: the thread that got them, or ANY_READER */
	bool is_dir;
	bool has_times;  /* the kernel may have what a change of a name outdates */
	bool is_newborn; /* the reply under way creates the inode */
};

/* A directory in which `thread` changes a name for the kernel. */
struct change {
	uint64_t dir;
	pthread_t thread;
	uint32_t caller;
	bool is_deferred; /* the kernel has the old times until `caller` has returned */
	bool is_answered; /* it is kept only for that reason */
};

enum fence_state {
	FENCE_TIMED,      /* it ends only when the name expires */
	FENCE_UNANSWERED, /* `thread` proposes the removal */
	FENCE_ANSWERED,   /* the kernel drops the name before its call returns */
	FENCE_PROBED,     /* the same, and `thread` has begun a probe */
};

struct fence {
	uint64_t dir, until_ms;
	enum fence_state state;
	pthread_t thread;
	uint32_t caller; /* not 0: the fence also ends when this thread has returned */
};

/* The last object that was created in a directory with a grant. */
struct birth {
	uint64_t dir, id;
};

struct grants {
	uint32_t lease_ms;
	struct mutex mutex;
	struct cond answered;
	struct grant_kernel kernel;
	uint32_t fence_count;
	struct fence fence[FENCES];
	_Atomic uint32_t deferred_count;
	uint32_t change_count;
	struct change change[CHANGES];
	struct birth birth[BIRTHS];
	uint64_t changed_dir, recall_count; /* of the last changes that all recalled it */
	uint64_t shared_ms[SHARED_DIRS], shared_all_ms;
	struct slot slot[SLOTS];
};

struct grants *grants_new(uint32_t lease_ms)
{
	struct grants *g = calloc(1, sizeof *g);

	if (g) {
		g->lease_ms = lease_ms;
		mutex_init(&g->mutex);
		cond_init(&g->answered);
	}
	return g;
}

void grants_free(struct grants *g)
{
	if (!g)
		return;
	cond_fini(&g->answered);
	mutex_fini(&g->mutex);
	free(g);
}

void grants_set_kernel(struct grants *g, const struct grant_kernel *kernel)
{
	mutex_lock(&g->mutex);
	g->kernel = kernel ? *kernel : (struct grant_kernel){0};
	mutex_unlock(&g->mutex);
}

/* Nodes take ids in blocks of 65536, so each block gets its own starting slot. */
static struct slot *slot_of(struct grants *g, uint64_t id)
{
	return &g->slot[(id + (id >> 16) * 40503u) % SLOTS];
}

static void withhold_names(struct grants *g, uint64_t now, uint64_t dir) REQUIRES(g->mutex)
{
	g->shared_ms[dir % SHARED_DIRS] = now + SHARED_MS;
	g->shared_all_ms = now + SHARED_ALL_MS;
}

/* Also removes the fences that have ended.  A request of a thread shows that it has returned. */
static bool is_fenced(struct grants *g, uint64_t now, uint64_t dir, uint32_t caller)
	REQUIRES(g->mutex)
{
	bool fenced = false;

	for (uint32_t n = g->fence_count; n--;) {
		struct fence *f = &g->fence[n];

		if (now >= f->until_ms && f->state == FENCE_PROBED)
			withhold_names(g, now, f->dir);
		if (now >= f->until_ms || !g->kernel.drop_attributes ||
		    (f->caller && f->caller == caller))
			*f = g->fence[--g->fence_count];
		else
			fenced |= f->dir == dir;
	}
	return fenced;
}

/* The lease is checked under the mutex, so a recall either finds the grant or prevents it. */
struct grant grants_give(struct grants *g, struct replica *replica, uint64_t now, uint64_t id,
			 struct grant_request to)
{
	const struct grant_name *name = to.name;
	struct slot *s = slot_of(g, id);
	struct grant grant = {0};
	struct replica_cover cover;

	mutex_lock(&g->mutex);
	if (s->id != id && now >= s->attr_ms && now >= s->name_ms && now >= s->kept_ms)
		*s = (struct slot){.id = id};
	/* A listing holds the directory's lock, so no rename into it is under way. */
	if (s->id == id && name && name->listed && now >= s->name_ms)
		s->name = 0;
	cover = s->id == id && g->kernel.drop_attributes ? replica_lease_covers(replica, id)
							 : (struct replica_cover){0};
	if (cover.until_ms > now + g->lease_ms / 4)
		cover.until_ms = now + g->lease_ms / 4;
	if (cover.object && !is_fenced(g, now, id, 0)) {
		const bool has_other = now < s->attr_ms && s->has_times && s->reader != to.caller;

		grant.attr_ms = cover.until_ms;
		s->reader = to.caller && !has_other ? to.caller : ANY_READER;
		s->has_times = true;
		s->is_newborn |= to.created_in != 0;
		if (to.created_in)
			g->birth[to.created_in % BIRTHS] = (struct birth){to.created_in, id};
		s->attr_ms = now + g->lease_ms;
	}
	if (name && cover.names && (name->is_dir || cover.object) &&
	    (!s->name || s->name == name->hash) && now >= g->shared_all_ms &&
	    now >= g->shared_ms[name->dir % SHARED_DIRS]) {
		grant.name_ms = cover.until_ms;
		s->dir = now < s->name_ms && s->dir != name->dir ? 0 : name->dir;
		s->name_ms = now + g->lease_ms;
		s->name = name->hash;
		s->is_dir = name->is_dir;
	}
	mutex_unlock(&g->mutex);
	return grant;
}

bool grants_has_other_name(struct grants *g, uint64_t id, uint32_t hash)
{
	const struct slot *s = slot_of(g, id);
	bool other;

	mutex_lock(&g->mutex);
	other = s->id == id && s->name && s->name != hash;
	mutex_unlock(&g->mutex);
	return other;
}

void grants_renamed(struct grants *g, uint64_t id, uint32_t hash)
{
	struct slot *s = slot_of(g, id);

	mutex_lock(&g->mutex);
	if (s->id == id && s->name) {
		s->name = hash;
		s->kept_ms = 0;
	}
	mutex_unlock(&g->mutex);
}

static bool recall_attributes(struct grants *g, uint64_t now, uint64_t id) REQUIRES(g->mutex)
{
	struct slot *s = slot_of(g, id);

	if (s->id != id || now >= s->attr_ms)
		return true;
	/* An unknown inode may be in a reply that the kernel has not processed yet. */
	if (s->is_newborn || !g->kernel.drop_attributes(g->kernel.arg, id))
		return false;
	s->attr_ms = 0;
	s->has_times = false;
	return true;
}

/* --- the kernel's own changes --- */

static void note_use(struct grants *g, uint64_t id) REQUIRES(g->mutex)
{
	struct slot *s = slot_of(g, id);

	s->is_newborn &= s->id != id;
}

static void remove_change(struct grants *g, struct change *c) REQUIRES(g->mutex)
{
	g->deferred_count -= c->is_deferred;
	*c = g->change[--g->change_count];
}

static bool is_served_here(const struct change *c)
{
	return !c->is_answered && pthread_equal(c->thread, pthread_self());
}

/* The inode is in use during the change, and without it the kernel has no old times either. */
static void recall_directory(struct grants *g, struct change *c) REQUIRES(g->mutex)
{
	if (g->kernel.drop_attributes)
		(void)recall_attributes(g, 0, c->dir);
	remove_change(g, c);
}

void grants_note_request(struct grants *g, uint64_t id, uint32_t caller)
{
	mutex_lock(&g->mutex);
	note_use(g, id);
	for (uint32_t n = g->change_count; caller && n--;)
		if (g->change[n].is_answered && g->change[n].caller == caller)
			remove_change(g, &g->change[n]);
	mutex_unlock(&g->mutex);
}

void grants_begin_change(struct grants *g, uint64_t dir, uint32_t caller)
{
	struct slot *s = slot_of(g, dir);

	mutex_lock(&g->mutex);
	if (g->birth[dir % BIRTHS].dir == dir)
		note_use(g, g->birth[dir % BIRTHS].id);
	/* The kernel would accept the old times from another thread's late reply. */
	if (s->id == dir && !s->is_newborn && g->change_count < CHANGES &&
	    (!s->has_times || s->reader == caller)) {
		g->change[g->change_count++] =
			(struct change){dir, pthread_self(), caller, .is_deferred = s->has_times};
		g->deferred_count += s->has_times;
		s->has_times = false;
	}
	mutex_unlock(&g->mutex);
}

void grants_end_changes(struct grants *g, bool succeeds)
{
	mutex_lock(&g->mutex);
	for (uint32_t n = g->change_count; n--;) {
		struct change *c = &g->change[n];

		if (!is_served_here(c))
			continue;
		if (!c->is_deferred)
			remove_change(g, c);
		else if (succeeds)
			c->is_answered = true;
		else
			recall_directory(g, c);
	}
	mutex_unlock(&g->mutex);
}

/* Older kernels forget the permissions too, so renewals become rarer while they do not help. */
bool grants_want_renewal(struct grants *g, uint64_t now, uint64_t dir)
{
	const struct slot *s = slot_of(g, dir);
	uint64_t count = 0;

	mutex_lock(&g->mutex);
	if (g->changed_dir == dir && s->id == dir && now >= s->attr_ms &&
	    !is_fenced(g, now, dir, 0))
		count = g->recall_count + 1;
	g->changed_dir = dir;
	g->recall_count = count;
	mutex_unlock(&g->mutex);
	return count >= RENEWAL_RECALLS && !(count & (count - 1));
}

void grants_end_renewal(struct grants *g, uint64_t dir, uint32_t reader)
{
	struct slot *s = slot_of(g, dir);

	mutex_lock(&g->mutex);
	s->has_times &= s->id != dir || s->reader != reader;
	mutex_unlock(&g->mutex);
}

bool grants_has_deferred(const struct grants *g)
{
	return g->deferred_count;
}

void grants_recall_deferred(struct grants *g, bool own)
{
	if (!g || !grants_has_deferred(g))
		return;
	mutex_lock(&g->mutex);
	for (uint32_t n = g->change_count; n--;)
		if (g->change[n].is_deferred && (own || !is_served_here(&g->change[n])))
			recall_directory(g, &g->change[n]);
	mutex_unlock(&g->mutex);
}

/* Whether this thread changes a name in directory id, and no recall is due for that. */
static bool is_left_to_kernel(struct grants *g, uint64_t id) REQUIRES(g->mutex)
{
	for (const struct change *c = g->change; c < g->change + g->change_count; c++)
		if (c->dir == id && is_served_here(c))
			return !slot_of(g, id)->has_times;
	return false;
}

/* --- recalls --- */

static bool fence(struct grants *g, uint64_t now, uint64_t dir, uint64_t until_ms, bool own)
	REQUIRES(g->mutex)
{
	struct fence *f = g->fence;

	(void)is_fenced(g, now, 0, 0);
	while (f < g->fence + g->fence_count && (own || f->dir != dir || f->state != FENCE_TIMED))
		f++;
	if (f == g->fence + FENCES || !recall_attributes(g, now, dir))
		return false;
	if (f == g->fence + g->fence_count) {
		*f = (struct fence){.dir = dir,
				    .state = own ? FENCE_UNANSWERED : FENCE_TIMED,
				    .thread = pthread_self()};
		g->fence_count++;
	}
	if (f->until_ms < until_ms)
		f->until_ms = until_ms;
	if (!own)
		withhold_names(g, now, dir);
	return true;
}

static bool recall_name(struct grants *g, uint64_t now, const struct replica_recall *c, bool own)
	REQUIRES(g->mutex)
{
	struct slot *s = slot_of(g, c->id);

	if (s->id == c->id && s->name && !own && c->dir && c->dir != REPLICA_RECALL_ACL)
		s->kept_ms = s->name_ms + KEPT_MS;
	if (s->id != c->id || now >= s->name_ms)
		return true;
	if (c->dir && c->dir != REPLICA_RECALL_ACL) {
		s->dir = 0;
		return fence(g, now, c->dir, s->name_ms, own);
	}
	/* Only a lookup refreshes an ACL, or gives a replaced file a new view (view.h). */
	if (own || (s->is_dir && !c->dir))
		return true;
	return s->dir && fence(g, now, s->dir, s->name_ms, false);
}

bool grants_recall(struct grants *g, uint64_t now, const struct replica_recall *c, bool own)
{
	bool done;

	mutex_lock(&g->mutex);
	done = !g->kernel.drop_attributes || (((own && !c->dir && is_left_to_kernel(g, c->id)) ||
					       recall_attributes(g, now, c->id)) &&
					      recall_name(g, now, c, own));
	mutex_unlock(&g->mutex);
	return done;
}

void grants_drop_acl(struct grants *g, uint64_t id)
{
	mutex_lock(&g->mutex);
	if (g->kernel.drop_attributes)
		(void)g->kernel.drop_attributes(g->kernel.arg, id);
	mutex_unlock(&g->mutex);
}

static bool is_this_threads(const struct fence *f, enum fence_state state)
{
	return f->state == state && pthread_equal(f->thread, pthread_self());
}

void grants_answered(struct grants *g, bool kernel_drops, uint32_t caller)
{
	mutex_lock(&g->mutex);
	for (struct fence *f = g->fence; f < g->fence + g->fence_count; f++) {
		if (is_this_threads(f, FENCE_UNANSWERED)) {
			f->state = kernel_drops ? FENCE_ANSWERED : FENCE_TIMED;
			f->caller = kernel_drops ? caller : 0;
			cond_broadcast(&g->answered);
		}
	}
	mutex_unlock(&g->mutex);
}

bool grants_begin_probe(struct grants *g, uint64_t dir)
{
	bool is_due = false;

	mutex_lock(&g->mutex);
	for (struct fence *f = g->fence; f < g->fence + g->fence_count; f++) {
		if (f->dir == dir && f->state == FENCE_ANSWERED) {
			f->state = FENCE_PROBED;
			f->thread = pthread_self();
			is_due = true;
		}
	}
	mutex_unlock(&g->mutex);
	return is_due;
}

void grants_end_probe(struct grants *g, uint64_t dir)
{
	mutex_lock(&g->mutex);
	for (uint32_t n = g->fence_count; n--;)
		if (g->fence[n].dir == dir && is_this_threads(&g->fence[n], FENCE_PROBED))
			g->fence[n] = g->fence[--g->fence_count];
	cond_broadcast(&g->answered);
	mutex_unlock(&g->mutex);
}

bool grants_fenced(struct grants *g, uint64_t now, uint64_t dir, uint32_t caller)
{
	bool fenced;

	mutex_lock(&g->mutex);
	fenced = is_fenced(g, now, dir, caller);
	mutex_unlock(&g->mutex);
	return fenced;
}

void grants_pause(struct grants *g)
{
	mutex_lock(&g->mutex);
	(void)cond_wait_ms(&g->answered, &g->mutex, 1);
	mutex_unlock(&g->mutex);
}

uint64_t grants_fence_end(struct grants *g, uint64_t dir)
{
	uint64_t end_ms = 0;

	mutex_lock(&g->mutex);
	for (const struct fence *f = g->fence; f < g->fence + g->fence_count; f++)
		if (f->dir == dir && f->state <= FENCE_UNANSWERED && f->until_ms > end_ms &&
		    !is_this_threads(f, FENCE_UNANSWERED))
			end_ms = f->until_ms;
	mutex_unlock(&g->mutex);
	return end_ms;
}
