/*
 * maintenance: the daemon's own look at its store: a scrub every so often and when
 * another node asks for one, paced so that others hardly notice, and how fast the
 * free space goes.
 *
 * Thread rule: start and stop by one thread; the rest from any.
 */
#ifndef VS_TOOLS_MAINTENANCE_H
#define VS_TOOLS_MAINTENANCE_H

#include "consensus/node/node.h"

struct damaged_files;
struct fs;
struct keeper;
struct replica;

struct keeper_growth {
	bool known;          /* there are a minute's figures */
	int64_t bytes_per_h; /* by which the free space shrinks; negative: it grows */
	uint64_t runway_s;   /* until it is gone at this rate; 0: it does not shrink */
};

/* node: NULL without a cluster.  scrub_s: seconds between scrubs, 0: never.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE keeper_start(struct store *s, struct node *node, uint32_t scrub_s,
				     struct keeper **out);
/*
 * Also run the snapshot schedule and clean up after restores, unless the replica is read-only.
 * Both outlive k, which may be NULL.
 */
void keeper_manage_snapshots(struct keeper *k, struct replica *replica, struct fs *fs);
/* After that call: whether this node is the one that runs the schedules now. */
bool keeper_runs_schedules(const struct keeper *k);
/* Ends a scrub that is under way.  k may be NULL. */
void keeper_stop(struct keeper *k);

/* In these, k may be NULL: nothing is known. */
void keeper_growth(struct keeper *k, struct keeper_growth *out);
/* Why a scheduled snapshot is missing, as static text; NULL: none is. */
const char *keeper_schedule_failure(struct keeper *k);
/* As of the last search, which follows the discovery of damage within seconds. */
void keeper_damaged_files(struct keeper *k, struct damaged_files *out);

/*
 * From free space at two moments, the first one first; pure.
 */
struct keeper_growth keeper_growth_of(uint64_t from_ns, uint64_t from_avail, uint64_t to_ns,
				      uint64_t to_avail);

#endif
