/* group_sim: rounds of faults and work, and the checks between them. */
#include "tests/sim/group_sim_int.h"

#include "engine/base/assert.h"
#include "tests/lib/coop.h"
#include "tests/lib/linear.h"
#include "tests/sim/liveness.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define LEASE_MS 3000u
#define GRACE_MS 1500u
#define READ_LEASE_MS 300u
#define TIMEOUT_NS UINT64_C(60000000000)
/* A failed check before a rebuild is repeated after 60 s, and a restore is abandoned after 60 s. */
#define LONG_TIMEOUT_NS (5 * TIMEOUT_NS)
#define BRIEF_RECOVERED_S 5u
#define USERS_MAX 16u
#define TINY_CACHE_BYTES 4096u
#define RUIN_STEPS 12u
/* With all faults at once, nodes seldom keep a lease; so one round in three has only these. */
#define LEASE_FAULTS                                                                 \
	(WEATHER_KILL | WEATHER_CUT | WEATHER_PARTS | WEATHER_LOSS | WEATHER_PAUSE | \
	 WEATHER_CLOCK | WEATHER_BREAK)

/* These destroy what the victim holds, which may be the last good copy under GROUP_DAMAGE. */
#define VICTIM_FAULTS \
	(WEATHER_READ | WEATHER_ROT | WEATHER_GONE | WEATHER_ADMIN | WEATHER_RESTORE | WEATHER_RUIN)

/* --- saying what happens --- */

void group_event(struct group_sim *s, const char *format, ...)
{
	char *to = s->event[s->events++ % GROUP_EVENTS];
	int n = snprintf(to, GROUP_EVENT_LEN, "%8.3f ", (double)coop_now_ns() / 1e9);
	va_list ap;

	va_start(ap, format);
	vsnprintf(to + n, GROUP_EVENT_LEN - (size_t)n, format, ap);
	va_end(ap);
	if (s->o.trace) {
		puts(to);
		fflush(stdout); /* the next assertion may fail */
	}
}

void group_wrong(struct group_sim *s, const char *format, ...)
{
	va_list ap;

	if (s->failed)
		return;
	s->failed = true;
	va_start(ap, format);
	vsnprintf(s->why, sizeof s->why, format, ap);
	va_end(ap);
	group_event(s, "WRONG: %s", s->why);
}

static void weather_says(void *arg, const char *text)
{
	group_event(arg, "%s", text);
	group_check_clocks(arg);
}

/* --- what stands on a node --- */

uint32_t group_pick_mount(const struct group_sim *s, struct rnd *rnd)
{
	if (s->weather.clients && rnd_chance(rnd, 3, 5))
		return MESH_NODES + 1 + (uint32_t)rnd_below(rnd, s->weather.clients);
	return 1 + (uint32_t)rnd_below(rnd, s->o.nodes);
}

static void node_up(void *arg, uint32_t id)
{
	struct group_sim *s = arg;
	struct group_node *n = &s->node[id];
	struct fs_config fc = {.replica = mesh_replica(s->m, id),
			       .dirty_bytes = FS_DIRTY_MIN,
			       .durability = id == s->fsync_mount ? FS_DURABILITY_FSYNC
								  : FS_DURABILITY_CLOSE,
			       .commit_ms = GROUP_COMMIT_MS,
			       .lease_ms = n->lease_ms,
			       .recovered_s = s->recovered_s,
			       .leaves_expiry = mesh_is_client(id),
			       .grace_ms = GRACE_MS};
	enum vs_err err;

	while ((err = fs_new(&fc, &n->fs)))
		vs_assert(err == VS_ERR_NOMEM);
	group_mount(s, id);
	n->session = s->sessions = s->sessions % (UINT8_MAX - 1) + 1;
}

static void node_down(void *arg, uint32_t id)
{
	struct group_sim *s = arg;
	struct group_node *n = &s->node[id];

	group_unmount(s, id);
	(void)fs_free(n->fs);
	n->fs = NULL;
}

static void node_failed(void *arg, uint32_t id, enum vs_err err)
{
	struct group_sim *s = arg;

	group_event(s, "node %u cannot go on: %s", id, vs_err_name(err));
	if (err == VS_ERR_INTERNAL || !weather_excuses(&s->weather, id))
		group_wrong(s, "P6: node %u ends without a fault: %s", id, vs_err_name(err));
	weather_node_failed(&s->weather, id);
}

static void node_says(void *arg, uint32_t id, const char *text)
{
	struct group_sim *s = arg;

	group_event(s, "node %u says: %s", id, text);
	weather_hear(&s->weather, id, text);
	group_damage_hear(s, id, text);
	if (strstr(text, "state at index"))
		group_wrong(s, "F75: node %u: %s", id, text);
}

/* --- between the rounds --- */

/* Without faults step succeeds on node id before long; what: the promise that says so. */
static void insist_for(struct group_sim *s, uint32_t id, enum vs_err (*step)(struct call *u),
		       const char *what, uint64_t limit_ns)
{
	uint64_t until = coop_now_ns() + limit_ns;

	while (!s->failed) {
		enum vs_err err = VS_ERR_STOPPED;

		weather_tend(&s->weather);
		if (mesh_enter(s->m, id)) {
			struct call u = {.s = s,
					 .node = id,
					 .fs = s->node[id].fs,
					 .begin = ++s->moment};

			err = vfs_fresh(u.fs);
			if (!err)
				err = step(&u);
			mesh_leave(s->m, id);
		}
		if (!err)
			return;
		if (vs_err_class(err) == VS_CLASS_DAMAGE)
			node_failed(s, id, err);
		if (coop_now_ns() > until)
			group_wrong(s, "%s: node %u, though all is good: %s", what, id,
				    vs_err_name(err));
		usleep(100000);
	}
}

static void insist(struct group_sim *s, uint32_t id, enum vs_err (*step)(struct call *u),
		   const char *what)
{
	insist_for(s, id, step, what, TIMEOUT_NS);
}

static void insist_on_all(struct group_sim *s, enum vs_err (*step)(struct call *u),
			  const char *what)
{
	for (uint32_t id = 1; id <= s->o.nodes; id++)
		insist(s, id, step, what);
}

static void insist_on_mounts(struct group_sim *s, enum vs_err (*step)(struct call *u),
			     const char *what)
{
	for (uint32_t id = 1; id; id = weather_next_mount(&s->weather, id))
		insist(s, id, step, what);
}

static enum vs_err make_root(struct call *u)
{
	struct vfs_attr a;
	enum vs_err err;

	u->c.uid = GM_ROOT;
	err = vfs_make(u->fs, &u->c, OBJECT_ROOT, bytes_of("root", 4), S_IFDIR | 0755, 0, &a);
	if (!err)
		u->s->root = a.id;
	return err;
}

static enum vs_err load_tree(struct call *u)
{
	struct group_sim *s = u->s;
	struct gm have;
	char why[200];
	enum vs_err err = group_load(u, &have);

	if (err)
		return err;
	if (u->node > 1 && memcmp(&have, &s->end, sizeof have) != 0) {
		gm_difference(&s->end, &have, why, sizeof why);
		group_wrong(s, "P4: nodes 1 and %u have different trees: %s", u->node, why);
	}
	s->end = have;
	return VS_OK;
}

static bool model_step(void *state, const void *op)
{
	return gm_step(state, op);
}

static enum linear_verdict find_order(const struct group_op *history, uint32_t count,
				      struct gm *state, uint32_t *stuck)
{
	struct linear_op *ops = calloc(count, sizeof *ops);
	enum linear_verdict verdict;

	vs_assert(ops);
	for (uint32_t i = 0; i < count; i++) {
		const struct group_op *o = &history[i];

		vs_assert(o->op.known == (o->end != LINEAR_NO_ANSWER));
		ops[i] = (struct linear_op){&o->op, o->begin, o->end, gm_only_reads(&o->op)};
	}
	verdict = linear_check(model_step, state, sizeof *state, ops, count, stuck);
	free(ops);
	return verdict;
}

/* The answers of this round and the tree that came of it have to make sense. */
static void check(struct group_sim *s, const struct gm *tree)
{
	enum linear_verdict verdict;
	char line[300], why[200];
	uint32_t count = 0, stuck;
	struct gm end = s->start;

	for (uint32_t i = 0; i < s->count; i++)
		if (s->history[i].op.kind != GM_KINDS) {
			s->number[count] = s->number[i];
			s->history[count++] = s->history[i];
		}
	s->history[count++] = (struct group_op){
		.op = {.kind = GM_TREE, .known = true, .tree = tree},
		.begin = s->moment + 1,
		.end = s->moment + 2,
	};
	verdict = find_order(s->history, count, &end, &stuck);
	if (verdict == LINEAR_YES)
		return;
	gm_print(&s->history[stuck].op, line, sizeof line);
	gm_difference(&end, tree, why, sizeof why);
	group_wrong(s, "P1-P4: %s: %u %s%s%s",
		    verdict == LINEAR_NO ? "nothing explains" : "it takes too long to explain",
		    s->number[stuck], line, s->history[stuck].op.kind == GM_TREE ? ": " : "",
		    s->history[stuck].op.kind == GM_TREE ? why : "");
}

/* --- a round --- */

struct user {
	struct group_sim *s;
	struct rnd rnd;
	uint32_t *busy;
};

static void *use(void *arg)
{
	struct user *u = arg;

	while (u->s->next < u->s->until && !u->s->failed) {
		group_operation(u->s);
		usleep((useconds_t)rnd_below(&u->rnd, 20000));
	}
	--*u->busy;
	return NULL;
}

static uint32_t faults_of_round(struct group_sim *s)
{
	uint32_t faults = s->o.faults &
			  ((s->o.seed + s->next / GROUP_ROUND) % 3 ? WEATHER_FAULTS : LEASE_FAULTS);

	return s->with & GROUP_DAMAGE ? group_damage_begin(s, faults) : faults;
}

static void visit_stopped_node(struct group_sim *s, struct rnd *rnd)
{
	uint32_t id = 1 + (uint32_t)rnd_below(rnd, s->o.nodes);

	if (s->with & GROUP_OFFLINE && rnd_chance(rnd, 1, 100) && !mesh_is_up(s->m, id))
		group_open_read_only(s, id);
}

/* Twice, since a transfer from a node that is not cured yet may lack chunks. */
static void cure_damage(struct group_sim *s)
{
	for (uint32_t i = 0; i < 2 * s->o.nodes; i++)
		insist_for(s, 1 + i % s->o.nodes, group_damage_cured, "P6: the damage stays",
			   LONG_TIMEOUT_NS);
}

static void check_tier(struct group_sim *s, struct rnd *rnd)
{
	uint32_t id = 1 + (uint32_t)rnd_below(rnd, s->o.nodes);

	group_restore_from_bucket(s);
	insist(s, id, group_tier_check, "P6: the tier does not work");
	if (s->with & GROUP_OFFLINE && rnd_chance(rnd, 1, 3))
		insist(s, id, group_repair_copy, "P6: no service");
}

static void check_archive(struct group_sim *s, uint32_t id)
{
	insist(s, 1, group_restores_finish, "an interrupted restore does not finish");
	group_archive_settle(s);
	insist(s, id, group_archive_check, "P5: the archive cannot be read");
	insist(s, id, group_snapshots_check, "P5: a snapshot cannot be read");
}

static void round_of_work(struct group_sim *s)
{
	struct rnd rnd = rnd_of(s->o.seed << 24 ^ s->next);
	uint32_t busy = s->o.users, faults;
	struct user user[USERS_MAX];
	pthread_t thread[USERS_MAX] = {0};

	insist(s, 1, group_data_begin, "P7: no new file");
	if (s->with & GROUP_OBJECTS)
		insist(s, 1, group_objects_begin, "P7: no new bucket");
	s->count = 0;
	s->first = s->next;
	s->room = gm_room(&s->start);
	s->until = s->next + GROUP_ROUND;
	if (s->until > s->o.ops + GM_FIRST_TAG)
		s->until = s->o.ops + GM_FIRST_TAG;
	faults = faults_of_round(s);
	weather_begin(&s->weather, s->o.seed << 20 ^ s->next, faults);
	for (uint32_t i = 0; i < s->o.users; i++) {
		user[i] = (struct user){s, rnd_of(s->o.seed ^ (s->next + i)), &busy};
		vs_assert(!pthread_create(&thread[i], NULL, use, &user[i]));
	}
	while (busy) {
		weather_step(&s->weather);
		group_check_clocks(s);
		visit_stopped_node(s, &rnd);
		if (s->tier && faults)
			group_bucket_step(s);
		usleep(10000);
	}
	for (uint32_t i = 0; i < s->o.users; i++)
		vs_assert(!pthread_join(thread[i], NULL));
	weather_end(&s->weather);
	usleep(200000); /* what is late arrives */
	if (s->with & GROUP_DAMAGE)
		cure_damage(s);
	insist_on_mounts(s, group_forget_all, "P6: no service");
	for (int twice = 0; twice < 2; twice++)
		insist_on_mounts(s, group_check_settled, "P6: not back in order");
	if (s->tier)
		check_tier(s, &rnd);
	insist_on_mounts(s, load_tree, "P5: the tree cannot be read");
	if (s->with & GROUP_OBJECTS)
		insist(s, s->o.nodes, group_objects_check, "P1: the objects cannot be read");
	insist(s, 1 + s->next / GROUP_ROUND % s->o.nodes, group_data_check,
	       "P5: a file cannot be read");
	insist(s, group_pick_mount(s, &rnd), group_bursts_check, "P5: a burst cannot be read");
	if (!s->failed)
		check(s, &s->end);
	if (s->with)
		check_archive(s, group_pick_mount(s, &rnd));
	s->weather.damaged = s->bucket_garbled = false;
	s->start = s->end;
}

/* P5: whatever a node still serves is what was there. */
static void serve_from_ruins(struct group_sim *s, uint32_t id)
{
	struct call u = {.s = s, .node = id, .fs = s->node[id].fs, .begin = ++s->moment};
	enum vs_err err = vfs_fresh(u.fs);
	struct gm have;

	if (!err)
		err = group_load(&u, &have);
	if (!err && memcmp(&have, &s->end, sizeof have) != 0)
		group_wrong(s, "P5: node %u serves another tree from a damaged disk", id);
	if (!err)
		err = group_data_check(&u);
	group_event(s, "node %u reads everything: %s", id, vs_err_name(err));
	if (group_is_answer(&u, err) && err)
		group_wrong(s, "P5: node %u takes damage for an answer: %s", id, vs_err_name(err));
}

static void ruin(struct group_sim *s)
{
	for (uint32_t i = 0; i < RUIN_STEPS && !s->failed; i++) {
		uint32_t id = 1 + i % s->o.nodes;

		weather_ruin(&s->weather);
		if (mesh_enter(s->m, id)) {
			serve_from_ruins(s, id);
			mesh_leave(s->m, id);
		}
	}
}

/* The cluster is still whole, so one sick node must not hold up the others. */
static void check_liveness(struct group_sim *s)
{
	struct rnd rnd = rnd_of(s->o.seed ^ 0x51c4);
	struct liveness l = {.m = s->m, .nodes = s->o.nodes, .leader = s->o.seed % 2};

	l.sickness = (enum sickness)rnd_below(&rnd, SICKNESSES);
	if (!liveness_check(&l))
		group_wrong(s, "P6: %s", l.why);
	insist_on_mounts(s, group_forget_all, "P6: no service");
}

static void all_rounds(struct group_sim *s)
{
	gm_init(&s->start);
	s->work = OBJECT_ROOT;
	insist(s, 1, s->with & GROUP_VOLUMES ? group_volumes_make : make_root,
	       "P6: the group does not form");
	if (s->o.faults & WEATHER_LIVENESS && !s->with)
		check_liveness(s);
	if (s->with & GROUP_CLIENTS) {
		s->weather.clients = MESH_MOUNTS - MESH_NODES;
		insist_on_mounts(s, group_forget_all, "P6: a client cannot mount");
	}
	if (s->with)
		insist(s, 1, group_archive_make, "P7: no new directory");
	if (s->tier)
		insist_on_all(s, group_tier_attached, "P6: the tier is not attached");
	while (s->next < s->o.ops + GM_FIRST_TAG && !s->failed)
		round_of_work(s);
	insist(s, 1, group_check_recovered, "P5: /.recovered cannot be read");
	insist_on_all(s, group_check_store, "E5: the store is not in order");
	if (s->o.faults & WEATHER_RUIN && s->o.seed % 8 == 0) {
		ruin(s);
		return;
	}
	/* The victim's clock starts anew with each disk, which delays its sweeps. */
	insist_for(s, s->weather.victim % s->o.nodes + 1, group_snapshots_delete,
		   "P7: deleting snapshots fails", LONG_TIMEOUT_NS);
	insist(s, 1, group_volumes_delete, "P7: deleting a volume fails");
	insist(s, 1, group_delete_all, "P7: deleting fails");
	insist_on_mounts(s, group_forget_all, "P6: no service");
	insist_on_all(s, group_check_empty, "F85: something is left");
	if (!s->tier)
		return;
	/* The leader may be the victim, whose clock must first reach the times of the others. */
	insist_for(s, 1, group_tier_check_empty, "F85: packs are left",
		   LONG_TIMEOUT_NS + coop_now_ns());
}

static char *last_events(const struct group_sim *s)
{
	char *text = malloc((size_t)GROUP_EVENTS * (GROUP_EVENT_LEN + 1) + 1), *p = text;
	uint32_t i = s->events > GROUP_EVENTS ? s->events - GROUP_EVENTS : 0;

	vs_assert(text);
	for (*p = 0; i < s->events; i++)
		p += snprintf(p, GROUP_EVENT_LEN + 2, "%s\n", s->event[i % GROUP_EVENTS]);
	return text;
}

/* One run in eight has no leases, and in one the nodes differ. */
static void draw_options(struct group_sim *s, struct rnd *rnd)
{
	static const uint32_t mixed_ms[] = {0, READ_LEASE_MS / 2, READ_LEASE_MS};
	static const uint32_t recovered_s[] = {0, BRIEF_RECOVERED_S, 86400, 86400};
	uint64_t kind = rnd_below(rnd, 8);

	for (uint32_t id = 1; kind && id <= MESH_NODES; id++)
		s->node[id].lease_ms = kind == 1 ? mixed_ms[rnd_below(rnd, 3)] : READ_LEASE_MS;
	for (uint32_t id = MESH_NODES + 1; id <= MESH_MOUNTS; id++)
		s->node[id].lease_ms = s->node[id - MESH_NODES].lease_ms;
	s->recovered_s = recovered_s[rnd_below(rnd, 4)];
}

/* One run in four has no activity.  The others have each with probability 1/2. */
static void draw_activities(struct group_sim *s, struct rnd *rnd)
{
	if (s->o.with && rnd_chance(rnd, 3, 4))
		while (!s->with)
			s->with = s->o.with & (uint32_t)rnd_next(rnd);
	if (s->with & GROUP_DAMAGE)
		s->o.faults &= ~(uint32_t)VICTIM_FAULTS;
	/* A full disk may cost what restores have replaced, so most runs with them have none. */
	if (s->with & GROUP_SNAPSHOTS && rnd_chance(rnd, 2, 3))
		s->o.faults &= ~(uint32_t)WEATHER_FULL;
	s->recovered_expires = s->recovered_s == BRIEF_RECOVERED_S || s->o.faults & WEATHER_FULL;
	if (rnd_chance(rnd, 1, 3))
		s->fsync_mount = s->with & GROUP_CLIENTS ? MESH_MOUNTS
							 : 1 + (uint32_t)rnd_below(rnd, s->o.nodes);
	group_event(s, "activities %#x, recovered=%u, durability=fsync on %u", s->with,
		    s->recovered_s, s->fsync_mount);
}

bool group_sim_run(const struct group_sim_options *o, struct group_sim_result *r)
{
	static const uint32_t calms[] = {0, 3, 30, 300};
	struct group_sim *s = calloc(1, sizeof *s);
	struct rnd rnd = rnd_of(o->seed);
	struct mesh_config mc = {.timeout_ms = GROUP_TIMEOUT_MS,
				 .lease_ms = LEASE_MS,
				 .segment_bytes = LOG_SEGMENT_MIN,
				 .seed = o->seed,
				 .sent = group_check_message,
				 .news = node_says,
				 .up = node_up,
				 .down = node_down,
				 .failed = node_failed,
				 .tier = group_tier_config,
				 .arg = s};

	vs_assert(s && o->users <= USERS_MAX);
	s->o = *o;
	s->object = calloc(o->ops + GM_FIRST_TAG, sizeof *s->object);
	s->version = calloc(o->ops + GM_FIRST_TAG, sizeof *s->version);
	vs_assert(s->object && s->version);
	s->next = GM_FIRST_TAG;
	s->o.nodes = rnd_chance(&rnd, 1, 4) ? 5 : 3;
	s->o.users = (uint32_t)rnd_between(&rnd, 1, 6);
	s->o.nodes = o->nodes ? o->nodes : s->o.nodes;
	s->o.users = o->users ? o->users : s->o.users;
	s->weather.say = weather_says;
	s->weather.arg = s;
	s->weather.nodes = s->o.nodes;
	s->weather.victim = (uint32_t)rnd_between(&rnd, 1, s->o.nodes);
	coop_begin(o->seed, calms[rnd_below(&rnd, 4)]);
	for (uint32_t id = 1; id <= MESH_MOUNTS; id++)
		rwlock_init(&s->node[id].moving);
	draw_options(s, &rnd);
	draw_activities(s, &rnd);
	group_archive_new(s);
	group_backups_new(s);
	if (s->with & GROUP_TIER)
		group_tier_new(s);
	mc.count = s->o.nodes;
	mc.client_cache_bytes = o->seed % 4 ? 0 : TINY_CACHE_BYTES;
	mc.scrubs = mc.heals = s->with & GROUP_DAMAGE;
	mesh_new_with(&mc, &s->m);
	s->weather.m = s->m;
	all_rounds(s);
	memcpy(r->why, s->why, sizeof r->why);
	r->last = last_events(s);
	r->trace = coop_trace();
	r->turns = coop_turns();
	r->at = s->next;
	r->known = s->known;
	r->unknown = s->unknown;
	r->crashes = (uint32_t)s->weather.crashes;
	for (uint32_t id = MESH_NODES + 1; id <= MESH_MOUNTS; id++)
		mesh_kill_process(s->m, id);
	for (uint32_t id = 1; id <= s->o.nodes; id++)
		mesh_kill_process(s->m, id);
	s->counts.heals = mesh_heals(s->m);
	mesh_free(s->m);
	for (uint32_t id = 1; id <= MESH_MOUNTS; id++)
		rwlock_fini(&s->node[id].moving);
	r->counts = s->counts;
	group_free_mounts(s);
	if (s->tier)
		group_tier_free(s);
	group_backups_free(s);
	group_archive_free(s);
	free(s->version);
	free(s->object);
	free(s);
	return !*r->why;
}
