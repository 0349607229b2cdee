/*
 * Damage on several nodes, and rebuilds.  Every byte keeps a good copy, so the cluster must
 * recover with no help but the scrubs that health advises.  Each round follows one plan:
 *
 *   plan      chunks are damaged on        trees, and rebuilds    other faults
 *   spread    all nodes, but each chunk    none                   all that destroy nothing,
 *             is spared on one                                    and damaged log entries
 *   minority  all nodes but the keeper     a minority             all that destroy nothing
 *   majority  all nodes but the keeper     all but the keeper     none
 *
 * The last has no other faults because docs/cluster.md promises no recovery when a majority cannot
 * open their stores, or when the only intact node has fallen behind the logs of the others.
 */
#include "tests/sim/group_sim_int.h"

#include "engine/store/read/read.h"
#include "engine/store/walk.h"
#include "fs/ops/ops.h"
#include "tests/lib/alloc_sure.h"
#include "tests/lib/coop.h"

#include <stdio.h>

enum damage_plan { SPREAD, MINORITY, MAJORITY, PLANS };

uint32_t group_damage_begin(struct group_sim *s, uint32_t faults)
{
	struct rnd rnd = rnd_of(s->o.seed * 31 + s->next);
	enum damage_plan plan = (enum damage_plan)rnd_below(&rnd, PLANS);
	uint32_t first = (uint32_t)rnd_below(&rnd, s->o.nodes);
	const uint32_t fragile[PLANS] = {0, s->o.nodes / 2, s->o.nodes - 1};

	s->damage = (struct group_damage){.keeper = plan == SPREAD ? 0 : 1 + first};
	for (uint32_t i = 1; i <= fragile[plan]; i++)
		s->damage.fragile |= 1u << (1 + (first + i) % s->o.nodes);
	group_event(s, "damage: the keeper is node %u, the fragile nodes are %#x", s->damage.keeper,
		    s->damage.fragile);
	if (plan != MINORITY)
		return plan == SPREAD ? faults : 0;
	/* A read error during a start rebuilds that node, which could make the minority a majority.
	 */
	return faults & ~(uint32_t)(WEATHER_SCATTER | WEATHER_FAIL);
}

static bool is_fragile(const struct group_sim *s, uint32_t id)
{
	return s->damage.fragile & 1u << id;
}

/* --- chunks --- */

struct choice {
	struct rnd *rnd;
	uint32_t seen;
	struct chunk_id id;
};

static enum vs_err consider(void *arg, struct bytes key, struct bytes value)
{
	struct choice *c = arg;
	struct chunk_id id;

	if (key_references(key, value, &id) && !rnd_below(c->rnd, ++c->seen))
		c->id = id;
	return VS_OK;
}

/* Whether the node has the chunk intact, and keeps it through a power loss. */
static bool has_good_copy(struct store *store, struct chunk_id id, struct chunk_record *c)
{
	uint8_t value[CHUNK_VALUE_MAX], *buf;
	struct store_stats stats;
	bool good;

	store_stats(store, &stats);
	if ((stats.checkpoint_index < id.index && store_checkpoint(store, NULL)) ||
	    store_chunk_get(store, id.index, id.data_off, value, c) || !c->place.segment)
		return false;
	buf = alloc_sure(c->len);
	good = store_chunk_verify(store, id.index, c, buf) == VS_OK;
	free(buf);
	c->table = NULL;
	return good;
}

/* Look at node id's copy of a chunk, and with `flip` damage it.  False: it has no good one. */
static bool visit_chunk(struct call *u, uint32_t id, struct chunk_id chunk, bool flip)
{
	struct group_sim *s = u->s;
	struct replica *r = mesh_enter(s->m, id);
	struct log_segment segment;
	struct chunk_record c;
	char name[32];
	bool good;

	if (!r)
		return false;
	good = has_good_copy(replica_store(r), chunk, &c) &&
	       !log_segment_get(replica_store(r)->log, c.place.segment, &segment);
	if (good && flip) {
		s->weather.damaged = true;
		snprintf(name, sizeof name, "log/%08x", segment.slot);
		good = env_mem_flip(mesh_disk(s->m, id), name,
				    c.place.off + rnd_below(&u->rnd, c.len), 0x10);
		group_event(s, "node %u: chunk %llu+%u is damaged", id,
			    (unsigned long long)chunk.index, chunk.data_off);
	}
	mesh_leave(s->m, id);
	(void)coop_group(u->node);
	return good;
}

/* One of a live file, or one of a version that only snapshots have. */
static void damage_chunk(struct call *u)
{
	struct group_sim *s = u->s;
	struct store *store = replica_store(u->fs->replica);
	bool old = s->with & GROUP_SNAPSHOTS && rnd_chance(&u->rnd, 1, 2);
	struct choice c = {.rnd = &u->rnd};
	uint32_t keeper = s->damage.keeper, struck = 0;
	struct chunk_record record;

	if (store_walk_kind(store, NULL, old ? KEY_VERSION : KEY_EXTENT, consider, &c) || !c.seen ||
	    !has_good_copy(store, c.id, &record))
		return;
	if (!keeper)
		keeper = 1 + (uint32_t)(c.id.index % s->o.nodes);
	if (!visit_chunk(u, keeper, c.id, false))
		return;
	for (uint32_t id = 1; id <= s->o.nodes; id++)
		if (id != keeper && rnd_chance(&u->rnd, 3, 4))
			struck += visit_chunk(u, id, c.id, true);
	s->counts.last_chunk_copies += struck == s->o.nodes - 1;
	s->counts.damaged_snapshot_chunks += struck && old && record.refs == 1;
}

/* --- trees --- */

static void scrub(struct group_sim *s, uint32_t id)
{
	struct store_scrub_result result = {.errors = 0};
	enum vs_err err = store_scrub(replica_store(mesh_replica(s->m, id)), NULL, &result);

	group_event(s, "node %u: scrub: %s", id, err ? vs_err_name(err) : result.first_error);
}

/* Many pages at once, since most are free or will be replaced before they are read. */
static void damage_tree(struct call *u, uint32_t id, bool then_scrub)
{
	struct group_sim *s = u->s;
	struct replica *r = mesh_enter(s->m, id);
	struct env_mem *disk = mesh_disk(s->m, id);
	uint64_t every = rnd_between(&u->rnd, 1, 4);
	uint8_t byte;

	if (!r)
		return;
	if (then_scrub)
		(void)!store_checkpoint(replica_store(r), NULL);
	s->weather.damaged = true;
	group_event(s, "node %u: one tree page in %u is damaged", id, (unsigned)every);
	for (uint64_t off = 0; env_mem_peek(disk, "tree", &byte, 1, off); off += TREE_PAGE)
		if (rnd_chance(&u->rnd, 1, every))
			(void)env_mem_flip(disk, "tree", off + rnd_below(&u->rnd, TREE_PAGE), 0x10);
	if (then_scrub)
		scrub(s, id);
	mesh_leave(s->m, id);
	(void)coop_group(u->node);
}

void group_op_damage(struct call *u)
{
	bool then_scrub = rnd_chance(&u->rnd, 1, 3);

	if (!is_fragile(u->s, u->node) || rnd_chance(&u->rnd, 2, 3)) {
		damage_chunk(u);
		return;
	}
	for (uint32_t id = 1; id <= u->s->o.nodes; id++)
		if (is_fragile(u->s, id))
			damage_tree(u, id, then_scrub);
}

/* --- the operator --- */

void group_op_maintain(struct call *u)
{
	struct store *store = replica_store(u->fs->replica);
	struct store_gc_result gc;
	enum vs_err err;

	if (is_fragile(u->s, u->node) && rnd_chance(&u->rnd, 1, 4)) {
		err = replica_rebuild(u->fs->replica);
		group_event(u->s, "node %u: rebuild: %s", u->node, vs_err_name(err));
		u->s->counts.requested_rebuilds += !err;
	} else if (rnd_chance(&u->rnd, 1, 3)) {
		group_event(u->s, "node %u: gc: %s", u->node,
			    vs_err_name(store_gc(store, NULL, &gc)));
	} else {
		scrub(u->s, u->node);
	}
}

enum vs_err group_damage_cured(struct call *u)
{
	struct store *store = replica_store(u->fs->replica);
	struct store_scrub_result result = {.errors = 0};
	struct store_stats stats;
	enum vs_err err = store_scrub(store, NULL, &result);

	store_stats(store, &stats);
	if (!err && !result.errors && !stats.tree.corrupt_pages &&
	    node_rebuild_need(replica_node(u->fs->replica)) == NODE_REBUILD_NOT_NEEDED)
		return VS_OK;
	group_event(u->s, "node %u is still damaged: %s", u->node,
		    err ? vs_err_name(err) : result.first_error);
	coop_sleep(1);
	return VS_ERR_BUSY;
}

void group_damage_hear(struct group_sim *s, uint32_t id, const char *text)
{
	if (!strstr(text, "the store is damaged"))
		return;
	s->counts.trees_damaged_together += (s->damage.reported & ~(1u << id)) != 0;
	s->damage.reported |= 1u << id;
}
