/* fs_sim_int: what the files of the simulator share.  Private to tests/sim/fs_sim*.c. */
#ifndef VS_TESTS_FS_SIM_INT_H
#define VS_TESTS_FS_SIM_INT_H

#include "consensus/replica/replica_host.h"
#include "fs/fs.h"
#include "tests/lib/env_mem.h"
#include "tests/lib/rand.h"
#include "tests/sim/fs_sim.h"

enum {
	SIM_HANDLES = 12,
	SIM_STEPS = 160, /* points of the log a crash may go back to */
	SIM_EVENTS = 40, /* kept for the report */
	SIM_RECOVERED_S = 120,
	SIM_EVENT_LEN = 160,
	SIM_FILE_MAX = 260 << 10,
};

/* How often each fault comes: bit numbers of enum fs_sim_fault. */
enum sim_rate {
	RATE_KILL,
	RATE_POWER,
	RATE_READ,
	RATE_GARBLE,
	RATE_WRITE,
	RATE_SYNC,
	RATE_SPACE,
	RATE_MEMORY,
	RATE_ROT,
	RATE_HANG,
	RATES
};

struct sim_handle {
	struct vfs_handle *h; /* NULL: free */
	uint64_t id;
	uint32_t client, flags;
	uint64_t since; /* step when the object came into memory */
	bool owed;      /* a commit by somebody else may have failed: its next one says so (F93) */
};

/*
 * A state a crash may leave: for a log that ends at index r, the last one with
 * hi <= r, or any with lo < r that has not ended yet.
 */
struct sim_step {
	uint64_t lo, hi, number;
	bool between; /* only while its operation is under way */
	struct fsm m;
};

struct fs_sim {
	struct fs_sim_options o;
	struct env_mem *env;
	struct store *store;
	struct replica *replica;
	struct fs *fs;
	struct vfs_call call;

	struct fsm now, before; /* before: the operation under way */
	uint64_t lo;            /* last index before it */
	struct sim_step *step;
	uint32_t steps;
	uint64_t number, promised; /* of steps */
	struct sim_handle handle[SIM_HANDLES];
	struct sim_version *versions;
	uint64_t recovered_id; /* the last file of /.recovered that was checked */

	struct rnd rnd;       /* of this operation */
	uint32_t rate[RATES]; /* one operation in so many; 0 never */
	uint32_t weight[40];
	uint32_t clients, size_max;
	bool strict;     /* every operation waits for the disk */
	uint32_t mishap; /* fault that this operation may meet */
	bool full;       /* the disk is */
	bool dead;       /* the process cannot go on */
	bool failed;
	uint32_t at;
	uint32_t crashes, refused;
	char why[300];
	char event[SIM_EVENTS][SIM_EVENT_LEN];
	uint32_t events;
};

/* --- fs_sim.c */

void sim_event(struct fs_sim *s, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Something does not hold; the first counts.  Returns false. */
bool sim_wrong(struct fs_sim *s, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* No more faults while this operation lasts. */
void sim_calm(struct fs_sim *s);

/* An operation begins: now may be changed as if it succeeded. */
void sim_begin(struct fs_sim *s);
enum sim_end {
	SIM_DONE,    /* as the model says */
	SIM_REFUSED, /* a fault made it fail: now is as before */
	SIM_DEAD,
};
/* It ended with got where the model says want. */
enum sim_end sim_end(struct fs_sim *s, const char *what, enum vs_err want, enum vs_err got);
/* The operation failed: now is as before. */
void sim_refuse(struct fs_sim *s);
/* now is what a crash may show from here on; between: while this operation is under way. */
void sim_note(struct fs_sim *s, bool between);
/* A user was told that the log up to index is durable, and with it step `number`. */
void sim_sync(struct fs_sim *s, uint64_t index, uint64_t number);

/* --- fs_sim_hang.c */

/* Return when the log up to index is durable, or with why it will not be. */
enum vs_err sim_wait_disk(struct fs_sim *s, uint64_t index);

/* --- fs_sim_ops.c */

static inline struct bytes sim_text(const char *s)
{
	return bytes_of(s, strlen(s));
}

static inline int64_t sim_now_ns(struct fs_sim *s)
{
	return (int64_t)store_now_ns(s->store);
}

/* VS_OK, or why the store stopped. */
enum vs_err sim_state(struct fs_sim *s);

void sim_operation(struct fs_sim *s);
void sim_op_sync(struct fs_sim *s);
void sim_weights(struct fs_sim *s, struct rnd *r);
/* Any object of a type (0: all), 0 when there is none; now and then one that is not there. */
uint64_t sim_pick(struct fs_sim *s, uint32_t type);
/* Directories, sometimes something else. */
uint64_t sim_pick_dir(struct fs_sim *s);
/* To be freed. */
void *sim_random_bytes(struct fs_sim *s, size_t len);
bool sim_needs_commit(const struct fsm_node *n);
/* The call commits n on its way: a crash may find it before or after. */
void sim_commits(struct fs_sim *s, struct fsm_node *n);
/* A refused call may have committed id all the same. */
void sim_maybe_committed(struct fs_sim *s, uint64_t id);
/* Delete everything; what is left? */
void sim_delete_all(struct fs_sim *s);

/* --- fs_sim_file.c */

/* A commit of object id (0: of any) may have failed, and every open handle is told. */
void sim_owe(struct fs_sim *s, uint64_t id);
void sim_op_create(struct fs_sim *s);
void sim_op_open(struct fs_sim *s);
void sim_op_fsync(struct fs_sim *s);
void sim_op_close(struct fs_sim *s);
void sim_op_write(struct fs_sim *s);
void sim_op_read(struct fs_sim *s);
void sim_op_allocate(struct fs_sim *s);
void sim_op_copy(struct fs_sim *s);
void sim_op_seek(struct fs_sim *s);
void sim_op_resize(struct fs_sim *s);

/* --- fs_sim_recovered.c */

/* Remember what the open files hold now. */
void sim_note_versions(struct fs_sim *s);
void sim_drop_versions(struct fs_sim *s);
/* After a start. */
void sim_check_recovered(struct fs_sim *s);
/* Objects that the model does not have: those of /.recovered, and previous versions. */
uint64_t sim_saved_objects(struct fs_sim *s);

/* --- fs_sim_check.c */

const char *sim_name(struct fs_sim *s);
/* Read the whole tree.  False: an error, which is in *err. */
bool sim_load(struct fs_sim *s, struct fsm *m, enum vs_err *err);
/* Compare it with now; only reads. */
void sim_check_tree(struct fs_sim *s);
/* The same, and the figures. */
void sim_check_now(struct fs_sim *s);
/* The disk is damaged: what can be read at all is as now says. */
void sim_check_damaged(struct fs_sim *s);

#endif
