#include "tests/sim/weather.h"

#include "engine/base/assert.h"
#include "tests/lib/coop.h"

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#define MS UINT64_C(1000000)

static void say(struct weather *w, const char *format, ...) __attribute__((format(printf, 2, 3)));

static void say(struct weather *w, const char *format, ...)
{
	char text[120];
	va_list ap;

	if (!w->say)
		return;
	va_start(ap, format);
	vsnprintf(text, sizeof text, format, ap);
	va_end(ap);
	w->say(w->arg, text);
}

static uint32_t any(struct weather *w)
{
	return 1 + (uint32_t)rnd_below(&w->rnd, w->nodes);
}

/* Short ones are more frequent. */
static uint64_t a_while(struct weather *w, uint64_t ms_max)
{
	return rnd_below(&w->rnd, rnd_below(&w->rnd, ms_max) + 1) * MS;
}

/* --- nodes that end and begin --- */

static void end_node(struct weather *w, uint32_t id, bool power)
{
	static const enum env_mem_crash modes[] = {ENV_MEM_LOSE, ENV_MEM_BLOCKS, ENV_MEM_TORN,
						   ENV_MEM_KEEP};
	uint32_t mode = (uint32_t)rnd_below(&w->rnd, 4);

	say(w, power ? "node %u loses power (%u)" : "node %u is killed", id, mode);
	if (power)
		mesh_kill(w->m, id, modes[mode]);
	else
		mesh_kill_process(w->m, id);
	w->node[id].begin_ns = coop_now_ns() + a_while(w, 4000);
	w->crashes++;
}

static void begin_node(struct weather *w, uint32_t id, bool calm)
{
	struct env_mem *disk = mesh_disk(w->m, id);
	bool dies = !calm && w->every[0] + w->every[1] && rnd_chance(&w->rnd, 1, 6);
	enum vs_err err;

	if (dies)
		env_mem_fail_at(disk, rnd_between(&w->rnd, 1, 60), ENV_MEM_FAIL_POWER);
	err = mesh_try_start(w->m, id);
	say(w, "node %u starts: %s", id, vs_err_name(err));
	vs_assert(!err || env_mem_is_off(disk));
	if (err)
		end_node(w, id, w->every[1] && rnd_chance(&w->rnd, 1, 2));
}

/* --- faults, one function each, in the order of enum weather_fault --- */

/* Ends at one of the next calls of its disk; weather_step sees it. */
static void fault_kill(struct weather *w)
{
	uint32_t id = any(w);

	w->node[id].power = false;
	if (mesh_is_up(w->m, id))
		env_mem_fail_at(mesh_disk(w->m, id), rnd_between(&w->rnd, 1, 30),
				ENV_MEM_FAIL_POWER);
}

static void fault_power(struct weather *w)
{
	uint32_t id = any(w);

	w->node[id].power = true;
	if (mesh_is_up(w->m, id))
		env_mem_fail_at(mesh_disk(w->m, id), rnd_between(&w->rnd, 1, 30),
				ENV_MEM_FAIL_POWER);
}

static void fault_all(struct weather *w)
{
	say(w, "the power of all nodes goes");
	for (uint32_t id = 1; id <= w->nodes; id++)
		env_mem_power_off(mesh_disk(w->m, id));
	for (uint32_t id = 1; id <= w->nodes; id++)
		if (mesh_is_up(w->m, id))
			end_node(w, id, true);
}

static void fault_cut(struct weather *w)
{
	uint32_t id = any(w);

	say(w, "node %u is cut off", id);
	mesh_cut(w->m, id, true);
	w->node[id].heal_ns = coop_now_ns() + a_while(w, 5000);
}

static void fault_parts(struct weather *w)
{
	uint32_t id = any(w);

	for (uint32_t to = 1; to <= w->nodes; to++) {
		struct mesh_link l = {.cut = rnd_chance(&w->rnd, 1, 2)};

		if (to != id && l.cut)
			say(w, "nothing goes from node %u to %u", id, to);
		mesh_set_link(w->m, id, to, &l);
	}
	w->node[id].heal_ns = coop_now_ns() + a_while(w, 8000);
}

static void fault_loss(struct weather *w)
{
	uint32_t id = any(w);
	struct mesh_link l = {.lost = (uint32_t)rnd_below(&w->rnd, 400),
			      .twice = (uint32_t)rnd_below(&w->rnd, 200),
			      .late_ms = (uint32_t)rnd_below(&w->rnd, 60)};

	say(w, "from node %u: lost %u, twice %u, late %u ms", id, l.lost, l.twice, l.late_ms);
	for (uint32_t to = 1; to <= w->nodes; to++)
		mesh_set_link(w->m, id, to, &l);
	w->node[id].heal_ns = coop_now_ns() + a_while(w, 8000);
}

static void fault_pause(struct weather *w)
{
	uint32_t id = any(w);
	uint64_t ns = a_while(w, 3000);

	say(w, "node %u stands still for %u ms", id, (unsigned)(ns / MS));
	coop_pause(id, ns);
}

static void fault_clock(struct weather *w)
{
	uint32_t id = any(w), percent = (uint32_t)rnd_between(&w->rnd, 60, 150);

	say(w, "the clock of node %u has speed %u", id, percent);
	env_mem_set_speed(mesh_disk(w->m, id), percent);
}

static void fault_slow(struct weather *w)
{
	static const uint64_t ms[] = {0, 2, 20, 200, 3000};
	struct weather_node *n = &w->node[any(w)];

	n->sync_ms = ms[rnd_below(&w->rnd, 5)];
	say(w, "syncs of node %u take up to %u ms", (unsigned)(n - w->node), (unsigned)n->sync_ms);
}

static void (*const fault[WEATHER_KINDS])(struct weather *w) = {
	fault_kill, fault_power, fault_all,   fault_cut,  fault_parts,
	fault_loss, fault_pause, fault_clock, fault_slow,
};

/* --- the course of things --- */

static void sync_takes(void *arg, const char *name)
{
	struct weather_node *n = arg;

	(void)name;
	if (n->sync_ms)
		usleep((useconds_t)rnd_below(&n->w->rnd, n->sync_ms * 1000));
}

void weather_begin(struct weather *w, struct mesh *m, uint32_t nodes, uint64_t seed,
		   uint32_t faults)
{
	w->m = m;
	w->nodes = nodes;
	w->rnd = rnd_of(seed ^ 0x7ea7);
	for (int i = 0; i < WEATHER_KINDS; i++) {
		bool on = rnd_chance(&w->rnd, 1, 2);
		uint32_t every = (uint32_t)30 << rnd_below(&w->rnd, 6);

		/* the others are as they would be with all of them */
		w->every[i] = on && faults & 1u << i ? every : 0;
	}
	w->every[2] *= 4;
	memset(w->node, 0, sizeof w->node);
	for (uint32_t id = 1; id <= nodes; id++) {
		w->node[id].w = w;
		env_mem_set_sync_hook(mesh_disk(m, id), sync_takes, &w->node[id]);
	}
}

static void heal(struct weather *w, uint32_t id)
{
	static const struct mesh_link good;

	mesh_cut(w->m, id, false);
	for (uint32_t to = 1; to <= w->nodes; to++)
		mesh_set_link(w->m, id, to, &good);
	w->node[id].heal_ns = 0;
}

/* What goes on by itself. */
static void tend(struct weather *w, uint32_t id, bool calm)
{
	struct weather_node *n = &w->node[id];
	uint64_t now = coop_now_ns();

	if (n->heal_ns && n->heal_ns <= now) {
		say(w, "node %u is connected again", id);
		heal(w, id);
	}
	if (!mesh_is_up(w->m, id)) {
		if (n->begin_ns <= now || calm)
			begin_node(w, id, calm);
	} else if (env_mem_is_off(mesh_disk(w->m, id))) {
		end_node(w, id, n->power);
	} else if (mesh_wants_renewal(w->m, id)) {
		say(w, "node %u takes a copy of the others' state", id);
		mesh_renew(w->m, id);
	}
}

void weather_tend(struct weather *w)
{
	for (uint32_t id = 1; id <= w->nodes; id++)
		tend(w, id, true);
}

void weather_step(struct weather *w)
{
	for (uint32_t id = 1; id <= w->nodes; id++)
		tend(w, id, false);
	for (int i = 0; i < WEATHER_KINDS; i++)
		if (w->every[i] && rnd_chance(&w->rnd, 1, w->every[i]))
			fault[i](w);
}

void weather_end(struct weather *w)
{
	say(w, "everything is good from now on");
	for (uint32_t id = 1; id <= w->nodes; id++) {
		heal(w, id);
		env_mem_set_speed(mesh_disk(w->m, id), 100);
		w->node[id].sync_ms = 0;
		coop_pause(id, 0);
		if (!env_mem_is_off(mesh_disk(w->m, id)))
			env_mem_fail_at(mesh_disk(w->m, id), 0, ENV_MEM_FAIL_NONE);
	}
	for (uint32_t id = 1; id <= w->nodes; id++) {
		if (mesh_is_up(w->m, id) && env_mem_is_off(mesh_disk(w->m, id)))
			end_node(w, id, false);
		while (!mesh_is_up(w->m, id) || mesh_wants_renewal(w->m, id))
			tend(w, id, true);
	}
}
