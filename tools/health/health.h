/*
 * health: turn facts about a node and its cluster into a state, reasons and advice.
 *
 *   healthy      everything works
 *   degraded     files can be read and written, but something needs attention
 *   read-only    writes are refused
 *   unavailable  this node cannot serve files
 *
 * Every cause has a row in docs/runbook.md.  The texts name a stored file only `with_names`.
 *
 * Thread rule: thread-safe.  Besides the facts, it reads only what the process lacks (lack.h).
 */
#ifndef VS_TOOLS_HEALTH_H
#define VS_TOOLS_HEALTH_H

#include "consensus/client/client.h"
#include "consensus/cluster/cluster_witness.h"
#include "consensus/net/tls.h"
#include "consensus/node/node.h"
#include "engine/repository/schedule.h"
#include "engine/tier/tier.h"
#include "fs/fs.h"
#include "fs/fuse/subdir.h"
#include "tools/health/dial_failure.h"

#define HEALTH_PROBLEMS_MAX 16u /* the least urgent beyond this are dropped */
#define HEALTH_REASON_MAX 500u
#define HEALTH_STANDBY_LAG_S 30u    /* a standby that is so far behind is reported */
#define HEALTH_FREE_PERCENT_MIN 10u /* as in the packaged alert rule */

enum health_state {
	HEALTH_HEALTHY,
	HEALTH_DEGRADED,
	HEALTH_READ_ONLY,
	HEALTH_UNAVAILABLE,
	HEALTH_STATES
};

struct health_facts {
	enum vs_err device_error; /* the store has stopped */
	enum vs_err space_error;  /* free space could not be determined */
	const char *lost_lock;    /* as in fs_stats; may be NULL */
	enum fs_lost_lock lost_lock_scope;
	bool has_lost_queue;
	struct fs_stuck_call stuck;
	struct replica_capacity capacity; /* as df shows it; zeroed: unknown */
	bool with_names;
	enum vs_err commit_error;          /* of the most recent commit */
	bool full;                         /* writes fail with ENOSPC */
	bool read_only;                    /* mounted with ro */
	uint64_t damaged;                  /* unrepaired items on this node */
	uint64_t now_s;                    /* Unix time */
	const struct node_status *cluster; /* NULL: a single node */
	const struct tier_status *tier;    /* may be NULL */
	bool tier_is_unproven;             /* its bucket was not checked since the start */
	bool looks_copied;                 /* its data directory would, at the next start */
	bool awaits_tier;                  /* tier= has not taken effect yet */
	bool has_unloaded_key;             /* at the top of the file of tier-key= */
	const char *upload_problem;        /* see upload_check.h */
	bool packs_expire;                 /* likewise */
	int64_t bucket_certificate_s, ahead_of_bucket_s; /* likewise */
	uint32_t locked_out;                             /* see cluster_locked_out_clients */
	bool refuses_all_clients;
	bool serves_revoked_name;                   /* see cluster_serves_revoked_name */
	char escaped_key[TLS_FINGERPRINT_TEXT_MAX]; /* see cluster_find_escaped_key */
	bool serves_s3;
	struct tls_server_status s3;           /* of the endpoint's certificate */
	const char *restart_obstacle;          /* why the next start would fail; or NULL */
	const char *missing_service;           /* see restart_missing_service */
	const struct backup_schedule *backups; /* may be NULL */
	const char *schedule_failure; /* why a scheduled snapshot is missing; NULL: none is */
	struct witness_loss loss;
	bool has_taken_over[MEMBERS_MAX];    /* each of cluster->peer */
	char unfinished_restore[200];        /* its path; "": there is none */
	bool has_other_history[MEMBERS_MAX]; /* each of cluster->peer */
	const char
		*tls_failure[MEMBERS_MAX]; /* why TLS with each of cluster->peer fails, or NULL */
	bool revoked[MEMBERS_MAX];         /* whether the key of each of them is */
};

struct health_problem {
	const char *cause; /* a stable word, such as "node-unreachable"; static */
	uint32_t node;     /* 0: not about one member */
	char reason[HEALTH_REASON_MAX];
	const char *advice; /* static */
};

struct health {
	enum health_state state;
	bool attention;   /* false if healthy, or only mounted read-only */
	const char *note; /* static: what the configuration does not protect; or NULL */
	uint32_t count;
	struct health_problem problem[HEALTH_PROBLEMS_MAX]; /* in the order to fix them */
};

void health_assess(const struct health_facts *facts, struct health *out);

struct health_client_facts {
	const struct client_status *client;
	const struct tls_status *tls;
	uint64_t now_s;
	const char *lost_lock; /* as in fs_stats; may be NULL */
	enum fs_lost_lock lost_lock_scope;
	bool has_lost_queue;
	struct fs_stuck_call stuck;
	struct replica_capacity capacity; /* as df shows it; zeroed: unknown */
	bool with_names;
	enum vs_err commit_error;
	bool full, read_only;
	const char *restart_obstacle, *missing_service;
	struct dial_outcome failover; /* a running member that it could not move to */
	enum subdir_state root;       /* of the directory that it mounts */
};

void health_assess_client(const struct health_client_facts *facts, struct health *out);

/* The health of a daemon whose store is not open yet, or is being replaced.  key_problem may be "".
 */
void health_starting(const char *key_problem, struct health *out);

bool health_is_space_low(uint64_t total_bytes, uint64_t avail_bytes);

const char *health_state_name(enum health_state state);

#endif
