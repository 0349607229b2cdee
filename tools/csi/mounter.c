#include "tools/csi/mounter.h"

#include "tools/common/words.h"
#include "tools/config/config.h"
#include "tools/csi/name_lock.h"
#include "tools/csi/names.h"
#include "tools/supervise/succession.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define STOP_POLL_US 10000u
#define STOP_POLLS 9000u      /* more than a client waits for a majority and for a worker */
#define SUCCESSOR_POLLS 3000u /* more than it takes for one client */
#define PAUSE_MAX_S 256u      /* the programs of a mount wait during each attempt */
#define NOTIFY_MAX 64u

/* The standard error of a client. */
struct output {
	int fd;
	char volume[NAMES_MAX];
	char pending[2048];
	char complaint[GRPC_WHY_MAX]; /* its last line that did not begin with the time */
	size_t pending_len;
};

/* --- a client's messages --- */

/* Log the lines that arrive, with the volume's name.  False: the client has ended. */
static bool forward(struct output *o)
{
	const ssize_t got = TEMP_FAILURE_RETRY(
		read(o->fd, o->pending + o->pending_len, sizeof o->pending - 1 - o->pending_len));

	if (got <= 0)
		return false;
	o->pending_len += (size_t)got;
	for (;;) {
		const char *end = memchr(o->pending, '\n', o->pending_len);
		const size_t len = end ? (size_t)(end - o->pending) : o->pending_len;

		if (!end && len < sizeof o->pending - 1)
			return true;
		words_line(stderr, "%s: %.*s", o->volume, (int)len, o->pending);
		if (!isdigit((unsigned char)*o->pending))
			grpc_explain(o->complaint, "%.*s", (int)len, o->pending);
		o->pending_len -= len + !!end;
		memmove(o->pending, o->pending + len + !!end, o->pending_len);
	}
}

/* It owns the output. */
static void *forward_until_end(void *arg)
{
	struct output *o = arg;

	while (forward(o))
		;
	close(o->fd);
	free(o);
	return NULL;
}

/* --- starting a client --- */

/* A socket for the readiness protocol of systemd, and the variable that names it.  -1: errno. */
static int open_notify_socket(char variable[NOTIFY_MAX])
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	socklen_t len = sizeof address;
	const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return -1;
	if (bind(fd, (struct sockaddr *)&address, sizeof address.sun_family) ||
	    getsockname(fd, (struct sockaddr *)&address, &len)) {
		close(fd);
		return -1;
	}
	snprintf(variable, NOTIFY_MAX, "NOTIFY_SOCKET=@%.16s", address.sun_path + 1);
	return fd;
}

/* The first variable of a name counts.  NULL: out of memory. */
static char **environment_with(char *variable, char *last)
{
	size_t count = 0;
	char **list;

	while (environ[count])
		count++;
	list = calloc(count + 3, sizeof *list);
	if (list) {
		list[0] = variable;
		memcpy(list + 1, environ, count * sizeof *list);
		list[count + 1] = last;
	}
	return list;
}

static _Noreturn void become_client(const struct mounter *m, const char *volume, int output,
				    char **argv, char **environment)
{
	static const char failed[] = "cannot lock the state directory or execute veristore\n";
	sigset_t none;

	sigemptyset(&none);
	if (dup2(output, STDERR_FILENO) >= 0 && !sigprocmask(SIG_SETMASK, &none, NULL) &&
	    state_become_client(&m->state, volume))
		execve(m->program, argv, environment);
	(void)!write(STDERR_FILENO, failed, sizeof failed - 1);
	_exit(1);
}

/* Returns its standard error.  -1: errno. */
static int spawn(struct mounter *m, const Csi__StartRequest *r, char *notify, bool takes_over)
{
	char source[CONFIG_PATH_MAX], options[CONFIG_GIVEN_MAX + sizeof m->options];
	char *argv[] = {m->program, source, r->path, "-f", "-o", options, NULL};
	char **environment = environment_with(notify, takes_over ? SUCCESSION_VARIABLE "=1" : NULL);
	int fds[2] = {-1, -1};
	pid_t pid = -1;

	snprintf(source, sizeof source, "%s/%s", m->server, r->volume_id);
	snprintf(options, sizeof options, "%s%s%s%s", m->options,
		 r->is_exclusive ? ",exclusive" : "", *r->options ? "," : "", r->options);
	if (environment && !pipe2(fds, O_CLOEXEC)) {
		pid = fork();
		if (!pid)
			become_client(m, r->volume_id, fds[1], argv, environment);
		close(fds[1]);
		if (pid < 0)
			close(fds[0]);
	}
	free(environment);
	return pid < 0 ? -1 : fds[0];
}

/* False: the client has ended instead. */
static bool await_readiness(int notify, struct output *o)
{
	for (;;) {
		struct pollfd p[] = {{notify, POLLIN, 0}, {o->fd, POLLIN, 0}};
		char word[32] = "";

		(void)poll(p, 2, -1);
		if (p[0].revents && read(notify, word, sizeof word - 1) > 0 &&
		    !strcmp(word, "READY=1"))
			return true;
		if (p[1].revents && !forward(o))
			return false;
	}
}

static enum grpc_code explain_failure(const struct output *o, char *why)
{
	char missing[NAMES_MAX + 64];

	snprintf(missing, sizeof missing, "the directory /%s does not exist", o->volume);
	if (strstr(o->complaint, missing))
		return grpc_fail(why, GRPC_NOT_FOUND, "volume '%s' does not exist", o->volume);
	if (strstr(o->complaint, CONFIG_CLIENT_EXCLUDED))
		return grpc_fail(
			why, GRPC_FAILED_PRECONDITION,
			"volume '%s' is in use on another node, and its access mode allows one",
			o->volume);
	return grpc_fail(why, GRPC_UNAVAILABLE, "the client did not start: %s", o->complaint);
}

static void signal_client(void *arg, const char *volume)
{
	const struct mounter *m = arg;
	const pid_t pid = state_own_client(&m->state, volume);

	if (pid > 0)
		(void)kill(pid, SIGTERM);
}

static enum grpc_code stop_client(struct mounter *m, const char *volume, char *why)
{
	signal_client(m, volume);
	for (uint32_t polls = 0; state_own_client(&m->state, volume); polls++) {
		if (polls == STOP_POLLS)
			return grpc_fail(why, GRPC_DEADLINE_EXCEEDED,
					 "the client of %s has not stopped yet", volume);
		usleep(STOP_POLL_US);
	}
	if (state_client_runs(&m->state, volume))
		return grpc_fail(why, GRPC_UNAVAILABLE, "another mounter has the client of %s",
				 volume);
	state_forget_client(&m->state, volume);
	return GRPC_OK;
}

static enum grpc_code start_client(struct mounter *m, const Csi__StartRequest *r, bool takes_over,
				   char *why)
{
	char variable[NOTIFY_MAX], unused[GRPC_WHY_MAX];
	struct output *o = calloc(1, sizeof *o);
	enum grpc_code code = GRPC_OK;
	pthread_t thread;
	int notify;

	if (!o)
		return grpc_no_memory(why);
	snprintf(o->volume, sizeof o->volume, "%s", r->volume_id);
	notify = open_notify_socket(variable);
	o->fd = notify < 0 ? -1 : spawn(m, r, variable, takes_over);
	if (o->fd < 0)
		code = grpc_fail(why, GRPC_INTERNAL, "cannot start a client: %m");
	else if (!await_readiness(notify, o))
		code = explain_failure(o, why);
	else if (pthread_create(&thread, NULL, forward_until_end, o))
		code = grpc_fail(why, GRPC_RESOURCE_EXHAUSTED, "cannot create a thread");
	else
		pthread_detach(thread);
	if (notify >= 0)
		close(notify);
	if (!code)
		return GRPC_OK;
	if (o->fd >= 0)
		close(o->fd);
	free(o);
	(void)stop_client(m, r->volume_id, unused);
	return code;
}

/* --- the calls --- */

static enum grpc_code start(struct grpc_call *call, const void *request)
{
	const Csi__StartRequest *r = request;
	struct mounter *m = call->arg;
	struct name_lock lock;
	enum grpc_code code = names_check_volume_id(r->volume_id, call->why);

	if (!code && (*r->path != '/' || strlen(r->options) >= CONFIG_GIVEN_MAX))
		code = grpc_fail(call->why, GRPC_INVALID_ARGUMENT, "invalid path or options");
	if (code || (code = name_lock_take(&lock, r->volume_id, NAME_LOCK_WAIT_MS, call->why)))
		return code;
	if (atomic_load(&m->is_stopping))
		code = grpc_fail(call->why, GRPC_UNAVAILABLE, "it is stopping");
	else if (!state_client_runs(&m->state, r->volume_id))
		code = start_client(m, r, false, call->why);
	name_lock_release(&lock);
	return code;
}

static enum grpc_code stop(struct grpc_call *call, const void *request)
{
	const Csi__Id *r = request;
	struct name_lock lock;
	enum grpc_code code = names_check_volume_id(r->id, call->why);

	if (code || (code = name_lock_take(&lock, r->id, NAME_LOCK_WAIT_MS, call->why)))
		return code;
	code = stop_client(call->arg, r->id, call->why);
	name_lock_release(&lock);
	return code;
}

const struct grpc_method mounter_methods[] = {
	{MOUNTER_START, GRPC_CHANGE, &csi__start_request__descriptor, start},
	{MOUNTER_STOP, GRPC_CHANGE, &csi__id__descriptor, stop},
	{0},
};

/* --- taking over --- */

struct round {
	struct mounter *m;
	bool is_complete, has_failed;
};

static bool has_foreign_client(const struct mounter *m, const char *volume)
{
	return !state_own_client(&m->state, volume) && state_client_runs(&m->state, volume);
}

static bool is_signalled(void)
{
	sigset_t pending;

	return !sigpending(&pending) &&
	       (sigismember(&pending, SIGTERM) || sigismember(&pending, SIGINT));
}

static enum grpc_code succeed_client(struct mounter *m, const char *volume, char *why)
{
	Csi__StartRequest *record;
	enum grpc_code code = state_read_volume(&m->state, volume, &record, why);

	if (!code)
		code = record ? start_client(m, record, true, why)
			      : grpc_fail(why, GRPC_NOT_FOUND, "it is not staged");
	csi__start_request__free_unpacked(record, NULL);
	return code;
}

static void take_over(void *arg, const char *volume)
{
	struct round *r = arg;
	struct mounter *m = r->m;
	char why[GRPC_WHY_MAX];
	struct name_lock lock;

	if (!has_foreign_client(m, volume))
		return;
	if (m->pause_left_s || is_signalled() || state_has_other_mounter(&m->state, true) ||
	    name_lock_take(&lock, volume, 0, why)) {
		r->is_complete = false;
		return;
	}
	if (has_foreign_client(m, volume) && succeed_client(m, volume, why)) {
		words_line(stderr, "TakeOver(%s): %s; a mounter of 0.5.0 needs a drain of the node",
			   volume, why);
		r->is_complete = false;
		r->has_failed = true;
	}
	name_lock_release(&lock);
}

bool mounter_take_charge(struct mounter *m)
{
	struct round r = {.m = m, .is_complete = true};

	m->pause_left_s -= m->pause_left_s > 0;
	state_each(m->state.clients, take_over, &r);
	if (r.is_complete)
		m->pause_s = m->pause_left_s = 0;
	if (r.has_failed)
		m->pause_s = m->pause_left_s =
			m->pause_s < PAUSE_MAX_S ? 2 * m->pause_s + 1 : m->pause_s;
	return r.is_complete && !state_has_other_mounter(&m->state, true);
}

/* --- the start and the end --- */

static enum grpc_code find_program(char program[PATH_MAX], char *why)
{
	char self[PATH_MAX];

	if (!realpath("/proc/self/exe", self))
		return grpc_fail(why, GRPC_INTERNAL, "/proc/self/exe: %m");
	snprintf(program, PATH_MAX, "%.*s/veristore", (int)(strrchr(self, '/') - self), self);
	return access(program, X_OK) ? grpc_fail(why, GRPC_INTERNAL, "%s: %m", program) : GRPC_OK;
}

enum grpc_code mounter_init(struct mounter *m, const char *server, const char *identity,
			    const char *options, char *why)
{
	static struct config config; /* too large for the stack */
	const char *const argv[] = {"veristore", server, "/", "-o", m->options};
	enum grpc_code code;

	m->server = server;
	snprintf(m->options, sizeof m->options, "old-versions=hidden,%s%ssupervise%s%s%s", options,
		 *options ? "," : "", identity ? ",identity=\"" : "", identity ? identity : "",
		 identity ? "\"" : "");
	if (config_parse(5, argv, &config, why))
		return GRPC_INVALID_ARGUMENT;
	if (!config.client.seed_count || *config.client.subdirectory)
		return grpc_fail(why, GRPC_INVALID_ARGUMENT,
				 "expected a server like " CONFIG_SCHEME
				 "HOST:PORT, without a path");
	/* The kernel then collects the clients, and the orphans of a container too. */
	signal(SIGCHLD, SIG_IGN);
	code = find_program(m->program, why);
	return code ? code : state_enter_mounter(&m->state, why);
}

/* has_failed: the other mounter has left one client here, so it is not waited for again. */
static void await_successor(void *arg, const char *volume)
{
	struct round *r = arg;
	const struct state *s = &r->m->state;

	for (uint32_t polls = 0; !r->has_failed && state_own_client(s, volume); polls++) {
		r->has_failed = polls == SUCCESSOR_POLLS || !state_has_other_mounter(s, false);
		usleep(STOP_POLL_US);
	}
}

static void await_client(void *arg, const char *volume)
{
	char why[GRPC_WHY_MAX];

	if (stop_client(arg, volume, why) == GRPC_DEADLINE_EXCEEDED)
		words_line(stderr, "veristore-csi: %s", why);
}

void mounter_stop_all(struct mounter *m)
{
	atomic_store(&m->is_stopping, true);
	state_leave_mounter(&m->state);
	state_each(m->state.clients, await_successor, &(struct round){.m = m});
	state_each(m->state.clients, signal_client, m);
	state_each(m->state.clients, await_client, m);
}
