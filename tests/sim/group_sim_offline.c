/* Opening the data directory of a stopped node outside its cluster. */
#include "tests/sim/group_sim_archive.h"

#include "consensus/cluster/datadir.h"
#include "engine/base/assert.h"
#include "engine/base/env_overlay.h"

#include <stdlib.h>

#define TIER_STEPS 8u /* enough for a round of the collector */

/* As `veristore -o ro` and the offline commands do.  The node may be behind, but not wrong. */
static enum vs_err VS_MUST_USE read_store(struct group_sim *s, struct env *env)
{
	const struct store_config sc = {.env = env, .cache_bytes = GROUP_CACHE_BYTES};
	struct replica_config rc = {.stepped = true,
				    .read_only = true,
				    .tier = group_tier_config(s, 0)};
	struct archive_view view;
	struct store_report report;
	struct replica *r;
	enum vs_err err = store_open(&sc, &report, &rc.store);

	if (err)
		return err;
	err = replica_open(&rc, &r);
	if (!err) {
		bool more;

		(void)replica_step_maintain(r);
		for (uint32_t i = 0; i < TIER_STEPS && rc.tier; i++)
			(void)!tier_step_bucket(replica_tier(r), &more);
		err = archive_read(s, replica_keyspace(r), &view);
		free(view.has);
		replica_close(r);
	}
	(void)store_close(rc.store);
	return err;
}

void group_open_read_only(struct group_sim *s, uint32_t id)
{
	/* The clone takes none of the faults that are meant for the node's next start. */
	struct env_mem *disk = env_mem_clone(mesh_disk(s->m, id));
	struct datadir_info info;
	struct env *overlay;
	uint64_t changes;
	enum vs_err err;

	env_mem_fail_at(disk, 0, ENV_MEM_FAIL_NONE);
	env_mem_fail_mask(disk, ENV_MEM_CHANGES);
	changes = env_mem_io_count(disk);
	(void)!datadir_inspect(env_mem_env(disk), &info);
	err = env_overlay_open(env_mem_env(disk), &overlay);
	if (!err) {
		err = read_store(s, overlay);
		env_overlay_close(overlay);
	}
	group_event(s, "the store of node %u is opened read-only: %s", id, vs_err_name(err));
	if (env_mem_io_count(disk) != changes)
		group_wrong(s, "P1: a read-only open changes the directory of node %u", id);
	s->counts.read_only_opens += !err;
	env_mem_free(disk);
}
