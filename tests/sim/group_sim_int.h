/* group_sim_int: what the files of the simulator share.  Private to tests/sim/group_sim*.c. */
#ifndef VS_TESTS_GROUP_SIM_INT_H
#define VS_TESTS_GROUP_SIM_INT_H

#include "engine/base/thread.h"
#include "fs/fs.h"
#include "tests/sim/group_model.h"
#include "tests/sim/group_sim.h"
#include "tests/sim/group_sim_objects.h"

enum {
	GROUP_ROUND = 120,    /* operations */
	GROUP_HISTORY = 2000, /* of one round, with those that belong to others */
	GROUP_LATELY = 12,    /* objects that users remember */
	GROUP_SLOTS = 8,      /* parts of the file that is updated in place */
	GROUP_COMMIT_MS = 500,
	GROUP_TIMEOUT_MS = 2000,
	GROUP_PROMISES = 4096,
	GROUP_CACHE_BYTES = 8 << 20, /* of a store outside the cluster */
	GROUP_EVENTS = 400,
	GROUP_EVENT_LEN = 200,
};

/* An operation of the history. */
struct group_op {
	struct gm_op op;
	uint64_t begin, end; /* moments; the end is UINT64_MAX unless op.known */
};

/* What is known of an object since somebody saw it. */
struct group_object {
	uint64_t id;
	uint8_t type;
	bool is_queued;  /* perhaps not stored, so other kernels need a lookup to reach it */
	bool is_written; /* a second writer would mix its version with this one, as on ext4 */
};

/* The content that one operation writes to a file. */
struct group_version {
	uint32_t tag, dir, node; /* tag 0: none; dir: of a new file, else 0 */
	uint32_t name;           /* of a new file */
	uint32_t first_len;      /* of the first of its two writes */
	uint64_t opened_ns;
	uint64_t end; /* the moment of its close; UINT64_MAX: not yet, or failed */
};

struct group_node {
	struct fs *fs;
	struct km *kernel;
	uint32_t lease_ms;
	uint64_t doubt_until_ns; /* see group_may_be_stale */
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

/* One of group_sim_burst.c in this round, and the numbers of its last steps. */
struct group_burst {
	uint64_t dir;      /* 0: there is none */
	uint64_t expiries; /* of its mount, before it */
	uint32_t number, node;
	uint32_t begun, acknowledged, durable;
	uint8_t session;
	bool was_missed; /* somebody has not found an acknowledged step */
};

/* What a message said, and no later one may contradict. */
struct group_promise {
	uint64_t term, about, value; /* term 0: free */
};

/* The plan of this round (group_sim_damage.c).  Sets of nodes have the bits 1 << id. */
struct group_damage {
	uint32_t keeper;   /* the node that is not damaged; 0: another one for each chunk */
	uint32_t fragile;  /* nodes whose trees are damaged, and that the operator rebuilds */
	uint32_t reported; /* nodes that have asked for a rebuild */
};

struct group_sim {
	struct group_sim_options o;
	struct mesh *m;
	struct weather weather;
	struct group_node node[MESH_MOUNTS + 1];
	struct group_mount *mounts;
	struct group_sim_counts counts;
	uint32_t with; /* enum group_activity: those of this run */
	struct group_archive *archive;
	struct group_backups *backups;
	struct group_damage damage;
	struct group_tier *tier; /* NULL without GROUP_TIER */
	bool bucket_garbled;     /* downloads have been wrong in this round */
	uint32_t recovered_s;
	bool recovered_expires; /* by age or for space, within this run */
	uint8_t sessions;
	uint64_t root; /* the directory that the model is about */
	uint64_t work; /* the directory of the data files and the bursts */
	struct group_data data;
	struct group_burst burst[GROUP_ROUND], *last_burst;
	uint32_t fsync_mount; /* it has durability=fsync, and only makes and visits bursts; or 0 */
	struct group_objects objects;
	struct group_promise promise[GROUP_PROMISES];
	uint64_t second, messages; /* sent in that second */

	struct gm start, end;      /* of the round */
	uint64_t hash, hash_index; /* a node's state after it */
	struct group_op history[GROUP_HISTORY];
	uint32_t number[GROUP_HISTORY]; /* of the user's operation, for reports */
	uint32_t count;
	uint64_t moment; /* of begins and ends */

	struct group_object *object;   /* by tag */
	struct group_version *version; /* by the number of the operation */
	uint32_t first;                /* operation of this round */
	uint32_t lately[GROUP_LATELY];
	uint32_t room;        /* names that may still be made in this round */
	uint32_t next, until; /* number of the next operation, and of the first of the next round */

	bool peeking; /* a writer holds `moving` of a second node; two could deadlock */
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
	uint64_t begin_ns;
	uint8_t session;
	struct fs *fs; /* NULL in a watcher */
	struct vfs_call c;
	struct km_call kc; /* without a kernel it has passed a barrier */
	struct watcher *watcher;
};

/* --- group_sim.c */

void group_event(struct group_sim *s, const char *format, ...)
	__attribute__((format(printf, 2, 3)));
/* Something does not hold; the first counts. */
void group_wrong(struct group_sim *s, const char *format, ...)
	__attribute__((format(printf, 2, 3)));

/* A node or a client. */
uint32_t group_pick_mount(const struct group_sim *s, struct rnd *rnd);

/* --- group_sim_ops.c */

/* Operation number s->next, by whoever calls; several at once. */
void group_operation(struct group_sim *s);

/* --- group_sim_history.c */

#define GROUP_XATTR "user.x"

/* Add an operation to the history; returns its place. */
uint32_t group_begin(struct call *u, const struct gm_op *op);
/* True: its outcome is known. */
bool group_end(struct call *u, uint32_t at, enum vs_err err);
/* Remember an object that a user has seen. */
void group_learn(struct group_sim *s, const struct vfs_attr *a);
struct gm_seen group_seen_of(const struct vfs_attr *a);
/* The tag of an object of one of the types (bits); 0: none is known. */
uint32_t group_pick(struct call *u, uint32_t types);
uint32_t group_pick_dir(struct call *u);
uint32_t group_pick_name(struct call *u);
uint64_t group_id_of(const struct call *u, uint32_t tag);
struct bytes group_name(uint32_t name);
struct bytes group_text(const char *s);
/* False when a fault came between: the operation may have happened or not. */
bool group_is_answer(const struct call *u, enum vs_err err);
/* The same for a write, which waits in vain for an owner that a fault has silenced. */
bool group_is_write_answer(const struct call *u, enum vs_err err);
/* Let a moment pass between two calls, and now and then seconds. */
void group_dawdle(struct call *u);

/* --- group_sim_read.c */

void group_stat(struct call *u, uint32_t tag);
void group_stat_name(struct call *u, uint32_t dir, uint32_t name);
void group_read(struct call *u, uint32_t tag);
void group_op_getxattr(struct call *u);
void group_op_lookup(struct call *u);
void group_op_look(struct call *u);
void group_op_read(struct call *u);
void group_op_object_get(struct call *u);
void group_op_list(struct call *u);
/* The whole tree as the node shows it.  An error of the file system, or group_wrong. */
enum vs_err VS_MUST_USE group_load(struct call *u, struct gm *out);
/* Each file in /.recovered holds a prefix of what was written to the file it stands for. */
enum vs_err VS_MUST_USE group_check_recovered(struct call *u);

/* --- group_sim_cache.c */

void group_mount(struct group_sim *s, uint32_t id);
void group_unmount(struct group_sim *s, uint32_t id);
void group_free_mounts(struct group_sim *s);
/* Call whenever the speed of a clock may have changed. */
void group_check_clocks(struct group_sim *s);
/* Whether the schedule broke the clock or delay assumption for u's node while u ran. */
bool group_may_be_stale(const struct call *u);
void group_call_begin(struct call *u);
/* Waits for the call's watcher. */
void group_call_end(struct call *u);
/* What a kernel asks before it sends op, or opens object id.  False: that failed. */
bool group_prepare(struct call *u, const struct gm_op *op);
bool group_access(struct call *u, uint64_t id);

/* --- group_sim_data.c */

/* New, empty files for a round. */
enum vs_err VS_MUST_USE group_data_begin(struct call *u);
void group_op_append(struct call *u);
void group_op_update(struct call *u);
void group_op_count(struct call *u);
/* Read the files: they have all that was acknowledged before u->begin, or group_wrong. */
enum vs_err VS_MUST_USE group_data_check(struct call *u);

/* --- group_sim_burst.c */

void group_op_burst(struct call *u);
void group_op_visit(struct call *u);
/* Whether it has the beginning of what a step writes. */
enum vs_err VS_MUST_USE group_is_burst_file(struct call *u, uint64_t id, bool *is);
/* Check the bursts of the round, and forget them. */
enum vs_err VS_MUST_USE group_bursts_check(struct call *u);

/* --- group_sim_archive.c */

void group_archive_new(struct group_sim *s);
void group_archive_free(struct group_sim *s);
enum vs_err VS_MUST_USE group_archive_make(struct call *u);
void group_op_save(struct call *u);
void group_op_extend(struct call *u);
void group_op_discard(struct call *u);
/* The round is over: no operation without an answer takes effect any more. */
void group_archive_settle(struct group_sim *s);
enum vs_err VS_MUST_USE group_archive_check(struct call *u);
enum vs_err VS_MUST_USE group_is_archive_file(struct keyspace *keys, uint64_t id, bool *is);

/* --- group_sim_snapshot.c */

void group_op_snapshot(struct call *u);
void group_op_snapshot_read(struct call *u);
void group_op_restore(struct call *u);
void group_op_sweep(struct call *u);
/* Between rounds.  VS_ERR_BUSY: an interrupted restore is not finished yet. */
enum vs_err VS_MUST_USE group_restores_finish(struct call *u);
/* Between rounds: read every snapshot. */
enum vs_err VS_MUST_USE group_snapshots_check(struct call *u);
/* Also what interrupted restores have left.  VS_ERR_BUSY: not yet. */
enum vs_err VS_MUST_USE group_snapshots_delete(struct call *u);

/* --- group_sim_volume.c */

enum vs_err VS_MUST_USE group_volumes_make(struct call *u);
void group_op_volume(struct call *u);
enum vs_err VS_MUST_USE group_volumes_delete(struct call *u);

/* --- group_sim_backup.c */

void group_backups_new(struct group_sim *s);
void group_backups_free(struct group_sim *s);
void group_op_backup(struct call *u);

/* --- group_sim_offline.c; node id is down, and the caller is the one who starts nodes */

void group_open_read_only(struct group_sim *s, uint32_t id);

/* --- group_sim_damage.c */

/* Plan a round.  Returns those of the faults that the plan admits. */
uint32_t group_damage_begin(struct group_sim *s, uint32_t faults);
void group_op_damage(struct call *u);
void group_op_maintain(struct call *u);
/* Scrub.  VS_ERR_BUSY: the node is still damaged. */
enum vs_err VS_MUST_USE group_damage_cured(struct call *u);
/* For each line that a node logs. */
void group_damage_hear(struct group_sim *s, uint32_t id, const char *text);

/* --- group_sim_tier.c, group_sim_bucket.c, group_sim_copy.c; VS_ERR_BUSY: not so yet */

void group_tier_new(struct group_sim *s);
void group_tier_free(struct group_sim *s);
/* For mesh_config; id 0: of a read-only store outside the cluster.  NULL without a tier. */
const struct tier_config *group_tier_config(void *sim, uint32_t id);
enum vs_err VS_MUST_USE group_tier_attached(struct call *u);
/* Beside weather_step: an outage of the bucket may begin. */
void group_bucket_step(struct group_sim *s);
void group_op_tier(struct call *u);
void group_op_copy(struct call *u);
/* Between rounds: upload and evict everything, and verify every pack. */
enum vs_err VS_MUST_USE group_tier_check(struct call *u);
/* Between rounds: damage a copy of the node's directory, repair it and run it. */
enum vs_err VS_MUST_USE group_repair_copy(struct call *u);
/* Between rounds: the newest metadata backup must give the files as they were then. */
void group_restore_from_bucket(struct group_sim *s);
/* After all files are deleted: drop the metadata backups; then no pack may be left. */
enum vs_err VS_MUST_USE group_tier_check_empty(struct call *u);

/* --- group_sim_check.c; VS_ERR_BUSY: not so yet */

/* For mesh_config. */
void group_check_message(void *sim, const struct raft_msg *m);
/* After each operation. */
void group_check_memory(struct call *u);
/* There is no key of these kinds (engine/store/keys.h). */
enum vs_err VS_MUST_USE group_none_of(struct call *u, const char *kinds);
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
