/*
 * admin_commands: what the daemon answers to each command of veristore-admin.
 *
 * status     the state in one word, and figures (serve_status.h)
 * snapshot   take a checkpoint now
 * gc         collect garbage and clean segments   (exclusive)
 * scrub      verify everything stored             (exclusive)
 * member, transfer, wait: see serve_cluster.h
 *
 * The server waits for the replicated state that a command needs (enum admin_needs).
 *
 * Others: serve_kv.h, serve_object.h, serve_key.h, serve_access.h.  Names of fields end in their
 * unit: _bytes, _ns, _us, _s.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_ADMIN_COMMANDS_H
#define VS_TOOLS_ADMIN_COMMANDS_H

#include "consensus/replica/replica_host.h"
#include "fs/fs.h"
#include "tools/control/admin_server.h"
#include "tools/health/dial_failure.h"
#include "tools/health/upload_check.h"

#include <stdatomic.h>

/* The arg of the commands; everything outlives the server. */
struct admin_commands {
	struct store *store;
	struct replica *replica;
	struct fs *fs;
	struct mount *mount;             /* NULL: none */
	struct maintenance *maintenance; /* NULL: none */
	struct backup_runner *backups;   /* NULL: none */
	struct activity *activity;       /* NULL on a client, and without a daemon */
	const char *data_dir, *mountpoint;
	const struct given_paths *given; /* NULL without a daemon */
	struct env *disk;                /* a daemon's env_posix of data_dir; else NULL */
	const struct config *config;     /* NULL without a daemon */
	atomic_bool http_is_down;
	_Atomic(const struct gateway_stats *) s3; /* NULL: no S3 endpoint is running */
	const char *s3_url;
	uint64_t first_key_id; /* of tier-key=, as it was loaded */
	atomic_bool has_lost_address;
	/* The new connections that a worker needs; on a client also a new mount, and a failover. */
	struct dial_failure worker_dials, mount_dials, failover_dials;
	bool dials_fail;                  /* at the last attempt */
	atomic_bool rebuilds;             /* the command has given up this store */
	uint32_t steps, early_steps;      /* of restart_check_step */
	bool had_obstacle;                /* when that step last looked, for the other members */
	_Atomic uint64_t probe_began_ns;  /* of a restart_probe_step that is under way; else 0 */
	_Atomic(const char *) disk_fault; /* that the last one has found, or NULL */
	struct upload_check uploads;
	uint32_t failing_steps; /* of restart_check_step in a row, with an error of the tier */
	atomic_bool read_only;  /* a remount changes it */
	bool never_writable;    /* opened for inspection: remount,rw is refused */
	/* A client has these instead of store and replica, and its source in data_dir. */
	struct client *client;
	const struct channel_dialer *dialer;
	struct client_watch *watch;
	uint64_t started_ns; /* clock_mono_ns */
};

/* The await_state of a server with vs_admin_commands. */
enum vs_err VS_MUST_USE admin_commands_await_state(void *arg, enum admin_needs needs, bool *stale,
						   char *why);

/* Its other callbacks. */
bool admin_commands_is_cut_off(void *arg);
bool admin_commands_is_revoked(void *arg, const struct tls_identity *certificate);
bool admin_commands_is_other_mount(void *arg, uint64_t minor);

/* Each ends with an entry without a name. */
extern const struct admin_command vs_admin_commands[], vs_client_commands[];

#endif
