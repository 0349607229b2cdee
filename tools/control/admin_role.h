/*
 * admin_role: who may send which admin request, and the log of what remote callers ask for.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_ADMIN_ROLE_H
#define VS_TOOLS_ADMIN_ROLE_H

#include "consensus/net/tls.h"
#include "engine/base/bytes.h"

/* From the most rights to the fewest.  Each may do all that those after it may, but a provisioner
 * is no monitor. */
enum admin_role {
	ADMIN_ROLE_LOCAL,       /* the daemon's user or root, on its machine */
	ADMIN_ROLE_ADMIN,       /* all but what uses files or programs of that machine */
	ADMIN_ROLE_PROVISIONER, /* volumes and their snapshots, but no file's name or content */
	ADMIN_ROLE_MONITOR,     /* the commands with is_monitored: state and statistics */
};

#define ADMIN_CALLER_TEXT_MAX 224u

struct admin_caller {
	enum admin_role role;
	struct tls_identity certificate;  /* zero for a local one */
	char text[ADMIN_CALLER_TEXT_MAX]; /* "admin ann (10.0.0.7, key HEX)" */
};

/* The certificate must have a role that administers. */
void admin_caller_init(struct admin_caller *c, const struct tls_identity *certificate,
		       const char *address);

void admin_caller_init_local(struct admin_caller *c, uint32_t uid, int pid);

/* False: why names the role that `what` needs, and the refusal is logged. */
bool admin_caller_may(const struct admin_caller *c, enum admin_role least, const char *what,
		      char *why, size_t why_cap);

/* The command with its arguments, but without secrets and stored values. */
void admin_describe_request(const char *command, struct bytes request, char *text, size_t cap);
/* Log that. */
void admin_caller_log_request(const struct admin_caller *c, const char *command,
			      struct bytes request);
void admin_caller_log_failure(const struct admin_caller *c, const char *command, const char *why);

#endif
