/*
 * rig: three members, two clients and perhaps a tier's server, as children of this process.
 *
 * The first member has a mount and an S3 endpoint.  The process must have called rig_isolate,
 * because the addresses are fixed.  If a daemon cannot be started, the process exits.
 */
#ifndef VS_TORTURE_RIG_H
#define VS_TORTURE_RIG_H

#include "tests/lib/testfs.h"
#include "tests/torture/plan.h"

enum {
	MEMBERS = 3, /* daemon n < MOUNTS has mount n; the members begin at MEMBER_MOUNT */
	TIER_SERVER = MEMBER_MOUNT + MEMBERS,
	DAEMONS,
	OUTAGE_TIMEOUT_SECONDS = 8, /* timeout= with SET_OUTAGE */
};

#define RIG_VOLUME "volume" /* with SET_VOLUME, it has the test directories */

struct key {
	char access[128], secret[128];
};

struct rig {
	const char *top, *bin, *options;
	uint64_t seed;
	uint32_t settings, kinds;
	pid_t pid[DAEMONS];
	char mount[DAEMONS][TESTFS_PATH];
	struct links *links;
	struct key tier_key, s3_key;
	char output[16384]; /* of the last command */
};

/* Enter new mount and network namespaces. */
bool rig_isolate(void);
/* The caller sets the fields before pid. */
void rig_start(struct rig *r);
/* Kill the daemons and abort their mounts, which ends hanging calls.  Async-signal-safe. */
void rig_stop(struct rig *r);

/* The directory that has the test directories on that mount. */
void rig_top_of(const struct rig *r, int mount, char out[PATH_CAP]);

void rig_start_daemon(struct rig *r, int daemon);
void rig_end_daemon(struct rig *r, int daemon, int signal);
/* Wait until the member has a majority. */
void rig_await_member(struct rig *r, int daemon);
void rig_await_client(struct rig *r, int daemon);
/* Wait until no mount has a request under way, such as a read-ahead. */
void rig_await_requests(struct rig *r);
/* As rig_admin for `status`, but first waits while the client reports no majority. */
bool rig_client_status(struct rig *r, int client);
/* Whether a daemon has logged a crash, or ended by itself.  r->output then has the details. */
bool rig_has_crashed(struct rig *r);
/* Cut a member off from the others, and perhaps from the clients. */
void rig_partition(struct rig *r, int daemon, bool clients);

/* Each leaves its output in r->output, and is true for exit status 0.  Arguments end with NULL. */
bool rig_command(struct rig *r, const char *const *argv);
bool rig_admin(struct rig *r, int daemon, const char *command, const char *verb, const char *name);
/* The string with that key in the output of rig_admin. */
void rig_text(const struct rig *r, const char *key, char out[128]);
/* The HTTP status.  A PUT sends the file, and the other methods store the response in it. */
int rig_s3(struct rig *r, const char *method, const char *path, const char *file, bool exclusive);

#endif
