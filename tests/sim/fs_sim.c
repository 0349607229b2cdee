/*
 * fs_sim: the life of a node: operations, faults, crashes and what may be there
 * after them.
 */
#include "tests/sim/fs_sim_int.h"

#include "engine/base/assert.h"
#include "engine/repair/object_check.h"
#include "tests/lib/alloc_fail.h"
#include "tests/lib/verify.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define CHUNK_BYTES (64u << 10)
#define CACHE_BYTES (4u << 20)

/* --- saying what happens */

void sim_event(struct fs_sim *s, const char *format, ...)
{
	char *to = s->event[s->events++ % SIM_EVENTS];
	int n = snprintf(to, SIM_EVENT_LEN, "%5u ", s->at);
	va_list ap;

	va_start(ap, format);
	vsnprintf(to + n, SIM_EVENT_LEN - (size_t)n, format, ap);
	va_end(ap);
	if (s->o.trace) {
		puts(to);
		fflush(stdout); /* the next assertion may fail */
	}
}

bool sim_wrong(struct fs_sim *s, const char *format, ...)
{
	va_list ap;

	if (s->failed)
		return false;
	s->failed = true;
	va_start(ap, format);
	vsnprintf(s->why, sizeof s->why, format, ap);
	va_end(ap);
	sim_event(s, "WRONG: %s", s->why);
	return false;
}

/* --- the history */

static void drop_steps(struct fs_sim *s, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		fsm_fini(&s->step[i].m);
	s->steps -= count;
	memmove(s->step, s->step + count, s->steps * sizeof *s->step);
}

/* Whether a crash may tell a from b. */
static bool differs(const struct fsm_node *a, const struct fsm_node *b)
{
	bool xattrs = false;

	for (int i = 0; i < FSM_XATTRS; i++)
		xattrs |= a->xattr[i].value != b->xattr[i].value;
	return xattrs || a->id != b->id || a->kept != b->kept || a->stage != b->stage ||
	       a->nlink != b->nlink || a->mode != b->mode || a->uid != b->uid || a->gid != b->gid;
}

/*
 * Mark the objects that changed since the last step with number.  Without a new entry
 * in the log a commit that may have happened before is now known to have.
 */
static bool mark_changes(struct fs_sim *s, struct fsm *last, uint64_t number, bool ordered)
{
	bool any = false;

	for (int i = 0; i < FSM_NODES; i++) {
		if (!differs(&s->now.node[i], &last->node[i]) || (!ordered && last->node[i].unsure))
			continue;
		s->now.node[i].step = number;
		any = true;
	}
	for (int i = 0; i < FSM_NAMES; i++) {
		const struct fsm_name *a = &s->now.name[i], *b = &last->name[i];
		struct fsm_node *n = a->name ? fsm_node(&s->now, a->id) : NULL;

		if (a->name == b->name && a->dir == b->dir && a->id == b->id)
			continue;
		if (n)
			n->step = number;
		any = true;
	}
	return any;
}

void sim_note(struct fs_sim *s, bool between)
{
	uint64_t last = s->dead ? UINT64_MAX : store_last_index(s->store);
	struct sim_step *to = &s->step[s->steps - 1];

	sim_note_versions(s);
	if (between) {
		vs_assert(s->steps < SIM_STEPS);
		to = &s->step[s->steps++];
		*to = (struct sim_step){.lo = s->lo, .number = s->number, .between = true};
		fsm_copy(&to->m, &s->now);
		return;
	}
	for (uint32_t i = s->steps; i-- && s->step[i].between && !s->step[i].hi;)
		s->step[i].hi = last;
	if (mark_changes(s, &to->m, s->number + 1, last != s->lo))
		s->number++;
	if (to->between || to->hi != last) {
		vs_assert(s->steps < SIM_STEPS);
		to = &s->step[s->steps++];
		to->lo = s->lo;
	} else {
		fsm_fini(&to->m); /* nothing was ordered */
	}
	to->hi = last;
	to->number = s->number;
	to->between = false;
	fsm_copy(&to->m, &s->now);
}

void sim_sync(struct fs_sim *s, uint64_t index, uint64_t number)
{
	uint32_t base = 0;

	for (uint32_t i = 0; i < s->steps; i++)
		if (!s->step[i].between && s->step[i].hi <= index)
			base = i;
	if (s->step[base].number > number)
		number = s->step[base].number;
	if (number > s->promised)
		s->promised = number;
	drop_steps(s, base);
}

/* --- one operation */

void sim_begin(struct fs_sim *s)
{
	fsm_fini(&s->before);
	fsm_copy(&s->before, &s->now);
	s->lo = store_last_index(s->store);
	s->call = (struct vfs_call){.umask = 022};
}

/* Whether the faults of the moment explain err. */
static bool excused(const struct fs_sim *s, enum vs_err err)
{
	if (vs_err_class(err) == VS_CLASS_SPACE)
		return s->full;
	if (err == VS_ERR_IO_READ)
		return s->mishap == FS_SIM_READ;
	if (vs_err_class(err) == VS_CLASS_DAMAGE)
		return s->mishap == FS_SIM_GARBLE;
	return err == VS_ERR_NOMEM && s->mishap == FS_SIM_MEMORY;
}

void sim_refuse(struct fs_sim *s)
{
	s->refused++;
	sim_note_versions(s);
	fsm_fini(&s->now);
	fsm_copy(&s->now, &s->before);
	sim_note(s, false);
}

enum sim_end sim_end(struct fs_sim *s, const char *what, enum vs_err want, enum vs_err got)
{
	if (vs_err_class(got) == VS_CLASS_FATAL && got != VS_ERR_IO_READ) {
		s->dead = true;
		if (!s->mishap)
			sim_wrong(s, "%s: %s, and no fault", what, vs_err_name(got));
		sim_note(s, false);
		return SIM_DEAD;
	}
	if (got == want) {
		sim_note(s, false);
		if (s->strict && s->call.index) {
			enum vs_err err = sim_wait_disk(s, s->call.index);

			if (err)
				s->dead = true;
			else /* what ordered nothing waits only for what it saw */
				sim_sync(s, s->call.index,
					 store_last_index(s->store) > s->lo ? s->number : 0);
		}
		return SIM_DONE;
	}
	if (!excused(s, got))
		sim_wrong(s, "%s: %s instead of %s", what, vs_err_name(got), vs_err_name(want));
	sim_refuse(s);
	return SIM_REFUSED;
}

/* --- faults */

/* In the order of enum sim_rate. */
static const struct {
	uint32_t fault;
	int mask;
	enum env_mem_fail kind;
	uint32_t within; /* calls */
} mishap[] = {
	{FS_SIM_KILL, ENV_MEM_CHANGES | ENV_MEM_READ, ENV_MEM_FAIL_POWER, 12},
	{FS_SIM_POWER, ENV_MEM_CHANGES | ENV_MEM_READ, ENV_MEM_FAIL_POWER, 12},
	{FS_SIM_READ, ENV_MEM_READ, ENV_MEM_FAIL_ONCE, 4},
	{FS_SIM_GARBLE, ENV_MEM_READ, ENV_MEM_FAIL_GARBLE, 4},
	{FS_SIM_WRITE, ENV_MEM_CHANGES & ~(ENV_MEM_SYNC | ENV_MEM_DIR_SYNC), ENV_MEM_FAIL_ONCE, 3},
	{FS_SIM_SYNC, ENV_MEM_SYNC | ENV_MEM_DIR_SYNC, ENV_MEM_FAIL_ONCE, 2},
};
enum { MISHAPS = sizeof mishap / sizeof *mishap };

static void arm(struct fs_sim *s)
{
	s->mishap = 0;
	for (int i = 0; i < MISHAPS && !s->mishap; i++) {
		if (!s->rate[i] || !rnd_chance(&s->rnd, 1, s->rate[i]))
			continue;
		s->mishap = mishap[i].fault;
		env_mem_fail_mask(s->env, mishap[i].mask);
		env_mem_fail_at(s->env, rnd_between(&s->rnd, 1, mishap[i].within), mishap[i].kind);
	}
	if (!s->mishap && s->rate[RATE_MEMORY] && rnd_chance(&s->rnd, 1, s->rate[RATE_MEMORY])) {
		s->mishap = FS_SIM_MEMORY;
		alloc_fail_count = 0;
		alloc_fail_at = rnd_between(&s->rnd, 1, 12);
		alloc_fail_armed = true;
	}
	/* oftener: few operations wait for the disk */
	if (!s->mishap && s->rate[RATE_HANG] && rnd_chance(&s->rnd, 8, s->rate[RATE_HANG]))
		s->mishap = FS_SIM_HANG;
}

void sim_calm(struct fs_sim *s)
{
	alloc_fail_armed = false;
	if (!env_mem_is_off(s->env))
		env_mem_fail_at(s->env, 0, ENV_MEM_FAIL_NONE);
}

static void fill_disk(struct fs_sim *s)
{
	struct env *e = env_mem_env(s->env);
	struct env_space space;

	s->full = !s->full;
	env_mem_set_capacity(s->env, 0);
	if (s->full && !e->ops->space(e, &space)) {
		uint64_t room = rnd_below(&s->rnd, 2u << 20);

		env_mem_set_capacity(s->env, space.total_bytes - space.free_bytes + room);
		sim_event(s, "disk has room for %llu", (unsigned long long)room);
	} else {
		sim_event(s, "disk has room again");
	}
}

/* --- down and up */

static void down(struct fs_sim *s, bool power)
{
	static const enum env_mem_crash modes[] = {ENV_MEM_LOSE, ENV_MEM_BLOCKS, ENV_MEM_TORN,
						   ENV_MEM_KEEP};
	enum env_mem_crash mode = modes[rnd_below(&s->rnd, 4)];

	env_mem_power_off(s->env);
	if (s->fs)
		(void)fs_free(s->fs);
	if (s->replica)
		replica_close(s->replica);
	if (s->store)
		(void)store_close(s->store);
	s->fs = NULL;
	s->replica = NULL;
	s->store = NULL;
	memset(s->handle, 0, sizeof s->handle);
	sim_event(s, power ? "power cut, %d" : "killed", (int)mode);
	if (power)
		env_mem_crash(s->env, mode, rnd_next(&s->rnd));
	else
		env_mem_kill(s->env);
	s->crashes++;
}

static void failed(void *arg, enum vs_err err)
{
	(void)err;
	((struct fs_sim *)arg)->dead = true;
}

/* *last: where the log ended, as far as the store was opened. */
static enum vs_err up(struct fs_sim *s, uint64_t *last)
{
	struct store_config sc = {.env = env_mem_env(s->env),
				  .cache_bytes = CACHE_BYTES,
				  .chunk_bytes = CHUNK_BYTES,
				  .segment_bytes = CHUNK_BYTES * (s->o.seed % 2 ? 4 : 16),
				  .create = true};
	struct replica_config rc = {.failed = failed, .arg = s, .stepped = true};
	struct fs_config fc = {.dirty_bytes = FS_DIRTY_MIN,
			       .recovered_s = s->o.seed % 5 ? SIM_RECOVERED_S : 0,
			       .stepped = true};
	struct store_report report;
	struct store_stats st;
	enum vs_err err = store_open(&sc, &report, &s->store);

	if (err) {
		s->store = NULL;
		sim_event(s, "store does not open: %s %s", vs_err_name(err), report.text);
		return err;
	}
	/* the last entry is the new term's */
	*last = store_last_index(s->store) - 1;
	store_stats(s->store, &st);
	if (!report.created && report.replayed != *last - st.checkpoint_index)
		sim_wrong(s, "P9: a start reads %llu records, not those behind the checkpoint",
			  (unsigned long long)report.replayed);
	rc.store = s->store;
	err = replica_open(&rc, &s->replica);
	if (err) {
		s->replica = NULL;
		return err;
	}
	fc.replica = s->replica;
	err = fs_new(&fc, &s->fs);
	if (err)
		s->fs = NULL;
	return err;
}

/* --- after a crash */

/*
 * The state that was found, or NULL: the newest that ended by `last`, or one of
 * an operation under way then.  Any promised one when last is not known.
 */
static struct sim_step *find_step(struct fs_sim *s, struct fsm *have, uint64_t last, bool exact)
{
	char why[200] = "nothing like it";

	for (uint32_t i = s->steps; i--;) {
		struct sim_step *x = &s->step[i];

		if (exact && i && (x->hi > last ? x->lo >= last : x->between))
			continue;
		if (x->number < s->promised) {
			sim_wrong(s, "P1: step %llu was promised, the log ends before it (%llu)",
				  (unsigned long long)s->promised, (unsigned long long)last);
			return NULL;
		}
		if (fsm_is_crashed(&x->m, have, why, sizeof why))
			return x;
		if (exact && !x->between && x->hi <= last)
			break;
	}
	sim_wrong(s, "P1-P3: not a state that was (log ends at %llu): %s", (unsigned long long)last,
		  why);
	return NULL;
}

/* What was found is how things are from now on, and durable. */
static void adopt(struct fs_sim *s, struct fsm *have)
{
	uint64_t last = store_last_index(s->store);

	fsm_fini(&s->now);
	s->now = *have;
	drop_steps(s, s->steps);
	s->promised = ++s->number;
	for (int i = 0; i < FSM_NODES; i++) {
		struct fsm_node *n = &s->now.node[i];

		if (n->id && S_ISREG(n->mode))
			fsm_commit(n);
		n->step = s->number;
	}
	s->step[s->steps++] = (struct sim_step){.lo = last, .hi = last, .number = s->number};
	fsm_copy(&s->step[0].m, &s->now);
	s->lo = last;
	s->dead = false;
	s->mishap = 0;
}

static void start(struct fs_sim *s)
{
	uint64_t last = UINT64_MAX, first = UINT64_MAX;
	bool exact = true;
	struct fsm have;
	enum vs_err err;

	for (int tries = 0;; tries++) {
		bool again = tries < 3 && s->rate[RATE_KILL] + s->rate[RATE_POWER] &&
			     rnd_chance(&s->rnd, 1, 4);

		if (again) {
			env_mem_fail_mask(s->env, ENV_MEM_CHANGES | ENV_MEM_READ);
			env_mem_fail_at(s->env, rnd_between(&s->rnd, 1, 60), ENV_MEM_FAIL_POWER);
		}
		err = up(s, &last);
		env_mem_fail_at(s->env, 0, ENV_MEM_FAIL_NONE);
		/* what the first complete opening found is how it stays */
		if (first == UINT64_MAX)
			first = last;
		if (!env_mem_is_off(s->env))
			break;
		exact = exact && first != UINT64_MAX;
		down(s, s->rate[RATE_POWER] && rnd_chance(&s->rnd, 1, 2));
	}
	if (err) {
		sim_wrong(s, "P9: does not start: %s", vs_err_name(err));
		return;
	}
	sim_event(s, "started, log ended at %llu", (unsigned long long)first);
	if (!sim_load(s, &have, &err)) {
		sim_wrong(s, "P5: the tree cannot be read after a start: %s", vs_err_name(err));
		fsm_fini(&have);
		return;
	}
	sim_check_recovered(s);
	if (!s->steps || find_step(s, &have, first, exact))
		adopt(s, &have);
	else
		fsm_fini(&have);
}

static void fsck_reports(void *sim, const char *text)
{
	sim_wrong(sim, "fsck: %s", text);
}

static void check_accounts(struct fs_sim *s)
{
	const struct object_check_config fsck = {.say = fsck_reports, .arg = s};
	struct object_check_result result;
	char why[200];

	if (!s->failed && !verify_accounts(s->store, why, sizeof why))
		sim_wrong(s, "E2, E5: %s", why);
	if (!s->failed && object_check(s->store, &fsck, &result))
		sim_wrong(s, "fsck fails, and no fault");
}

/* The process ends, or dies; then it starts again. */
static void restart(struct fs_sim *s)
{
	bool power = s->mishap == FS_SIM_POWER ||
		     (s->mishap != FS_SIM_KILL && s->rate[RATE_POWER] && rnd_chance(&s->rnd, 1, 2));

	if (s->dead && !env_mem_is_off(s->env) &&
	    !replica_sync(s->replica, store_last_index(s->store)))
		sim_wrong(s, "E3: acknowledged after the disk failed");
	down(s, power);
	start(s);
	if (!s->failed && rnd_chance(&s->rnd, 1, 4))
		check_accounts(s);
}

/* End in order: new files and updates in place are committed, replacements are not. */
static void remount(struct fs_sim *s)
{
	enum vs_err err;

	sim_begin(s);
	for (int i = 0; i < FSM_NODES; i++) {
		struct fsm_node *n = &s->now.node[i];

		if ((!n->dirty && n->stage == FSM_SETTLED) || !n->nlink)
			continue;
		if (n->unsure)
			fsm_maybe_commit(n);
		else if (!n->replace || n->stage == FSM_PENDING)
			fsm_commit(n);
	}
	sim_event(s, "end in order");
	err = fs_free(s->fs);
	s->fs = NULL;
	if (err)
		sim_wrong(s, "end: %s", vs_err_name(err));
	sim_note(s, false);
	sim_sync(s, UINT64_MAX - 1, s->number);
	replica_close(s->replica);
	s->replica = NULL;
	err = store_close(s->store);
	s->store = NULL;
	if (err)
		sim_wrong(s, "end: store: %s", vs_err_name(err));
	memset(s->handle, 0, sizeof s->handle);
	start(s);
}

/* --- a run */

static void draw_run(struct fs_sim *s)
{
	struct rnd r = rnd_of(s->o.seed);

	for (int i = 0; i < RATES; i++) {
		bool on = s->o.faults & (1u << i) && rnd_chance(&r, 1, 2);

		s->rate[i] = on ? (uint32_t)10 << rnd_below(&r, 7) : 0;
	}
	s->size_max = (uint32_t[]){3000, 30000, 120000, SIM_FILE_MAX}[rnd_below(&r, 4)];
	s->clients = s->o.clients ? s->o.clients : (uint32_t)rnd_between(&r, 1, 4);
	s->strict = rnd_chance(&r, 1, 8);
	sim_weights(s, &r);
}

static void one(struct fs_sim *s)
{
	s->rnd = rnd_of(s->o.seed ^ (uint64_t)(s->at + 1) * 0xd1342543de82ef95u);
	if (s->o.at)
		*s->o.at = s->at;
	env_mem_advance(s->env, rnd_below(&s->rnd, 50) ? 1000000 : UINT64_C(31000000000));
	if (s->steps > SIM_STEPS - 16) {
		uint64_t last = store_last_index(s->store);

		if (replica_sync(s->replica, last))
			sim_wrong(s, "sync fails, and no fault");
		sim_sync(s, last, 0);
	}
	if (s->rate[RATE_SPACE] && rnd_chance(&s->rnd, 1, s->full ? 40 : s->rate[RATE_SPACE] * 4))
		fill_disk(s);
	if (!s->full && rnd_chance(&s->rnd, 1, 300)) {
		remount(s);
		return;
	}
	arm(s);
	sim_operation(s);
	sim_calm(s);
	/* what could not be finished for want of memory may end the process as a bad disk does */
	s->dead = s->dead || (s->mishap && sim_state(s));
	if (!s->failed && (s->dead || s->mishap == FS_SIM_KILL || s->mishap == FS_SIM_POWER))
		restart(s);
	s->mishap = 0;
	if (!s->failed && rnd_chance(&s->rnd, 1, 25))
		sim_check_now(s);
}

struct rotting {
	struct fs_sim *s;
	uint32_t files, at;
	char name[ENV_MEM_NAME_MAX + 1];
	uint64_t size;
};

static void count_file(void *arg, const char *name, uint64_t size)
{
	struct rotting *r = arg;

	if (r->files++ == r->at)
		snprintf(r->name, sizeof r->name, "%s", name);
	if (r->files == r->at + 1)
		r->size = size;
}

/* Bits flip at rest: what is still served is right (P5), and so it is after a start. */
static void rot(struct fs_sim *s)
{
	uint64_t last;

	for (uint64_t n = rnd_between(&s->rnd, 1, 30); n--;) {
		struct rotting r = {.s = s, .at = UINT32_MAX};

		env_mem_each_file(s->env, count_file, &r);
		r.at = (uint32_t)rnd_below(&s->rnd, r.files);
		r.files = 0;
		env_mem_each_file(s->env, count_file, &r);
		(void)env_mem_flip(s->env, r.name, rnd_below(&s->rnd, r.size),
				   (uint8_t)(1u << rnd_below(&s->rnd, 8)));
		sim_event(s, "a bit flips in %s", r.name);
	}
	sim_check_damaged(s);
	down(s, false);
	if (!up(s, &last))
		sim_check_damaged(s);
}

/* All faults end: everything works, and with everything deleted nothing is left. */
static void finish(struct fs_sim *s)
{
	bool rots;

	s->rnd = rnd_of(s->o.seed ^ 0x5eed);
	rots = s->rate[RATE_ROT] && rnd_chance(&s->rnd, 1, 2);
	memset(s->rate, 0, sizeof s->rate);
	if (s->full)
		fill_disk(s);
	sim_check_now(s);
	if (!s->failed)
		check_accounts(s);
	if (!s->failed && rots) {
		struct vfs_setattr now = {.set = VFS_SET_MTIME_NOW};
		struct vfs_attr a;

		/*
		 * Everything committed, much of it only in the log.  One node cannot tell
		 * damage in the last record from a torn one (F60): let it be of no use.
		 */
		sim_op_sync(s);
		(void)!vfs_setattr(s->fs, &s->call, OBJECT_ROOT, &now, &a);
		replica_step_follow(s->replica);
		rot(s);
		return;
	}
	if (!s->failed)
		remount(s);
	if (!s->failed)
		sim_delete_all(s);
	if (!s->failed)
		remount(s);
}

static char *last_events(const struct fs_sim *s)
{
	char *text = malloc((size_t)SIM_EVENTS * (SIM_EVENT_LEN + 1) + 1), *p = text;
	uint32_t i = s->events > SIM_EVENTS ? s->events - SIM_EVENTS : 0;

	vs_assert(text);
	for (*p = 0; i < s->events; i++)
		p += snprintf(p, SIM_EVENT_LEN + 2, "%s\n", s->event[i % SIM_EVENTS]);
	return text;
}

bool fs_sim_run(const struct fs_sim_options *o, struct fs_sim_result *r)
{
	struct fs_sim *s = calloc(1, sizeof *s);

	vs_assert(s);
	s->o = *o;
	s->step = calloc(SIM_STEPS, sizeof *s->step);
	vs_assert(s->step);
	s->env = env_mem_new(o->seed);
	draw_run(s);
	s->rnd = rnd_of(o->seed);
	start(s);
	for (s->at = 0; s->at < o->ops && !s->failed; s->at++)
		if (!o->skip || !o->skip[s->at])
			one(s);
	if (!s->failed)
		finish(s);
	*r = (struct fs_sim_result){.ok = !s->failed,
				    .at = s->at,
				    .crashes = s->crashes,
				    .refused = s->refused};
	memcpy(r->why, s->why, sizeof r->why);
	r->last = last_events(s);
	env_mem_power_off(s->env);
	if (s->fs)
		(void)fs_free(s->fs);
	if (s->replica)
		replica_close(s->replica);
	if (s->store)
		(void)store_close(s->store);
	env_mem_free(s->env);
	drop_steps(s, s->steps);
	fsm_fini(&s->now);
	fsm_fini(&s->before);
	sim_drop_versions(s);
	free(s->step);
	free(s);
	return r->ok;
}
