#include "tools/control/admin_server.h"

#include "engine/base/assert.h"
#include "engine/base/thread_pool.h"
#include "engine/base/worker.h"
#include "tools/common/advice.h"
#include "tools/common/logfile.h"
#include "tools/common/version.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#define PROGRESS_MS 200u            /* between PROGRESS frames */
#define STREAM_TIMEOUT_MS 86400000u /* with the client of a stream */
#define THREADS_MIN 2u              /* the others start when they are needed */
#define LISTEN_RETRY_MS 1000

/* The thread of a remote caller. */
struct remote {
	struct admin_server *server; /* under its lock; NULL: there is no thread to join */
	pthread_t thread;
	atomic_bool is_done;
	int fd;
	struct admin_caller caller;
};

struct admin_server {
	struct admin_server_config config;
	char data_dir[4096]; /* "" for a client */
	bool is_client;
	atomic_int listen_fd; /* -1 while the disk has no space for the socket */
	int spare_fd;         /* stands in for it; else -1 */
	int wake_fd;          /* readable once the server stops */
	atomic_int stop;
	atomic_uint streams;
	struct mutex lock;
	const char *exclusive;      /* under lock: name of the command that runs, or NULL */
	struct thread_pool threads; /* under lock; the idle ones have no connection */
	struct remote remotes[ADMIN_REMOTE_THREADS];
};

/* One request on its way. */
struct job {
	const struct admin_command *command;
	const struct admin_server_config *config;
	const struct admin_caller *caller;
	const struct admin_frame *request;
	struct writer out;
	uint8_t buf[ADMIN_PAYLOAD_MAX];
	char why[ADMIN_WHY_MAX];
	enum vs_err err;
	struct command_record record; /* its number is 0 unless it is in the history */
	bool repeat;                  /* it has not begun, and may work when it is sent again */
	_Atomic uint64_t done, total;
	atomic_bool cancel;
	struct mutex lock;
	struct cond changed;
	bool finished; /* under lock */
};

/* --- streams ------------------------------------------------------------------------ */

static bool is_remote(const struct job *j)
{
	return j->caller->role != ADMIN_ROLE_LOCAL;
}

/* Such a member would not know that the caller's key is revoked. */
static bool is_unverified(const struct job *j)
{
	return is_remote(j) && j->config->is_cut_off && j->config->is_cut_off(j->config->arg);
}

/* Wait for the state, which may bring the caller's revocation. */
static enum vs_err await_state(struct job *j, enum admin_needs needs, bool *stale)
{
	const struct admin_server_config *c = j->config;
	const enum vs_err err =
		c->await_state ? c->await_state(c->arg, needs, stale, j->why) : VS_OK;

	if (!is_remote(j) || !c->is_revoked || !c->is_revoked(c->arg, &j->caller->certificate))
		return err;
	snprintf(j->why, sizeof j->why, "the certificate is revoked");
	return VS_ERR_ACCES;
}

struct admin_stream {
	struct job *job;
	int fd;
	const atomic_int *stop;
	struct mutex sending;
	bool lacks_thread;   /* for keep_alive, so a slow stream times out */
	atomic_bool awaited; /* the client has got the first frame, and is sending none */
};

static enum vs_err send_frame(struct admin_stream *s, uint16_t type, struct bytes payload)
{
	enum vs_err err;

	mutex_lock(&s->sending);
	err = admin_send_until(s->fd, type, payload, STREAM_TIMEOUT_MS, s->stop);
	mutex_unlock(&s->sending);
	return err;
}

/* The next bytes may have to come from a slow bucket. */
static uint32_t keep_alive(void *arg, bool timed_out)
{
	struct admin_stream *s = arg;

	return timed_out && s->awaited && send_frame(s, ADMIN_PROGRESS, bytes_text(""))
		       ? WORKER_IDLE
		       : PROGRESS_MS;
}

enum vs_err admin_stream_begin(struct admin_stream *s, uint64_t total)
{
	enum vs_err err;
	uint8_t buf[64];
	struct writer w = writer_of(buf, sizeof buf);

	admin_put_number(&w, "done", 0);
	admin_put_number(&w, "total", total);
	if (s->lacks_thread)
		admin_put_number(&w, "lacks_thread", 1);
	err = send_frame(s, ADMIN_PROGRESS, bytes_of(buf, w.len));
	s->awaited = !err;
	return err;
}

enum vs_err admin_stream_receive(struct admin_stream *s, struct admin_frame *out)
{
	enum vs_err err;

	s->awaited = false;
	err = admin_receive(s->fd, STREAM_TIMEOUT_MS, s->stop, out);
	return !err && out->type != ADMIN_DATA ? VS_ERR_BAD_FRAME : err;
}

enum vs_err admin_stream_send(struct admin_stream *s, struct bytes data)
{
	const enum vs_err err = s->job->command->needs != ADMIN_NO_STATE && is_unverified(s->job)
					? await_state(s->job, ADMIN_CURRENT_STATE, &(bool){false})
					: VS_OK;

	return err ? err : send_frame(s, ADMIN_DATA, data);
}

/* --- one connection -------------------------------------------------------------- */

/* why: a sentence that needs nothing around it; else "" and the error speaks for itself. */
static void send_error(int fd, enum vs_err err, const char *why, bool repeat)
{
	uint8_t buf[ADMIN_WHY_MAX + 128];
	struct writer w = writer_of(buf, sizeof buf);

	admin_put_text(&w, "name", vs_err_name(err));
	admin_put_text(&w, "text", why[0] ? why : vs_err_text(err));
	admin_put_number(&w, "sentence", why[0] != 0);
	if (repeat)
		admin_put_number(&w, "repeat", 1);
	vs_assert(!w.bad);
	/* the client may be gone; there is nobody else to tell */
	(void)!admin_send(fd, ADMIN_ERROR, bytes_of(buf, w.len), ADMIN_IO_MS);
}

static void answer_error(int fd, enum vs_err err, const char *why)
{
	send_error(fd, err, why, false);
}

/* The server stops before it has read the request, so the client can safely send that again. */
static void defer_request(int fd)
{
	send_error(fd, VS_ERR_BUSY, "the daemon is stopping, or replacing its store", true);
}

static bool is_better_asked_elsewhere(const struct job *j)
{
	struct admin_field f;

	return j->command->needs != ADMIN_NO_STATE && j->config->is_cut_off &&
	       !admin_find(bytes_of(j->request->buf, j->request->len), ADMIN_HAS_ALTERNATIVE,
			   ADMIN_NUMBER, &f) &&
	       j->config->is_cut_off(j->config->arg);
}

/* The record comes first, so that a crash cannot leave a change without one. */
static enum vs_err record(struct job *j)
{
	const struct admin_command *c = j->command;
	const struct bytes request = bytes_of(j->request->buf, j->request->len);

	if (is_remote(j) && j->config->note_caller)
		j->config->note_caller(j->config->arg, &j->caller->certificate);
	if (!j->config->record || c->is_unlogged || (c->is_routine && !is_remote(j)) ||
	    (c->is_query && c->is_query(request)))
		return VS_OK;
	snprintf(j->record.caller, sizeof j->record.caller, "%s", j->caller->text);
	admin_describe_request(c->name, request, j->record.command, sizeof j->record.command);
	return j->config->record(j->config->arg, &j->record, c->needs == ADMIN_CURRENT_STATE);
}

static bool has_state(struct job *j)
{
	const enum admin_needs needs = j->command->needs;
	bool stale = false;

	if (is_better_asked_elsewhere(j)) {
		j->err = VS_ERR_BUSY;
		snprintf(j->why, sizeof j->why, "this member is not following a majority");
	} else {
		/* Only a majority can say that a remote caller's key is still valid. */
		j->err =
			await_state(j,
				    is_remote(j) && needs == ADMIN_KNOWN_STATE ? ADMIN_CURRENT_STATE
									       : needs,
				    &stale);
	}
	if (!j->err)
		j->err = record(j);
	if (stale)
		admin_put_number(&j->out, ADMIN_STALE, 1);
	if (j->err == VS_ERR_NO_QUORUM && j->command->no_majority)
		snprintf(j->why, sizeof j->why, "%s", j->command->no_majority);
	j->repeat = j->err == VS_ERR_BUSY;
	return !j->err;
}

static bool step(void *arg, uint64_t done, uint64_t total)
{
	struct job *j = arg;

	atomic_store(&j->done, done);
	atomic_store(&j->total, total);
	return !atomic_load(&j->cancel);
}

static void run(struct job *j)
{
	struct vs_progress p = {step, j};
	bool hides_names;

	if (!has_state(j))
		return;
	hides_names = j->command->run_without_names &&
		      (j->caller->role == ADMIN_ROLE_MONITOR || is_unverified(j));
	j->err = (hides_names ? j->command->run_without_names
			      : j->command->run)(j->config->arg,
						 bytes_of(j->request->buf, j->request->len), &p,
						 &j->out, j->why);
	if (!j->err && j->out.bad)
		j->err = VS_ERR_TOOBIG;
}

static void *run_thread(void *arg)
{
	struct job *j = arg;

	run(j);
	mutex_lock(&j->lock);
	j->finished = true;
	cond_signal(&j->changed);
	mutex_unlock(&j->lock);
	return NULL;
}

static bool finished_within(struct job *j, uint32_t ms)
{
	bool done;

	mutex_lock(&j->lock);
	if (!j->finished)
		(void)cond_wait_ms(&j->changed, &j->lock, ms);
	done = j->finished;
	mutex_unlock(&j->lock);
	return done;
}

static bool send_progress(int fd, struct job *j)
{
	uint8_t buf[64];
	struct writer w = writer_of(buf, sizeof buf);

	admin_put_number(&w, "done", atomic_load(&j->done));
	admin_put_number(&w, "total", atomic_load(&j->total));
	vs_assert(!w.bad);
	return !admin_send(fd, ADMIN_PROGRESS, bytes_of(buf, w.len), ADMIN_IO_MS);
}

/* Run a lengthy command in a thread of its own; keep the client informed. */
static void run_watched(struct admin_server *s, int fd, struct job *j)
{
	pthread_t t;

	mutex_init(&j->lock);
	cond_init(&j->changed);
	j->finished = false;
	if (pthread_create(&t, NULL, run_thread, j)) {
		j->err = VS_ERR_NOMEM;
		snprintf(j->why, sizeof j->why, "the daemon " ADVICE_NO_THREAD);
		goto out;
	}
	while (!finished_within(j, PROGRESS_MS)) {
		if (atomic_load(&s->stop) || admin_hung_up(fd, 0) || !send_progress(fd, j))
			atomic_store(&j->cancel, true);
	}
	vs_assert(!pthread_join(t, NULL));
out:
	cond_fini(&j->changed);
	mutex_fini(&j->lock);
}

/* Claim the one place for exclusive work; else why says who has it. */
static bool claim(struct admin_server *s, struct job *j)
{
	bool free_place;

	mutex_lock(&s->lock);
	free_place = !s->exclusive;
	if (free_place)
		s->exclusive = j->command->name;
	else
		snprintf(j->why, sizeof j->why, "%s is already running; try again when it is done",
			 s->exclusive);
	mutex_unlock(&s->lock);
	return free_place;
}

static void unclaim(struct admin_server *s)
{
	mutex_lock(&s->lock);
	s->exclusive = NULL;
	mutex_unlock(&s->lock);
}

static const struct admin_command *command_of(struct admin_server *s, const char *name)
{
	for (const struct admin_command *c = s->config.commands; c->name; c++) {
		if (!strcmp(c->name, name))
			return c;
	}
	return NULL;
}

static void run_stream(struct admin_server *s, int fd, struct job *j)
{
	struct admin_stream stream = {.job = j, .fd = fd, .stop = &s->stop};
	struct worker pulse;

	if (!has_state(j))
		return;
	mutex_init(&stream.sending);
	worker_init(&pulse);
	stream.lacks_thread = worker_start(&pulse, keep_alive, &stream) != VS_OK;
	if (is_remote(j) || atomic_fetch_add(&s->streams, 1) < ADMIN_STREAMS_MAX) {
		j->err = j->command->stream(j->config->arg,
					    bytes_of(j->request->buf, j->request->len), &stream,
					    &j->out, j->why);
	} else {
		j->err = VS_ERR_BUSY;
		snprintf(j->why, sizeof j->why, "%u transfers are already running; try again",
			 ADMIN_STREAMS_MAX);
	}
	(void)worker_stop(&pulse);
	worker_fini(&pulse);
	mutex_fini(&stream.sending);
	if (!is_remote(j))
		atomic_fetch_sub(&s->streams, 1);
}

static void perform(struct admin_server *s, int fd, struct job *j)
{
	if (j->command->changes && s->config.read_only && atomic_load(s->config.read_only)) {
		j->err = VS_ERR_ROFS;
		snprintf(j->why, sizeof j->why,
			 "read-only file system: the store is mounted with the option ro");
		return;
	}
	if (j->command->exclusive && !claim(s, j)) {
		j->err = VS_ERR_BUSY;
		return;
	}
	if (j->command->stream) {
		run_stream(s, fd, j);
	} else if (j->command->exclusive) {
		logfile(LOG_ID_ADMIN_REQUEST, "%s started", j->command->name);
		run_watched(s, fd, j);
		logfile(LOG_ID_ADMIN_REQUEST, "%s ended: %s", j->command->name,
			j->why[0] ? j->why : vs_err_text(j->err));
	} else if (j->command->lengthy) {
		run_watched(s, fd, j);
	} else {
		run(j);
	}
	if (j->command->exclusive)
		unclaim(s);
}

static bool is_allowed(struct job *j)
{
	const struct admin_command *c = j->command;
	enum admin_role least = c->role;
	const char *arguments =
		c->raise_role ? c->raise_role(bytes_of(j->request->buf, j->request->len), &least)
			      : NULL;

	vs_assert(least <= c->role);
	if (c->is_monitored && j->caller->role == ADMIN_ROLE_MONITOR)
		return true;
	return admin_caller_may(j->caller, least, arguments ? arguments : c->name, j->why,
				sizeof j->why);
}

/* The line comes first, so that a crash cannot leave a change without one. */
static void perform_logged(struct admin_server *s, int fd, struct job *j)
{
	const bool is_logged = is_remote(j) && !j->command->is_unlogged;

	if (is_logged)
		admin_caller_log_request(j->caller, j->command->name,
					 bytes_of(j->request->buf, j->request->len));
	perform(s, fd, j);
	if (is_logged && j->err)
		admin_caller_log_failure(j->caller, j->command->name,
					 j->why[0] ? j->why : vs_err_text(j->err));
	if (j->record.number && j->err) {
		snprintf(j->record.failure, sizeof j->record.failure, "%.*s",
			 (int)sizeof j->record.failure - 1,
			 j->why[0] ? j->why : vs_err_text(j->err));
		(void)j->config->record(j->config->arg, &j->record, false);
	}
}

/* The same path can be another directory, in a container or after a rename. */
static bool is_for_other_mount(const struct admin_server *s, const struct admin_frame *request)
{
	struct admin_field f;

	return s->config.is_other_mount &&
	       !admin_find(bytes_of(request->buf, request->len), ADMIN_MOUNT, ADMIN_NUMBER, &f) &&
	       s->config.is_other_mount(s->config.arg, f.number);
}

static void serve_request(struct admin_server *s, int fd, const struct admin_caller *caller,
			  const struct admin_frame *request)
{
	struct admin_field f;
	struct job *j;
	char text[ADMIN_WHY_MAX];

	if (request->type != ADMIN_REQUEST ||
	    admin_find(bytes_of(request->buf, request->len), "command", ADMIN_TEXT, &f)) {
		answer_error(fd, VS_ERR_BAD_FRAME, "malformed request");
		return;
	}
	if (is_for_other_mount(s, request)) {
		answer_error(fd, VS_ERR_NOTSUP,
			     "the daemon at the path of this mount's data directory serves another "
			     "mount; "
			     "name the data directory itself, where the mount's daemon sees it");
		return;
	}
	j = calloc(1, sizeof *j);
	if (!j) {
		answer_error(fd, VS_ERR_NOMEM, "");
		return;
	}
	j->command = command_of(s, f.text);
	if (!j->command && s->is_client) {
		answer_error(fd, VS_ERR_NOTSUP, ADMIN_NEEDS_MEMBER);
		goto out;
	}
	if (!j->command) {
		snprintf(text, sizeof text,
			 "the daemon (version " VS_VERSION ") does not know the command %.64s",
			 f.text);
		answer_error(fd, VS_ERR_NOTSUP, text);
		goto out;
	}
	j->config = &s->config;
	j->request = request;
	j->caller = caller;
	j->out = writer_of(j->buf, sizeof j->buf);
	if (is_allowed(j))
		perform_logged(s, fd, j);
	else
		j->err = VS_ERR_ACCES;
	if (j->err)
		send_error(fd, j->err, j->why, j->repeat);
	else
		(void)!admin_send(fd, ADMIN_RESULT, bytes_of(j->buf, j->out.len), ADMIN_IO_MS);
out:
	free(j);
}

static void serve_caller(struct admin_server *s, int fd, const struct admin_caller *caller)
{
	struct admin_frame request;
	const enum vs_err err = admin_receive(fd, ADMIN_IO_MS, &s->stop, &request);

	if (err == VS_ERR_NOTSUP)
		answer_error(fd, err,
			     "the daemon (version " VS_VERSION
			     ") speaks another protocol version; use its own veristore-admin");
	else if (err == VS_ERR_BAD_FRAME)
		answer_error(fd, err, "");
	else if (!err)
		serve_request(s, fd, caller, &request);
	else if (atomic_load(&s->stop))
		defer_request(fd);
	if (err == VS_ERR_NOTSUP || err == VS_ERR_BAD_FRAME)
		logfile(LOG_ID_ADMIN_BAD_FRAME, "%s sent an invalid frame: %s", caller->text,
			vs_err_text(err));
}

void admin_server_serve(struct admin_server *s, int fd)
{
	struct admin_caller caller;
	uint32_t uid = 0;
	int pid = 0;

	if (!admin_peer(fd, &uid, &pid) || (uid != 0 && uid != geteuid())) {
		logfile(LOG_ID_ADMIN_REFUSED, "process %d of user %u was refused", pid, uid);
		answer_error(fd, VS_ERR_ACCES, "only the daemon's user and root have access");
		return;
	}
	admin_caller_init_local(&caller, uid, pid);
	serve_caller(s, fd, &caller);
}

static void *remote_thread(void *arg)
{
	struct remote *r = arg;

	serve_caller(r->server, r->fd, &r->caller);
	close(r->fd);
	atomic_store(&r->is_done, true);
	return NULL;
}

static void join_remote(struct remote *r)
{
	if (r->server)
		vs_assert(!pthread_join(r->thread, NULL));
	r->server = NULL;
}

bool admin_server_adopt(struct admin_server *s, int fd, const struct admin_caller *caller)
{
	struct remote *slot = NULL;
	bool is_taken;

	vs_assert(caller->role != ADMIN_ROLE_LOCAL);
	mutex_lock(&s->lock);
	for (struct remote *r = s->remotes; r < s->remotes + ADMIN_REMOTE_THREADS; r++) {
		if (atomic_load(&r->is_done))
			join_remote(r);
		if (!r->server)
			slot = r;
	}
	if (slot) {
		*slot = (struct remote){.server = s, .fd = fd, .caller = *caller};
		if (pthread_create(&slot->thread, NULL, remote_thread, slot))
			slot->server = NULL;
	}
	is_taken = slot && slot->server;
	mutex_unlock(&s->lock);
	return is_taken;
}

/* --- threads ----------------------------------------------------------------------- */

static enum vs_err ensure_listening(struct admin_server *s)
{
	enum vs_err err = VS_OK;
	int fd = -1;

	mutex_lock(&s->lock);
	if (s->listen_fd < 0) {
		err = s->is_client ? admin_listen_client(s->config.client_mount, ADMIN_BACKLOG, &fd)
				   : admin_listen(s->data_dir, ADMIN_BACKLOG, &fd);
		s->listen_fd = err ? -1 : fd;
	}
	mutex_unlock(&s->lock);
	if (fd >= 0 && !s->is_client)
		logfile(LOG_ID_ADMIN_LISTEN, "listening on %s/" ADMIN_SOCKET, s->data_dir);
	return err;
}

/* The next connection, or -1.  *timed_out: there was no event. */
static int await_connection(struct admin_server *s, int wait_ms, bool *timed_out)
{
	const bool listens = !ensure_listening(s);
	struct pollfd p[3] = {{.fd = s->listen_fd, .events = POLLIN},
			      {.fd = s->wake_fd, .events = POLLIN},
			      {.fd = s->spare_fd, .events = POLLIN}};
	const int ready = poll(p, 3, listens ? wait_ms : LISTEN_RETRY_MS);
	int fd;

	*timed_out = !ready;
	if (ready <= 0 || p[1].revents)
		return -1;
	/* another thread may have been faster: the socket does not block */
	fd = accept4(p[0].revents ? p[0].fd : p[2].fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
	/* out of descriptors or memory: let go of the CPU and try again */
	if (fd < 0 && errno != EAGAIN && errno != EINTR && errno != ECONNABORTED)
		poll(&p[1], 1, 100);
	return fd;
}

static void serve_thread(void *arg, uint32_t number, void *memory) NO_TSA
{
	struct admin_server *s = arg;
	bool timed_out = false;

	(void)number;
	(void)memory;
	while (!atomic_load(&s->stop) && !(timed_out && thread_pool_has_surplus(&s->threads))) {
		const int wait_ms =
			thread_pool_has_surplus(&s->threads) ? (int)THREAD_POOL_IDLE_MS : -1;
		int fd;

		mutex_unlock(&s->lock);
		fd = await_connection(s, wait_ms, &timed_out);
		mutex_lock(&s->lock);
		if (fd < 0)
			continue;
		thread_pool_begin_work(&s->threads);
		/* Otherwise further connections wait for their turn. */
		(void)thread_pool_keep_idle(&s->threads, 1);
		mutex_unlock(&s->lock);
		admin_server_serve(s, fd);
		close(fd);
		mutex_lock(&s->lock);
		thread_pool_end_work(&s->threads);
	}
}

static bool start_threads(struct admin_server *s)
{
	bool has_enough;

	mutex_lock(&s->lock);
	has_enough = thread_pool_keep_idle(&s->threads, THREADS_MIN);
	mutex_unlock(&s->lock);
	return has_enough;
}

static void stop_threads(struct admin_server *s)
{
	uint64_t one = 1;

	mutex_lock(&s->lock);
	atomic_store(&s->stop, 1);
	mutex_unlock(&s->lock);
	if (s->wake_fd >= 0)
		vs_assert(write(s->wake_fd, &one, sizeof one) == (ssize_t)sizeof one);
	thread_pool_join(&s->threads);
	for (unsigned i = 0; i < ADMIN_REMOTE_THREADS; i++)
		join_remote(&s->remotes[i]);
}

static void close_listener(int listen_fd)
{
	(void)shutdown(listen_fd, SHUT_RD); /* refuses further connections */
	for (int fd; (fd = accept4(listen_fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK)) >= 0;) {
		defer_request(fd);
		close(fd);
	}
	close(listen_fd);
}

static void free_server(struct admin_server *s)
{
	if (s->wake_fd >= 0)
		close(s->wake_fd);
	if (s->spare_fd >= 0)
		close_listener(s->spare_fd);
	if (s->listen_fd >= 0) {
		if (!s->is_client)
			admin_unlisten(s->data_dir);
		close_listener(s->listen_fd);
	}
	mutex_fini(&s->lock);
	free(s);
}

enum vs_err admin_server_start(const struct admin_server_config *config, struct admin_server **out)
{
	struct admin_server *s = calloc(1, sizeof *s);
	enum vs_err err = VS_ERR_NOMEM;

	vs_assert(config && config->commands && out);
	if (!s)
		return VS_ERR_NOMEM;
	mutex_init(&s->lock);
	thread_pool_init(&s->threads, (struct thread_pool_config){.mutex = &s->lock,
								  .run = serve_thread,
								  .arg = s,
								  .count_max = ADMIN_THREADS,
								  .count_min = THREADS_MIN,
								  .idle_min = 1});
	s->config = *config;
	s->listen_fd = s->spare_fd = s->wake_fd = -1;
	s->is_client = config->client_mount;
	if (!config->data_dir && !s->is_client) {
		*out = s;
		return VS_OK;
	}
	snprintf(s->data_dir, sizeof s->data_dir, "%s", s->is_client ? "" : config->data_dir);
	s->wake_fd = eventfd(0, EFD_CLOEXEC);
	if (s->wake_fd < 0)
		goto fail;
	err = ensure_listening(s);
	if (err && !s->is_client) {
		logfile(LOG_ID_ADMIN_UNAVAILABLE,
			"cannot create the admin socket: %s; meanwhile veristore-admin works only "
			"in this network namespace",
			vs_err_text(err));
		err = admin_listen_spare(s->data_dir, ADMIN_BACKLOG, &s->spare_fd);
	}
	if (err)
		goto fail;
	if (!start_threads(s)) {
		stop_threads(s);
		err = VS_ERR_NOMEM;
		goto fail;
	}
	*out = s;
	return VS_OK;
fail:
	free_server(s);
	return err;
}

void admin_server_stop(struct admin_server *s)
{
	if (!s)
		return;
	stop_threads(s);
	free_server(s);
}
