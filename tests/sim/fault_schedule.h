/*
 * fault_schedule: what happens to the nodes of a mesh, drawn from a seed: they die,
 * stand still and come back, their network, disks and clocks are bad, and an
 * operator works on them meanwhile.
 *
 * Faults that destroy what a disk holds strike one node only, the victim, so that
 * a majority keeps what it acknowledged.  When the victim cannot go on it is
 * replaced as the manual says: an empty disk, a new number.  The exception is
 * WEATHER_SCATTER, which leaves good copies of each entry on all nodes but one.
 *
 * How often each fault comes is drawn, too, so that some runs have none of a
 * kind and some have many.
 *
 * Thread rule: one owner; the nodes and their users go on meanwhile.
 */
#ifndef VS_TESTS_FAULT_SCHEDULE_H
#define VS_TESTS_FAULT_SCHEDULE_H

#include "tests/lib/mesh.h"
#include "tests/lib/rand.h"

#include <pthread.h>

enum weather_fault {
	WEATHER_KILL = 1,    /* a process ends at some call of its disk */
	WEATHER_POWER = 2,   /* the power of a node goes: unsynced blocks are kept, lost or torn */
	WEATHER_ALL = 4,     /* that of all nodes at once */
	WEATHER_CUT = 8,     /* a node is cut off */
	WEATHER_PARTS = 16,  /* some links are cut, maybe one way only */
	WEATHER_LOSS = 32,   /* messages are lost, doubled, late and out of order */
	WEATHER_PAUSE = 64,  /* a node stands still for a while */
	WEATHER_CLOCK = 128, /* clocks are fast or slow, and wall clocks jump by hours or weeks */
	WEATHER_SLOW = 256,  /* disks are slow, some hang for seconds */
	WEATHER_FAIL = 512,  /* a write or a sync fails, once or from then on */
	WEATHER_FULL = 1024, /* a disk is full for a while */
	WEATHER_READ = 2048, /* the victim: a read fails, or is wrong, short, astray, stale */
	WEATHER_ROT = 4096, /* the victim: bits flip at rest, writes go astray, a file is missing */
	WEATHER_GONE = 8192,         /* the victim: its disk is lost */
	WEATHER_ADMIN = 16384,       /* checkpoint, gc, scrub, transfer of leadership, rebuild */
	WEATHER_BREAK = 32768,       /* a connection breaks in the middle of a frame */
	WEATHER_MEMORY = 65536,      /* an allocation fails */
	WEATHER_OPTIONS = 131072,    /* a node restarts with options that name only itself */
	WEATHER_RESTORE = 262144,    /* the victim: its directory is put back from an older copy */
	WEATHER_SCATTER = 524288,    /* all lose power, and each log is damaged in another entry */
	WEATHER_SUSPEND = 1048576,   /* one machine or all: no network, but the clock runs */
	WEATHER_CRAWL = 2097152,     /* every sync of one disk is slow, for a while */
	WEATHER_MTU = 4194304,       /* the links of a node lose large messages only */
	WEATHER_RUIN = 8388608,      /* weather_ruin */
	WEATHER_LIVENESS = 16777216, /* before the first round, one sick node (liveness.h) */
	WEATHER_FAULTS = 33554431,
};
#define WEATHER_KINDS 23 /* that come by themselves */

struct weather {
	/* The owner sets these, and the rest to zero. */
	struct mesh *m;
	uint32_t nodes, victim;
	uint32_t clients; /* they suffer all that does not need a disk, and are evicted */
	void (*say)(void *arg, const char *text); /* what happens */
	void *arg;

	struct rnd rnd;
	uint32_t every[WEATHER_KINDS]; /* one step in so many; 0: never */
	struct weather_node {
		struct weather *w;
		uint64_t begin_ns;           /* when it starts again */
		uint64_t heal_ns;            /* when its links are good again */
		uint64_t room_ns;            /* when its disk has room again; 0: it has */
		uint64_t sync_ms;            /* how long a sync takes, at most */
		uint64_t crawl_ms, crawl_ns; /* each sync takes so much longer, until then */
		uint32_t allocations;        /* until one fails; 0: none will */
		int32_t drift;               /* of its clock, in percent */
		bool power;                  /* what happens when its disk goes off */
		bool hurt;                   /* its disk gave it a reason to end, in this life */
		bool was_hurt;               /* in an earlier life of this round */
		bool scarred;                /* WEATHER_SCATTER has struck it */
		bool incomplete;             /* a damaged node sent it a snapshot without chunks */
		bool failed;                 /* it cannot go on */
	} node[MESH_MOUNTS + 1];
	bool rotten;       /* the victim's disk may hold damage */
	uint32_t failures; /* of the victim with that disk */
	uint32_t chores;   /* for the operator to do */
	uint32_t enrolled; /* the victim's number in the group as the operator last made it */
	bool calm, ruined;
	bool damaged; /* set by the owner while any disk may hold damage that it has made */
	pthread_t operator_thread;
	uint64_t crashes;
	uint64_t evictions; /* counts their beginnings and their ends */
};

/* The id after this one among the nodes, then the clients.  0: before the first, after the last. */
uint32_t weather_next_mount(const struct weather *w, uint32_t id);

/* faults: those allowed. */
void weather_begin(struct weather *w, uint64_t seed, uint32_t faults);
/* The next thing happens, or none; every 10 ms or so. */
void weather_step(struct weather *w);
/* Only what goes on by itself: nodes that want to be started again are. */
void weather_tend(struct weather *w);
/* No more faults: weather_tend brings all nodes back. */
void weather_end(struct weather *w);
/*
 * After weather_end, beyond every promise of keeping: any file of any node is damaged, and
 * some node starts again from what is left, if it can.  Nobody is replaced any more.
 */
void weather_ruin(struct weather *w);

/* In percent. */
uint32_t weather_clock_speed(const struct weather *w, uint32_t id);
/* Whether the disk of node id may be the reason for an error of input, output or damage. */
bool weather_excuses(const struct weather *w, uint32_t id);
/* Node id cannot go on: it is ended and started again. */
void weather_node_failed(struct weather *w, uint32_t id);
/* Pass on what node id has logged. */
void weather_hear(struct weather *w, uint32_t id, const char *text);

#endif
