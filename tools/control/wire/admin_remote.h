/*
 * admin_remote: admin requests from any machine, over the members' TLS port.
 *
 * The source is veristore://HOST:PORT[,HOST:PORT...], also with '+' between the addresses as in a
 * mount's source.  Without addresses, those of the identity file are used.  The members are tried
 * in turn, beginning with the one that last answered.  Each request has a connection of its own.
 * A renewed identity file is loaded as by tls_poll.  A request is repeated only if it has not
 * begun.
 *
 * Thread rule: thread-safe, but for new and free.  A link belongs to one thread.
 */
#ifndef VS_TOOLS_ADMIN_REMOTE_H
#define VS_TOOLS_ADMIN_REMOTE_H

#include "tools/control/wire/admin_io.h"

#define ADMIN_REMOTE_WHY_MAX 1024u

struct admin_remote;

/* Reads the file, and does not connect.  SIGPIPE is ignored from now on.  VS_ERR_CONFIG, _NOMEM. */
enum vs_err VS_MUST_USE admin_remote_new(const char *source, const char *identity,
					 struct admin_remote **out, char why[ADMIN_REMOTE_WHY_MAX]);
void admin_remote_free(struct admin_remote *r);
uint32_t admin_remote_member_count(const struct admin_remote *r);

struct admin_remote_call {
	struct bytes request;   /* its fields, "command" first (admin_proto.h) */
	uint32_t timeout_ms;    /* for reaching a member, and between two frames */
	const atomic_int *stop; /* nonzero ends the call with VS_ERR_INTR; may be NULL */
	/* Gets each row of a list, which is borrowed.  An error ends the call.  May be NULL. */
	enum vs_err (*row)(void *arg, struct bytes fields);
	void *arg;
};

/*
 * Send one request, and wait for its RESULT.  After an error, why is a sentence.  The errors are
 * those of the command (serve_volume.h), and:
 *
 *   VS_ERR_ACCES      the certificate is refused or revoked, or its role does not allow this
 *   VS_ERR_TIMEOUT    no member could be reached, or the answer was lost
 *   VS_ERR_NO_QUORUM  the member reaches no majority
 *   VS_ERR_NOTSUP     the member does not know the command
 *
 * After the second and third, the request may or may not have taken effect.
 */
enum vs_err VS_MUST_USE admin_remote_call(struct admin_remote *r,
					  const struct admin_remote_call *call,
					  struct admin_frame *result,
					  char why[ADMIN_REMOTE_WHY_MAX]);

/* --- for callers that exchange the frames themselves --- */

struct admin_link;

/*
 * Connect, and send the request.  attempt counts the answers that asked to repeat it; each moves on
 * to the next member.  VS_ERR_ACCES, _TIMEOUT, _INTR, _NOMEM, _TOOBIG, with a sentence in why.
 */
enum vs_err VS_MUST_USE admin_link_open(struct admin_remote *r,
					const struct admin_remote_call *call, uint32_t attempt,
					struct admin_link **out, char why[ADMIN_REMOTE_WHY_MAX]);
/* For admin_io.h.  It stays the link's. */
int admin_link_fd(const struct admin_link *l);
/* The member's HOST:PORT. */
const char *admin_link_address(const struct admin_link *l);
/* The member ends what it is doing for this link.  l may be NULL. */
void admin_link_close(struct admin_link *l);

#endif
