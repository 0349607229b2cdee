#include "tests/sim/liveness.h"

#include "engine/base/assert.h"
#include "tests/lib/coop.h"

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#define MS UINT64_C(1000000)
#define WARM_UP_MS 1500u
#define SICK_MS (LIVENESS_HANDOVER_MS + 2000u)
#define GAP_US 70000u            /* between writes */
#define OBJECT_BASE (1ull << 60) /* no file has such an id */
#define VALUE_BYTES 900u
#define VALUES 20u /* together they exceed NODE_LARGE_BYTES */

static const struct {
	const char *name;
	uint32_t fault;   /* that health reports */
	uint32_t sync_ms; /* of its disk */
	bool heartbeats;  /* a leader goes on sending them */
} sicknesses[SICKNESSES] = {
	[SICK_PAUSED] = {"is paused", NODE_FAULT_UNREACHABLE, 0, false},
	[SICK_CUT] = {"is cut off", NODE_FAULT_UNREACHABLE, 0, false},
	[SICK_SLOW_DISK] = {"has a slow disk", NODE_FAULT_DISK_SLOW, 200, true},
	[SICK_CRAWLING] = {"has a very slow disk", NODE_FAULT_DISK_SLOW, 3000, true},
	[SICK_MTU_OUT] = {"cannot send large messages", NODE_FAULT_LOSSY, 0, true},
	[SICK_MTU_IN] = {"cannot receive large messages", NODE_FAULT_LOSSY, 0, true},
};

static void __attribute__((format(printf, 2, 3))) wrong(struct liveness *l, const char *format, ...)
{
	va_list ap;
	int len;

	if (*l->why)
		return;
	len = snprintf(l->why, sizeof l->why, "node %u, %s, %s: ", l->sick,
		       l->leader ? "the leader" : "a follower", sicknesses[l->sickness].name);
	va_start(ap, format);
	vsnprintf(l->why + len, sizeof l->why - (size_t)len, format, ap);
	va_end(ap);
}

enum vs_err liveness_write(struct mesh *m, uint32_t id, uint64_t object)
{
	static const uint8_t value[VALUE_BYTES];
	struct replica *r = mesh_enter(m, id);
	struct txn_result result;
	enum vs_err err;
	struct key k;
	struct txn t;

	if (!r)
		return VS_ERR_STOPPED;
	key_text(&k, KEY_KV, bytes_of("liveness", 8));
	txn_init(&t);
	for (uint32_t i = 0; i < VALUES; i++)
		txn_put(&t, &k, bytes_of(value, sizeof value));
	txn_del(&t, &k);
	key_u64(&k, KEY_OBJECT, object);
	txn_del(&t, &k); /* so that the holders of leases are told */
	err = replica_propose(r, &t, &result);
	txn_fini(&t);
	mesh_leave(m, id);
	return err;
}

static void slow_sync(void *arg, const char *name)
{
	const struct liveness *l = arg;

	(void)name;
	usleep(sicknesses[l->sickness].sync_ms * 1000);
}

static void set_sick(struct liveness *l, bool sick)
{
	const struct mesh_link link = {.mtu = sick ? 1400 : 0};

	if (l->sickness == SICK_PAUSED)
		coop_pause(l->sick, sick ? 3600000 * MS : 0);
	if (l->sickness == SICK_CUT)
		mesh_cut(l->m, l->sick, sick);
	if (sicknesses[l->sickness].sync_ms)
		env_mem_set_sync_hook(mesh_disk(l->m, l->sick), sick ? slow_sync : NULL, l);
	for (uint32_t id = 1; id <= l->nodes; id++) {
		if (l->sickness == SICK_MTU_OUT)
			mesh_set_link(l->m, l->sick, id, &link);
		if (l->sickness == SICK_MTU_IN)
			mesh_set_link(l->m, id, l->sick, &link);
	}
}

/* Nodes that are attached to their lease take it, or keep it. */
static void use_leases(struct liveness *l)
{
	for (uint32_t id = 1; id <= l->nodes; id++)
		if (id != l->sick || l->sickness != SICK_PAUSED)
			(void)replica_lease_covers(mesh_replica(l->m, id), OBJECT_BASE);
}

/* Writes that end within the first excused_ms may be slow, or fail. */
static void write_for(struct liveness *l, uint32_t ms, uint32_t excused_ms)
{
	const uint64_t start_ns = coop_now_ns();

	while (coop_now_ns() < start_ns + ms * MS && !*l->why) {
		const uint32_t id = 1 + (uint32_t)(++l->writes % l->nodes);
		const uint64_t began_ns = coop_now_ns();
		enum vs_err err;

		if (id == l->sick)
			continue;
		use_leases(l);
		err = liveness_write(l->m, id, OBJECT_BASE + l->writes);
		if (coop_now_ns() > start_ns + excused_ms * MS &&
		    (err || coop_now_ns() > began_ns + LIVENESS_STALL_MS * MS))
			wrong(l, "a write on node %u, begun after %u ms, took %u ms: %s", id,
			      (unsigned)((began_ns - start_ns) / MS),
			      (unsigned)((coop_now_ns() - began_ns) / MS), vs_err_name(err));
		usleep(GAP_US);
	}
}

static struct node_status status_of(const struct liveness *l, uint32_t id)
{
	struct node_status st;

	vs_assert(replica_cluster_status(mesh_replica(l->m, id), &st));
	return st;
}

static void check_status(struct liveness *l, uint32_t id, uint64_t first_term)
{
	const struct node_status st = status_of(l, id);

	if (l->leader ? st.leader == l->sick : st.term != first_term)
		wrong(l, "node %u leads in term %u", st.leader, (unsigned)st.term);
	for (const struct node_peer *p = st.peer; p < st.peer + st.count; p++)
		if (p->id == l->sick ? !(p->health.faults & sicknesses[l->sickness].fault)
				     : p->health.faults)
			wrong(l, "node %u reports the faults %#x of node %u", id, p->health.faults,
			      p->id);
}

bool liveness_check(struct liveness *l)
{
	const bool lingers = l->leader && sicknesses[l->sickness].heartbeats;
	uint32_t leader;
	uint64_t term;

	write_for(l, WARM_UP_MS, WARM_UP_MS);
	leader = mesh_leader(l->m);
	term = status_of(l, leader).term;
	l->sick = l->leader ? leader : leader % l->nodes + 1;
	set_sick(l, true);
	write_for(l, SICK_MS, lingers ? LIVENESS_HANDOVER_MS : 0);
	for (uint32_t id = 1; id <= l->nodes; id++)
		if (id != l->sick)
			check_status(l, id, term);
	set_sick(l, false);
	return !*l->why;
}
