/*
 * The kernels in front of the nodes, and watchers: threads that look at an object through them
 * before, while and after a user changes it.  Random reads would rarely meet a valid cache.
 */
#include "tests/sim/group_sim_int.h"

#include "fs/coherence/cache.h"
#include "fs/ops/ops.h"
#include "tests/lib/alloc_sure.h"
#include "tests/lib/coop.h"

#include <stdlib.h>
#include <unistd.h>

#define DOUBT_NS UINT64_C(1000000000) /* longer than any lease on the slowest clock */
#define LOOKS_MEANWHILE 2u

/* A kernel outlives its daemon. */
struct group_mount {
	struct group_mount *next;
	struct km *kernel;
	uint32_t node;
	uint32_t delay_ms; /* the longest delay of a reply, which matters until delay_until_ns */
	uint64_t delay_until_ns;
};

void group_mount(struct group_sim *s, uint32_t id)
{
	struct group_mount *m = alloc_sure(sizeof *m);
	struct group_node *n = &s->node[id];

	n->kernel = km_new(s->m, id, n->fs, &s->counts.kernel);
	if ((s->o.seed + id) % 3 == 0)
		km_hide_callers(n->kernel);
	*m = (struct group_mount){.next = s->mounts, .kernel = n->kernel, .node = id};
	s->mounts = m;
	group_check_clocks(s);
}

void group_unmount(struct group_sim *s, uint32_t id)
{
	struct lease_stats stats;

	km_disconnect(s->node[id].kernel);
	if (mesh_is_client(id)) {
		struct client_status client;

		client_status(mesh_client(s->m, id), &client);
		s->counts.client_failovers += client.connections - 1;
		s->counts.client_sessions_lost += client.sessions_lost;
		s->counts.client_recalls += client.recalls;
		return;
	}
	lease_stats(cluster_lease(replica_cluster(s->node[id].fs->replica)), &stats);
	s->counts.revocations += stats.revocations;
}

void group_free_mounts(struct group_sim *s)
{
	for (struct group_mount *m; (m = s->mounts); free(m)) {
		s->mounts = m->next;
		km_free(m->kernel);
	}
}

/* --- the assumption of P4 --- */

/* 2/3 of the lease and the delay, on the holder's clock, must fit the lease on any other. */
static bool outlasts(uint32_t lease_ms, uint32_t delay_ms, uint32_t speed, uint32_t fastest)
{
	return (lease_ms * 2 / 3 + delay_ms) * fastest > lease_ms * speed;
}

void group_check_clocks(struct group_sim *s)
{
	uint64_t now = coop_now_ns();
	uint32_t fastest = 0;

	for (uint32_t id = 1; id <= s->o.nodes; id++)
		if (weather_clock_speed(&s->weather, id) > fastest)
			fastest = weather_clock_speed(&s->weather, id);
	for (struct group_mount *m = s->mounts; m; m = m->next) {
		struct group_node *n = &s->node[m->node];
		uint32_t speed = weather_clock_speed(&s->weather, m->node);
		uint32_t delay_ms = km_take_delay_ms(m->kernel);

		km_set_clock_speed(m->kernel, speed);
		if (delay_ms >= m->delay_ms || now > m->delay_until_ns) {
			m->delay_ms = delay_ms;
			m->delay_until_ns = now + DOUBT_NS;
		}
		if (outlasts(n->lease_ms, m->delay_ms, speed, fastest))
			n->doubt_until_ns = now + DOUBT_NS;
		/* A client uses the lease of any node, which runs on both their clocks. */
		for (uint32_t id = 1; mesh_is_client(m->node) && id <= s->o.nodes; id++) {
			const uint32_t its = weather_clock_speed(&s->weather, id);

			if (s->node[id].lease_ms && outlasts(s->node[id].lease_ms, m->delay_ms,
							     its < speed ? its : speed, fastest))
				n->doubt_until_ns = now + DOUBT_NS;
		}
	}
}

bool group_may_be_stale(const struct call *u)
{
	group_check_clocks(u->s);
	return u->kc.k && u->begin_ns < u->s->node[u->node].doubt_until_ns;
}

/* --- system calls --- */

void group_call_begin(struct call *u)
{
	uint64_t lease_us = u->s->node[u->node].lease_ms * UINT64_C(1000), most_us = 0;

	if (u->s->o.faults & WEATHER_PAUSE && rnd_chance(&u->rnd, 1, 500))
		most_us = 2 * lease_us;
	else if (rnd_chance(&u->rnd, 1, 4))
		most_us = lease_us / (rnd_chance(&u->rnd, 1, 8) ? 4 : 50);
	u->kc.delay_us = (uint32_t)rnd_below(&u->rnd, most_us + 1);
	u->begin = ++u->s->moment;
	u->begin_ns = coop_now_ns();
}

/* The daemon takes over; a missing object is for the request itself to report. */
static bool admitted(struct call *u, enum vs_err err)
{
	(void)coop_group(u->node);
	u->kc.hit = false;
	if (err && err != VS_ERR_NOENT) {
		if (group_is_answer(u, err))
			group_wrong(u->s, "P4: the path walk of operation %u fails: %s", u->number,
				    vs_err_name(err));
		return false;
	}
	return fs_has_leader(u->fs) || !cache_fresh(u->fs, 0, 0, NULL);
}

bool group_access(struct call *u, uint64_t id)
{
	struct vfs_attr a;

	return admitted(u, km_getattr(&u->kc, id, &a));
}

static bool walk(struct call *u, uint32_t dir, uint32_t name)
{
	struct vfs_attr a;

	return admitted(u, km_lookup(&u->kc, group_id_of(u, dir), group_name(name), &a));
}

/* --- watchers --- */

struct watcher {
	struct call home; /* on the node whose caches it fills */
	struct gm_op op;
	uint32_t writer;
	pthread_t thread;
	struct mutex mutex;
	struct cond changed;
	bool done;
};

static void look(struct watcher *w, struct call *u)
{
	group_call_begin(u);
	if (w->op.dir)
		group_stat_name(u, w->op.dir, w->op.name);
	group_call_begin(u);
	if (w->op.to_dir)
		group_stat_name(u, w->op.to_dir, w->op.to_name);
	else
		group_stat(u, w->op.dir ? w->op.dir : w->op.tag);
}

static void move_to(struct call *u, uint32_t node)
{
	u->node = node;
	u->kc.k = u->s->node[node].kernel;
	u->session = u->s->node[node].session;
}

/* ms 0: no limit. */
static bool await_done(struct watcher *w, uint32_t ms)
{
	mutex_lock(&w->mutex);
	if (ms && !w->done)
		(void)cond_wait_ms(&w->changed, &w->mutex, ms);
	while (!ms && !w->done)
		cond_wait(&w->changed, &w->mutex);
	mutex_unlock(&w->mutex);
	return w->done;
}

static void *watch(void *arg)
{
	struct watcher *w = arg;
	struct call *u = &w->home, own = *u;

	(void)coop_group(0);
	look(w, u);
	for (uint32_t n = 0; n < LOOKS_MEANWHILE; n++) {
		if (await_done(w, (uint32_t)rnd_between(&u->rnd, 1, n ? 300 : 20)))
			break;
		look(w, u);
		move_to(&own, w->writer);
		look(w, &own);
	}
	(void)await_done(w, 0);
	look(w, u);
	return NULL;
}

static void start_watcher(struct call *u, const struct gm_op *op)
{
	struct watcher *w = u->watcher = alloc_sure(sizeof *w);

	*w = (struct watcher){.home = *u, .op = *op, .writer = u->node};
	w->home.rnd = rnd_of(rnd_next(&u->rnd));
	w->home.kc.pid = ~u->number;
	w->home.fs = NULL;
	move_to(&w->home, group_pick_mount(u->s, &u->rnd));
	if (op->tag && op->tag != u->number && rnd_chance(&u->rnd, 1, 4))
		km_evict(w->home.kc.k, group_id_of(u, op->tag));
	mutex_init(&w->mutex);
	cond_init(&w->changed);
	vs_assert(!pthread_create(&w->thread, NULL, watch, w));
	usleep((useconds_t)rnd_below(&u->rnd, rnd_chance(&u->rnd, 1, 2) ? 100 : 3000));
}

bool group_prepare(struct call *u, const struct gm_op *op)
{
	if (!gm_only_reads(op) && u->s->count < GROUP_HISTORY / 3 && rnd_chance(&u->rnd, 1, 3))
		start_watcher(u, op);
	return (!op->tag || op->kind <= GM_CREATE || group_access(u, group_id_of(u, op->tag))) &&
	       (!op->dir || walk(u, op->dir, op->name)) &&
	       (!op->to_dir || walk(u, op->to_dir, op->to_name));
}

void group_call_end(struct call *u)
{
	struct watcher *w = u->watcher;

	if (!w)
		return;
	mutex_lock(&w->mutex);
	w->done = true;
	cond_signal(&w->changed);
	mutex_unlock(&w->mutex);
	vs_assert(!pthread_join(w->thread, NULL));
	cond_fini(&w->changed);
	mutex_fini(&w->mutex);
	free(w);
}
