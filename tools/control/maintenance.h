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
struct maintenance;
struct replica;

struct maintenance_growth {
	bool known;          /* there are a minute's figures */
	int64_t bytes_per_h; /* by which the free space shrinks; negative: it grows */
	uint64_t runway_s;   /* until it is gone at this rate; 0: it does not shrink */
};

/* node: NULL without a cluster.  scrub_s: seconds between scrubs, 0: never.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE maintenance_start(struct store *s, struct node *node, uint32_t scrub_s,
					  struct maintenance **out);
/*
 * Also run the snapshot schedule and clean up after restores, unless the replica is read-only.
 * Both outlive k, which may be NULL.
 */
void maintenance_manage_snapshots(struct maintenance *k, struct replica *replica, struct fs *fs);
/* After that call: whether this node is the one that runs the schedules now. */
bool maintenance_runs_schedules(const struct maintenance *k);
/* Ends a scrub that is under way.  k may be NULL. */
void maintenance_stop(struct maintenance *k);

/* In these, k may be NULL: nothing is known. */
void maintenance_growth(struct maintenance *k, struct maintenance_growth *out);
/* Why a scheduled snapshot is missing, as static text; NULL: none is. */
const char *maintenance_schedule_failure(struct maintenance *k);
/* As of the last search, which follows the discovery of damage within seconds. */
void maintenance_damaged_files(struct maintenance *k, struct damaged_files *out);

/*
 * From free space at two moments, the first one first; pure.
 */
struct maintenance_growth maintenance_growth_of(uint64_t from_ns, uint64_t from_avail,
						uint64_t to_ns, uint64_t to_avail);

#endif
