/*
 * liveness: one node of a healthy mesh falls sick, and the others must go on (P6).
 *
 * The healthy nodes write in turn, with large transactions that they announce to the holders of
 * read leases.  The check fails if
 *
 *   - a write takes longer than LIVENESS_STALL_MS.  A leader that still sends heartbeats gets
 *     LIVENESS_HANDOVER_MS to give way first;
 *   - a sick follower causes an election;
 *   - in the end, health does not name the sick node, or names another one.
 *
 * Thread rule: one owner, in a program with coop.h.  It replaces the disks' sync hooks.
 */
#ifndef VS_TESTS_LIVENESS_H
#define VS_TESTS_LIVENESS_H

#include "tests/lib/mesh.h"

#define LIVENESS_STALL_MS 500u
#define LIVENESS_HANDOVER_MS 7000u

enum sickness {
	SICK_PAUSED,    /* its process is stopped, and its clock runs */
	SICK_CUT,       /* no message comes or goes */
	SICK_SLOW_DISK, /* each sync takes 0.2 s */
	SICK_CRAWLING,  /* each sync takes 3 s */
	SICK_MTU_OUT,   /* the large messages that it sends are lost */
	SICK_MTU_IN,    /* those that it should receive */
	SICKNESSES,
};

struct liveness {
	/* The owner sets these, and the rest to zero. */
	struct mesh *m;
	uint32_t nodes;
	enum sickness sickness;
	bool leader; /* falls sick; else a follower */

	uint32_t sick;
	uint64_t writes;
	char why[200]; /* "": nothing is wrong */
};

/* The node is cured afterwards, but may need a new store (mesh_wants_renewal).  False: see why. */
bool liveness_check(struct liveness *l);

/* One such write through node id; it leaves nothing behind.  The errors of replica_propose. */
enum vs_err VS_MUST_USE liveness_write(struct mesh *m, uint32_t id, uint64_t object);

#endif
