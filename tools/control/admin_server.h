/*
 * admin_server: answers veristore-admin in the daemon.
 *
 * What it is: a fixed set of threads on DATA_DIR/admin.sock.  Each takes one
 * connection at a time from its first byte to its last; more clients wait in
 * the kernel's queue.  What the commands do is in a table given at start
 * (admin_commands.h).
 *
 * Only the daemon's own user and root are answered (SO_PEERCRED); the socket's
 * mode 0600 keeps others out before that.
 *
 * Callers from other machines are handed in with their role (admin_role.h).  They
 * have threads and limits of their own, so they never keep a local one waiting.
 *
 * Long work runs in a thread of its own while the connection's thread sends
 * PROGRESS and watches for the client going away: then, and when the server
 * stops, progress->step returns false and the work ends.
 *
 * Bounds: ADMIN_THREADS connections, ADMIN_STREAMS_MAX of them with a stream
 * (whose client may take its time), one exclusive command at a time, and
 * ADMIN_IO_MS for a client to send its request or take an answer.
 *
 * A program that holds the store itself, without a daemon, makes a server that
 * listens nowhere and serves its own connection (admin_direct.h).
 *
 * Thread rule: start and stop by one thread, and no adopt during or after the stop.
 */
#ifndef VS_TOOLS_ADMIN_SERVER_H
#define VS_TOOLS_ADMIN_SERVER_H

#include "consensus/cluster/command_history.h"
#include "engine/store/store.h"
#include "tools/control/admin_role.h"
#include "tools/control/wire/admin_io.h"

#include <stdatomic.h>

#define ADMIN_THREADS 32u
#define ADMIN_STREAMS_MAX 24u
#define ADMIN_REMOTE_THREADS 64u
#define ADMIN_BACKLOG 1024
#define ADMIN_IO_MS 5000u
#define ADMIN_WHY_MAX 512u /* bytes of an error's text, with the NUL */
#define ADMIN_NEEDS_MEMBER                                                                     \
	"this command needs a member, and this mount is a client; run it on a member with -s " \
	"DATA_DIR"

/* The bytes that come or go between request and answer. */
struct admin_stream;
/* Before the first piece: it will work.  total: bytes that go to the client, if known. */
enum vs_err VS_MUST_USE admin_stream_begin(struct admin_stream *s, uint64_t total);
/* The next piece; out->len 0: that was all.  VS_ERR_END: the client is gone; VS_ERR_INTR. */
enum vs_err VS_MUST_USE admin_stream_receive(struct admin_stream *s, struct admin_frame *out);
/* At most ADMIN_PAYLOAD_MAX bytes; likewise. */
enum vs_err VS_MUST_USE admin_stream_send(struct admin_stream *s, struct bytes data);

/* What a command needs of the replicated state.  The first is the default. */
enum admin_needs {
	ADMIN_CURRENT_STATE, /* all that was acknowledged on any node */
	ADMIN_QUEUED_STATE,  /* and what mounts have queued, as it reads files without a recall */
	ADMIN_KNOWN_STATE,   /* the first, or without a majority what a complete store has */
	ADMIN_NO_STATE,      /* it concerns the process, or the node's membership */
};

struct admin_command {
	const char *name;
	bool lengthy;   /* runs beside PROGRESS frames */
	bool exclusive; /* lengthy, and one of these at a time */
	/*
	 * Do it; put the fields of the answer to out.  On an error why (empty
	 * before) may be filled with a sentence; the fields are not sent then.
	 */
	enum vs_err (*run)(void *arg, struct bytes request, const struct vs_progress *progress,
			   struct writer *out, char *why);
	/* Instead of run: the same with a stream. */
	enum vs_err (*stream)(void *arg, struct bytes request, struct admin_stream *s,
			      struct writer *out, char *why);
	bool changes; /* it changes the store, so a read-only one refuses it */
	enum admin_needs needs;
	const char *no_majority; /* the message if that state needs one; NULL: the usual */
	enum admin_role role;    /* the least that may send it; by default it is local only */
	/*
	 * If some arguments need more than that: raises *role for this request, and returns a name
	 * for them, such as "volume create --from /PATH".  Otherwise it returns NULL.
	 */
	const char *(*raise_role)(struct bytes request, enum admin_role *role);
	bool is_unlogged;  /* it changes nothing and gives out no file's content */
	bool is_monitored; /* a monitor may send it too, whatever `role` is */
	/* Instead of run, for a caller that may see no names of files; may be NULL. */
	enum vs_err (*run_without_names)(void *arg, struct bytes request,
					 const struct vs_progress *progress, struct writer *out,
					 char *why);
	/* The history leaves it out for a local caller: it is upkeep, or what a mount does too. */
	bool is_routine;
	bool (*is_query)(struct bytes request); /* this request changes nothing; may be NULL */
};

struct admin_server_config {
	const char *data_dir;                 /* copied; NULL: listen nowhere */
	const struct admin_command *commands; /* up to one without a name; outlive the server */
	void *arg;                            /* for run */
	const atomic_bool *read_only;         /* NULL: never; outlives the server */
	/*
	 * Runs before each command; may be NULL.  VS_ERR_BUSY: the client is to ask again.  It sets
	 * *stale if the state may not be current, and the result then has ADMIN_STALE.
	 */
	enum vs_err (*await_state)(void *arg, enum admin_needs needs, bool *stale, char *why);
	/* Whether a mount is certainly not this daemon's, although it names data_dir; may be NULL.
	 */
	bool (*is_other_mount)(void *arg, uint64_t minor);
	/* Whether await_state would have to wait for a majority now; may be NULL. */
	bool (*is_cut_off)(void *arg);
	/* Asked after await_state, which may have brought the revocation; may be NULL. */
	bool (*is_revoked)(void *arg, const struct tls_identity *certificate);
	/* A remote caller is about to run a command; may be NULL. */
	void (*note_caller)(void *arg, const struct tls_identity *certificate);
	/*
	 * Add r to the history, or amend it if it has a number; may be NULL.  It waits for a
	 * majority only if `waits`.  An error keeps the command from running.
	 */
	enum vs_err (*record)(void *arg, struct command_record *r, bool waits);
	/* Instead of data_dir: listen as the client that serves this mount.  Used at the start
	 * only. */
	const struct mountinfo *client_mount;
};

struct admin_server;

/* VS_ERR_NOMEM, and those of admin_listen. */
enum vs_err VS_MUST_USE admin_server_start(const struct admin_server_config *config,
					   struct admin_server **out);
/* Serve one connection from its request to its answer, in this thread; fd stays the caller's. */
void admin_server_serve(struct admin_server *s, int fd);
/* Serve a remote caller in a new thread, which closes fd.  False: too many; fd is not taken. */
bool admin_server_adopt(struct admin_server *s, int fd, const struct admin_caller *caller);
/* End what runs, answer nothing more, remove the socket.  Blocks until the threads are gone. */
void admin_server_stop(struct admin_server *s);

#endif
