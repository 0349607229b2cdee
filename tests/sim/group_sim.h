/*
 * group_sim: three or five whole nodes (file system, replica, store) with all
 * their threads, which take turns by a seed (coop.h), on simulated disks and a
 * simulated network, in bad weather (fault_schedule.h), while users on all nodes work on
 * the same few names.  From one seed always the same run.
 *
 * A run has rounds.  In each there are faults and users at once; then everything is
 * good again, and there must be an order of operations that explains every answer
 * and the tree that all nodes now have (lib/linear.h):
 *   - P1, P6: what was acknowledged is there, whoever died;
 *   - P2: the content of a file is what one writer wrote, as a whole;
 *   - P3, P4: operations on names are atomic, and seen by all that begins later;
 *   - an operation without an answer happened once or not at all (F29, F97).
 * Users work through model kernels (kernel_model.h), most of them under read leases.
 * Beside that users append to one file, update another in place and count in a third
 * under a lock, from all nodes at once (group_sim_data.c).  Others make bursts of changes, which
 * are queued, some with durability=fsync (group_sim_burst.c).  Every message is checked as it
 * leaves its node, and every store after the last round (group_sim_check.c).  Then
 * everything is deleted, and nothing may be left (F85).  One run in eight ends otherwise:
 * the disks of all nodes are damaged, and only nothing wrong may be served (P5).
 *
 * Most runs also have some of enum group_activity, and writers in a tree of their own whose
 * acknowledged records must survive all of that (group_sim_archive.h).
 *
 * Thread rule: one owner.
 */
#ifndef VS_TESTS_GROUP_SIM_H
#define VS_TESTS_GROUP_SIM_H

#include "tests/sim/fault_schedule.h"
#include "tests/sim/kernel_model.h"

/* What goes on beside the users and the faults.  A run draws some of those that are allowed. */
enum group_activity {
	GROUP_SNAPSHOTS = 1, /* named snapshots are taken, read, restored and deleted */
	GROUP_BACKUPS = 2,   /* backups are made, restored and compared */
	GROUP_OFFLINE = 4,   /* the stores of stopped nodes are opened */
	GROUP_DAMAGE = 8,    /* several nodes are damaged and rebuilt, in place of the victim */
	GROUP_TIER = 16,     /* file data goes to a bucket; with GROUP_OFFLINE, copies use it too */
	GROUP_OBJECTS = 32,  /* the S3 gateway puts, copies and deletes objects, with conditions */
	GROUP_CLIENTS = 64,  /* two network clients have users too */
	GROUP_VOLUMES = 128, /* most files are in volumes, which are upgraded and resized */
	GROUP_ACTIVITIES = 255,
	GROUP_DEFAULT = GROUP_ACTIVITIES,
};

struct group_sim_options {
	uint64_t seed;
	uint32_t nodes;        /* 0: drawn from the seed */
	uint32_t ops;          /* of all users together */
	uint32_t users;        /* 0: drawn from the seed */
	uint32_t faults;       /* enum weather_fault: those allowed */
	uint32_t with;         /* enum group_activity: those allowed */
	const uint8_t *skip;   /* ops bytes, or NULL: operations left out */
	bool trace;            /* print every operation and fault */
	volatile uint64_t *at; /* NULL, or set to the operation under way */
};

/* How often a run met what it is meant to test. */
struct group_sim_counts {
	struct km_stats kernel;
	uint64_t queued_creates, queued_changes, cached_locks, revocations;
	uint64_t queued_renames, recalled_bursts, missed_bursts; /* group_sim_burst.c */
	uint64_t excused; /* answers left unchecked because the schedule broke P4's assumption */
	uint64_t unfinished_reads, recovered_files;
	/* The rest needs enum group_activity. */
	uint64_t snapshots, snapshot_reads, snapshot_deletes, restores;
	uint64_t sealed_out;       /* writers whose directory a restore had replaced */
	uint64_t replaced_records; /* found in /.recovered only */
	uint64_t full_backups, backups_continued_elsewhere, snapshot_backups;
	uint64_t read_only_opens;
	uint64_t object_puts, object_copies, object_deletes, object_conflicts;
	uint64_t last_chunk_copies;       /* a chunk was damaged on all nodes but one */
	uint64_t damaged_snapshot_chunks; /* that no live file had */
	uint64_t trees_damaged_together, requested_rebuilds;
	uint64_t heals; /* rebuilds of nodes that could not run */
	uint64_t plain_packs, encrypted_packs, evicted_bytes, downloaded_bytes, bucket_errors;
	uint64_t packs_deleted;   /* while there were faults */
	uint64_t packs_rewritten; /* to merge them, or to drop their garbage */
	uint64_t bucket_restores, take_overs;
	uint64_t copies_run, images_run, repairs_run, pack_indexes_rebuilt;
	uint64_t client_failovers, client_sessions_lost, client_recalls, client_queued_creates;
	uint64_t volume_upgrades, volume_resizes;
};

struct group_sim_result {
	struct group_sim_counts counts;
	char why[400]; /* the broken promise first */
	char *last;    /* the last events, one a line; freed by the caller */
	uint64_t trace, turns;
	uint32_t at, known, unknown, crashes;
};

/* False when something did not hold. */
bool group_sim_run(const struct group_sim_options *o, struct group_sim_result *r);

/* Runs with as many seeds from o->seed on, in a process of their own, until one fails. */
bool group_sim_apart(const struct group_sim_options *o, uint64_t seeds);

/*
 * The same, and go on behind those that fail: they
 * are repeated with fewer nodes, users, faults and operations, as long as they fail, and
 * printed.  Ends after `most` failures; returns how many there were.  With VS_KEEP in the
 * environment nothing is made short.
 */
uint32_t group_sim_seeds(const struct group_sim_options *o, uint64_t seeds, uint32_t most);

#endif
