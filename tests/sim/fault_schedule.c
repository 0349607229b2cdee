#include "tests/sim/fault_schedule.h"

#include "consensus/cluster/datadir.h"
#include "consensus/service/session.h"
#include "engine/base/assert.h"
#include "engine/log/record.h"
#include "engine/store/replog_int.h"
#include "tests/lib/alloc_fail.h"
#include "tests/lib/coop.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define MS UINT64_C(1000000)
#define FAILURES_MAX 2u /* of the victim, until its disk is replaced */

static void say(struct weather *w, const char *format, ...) __attribute__((format(printf, 2, 3)));

static void say(struct weather *w, const char *format, ...)
{
	char text[120];
	va_list ap;

	va_start(ap, format);
	vsnprintf(text, sizeof text, format, ap);
	va_end(ap);
	w->say(w->arg, text);
}

static uint32_t any(struct weather *w)
{
	return 1 + (uint32_t)rnd_below(&w->rnd, w->nodes);
}

static uint32_t any_mount(struct weather *w)
{
	const uint32_t n = 1 + (uint32_t)rnd_below(&w->rnd, w->nodes + w->clients);

	return n <= w->nodes ? n : MESH_NODES + n - w->nodes;
}

uint32_t weather_next_mount(const struct weather *w, uint32_t id)
{
	id = id == w->nodes ? MESH_NODES + 1 : id + 1;
	return id <= MESH_NODES + w->clients ? id : 0;
}

/* Short ones are more frequent. */
static uint64_t a_while(struct weather *w, uint64_t ms_max)
{
	return rnd_below(&w->rnd, rnd_below(&w->rnd, ms_max) + 1) * MS;
}

/* --- nodes that end and begin --- */

static void sync_takes(void *arg, const char *name)
{
	struct weather_node *n = arg;

	(void)name;
	if (n->sync_ms)
		usleep((useconds_t)rnd_below(&n->w->rnd, n->sync_ms * 1000));
	if (coop_now_ns() < n->crawl_ns)
		usleep((useconds_t)n->crawl_ms * 1000);
}

/* One of the next calls of these kinds (enum env_mem_io) fails. */
static void fail_soon(struct weather *w, uint32_t id, int calls, enum env_mem_fail how)
{
	struct env_mem *disk = mesh_disk(w->m, id);

	env_mem_fail_at(disk, 0, ENV_MEM_FAIL_NONE);
	env_mem_fail_mask(disk, calls);
	env_mem_fail_at(disk, rnd_between(&w->rnd, 1, 40), how);
}

uint32_t weather_clock_speed(const struct weather *w, uint32_t id)
{
	return (uint32_t)(100 + w->node[id].drift);
}

bool weather_excuses(const struct weather *w, uint32_t id)
{
	/* A client passes on the errors of its members. */
	for (uint32_t n = 1; mesh_is_client(id) && n <= w->nodes; n++)
		if (weather_excuses(w, n) || w->node[n].was_hurt)
			return true;
	return w->ruined || w->damaged || w->node[id].hurt || (id == w->victim && w->rotten);
}

void weather_node_failed(struct weather *w, uint32_t id)
{
	w->node[id].failed = true;
	w->failures += id == w->victim && w->rotten;
}

void weather_hear(struct weather *w, uint32_t id, const char *text)
{
	static const char lacks[] = "the snapshot for node ";
	unsigned long member;

	if (strncmp(text, lacks, sizeof lacks - 1) != 0 || !strstr(text, "damaged chunks") ||
	    !(weather_excuses(w, id) || w->node[id].incomplete))
		return;
	member = strtoul(text + sizeof lacks - 1, NULL, 10);
	w->node[(member - 1) % MESH_NODES + 1].incomplete = true;
}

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
	w->node[id].was_hurt |= w->node[id].hurt;
	w->node[id].hurt = w->node[id].failed = false;
	w->crashes++;
}

static void replace_victim(struct weather *w)
{
	mesh_replace(w->m, w->victim);
	say(w, "node %u has a new disk and is %u now", w->victim, mesh_member(w->m, w->victim));
	env_mem_set_sync_hook(mesh_disk(w->m, w->victim), sync_takes, &w->node[w->victim]);
	w->rotten = false;
	w->failures = 0;
}

/* It fails while the nodes have no majority. */
static void begin_client(struct weather *w, uint32_t id)
{
	enum vs_err err;

	env_mem_set_speed(mesh_disk(w->m, id), weather_clock_speed(w, id));
	mesh_prepare_client(w->m, id, any(w), false);
	err = mesh_try_start(w->m, id);
	say(w, "client %u starts: %s", id, vs_err_name(err));
	w->node[id].begin_ns = coop_now_ns() + a_while(w, 4000);
}

static void begin_node(struct weather *w, uint32_t id)
{
	enum vs_err err;

	if (mesh_is_client(id)) {
		begin_client(w, id);
		return;
	}
	if (id == w->victim && w->failures >= FAILURES_MAX && !w->ruined)
		replace_victim(w);
	if (!w->calm && w->every[0] + w->every[1] && rnd_chance(&w->rnd, 1, 6))
		fail_soon(w, id, ENV_MEM_CHANGES, ENV_MEM_FAIL_POWER);
	env_mem_set_speed(mesh_disk(w->m, id), weather_clock_speed(w, id));
	err = mesh_try_start(w->m, id);
	say(w, "node %u starts: %s", id, vs_err_name(err));
	if (!err)
		return;
	vs_assert(env_mem_is_off(mesh_disk(w->m, id)) || weather_excuses(w, id)); /* P7, P9 */
	weather_node_failed(w, id);
	end_node(w, id, w->every[1] && rnd_chance(&w->rnd, 1, 2));
}

/* --- faults, one function each, in the order of enum weather_fault --- */

/* Ends at one of the next calls of its disk; weather_step sees it. */
static void fault_kill(struct weather *w)
{
	uint32_t id = any_mount(w);

	w->node[id].power = false;
	if (mesh_is_client(id) && mesh_is_up(w->m, id))
		env_mem_power_off(mesh_disk(w->m, id));
	else if (mesh_is_up(w->m, id))
		fail_soon(w, id, ENV_MEM_CHANGES, ENV_MEM_FAIL_POWER);
}

static void fault_power(struct weather *w)
{
	uint32_t id = any(w);

	w->node[id].power = true;
	if (mesh_is_up(w->m, id))
		fail_soon(w, id, ENV_MEM_CHANGES, ENV_MEM_FAIL_POWER);
}

static void fault_all(struct weather *w)
{
	say(w, "the power of all nodes goes");
	for (uint32_t id = 1; id <= w->nodes; id++)
		if (mesh_is_up(w->m, id))
			env_mem_power_off(mesh_disk(w->m, id));
	for (uint32_t id = 1; id <= w->nodes; id++)
		if (mesh_is_up(w->m, id))
			end_node(w, id, true);
}

static void fault_cut(struct weather *w)
{
	uint32_t id = any_mount(w);

	say(w, "node %u is cut off", id);
	mesh_cut(w->m, id, true);
	w->node[id].heal_ns = coop_now_ns() + a_while(w, 10000);
}

static void fault_parts(struct weather *w)
{
	uint32_t id = any_mount(w);

	for (uint32_t to = 1; to; to = weather_next_mount(w, to)) {
		struct mesh_link l = {.cut = rnd_chance(&w->rnd, 1, 2)};

		if (to != id && l.cut)
			say(w, "nothing goes from node %u to %u", id, to);
		mesh_set_link(w->m, id, to, &l);
	}
	w->node[id].heal_ns = coop_now_ns() + a_while(w, 8000);
}

static void fault_loss(struct weather *w)
{
	uint32_t id = any_mount(w);
	struct mesh_link l = {.lost = (uint32_t)rnd_below(&w->rnd, 400),
			      .twice = (uint32_t)rnd_below(&w->rnd, 200),
			      .late_ms = (uint32_t)rnd_below(&w->rnd, 60)};

	say(w, "from node %u: lost %u, twice %u, late %u ms", id, l.lost, l.twice, l.late_ms);
	for (uint32_t to = 1; to; to = weather_next_mount(w, to))
		mesh_set_link(w->m, id, to, &l);
	w->node[id].heal_ns = coop_now_ns() + a_while(w, 8000);
}

static void fault_pause(struct weather *w)
{
	uint32_t id = any_mount(w);
	uint64_t ns = a_while(w, 6000);

	say(w, "node %u stands still for %u ms", id, (unsigned)(ns / MS));
	coop_pause(id, ns);
}

static void fault_clock(struct weather *w)
{
	uint32_t id = any_mount(w);
	bool far = rnd_chance(&w->rnd, 1, 4); /* maybe further than read leases allow */
	uint32_t percent = (uint32_t)rnd_between(&w->rnd, far ? 40 : 85, far ? 150 : 115);
	static const int32_t skew_hours[] = {0, 3, -3, 0, 24 * 21, -24 * 21};
	const int32_t hours = skew_hours[percent % (sizeof skew_hours / sizeof *skew_hours)];

	say(w, "the clock of node %u has speed %u, and is %d hours ahead", id, percent, hours);
	env_mem_set_skew(mesh_disk(w->m, id), hours * INT64_C(3600));
	env_mem_set_speed(mesh_disk(w->m, id), percent);
	w->node[id].drift = (int32_t)percent - 100;
}

static void fault_slow(struct weather *w)
{
	static const uint64_t ms[] = {0, 2, 20, 200, 3000};
	struct weather_node *n = &w->node[any(w)];

	n->sync_ms = ms[rnd_below(&w->rnd, 5)];
	n->hurt |= n->sync_ms > 1000; /* many such in a row are a disk that hangs */
	say(w, "syncs of node %u take up to %u ms", (unsigned)(n - w->node), (unsigned)n->sync_ms);
}

static void fault_fail(struct weather *w)
{
	uint32_t id = any(w);
	int calls = rnd_chance(&w->rnd, 1, 2) ? ENV_MEM_SYNC : ENV_MEM_CHANGES | ENV_MEM_LOOK;

	say(w, "the disk of node %u is about to fail", id);
	w->node[id].hurt = true;
	fail_soon(w, id, calls, rnd_chance(&w->rnd, 1, 2) ? ENV_MEM_FAIL_ONCE : ENV_MEM_FAIL_ON);
}

/* Something else takes all that is free. */
static void fault_full(struct weather *w)
{
	uint32_t id = any(w);

	if (!mesh_is_up(w->m, id))
		return;
	say(w, "the disk of node %u is full", id);
	env_mem_set_capacity(mesh_disk(w->m, id), 1);
	w->node[id].room_ns = coop_now_ns() + a_while(w, 4000);
}

static void fault_read(struct weather *w)
{
	/* at a start a wrong bit is as good as one at rest: see is_vouched */
	bool silent = mesh_is_up(w->m, w->victim) && rnd_chance(&w->rnd, 3, 4);
	enum env_mem_fail how =
		silent ? (enum env_mem_fail)rnd_between(&w->rnd, ENV_MEM_FAIL_GARBLE,
							ENV_MEM_FAIL_STALE)
		       : ENV_MEM_FAIL_ONCE;

	say(w, "a read of node %u is about to go wrong (%d)", w->victim, (int)how);
	w->node[w->victim].hurt = true;
	fail_soon(w, w->victim, ENV_MEM_READ, how);
}

struct pick {
	struct rnd *rnd;
	uint32_t seen;
	uint64_t size;
	char name[ENV_MEM_NAME_MAX + 1];
};

static void pick_file(void *arg, const char *name, uint64_t size)
{
	struct pick *p = arg;

	if (!size || !strcmp(name, IDENTITY_FILE) || rnd_below(p->rnd, ++p->seen))
		return;
	snprintf(p->name, sizeof p->name, "%s", name);
	p->size = size;
}

/* Most of a file is not in use: a byte that is not zero, if one is found. */
static uint64_t pick_byte(struct env_mem *disk, const struct pick *p)
{
	uint64_t off = 0;
	uint8_t byte = 0;

	for (int i = 0; i < 200 && !byte; i++) {
		off = rnd_below(p->rnd, p->size);
		(void)env_mem_peek(disk, p->name, &byte, 1, off);
	}
	return off;
}

/*
 * Whether durable records behind this byte of a log file say that it was synced.  Damage to
 * the very last write is survived only while the others are there (F60 in tests/scenario).
 */
static bool is_vouched(struct env_mem *disk, const struct pick *p, uint64_t off)
{
	struct record r, last = {.segment = 0};
	uint32_t syncs = 0;

	for (uint64_t at = RECORD_BLOCK; at < p->size; at += RECORD_BLOCK) {
		uint8_t head[LOG_RECORD_HEADER];

		if (env_mem_peek(disk, p->name, head, sizeof head, at) < sizeof head ||
		    !record_decode(head, &r) || r.segment < last.segment)
			continue;
		syncs += at > off && (r.synced != last.synced || r.type == LOG_VALUE);
		last = r;
	}
	return syncs >= 3;
}

static void rot(struct weather *w, uint32_t id)
{
	struct env_mem *disk = mesh_disk(w->m, id);
	uint64_t what = rnd_below(&w->rnd, 16);
	struct pick p = {.rnd = &w->rnd};
	bool careful;

	env_mem_each_file(disk, pick_file, &p);
	if (!p.seen)
		return;
	careful = !w->ruined && strstr(p.name, "log/");
	if (what < 2) {
		const char *name = careful ? "tree" : p.name;

		say(w, "node %u: a write to %s will %s", id, name,
		    what ? "go elsewhere" : "be lost");
		(void)(what ? env_mem_misdirect_next(disk, name, TREE_PAGE)
			    : env_mem_lose_next(disk, name));
	} else if (what == 2) {
		say(w, "node %u: %s is missing", id, p.name);
		(void)!env_mem_env(disk)->ops->unlink(env_mem_env(disk), p.name);
	} else {
		uint64_t off = pick_byte(disk, &p);

		if (careful && !is_vouched(disk, &p, off))
			return;
		say(w, "node %u: a bit of %s flips at %llu", id, p.name, (unsigned long long)off);
		(void)env_mem_flip(disk, p.name, off, (uint8_t)(1u << what % 8));
	}
}

static void fault_rot(struct weather *w)
{
	w->rotten = true;
	rot(w, w->victim);
}

/* What a node will find at its next start, read from a copy of its disk. */
struct preview {
	struct env_mem *disk;
	struct store *store; /* NULL: it cannot be opened */
};

static struct preview preview_open(struct env_mem *disk)
{
	struct preview v = {.disk = env_mem_clone(disk)};
	struct store_config sc = {.env = env_mem_env(v.disk),
				  .cache_bytes = 8u << 20,
				  .member = true};
	struct store_report report;

	if (store_open(&sc, &report, &v.store))
		v.store = NULL;
	return v;
}

static void preview_close(struct preview *v)
{
	if (v->store)
		(void)!store_close(v->store);
	env_mem_free(v->disk);
}

/* Whether every node has that entry, and has to apply it again. */
static bool is_needed_by_all(const struct weather *w, const struct preview *v, uint64_t index,
			     uint64_t term)
{
	for (uint32_t id = 1; id <= w->nodes; id++) {
		struct replog_slot slot;

		if (!v[id].store || index <= store_last_index(v[id].store) ||
		    !replog_find(v[id].store->replog, index, &slot) || slot.term != term)
			return false;
	}
	return true;
}

/* Flip a bit in the header or metadata of a transaction whose index no other node is given. */
static void scar(struct weather *w, const struct preview *v, uint32_t id)
{
	struct store *s = v[id].store;
	uint64_t index = (store_last_index(s) / w->nodes + rnd_below(&w->rnd, 8)) * w->nodes + id,
		 off;
	struct pick p = {.size = s->segment_bytes};
	struct log_segment segment;
	struct replog_slot slot;

	if (!replog_find(s->replog, index, &slot) || slot.type != LOG_TXN ||
	    !is_needed_by_all(w, v, index, slot.term) ||
	    log_segment_get(s->log, slot.segment, &segment))
		return;
	snprintf(p.name, sizeof p.name, "log/%08x", segment.slot);
	off = slot.off + rnd_below(&w->rnd, LOG_RECORD_HEADER + slot.meta_len);
	if (!is_vouched(mesh_disk(w->m, id), &p, off))
		return;
	say(w, "node %u: a bit of entry %llu flips", id, (unsigned long long)index);
	(void)env_mem_flip(mesh_disk(w->m, id), p.name, off, 4);
	w->node[id].scarred = true;
}

static void fault_scatter(struct weather *w)
{
	struct preview v[MESH_NODES + 1] = {{NULL, NULL}};

	fault_all(w);
	for (uint32_t id = 1; id <= w->nodes; id++)
		v[id] = preview_open(mesh_disk(w->m, id));
	for (uint32_t id = 1; id <= w->nodes; id++)
		/* A second wrong byte in one header would end the log there. */
		if (v[id].store && !v[id].store->replog->hole_from)
			scar(w, v, id);
	for (uint32_t id = 1; id <= w->nodes; id++)
		preview_close(&v[id]);
}

static void fault_gone(struct weather *w)
{
	w->failures = FAILURES_MAX;
	end_node(w, w->victim, true);
}

static void fault_admin(struct weather *w)
{
	w->chores += 3;
}

static void fault_break(struct weather *w)
{
	uint32_t from = any_mount(w), to = any_mount(w);

	say(w, "the connection from node %u to %u is about to break", from, to);
	mesh_break(w->m, from, to);
}

static struct weather *starving; /* for allocation_fails */

static bool allocation_fails(void)
{
	struct weather_node *n = &starving->node[coop_own_group()];

	if (!n->allocations || --n->allocations)
		return false;
	say(starving, "node %u gets no memory", coop_own_group());
	n->hurt = true;
	return true;
}

static void fault_memory(struct weather *w)
{
	uint32_t id = any_mount(w);

	w->node[id].allocations = (uint32_t)rnd_between(&w->rnd, 1, 60);
	starving = w;
	alloc_fail_ask = allocation_fails;
}

static void fault_options(struct weather *w)
{
	uint32_t id = any(w);
	bool alone = rnd_chance(&w->rnd, 3, 4);
	char why[256];

	if (!mesh_is_up(w->m, id))
		return;
	end_node(w, id, false);
	say(w, "node %u is tried without node=, then with %s cluster=", id,
	    alone ? "another" : "its own");
	vs_assert(datadir_check_standalone(env_mem_env(mesh_disk(w->m, id)), why, sizeof why) !=
		  VS_OK); /* P6 */
	mesh_claim_alone(w->m, id, alone);
}

static void fault_restore(struct weather *w)
{
	if (!mesh_is_up(w->m, w->victim))
		return;
	end_node(w, w->victim, false);
	if (rnd_chance(&w->rnd, 3, 4) && mesh_restore_disk(w->m, w->victim)) {
		say(w, "the directory of node %u is put back from its copy", w->victim);
	} else {
		say(w, "the directory of node %u is copied", w->victim);
		mesh_save_disk(w->m, w->victim);
	}
}

/* The longest suspensions exceed every timeout, including that of a hung disk. */
static void fault_suspend(struct weather *w)
{
	uint32_t one = rnd_chance(&w->rnd, 1, 4) ? 0 : any_mount(w);
	uint64_t ns = a_while(w, rnd_chance(&w->rnd, 1, 4) ? 40000 : 8000);

	for (uint32_t id = 1; id; id = weather_next_mount(w, id)) {
		if (one && id != one)
			continue;
		say(w, "node %u is suspended for %u ms", id, (unsigned)(ns / MS));
		coop_pause(id, ns);
		mesh_cut(w->m, id, true);
		w->node[id].heal_ns = coop_now_ns() + ns;
	}
}

static void fault_crawl(struct weather *w)
{
	uint32_t id = any(w);
	struct weather_node *n = &w->node[id];

	n->crawl_ms = rnd_between(&w->rnd, 100, 1500);
	n->crawl_ns = coop_now_ns() + a_while(w, 15000);
	say(w, "each sync of node %u takes %u ms", id, (unsigned)n->crawl_ms);
}

static void fault_mtu(struct weather *w)
{
	const struct mesh_link narrow = {.mtu = 1400};
	uint32_t id = any_mount(w);
	bool inbound = rnd_chance(&w->rnd, 1, 2);
	uint64_t heal_ns = coop_now_ns() + a_while(w, 15000);

	say(w, "large messages %s node %u are lost", inbound ? "to" : "from", id);
	for (uint32_t other = 1; other; other = weather_next_mount(w, other)) {
		uint32_t from = inbound ? other : id;

		if (other == id)
			continue;
		mesh_set_link(w->m, from, inbound ? id : other, &narrow);
		w->node[from].heal_ns = heal_ns;
	}
}

static const struct {
	void (*strike)(struct weather *w);
	uint32_t every; /* steps, when it is most frequent */
} fault[WEATHER_KINDS] = {
	{fault_kill, 30},     {fault_power, 30},   {fault_all, 120},    {fault_cut, 30},
	{fault_parts, 30},    {fault_loss, 30},    {fault_pause, 30},   {fault_clock, 30},
	{fault_slow, 30},     {fault_fail, 60},    {fault_full, 60},    {fault_read, 15},
	{fault_rot, 15},      {fault_gone, 240},   {fault_admin, 8},    {fault_break, 8},
	{fault_memory, 8},    {fault_options, 60}, {fault_restore, 30}, {fault_scatter, 60},
	{fault_suspend, 120}, {fault_crawl, 60},   {fault_mtu, 60},
};

/* --- the operator: a thread, since his commands wait --- */

static enum vs_err take_session(void *id, const struct session *s)
{
	*(uint64_t *)id = s->id;
	return VS_ERR_END;
}

static enum vs_err evict_a_client(struct weather *w, struct replica *r)
{
	uint64_t id = 0;
	enum vs_err err = session_each(replica_keyspace(r), take_session, &id);

	w->evictions++;
	if (!err)
		err = session_evict(replica_keyspace(r), id, SESSION_EVICTED);
	w->evictions++;
	return err;
}

static void chore(struct weather *w, uint32_t id, struct replica *r)
{
	uint64_t what = rnd_below(&w->rnd, 8);
	struct store_scrub_result scrub;
	struct store_gc_result gc;
	enum vs_err err;

	if (what == 0) {
		err = node_transfer_leadership(replica_node(r), mesh_member(w->m, any(w)));
		say(w, "node %u: transfer-leader: %s", id, vs_err_name(err));
	} else if (what == 1) {
		err = store_gc(replica_store(r), NULL, &gc);
		say(w, "node %u: gc: %s", id, vs_err_name(err));
		vs_assert(!gc.leaked_chunks); /* F85 */
	} else if (what == 2) {
		bool whole = node_is_whole(replica_node(r));

		err = store_scrub(replica_store(r), NULL, &scrub);
		say(w, "node %u: scrub: %s", id, err ? vs_err_name(err) : scrub.first_error);
		/* The good copies may be out of reach.  Without faults, a scrub must be clean. */
		vs_assert(err || !scrub.errors || (w->node[id].scarred && !whole) ||
			  (w->node[id].incomplete && !scrub.other_errors) ||
			  weather_excuses(w, id) || env_mem_is_off(mesh_disk(w->m, id))); /* P5 */
	} else if (what == 3 && id == w->victim) {
		say(w, "node %u: rebuild: %s", id, vs_err_name(replica_rebuild(r)));
	} else if (what == 4 && w->clients) {
		say(w, "node %u: client evict: %s", id, vs_err_name(evict_a_client(w, r)));
	} else {
		say(w, "node %u: snapshot: %s", id,
		    vs_err_name(store_checkpoint(replica_store(r), NULL)));
	}
}

static bool is_enrolled(struct weather *w)
{
	return w->enrolled == mesh_member(w->m, w->victim);
}

/* The victim's earlier numbers leave the group, its present one enters. */
static void enrol(struct weather *w, struct node *n)
{
	struct member m = {.id = mesh_member(w->m, w->victim),
			   .role = MEMBER_LEARNER,
			   .promote = true};
	enum vs_err err = node_barrier(n);

	for (uint32_t old = w->victim; old < m.id && !err; old += MESH_NODES)
		err = node_member_remove(n, old);
	if (!err)
		err = node_member_set(n, &m);
	say(w, "member add %u: %s", m.id, vs_err_name(err));
	if (!err)
		w->enrolled = m.id;
}

static void operate(struct weather *w)
{
	uint32_t id = any(w);
	struct replica *r = mesh_enter(w->m, id);

	if (!r)
		return;
	if (!is_enrolled(w) && id != w->victim) {
		enrol(w, replica_node(r));
	} else if (w->chores && !w->calm) {
		w->chores--;
		chore(w, id, r);
	}
	mesh_leave(w->m, id);
}

static void *operator_main(void *arg)
{
	struct weather *w = arg;

	while (!w->calm) {
		operate(w);
		usleep(50000);
	}
	return NULL;
}

/* --- the course of things --- */

void weather_begin(struct weather *w, uint64_t seed, uint32_t faults)
{
	w->rnd = rnd_of(seed ^ 0x7ea7);
	for (int i = 0; i < WEATHER_KINDS; i++) {
		bool on = rnd_chance(&w->rnd, 1, 2);
		uint32_t every = fault[i].every << rnd_below(&w->rnd, 6);

		/* the others are as they would be with all of them */
		w->every[i] = on && faults & 1u << i ? every : 0;
	}
	for (uint32_t id = 1; id <= w->nodes; id++) {
		w->node[id].w = w;
		w->node[id].was_hurt = false;
		env_mem_set_sync_hook(mesh_disk(w->m, id), sync_takes, &w->node[id]);
	}
	if (!w->enrolled)
		w->enrolled = w->victim;
	w->chores = 0;
	w->calm = false;
	vs_assert(!pthread_create(&w->operator_thread, NULL, operator_main, w));
}

static void heal(struct weather *w, uint32_t id)
{
	static const struct mesh_link good;

	mesh_cut(w->m, id, false);
	for (uint32_t to = 1; to; to = weather_next_mount(w, to))
		mesh_set_link(w->m, id, to, &good);
	w->node[id].heal_ns = 0;
}

/* What goes on by itself. */
static void tend(struct weather *w, uint32_t id)
{
	struct weather_node *n = &w->node[id];
	uint64_t now = w->calm && !w->ruined ? UINT64_MAX : coop_now_ns();

	if (n->heal_ns && n->heal_ns <= now) {
		say(w, "node %u is connected again", id);
		heal(w, id);
	}
	if (n->room_ns && n->room_ns <= now) {
		say(w, "the disk of node %u has room again", id);
		env_mem_set_capacity(mesh_disk(w->m, id), 0);
		n->room_ns = 0;
	}
	if (!mesh_is_up(w->m, id)) {
		if (n->begin_ns <= now)
			begin_node(w, id);
	} else if (n->failed || env_mem_is_off(mesh_disk(w->m, id))) {
		end_node(w, id, n->power);
	} else if (mesh_wants_renewal(w->m, id)) {
		mesh_stop(w->m, id);
		begin_node(w, id);
	}
}

void weather_tend(struct weather *w)
{
	for (uint32_t id = 1; id; id = weather_next_mount(w, id))
		tend(w, id);
	if (w->calm && !is_enrolled(w))
		operate(w);
}

void weather_step(struct weather *w)
{
	weather_tend(w);
	for (int i = 0; i < WEATHER_KINDS; i++)
		if (w->every[i] && rnd_chance(&w->rnd, 1, w->every[i]))
			fault[i].strike(w);
}

void weather_end(struct weather *w)
{
	say(w, "everything is good from now on");
	w->calm = true;
	alloc_fail_ask = NULL;
	for (uint32_t id = 1; id; id = weather_next_mount(w, id)) {
		coop_pause(id, 0);
		env_mem_set_speed(mesh_disk(w->m, id), 100);
		env_mem_fail_at(mesh_disk(w->m, id), 0, ENV_MEM_FAIL_NONE);
		w->node[id].sync_ms = w->node[id].crawl_ns = 0;
		w->node[id].drift = 0;
		tend(w, id);
	}
	vs_assert(!pthread_join(w->operator_thread, NULL));
}

void weather_ruin(struct weather *w)
{
	uint32_t id = any(w);

	w->ruined = true;
	for (uint64_t i = rnd_between(&w->rnd, 1, 8); i; i--)
		rot(w, any(w));
	if (mesh_is_up(w->m, id) && rnd_chance(&w->rnd, 1, 2)) {
		end_node(w, id, true);
		begin_node(w, id);
	}
	weather_tend(w);
}
