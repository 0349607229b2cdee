/* group_sim_int: what the files of the simulator share.  Private to tests/sim/group_sim*.c. */
#ifndef VS_TESTS_GROUP_SIM_INT_H
#define VS_TESTS_GROUP_SIM_INT_H

#include "engine/base/thread.h"
#include "fs/vfs.h"
#include "tests/sim/group_sim.h"
#include "tests/sim/linear.h"

enum {
	GROUP_ROUND = 120,    /* operations */
	GROUP_HISTORY = 1000, /* of one round, with those that belong to others */
	GROUP_LATELY = 12,    /* objects that users remember */
	GROUP_EVENTS = 400,
	GROUP_EVENT_LEN = 200,
};

/* What is known of an object since somebody saw it. */
struct group_object {
	uint64_t id;
	uint8_t type;
};

struct group_node {
	struct fs *fs;
	uint8_t session;
	uint32_t making;      /* files that may be left half-made */
	uint32_t end;         /* of the session before, in the history, plus 1; 0: nothing to end */
	struct rwlock moving; /* held for writing by who writes a file or moves a name */
};

struct group_sim {
	struct group_sim_options o;
	struct mesh *m;
	struct weather weather;
	struct group_node node[MESH_NODES + 1];
	uint8_t sessions;

	struct gm start; /* of the round */
	struct linear_op history[GROUP_HISTORY];
	uint32_t number[GROUP_HISTORY]; /* of the user's operation, for reports */
	uint32_t count;
	uint64_t moment; /* of begins and ends */

	struct group_object *object; /* by tag */
	uint32_t lately[GROUP_LATELY];
	uint32_t room;        /* names that may still be made in this round */
	uint32_t next, until; /* number of the next operation, and of the first of the next round */

	bool failed;
	char why[400];
	char event[GROUP_EVENTS][GROUP_EVENT_LEN];
	uint32_t events;
	uint32_t known, unknown;
};

/* --- group_sim.c */

void group_event(struct group_sim *s, const char *format, ...)
	__attribute__((format(printf, 2, 3)));
/* Something does not hold; the first counts. */
void group_wrong(struct group_sim *s, const char *format, ...)
	__attribute__((format(printf, 2, 3)));

/* --- group_sim_ops.c */

/* Operation number s->next, by whoever calls; several at once. */
void group_operation(struct group_sim *s);
/* Node id serves: what its last session was making is gone. */
void group_session_ended(struct group_sim *s, uint32_t id);
/* The whole tree as node id shows it.  An error of the file system, or group_wrong. */
enum vs_err VS_MUST_USE group_load(struct group_sim *s, uint32_t id, struct gm *out);

#endif
