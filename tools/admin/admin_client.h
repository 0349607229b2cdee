/*
 * admin_client: veristore-admin's side of a request: find the store, ask,
 * wait, and say in one sentence what went wrong.
 *
 * PATH is a data directory, a mount point, or anything below a mount: the data
 * directory is then the source of that mount in /proc/self/mountinfo, so a
 * mount that hangs is not touched.  When no daemon holds the store a request
 * that allows it is answered by this process (admin_direct.h).  With an identity
 * file, PATH is the address of members instead (admin_remote.h).
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_ADMIN_CLIENT_H
#define VS_TOOLS_ADMIN_CLIENT_H

#include "engine/crypt/keyring.h"
#include "tools/control/wire/admin_io.h"

#include <stdatomic.h>

enum admin_exit {
	ADMIN_OK = 0,
	ADMIN_USAGE = 1,
	ADMIN_UNREACHABLE = 2, /* no daemon, no permission, no answer in time */
	ADMIN_FAILED = 3,      /* damage or a failure */
	ADMIN_NOT_FOUND = 4,   /* no such key, object or bucket */
	ADMIN_INTERRUPTED = 130,
};

#define ADMIN_TIMEOUT_MS 10000u

struct admin_direct;
struct admin_link;
struct admin_remote;

struct admin_client {
	const char *path;
	uint32_t timeout_ms; /* for connecting and between two frames */
	uint32_t restart_ms; /* if set: wait so long for a daemon; its end is an empty result */
	int supervisor_fd;   /* with restart_ms: a pidfd that ends the wait, or -1 */
	bool json, help, version;
	bool has_timeout;       /* --timeout was given */
	bool lacks_descriptors; /* the daemon does, so it has not answered */
	struct keyring *keys;   /* of --key; NULL: none */
	const char *key_path;
	const char *identity;        /* of --identity; NULL: the daemon is on this machine */
	struct admin_remote *remote; /* made of it for the first request */
	const atomic_int *stop;      /* set by a signal handler */
	struct admin_direct *direct; /* the store, when this process holds it */
	/* while a request is under way */
	int fd;
	struct admin_link *link; /* owns fd, if the daemon is remote */
	bool lacks_thread;       /* the daemon does, so it cannot report progress */
	uint32_t repeated_ms;    /* for how long it has been sent again */
	char data_dir[4096];     /* or the address of a remote member */
};

struct admin_request {
	const char *command;
	bool direct;           /* may be answered without a daemon */
	bool reads;            /* and then changes nothing on disk */
	bool needs_one_member; /* it must not go to another one if the first is down */
	struct writer w;
	uint8_t buf[ADMIN_PAYLOAD_MAX];
};

void admin_request_init(struct admin_request *r, const char *command, bool direct);

/*
 * Send the request and wait for the answer, with a progress bar when it takes
 * long.  ADMIN_OK: *out is a RESULT; else a sentence was printed.
 */
enum admin_exit admin_call(struct admin_client *c, const struct admin_request *r,
			   struct admin_frame *out);
/* The same for a command without arguments: takes the options out of argv before. */
enum admin_exit admin_plain(struct admin_client *c, int argc, char **argv, struct admin_frame *out);

/*
 * With a stream: begin; then exchange DATA frames over c->fd; then end, which
 * waits for the answer.  After an error of begin there is nothing to end.
 * admin_take gives one DATA frame, or the answer (*last).  begin comes back when
 * the other side is ready, with the length of what it will send in *total.
 */
enum admin_exit admin_begin(struct admin_client *c, const struct admin_request *r, uint64_t *total);
enum admin_exit admin_take(struct admin_client *c, const struct admin_request *r,
			   struct admin_frame *out, bool *last);
enum admin_exit admin_end(struct admin_client *c, const struct admin_request *r,
			  struct admin_frame *out);
/* End the request without waiting for its answer: the server gives it up. */
void admin_break(struct admin_client *c);

/* For commands that work on a store's files: true if dir is a mount or an address; says so. */
bool admin_refuses_mount(const char *dir);

/* Whether c->path is a data directory or in a mount.  It says nothing. */
bool admin_finds_store(const struct admin_client *c);

/* Let go of the store, if this process holds it. */
enum admin_exit admin_close(struct admin_client *c);

/* Sleep; false when it was interrupted. */
bool admin_pause(const struct admin_client *c, unsigned seconds);

/* One line on stderr, after the program's name; control characters are escaped. */
void admin_say(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* A number or text of the answer; 0 or "" when it is not there. */
uint64_t admin_number(const struct admin_frame *f, const char *name);
/* Valid until *field changes. */
const char *admin_text(const struct admin_frame *f, const char *name, struct admin_field *field);

/* --- one function per command; prints, returns the exit status --- */

enum admin_exit admin_status(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_snapshot(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_volume(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_sync(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_restart(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_gc(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_scrub(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_health(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_top(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_metrics(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_kv(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_object(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_bucket(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_key(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_backup(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_backup_schedule(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_restore(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_fsck(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_repair(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_dump(struct admin_client *c, int argc, char **argv);
enum admin_exit admin_tier(struct admin_client *c, int argc, char **argv);

/* One line for each damaged file in a status or in the result of a scrub. */
void admin_damaged_print(const struct admin_frame *f, const char *label);
/* The lines about the tier in a status; none without a tier. */
void admin_tier_print(const struct admin_frame *f);

#endif
