/* group_sim_int: what the files of the simulator share.  Private to tests/sim/group_sim*.c. */
#ifndef VS_TESTS_GROUP_SIM_INT_H
#define VS_TESTS_GROUP_SIM_INT_H

#include "engine/base/thread.h"
#include "fs/vfs/vfs.h"
#include "tests/sim/group_sim.h"
#include "tests/sim/linear.h"

enum {
	GROUP_ROUND = 120,    /* operations */
	GROUP_HISTORY = 1000, /* of one round, with those that belong to others */
	GROUP_LATELY = 12,    /* objects that users remember */
	GROUP_SLOTS = 8,      /* parts of the file that is updated in place */
	GROUP_PROMISES = 4096,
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
	struct rwlock moving; /* held for writing by who writes a file or moves a name */
};

/* The files of group_sim_data.c in this round; its operations by number % GROUP_ROUND. */
struct group_data {
	uint64_t log, table, counter;
	struct group_write {
		uint64_t file;       /* 0: no write has this number */
		uint64_t begin, end; /* moments; end 0: not acknowledged */
		uint32_t slot;
	} write[GROUP_ROUND];
	bool slot_busy[GROUP_SLOTS];
	uint64_t count;                /* the highest that was acknowledged */
	bool counted[GROUP_ROUND + 1]; /* all of them */
};

/* What a message said, and no later one may contradict. */
struct group_promise {
	uint64_t term, about, value; /* term 0: free */
};

struct group_sim {
	struct group_sim_options o;
	struct mesh *m;
	struct weather weather;
	struct group_node node[MESH_NODES + 1];
	uint8_t sessions;
	uint64_t root; /* the directory that the model is about */
	struct group_data data;
	struct group_promise promise[GROUP_PROMISES];
	uint64_t second, messages; /* sent in that second */

	struct gm start, end;      /* of the round */
	uint64_t hash, hash_index; /* a node's state after it */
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

/* One user's operation: who, where, and its place in the history. */
struct call {
	struct group_sim *s;
	struct rnd rnd;
	uint32_t node, number;
	uint64_t begin; /* before its node caught up with the others */
	struct fs *fs;
	struct vfs_call c;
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
/* The whole tree as the node shows it.  An error of the file system, or group_wrong. */
enum vs_err VS_MUST_USE group_load(struct call *u, struct gm *out);
/* False when a fault came between: the operation may have happened or not. */
bool group_is_answer(const struct call *u, enum vs_err err);
/* Let a moment pass between two calls, and now and then seconds. */
void group_dawdle(struct call *u);

/* --- group_sim_data.c */

/* New, empty files for a round. */
enum vs_err VS_MUST_USE group_data_begin(struct call *u);
void group_op_append(struct call *u);
void group_op_update(struct call *u);
void group_op_count(struct call *u);
/* Read the files: they have all that was acknowledged before u->begin, or group_wrong. */
enum vs_err VS_MUST_USE group_data_check(struct call *u);

/* --- group_sim_check.c; VS_ERR_BUSY: not so yet */

/* For mesh_config. */
void group_check_message(void *sim, const struct raft_msg *m);
/* After each operation. */
void group_check_memory(struct call *u);
/* The node votes, and no session has left a half-made file or a lock. */
enum vs_err VS_MUST_USE group_check_settled(struct call *u);
/* Accounts of its store, checksums, and the same state as the others. */
enum vs_err VS_MUST_USE group_check_store(struct call *u);
enum vs_err VS_MUST_USE group_delete_all(struct call *u);
/* As a kernel that is short of memory does. */
enum vs_err VS_MUST_USE group_forget_all(struct call *u);
/* After these two nothing is left. */
enum vs_err VS_MUST_USE group_check_empty(struct call *u);

#endif
