#include "fs/state/grant.h"

#include "engine/base/thread.h"

#include <stdlib.h>

#define SLOTS 65536u
#define FENCES 64u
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
	bool is_dir;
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

struct grants {
	uint32_t lease_ms;
	struct mutex mutex;
	struct cond answered;
	struct grant_kernel kernel;
	uint32_t fence_count;
	struct fence fence[FENCES];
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
			 const struct grant_name *name)
{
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
		grant.attr_ms = cover.until_ms;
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
	if (!g->kernel.drop_attributes(g->kernel.arg, id))
		return false;
	s->attr_ms = 0;
	return true;
}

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
	done = !g->kernel.drop_attributes ||
	       (recall_attributes(g, now, c->id) && recall_name(g, now, c, own));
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
