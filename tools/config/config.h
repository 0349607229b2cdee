/*
 * config: the command line of the daemon.
 *
 *   veristore DATA_DIR MOUNTPOINT [-f] [-d] [-o OPTION[,OPTION...]]...
 *   veristore DATA_DIR --no-mount -o node=...
 *   veristore veristore://HOST:PORT[+HOST:PORT...][/PATH] MOUNTPOINT ...
 *
 * Every option is validated here, before anything is created.  A comma inside a
 * value is quoted or written \, and a backslash \\.  To add an option, add a field below and a row
 * in config_table.c, and run `make manual`.
 *
 * Thread rule: no globals, and no file but that of identity=; hostile input is fine.
 */
#ifndef VS_TOOLS_CONFIG_H
#define VS_TOOLS_CONFIG_H

#include "consensus/replica/replica_host.h"
#include "engine/base/err.h"
#include "fs/fs.h"
#include "tools/common/log_setting.h"
#include "tools/config/config_client.h"
#include "tools/config/config_cluster.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define CONFIG_PATH_MAX 4096u  /* bytes with the NUL */
#define CONFIG_FUSE_MAX 4096u  /* bytes of options for libfuse, with the NUL */
#define CONFIG_WHY_MAX 512u    /* bytes of the sentence, with the NUL */
#define CONFIG_GIVEN_MAX 8192u /* bytes of all options, with the NUL */

enum config_check {
	CONFIG_CHECK_NONE,
	CONFIG_CHECK_START,  /* --check */
	CONFIG_CHECK_WORKER, /* --check=worker: only what a later worker of a mount needs */
};

#define CONFIG_S3_CONNECTIONS 256u
#define CONFIG_S3_CONNECTIONS_MAX 4096u

struct config_s3 {
	char address[MEMBER_ADDR_MAX];                  /* HOST:PORT; empty: no endpoint */
	char cert[CONFIG_TLS_MAX], key[CONFIG_TLS_MAX]; /* paths; empty: no TLS */
	char domain[256];                               /* empty: not given */
	char access_log[CONFIG_TLS_MAX];                /* a path; empty: none */
	bool insecure, serves_public;
	uint32_t connections; /* 0: not given */
	uint32_t idle_s, upload_expiry_s;
	uint32_t lock_max_s; /* 0: not given */
	uint64_t memory_bytes;
};

/* Paths as the next start will look them up: absolute, but with their links.  "": none. */
struct given_paths {
	char data_dir[CONFIG_PATH_MAX], mountpoint[CONFIG_PATH_MAX], log_file[CONFIG_PATH_MAX];
};

struct config {
	char source[CONFIG_PATH_MAX]; /* as given: DATA_DIR, or that of a client */
	char mountpoint[CONFIG_PATH_MAX];
	bool foreground, debug, help, version;
	enum config_check check;
	bool create;                 /* a missing store may be created */
	bool sloppy;                 /* the options of other file systems are ignored */
	bool no_mount;               /* a member of a cluster, or an S3 endpoint */
	bool read_only;              /* ro; is among fuse_options as well */
	bool allow_other;            /* allow_other; likewise */
	bool no_allow_other;         /* root asks for a private mount */
	bool idmap;                  /* allow id-mapped mounts */
	bool supervise;              /* a parent process keeps the mount */
	bool remount;                /* change the flags of a running mount */
	unsigned long mount_flags;   /* MS_* of mount(2) */
	const char *reserved_option; /* one that is valid only with remount; static */
	uint32_t max_read_bytes;     /* 0: no limit */
	enum fs_durability durability;
	enum fs_old_versions old_versions;
	enum fs_lost_lock lost_lock;
	uint32_t commit_s;
	uint32_t scrub_s;     /* between two scrubs; 0: never */
	uint32_t recovered_s; /* lifetime of /.recovered entries; 0: none are kept */
	uint32_t lease_ms;    /* read lease in a cluster; 0: a read barrier per request */
	uint32_t attr_timeout_ms, entry_timeout_ms, negative_timeout_ms; /* accepted staleness */
	uint64_t cache_bytes, dirty_bytes;
	uint32_t chunk_bytes, segment_bytes; /* 0: not given */
	enum log_target log;
	char log_file[CONFIG_PATH_MAX];
	enum log_level loglevel;
	char fuse_options[CONFIG_FUSE_MAX]; /* comma separated, still escaped */
	char given[CONFIG_GIVEN_MAX];       /* all options as they were written */
	char warning[CONFIG_WHY_MAX];       /* about the list as a whole */
	char http[MEMBER_ADDR_MAX];         /* HOST:PORT; empty: no HTTP server */
	struct config_cluster cluster;
	struct config_client client;
	struct config_s3 s3;
	struct objstore_address tier; /* an empty url: not given */
	uint64_t tier_cache_bytes;    /* 0: as much as fits */
	uint32_t tier_grace_s;
	char tier_key[CONFIG_TLS_MAX]; /* a path; empty: not given */
	uint32_t tier_backup_s;        /* 0: only on request */
	uint32_t tier_backup_keep_s;   /* 0: as stored */
};

/*
 * Fill *out with defaults and what the arguments say (argv[0] is skipped).
 * When -h or -V is among them nothing else is required.  VS_ERR_CONFIG: why
 * (CONFIG_WHY_MAX bytes) says in one sentence which option, which value, and
 * what is allowed.
 */
enum vs_err VS_MUST_USE config_parse(int argc, const char *const *argv, struct config *out,
				     char *why);

/* The same, with `options` in place of all -o arguments, unless it is NULL. */
enum vs_err VS_MUST_USE config_parse_with(int argc, const char *const *argv, const char *options,
					  struct config *out, char *why);

/*
 * The names of the options that would change, and that need a new mount for it: with can_reload
 * only those that a new worker cannot apply.  "" if there are none.  VS_ERR_CONFIG: `options` is
 * invalid.
 */
enum vs_err VS_MUST_USE config_list_changes(const struct config *running, const char *options,
					    bool can_reload, char names[CONFIG_WHY_MAX], char *why);

/* The same for those whose omission from `options` would end a service or a safeguard. */
enum vs_err VS_MUST_USE config_list_omissions(const struct config *running, const char *options,
					      char names[CONFIG_WHY_MAX], char *why);

/*
 * The flags (MS_*) for the options of a remount.  VS_ERR_CONFIG: they are invalid, or
 * would change a setting that is fixed while the daemon runs.
 */
enum vs_err VS_MUST_USE config_remount(const struct config *running, const char *options,
				       unsigned long *flags, char *why);

/* As if ro had been the last option. */
void config_make_read_only(struct config *c);

/* Whether some mount flags are unknown to libfuse and must be set after mounting. */
bool config_needs_remount(const struct config *c);

/* Format a one-line message into why (CONFIG_WHY_MAX bytes); returns VS_ERR_CONFIG. */
enum vs_err config_error(char *why, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Parse the value of cluster=.  VS_ERR_CONFIG, with a message in why. */
enum vs_err VS_MUST_USE config_members(const char *value, struct membership *out, char *why);

/* The option list of --help. */
void config_print_options(FILE *out);

#endif
