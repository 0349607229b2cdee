#include "tools/supervise/supervisor.h"

#include "engine/base/clock.h"
#include "fs/fuse/watchdog.h"
#include "fs/state/opstats.h"
#include "tools/common/logfile.h"
#include "tools/common/mountinfo.h"
#include "tools/common/presence.h"
#include "tools/supervise/succession.h"
#include "tools/supervise/supervised.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define FAILURES_MAX 5u
#define STABLE_NS UINT64_C(10000000000)
#define BACKOFF_US 100000u
#define REAP_MS 200u
#define TAKE_OVER_NS UINT64_C(30000000000) /* a stop waits so long for a worker to serve */
#define STOPPING_POLL_MS 100
#define EXIT_CANNOT_START 1
#define EXIT_GAVE_UP 2

struct supervisor {
	const struct supervisor_config *config;
	struct supervision *shared; /* only its head is used */
	char installed[MOUNTINFO_PATH_MAX], directory[MOUNTINFO_PATH_MAX];
	int memory, list, signals;
	uint32_t minor; /* of the mount's device */
	int device;     /* -1 before the first worker serves, and once the mount ends */
	int program;    /* of the last worker that served */
	bool is_ready;  /* a worker has served */
	struct watchdog *watchdog;
	int presence, listener;     /* these four may be -1 */
	int successor, predecessor; /* the latter until a worker serves */
	uint64_t inherited_ns;      /* when it sent the mount */
	sigset_t old_mask;
	int stop_signal;     /* 0: none has come */
	uint64_t waiting_ns; /* since when the stop waits for a worker; or 0 */
	uint32_t failures;   /* in a row */

	/* The present worker. */
	pid_t pid; /* -1: it could not be created */
	int socket;
	uint64_t serving_ns; /* since when; 0: not yet */
	bool has_written;    /* the list */
};

/* Workers rotate the log file, so it is opened for each line. */
static void say(const struct supervisor *s, enum logfile_id id, const char *text)
{
	if (logfile_open(s->shared->log, s->shared->log_file, LOG_LEVEL_INFO) &&
	    logfile_open(LOG_TARGET_SYSLOG, "", LOG_LEVEL_INFO))
		return;
	logfile(id, "%s: %s", s->shared->mountpoint, text);
	logfile_close();
}

static void close_if_open(int *fd)
{
	if (*fd >= 0)
		close(*fd);
	*fd = -1;
}

/* --- starting a worker --- */

/* True in the child. */
static bool fork_worker(struct supervisor *s)
{
	const pid_t parent = getpid();
	int pair[2];

	s->serving_ns = 0;
	s->has_written = false;
	s->pid = s->socket = -1;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
		return false;
	s->pid = fork();
	s->socket = pair[s->pid == 0];
	close(pair[s->pid != 0]);
	if (s->pid)
		return false;
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent)
		_exit(EXIT_CANNOT_START);
	unsetenv("NOTIFY_SOCKET");
	return true;
}

static _Noreturn void execute(const struct supervisor *s, bool installed, const char *order)
{
	int fds[] = {s->device, s->memory, s->socket, s->list};
	const int count = SUPERVISION_FDS - SUPERVISION_FD_DEVICE;
	const int program = fcntl(s->program, F_DUPFD_CLOEXEC, SUPERVISION_FDS);
	char text[MOUNTINFO_PATH_MAX + 128];

	/* The predecessor must not go on before this worker has ended too. */
	if (s->predecessor >= 0 && fcntl(s->predecessor, F_DUPFD, SUPERVISION_FDS) < 0)
		_exit(EXIT_CANNOT_START);
	for (int n = 0; n < count; n++)
		fds[n] = fcntl(fds[n], F_DUPFD_CLOEXEC, SUPERVISION_FDS);
	for (int n = 0; n < count; n++)
		if (dup2(fds[n], SUPERVISION_FD_DEVICE + n) < 0)
			_exit(EXIT_CANNOT_START);
	/* For relative paths in the options.  Nobody answers on the mount now. */
	if (!mountinfo_below(s->directory, s->shared->mountpoint))
		(void)!chdir(s->directory);
	setenv(SUPERVISION_VARIABLE, order, 1);
	if (installed || program < 0)
		execv(s->installed, s->config->argv);
	else
		fexecve(program, s->config->argv, environ);
	snprintf(text, sizeof text, "cannot execute %s: %s", s->installed, strerror(errno));
	say(s, LOG_ID_WORKER_ENDED, text);
	_exit(EXIT_CANNOT_START);
}

/* --- while it runs --- */

static void note_serving(struct supervisor *s, int device, int program)
{
	s->serving_ns = clock_mono_ns();
	close_if_open(&s->program);
	s->program = program;
	if (s->device >= 0) {
		close(device);
	} else {
		s->device = device;
		s->presence = presence_supervise(s->shared->session);
		s->listener = succession_listen(s->shared->mountpoint, s->minor);
	}
	if (s->is_ready)
		return;
	s->is_ready = true;
	s->watchdog = watchdog_start(s->minor);
	if (s->predecessor >= 0)
		succession_confirm(s->predecessor);
	close_if_open(&s->predecessor);
	s->config->ready();
}

/* The latest one counts. */
static void accept_successor(struct supervisor *s)
{
	for (int fd; (fd = succession_accept(s->listener)) >= 0; s->successor = fd)
		close_if_open(&s->successor);
}

/* False: the worker has closed its descriptors, so none of its threads can answer any more. */
static bool receive(struct supervisor *s)
{
	_Alignas(struct cmsghdr) char control[CMSG_SPACE(2 * sizeof(int))];
	struct supervision_message message;
	struct msghdr m = {.msg_iov = &(struct iovec){&message, sizeof message},
			   .msg_iovlen = 1,
			   .msg_control = control,
			   .msg_controllen = sizeof control};
	const ssize_t got = recvmsg(s->socket, &m, MSG_CMSG_CLOEXEC);
	int fds[2] = {-1, -1};

	if (got <= 0)
		return got < 0 && errno == EINTR;
	if (CMSG_FIRSTHDR(&m))
		memcpy(fds, CMSG_DATA(CMSG_FIRSTHDR(&m)),
		       CMSG_FIRSTHDR(&m)->cmsg_len - CMSG_LEN(0));
	if (message.event == SUPERVISION_SERVING) {
		s->minor = message.minor;
		note_serving(s, fds[0], fds[1]);
	} else if (message.event == SUPERVISION_WRITTEN) {
		s->has_written = true;
	} else if (message.event == SUPERVISION_SIGNALLED) {
		s->stop_signal = SIGTERM;
	} else if (message.event == SUPERVISION_ENDING && s->device >= 0) {
		close_if_open(&s->device);
		close_if_open(&s->listener);
		s->config->ending();
	}
	return true;
}

/* Returns its wait status.  A thread that waits in a notification delays that (kernel.c). */
static int reap(const struct supervisor *s)
{
	int status;

	for (uint32_t ms = 0; ms < REAP_MS || s->device < 0; ms++) {
		for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;)
			if (pid == s->pid)
				return status;
		usleep(1000);
	}
	kill(s->pid, SIGKILL);
	return W_EXITCODE(0, SIGKILL);
}

/* Collect the workers that ended too late for reap. */
static void reap_earlier(const struct supervisor *s)
{
	siginfo_t child;

	while (!waitid(P_ALL, 0, &child, WEXITED | WNOHANG | WNOWAIT) && child.si_pid &&
	       child.si_pid != s->pid)
		(void)waitpid(child.si_pid, NULL, 0);
}

static bool is_overdue(const struct supervisor *s)
{
	return s->waiting_ns && !s->serving_ns && clock_mono_ns() - s->waiting_ns > TAKE_OVER_NS;
}

/* False: the worker has yet to take over. */
static bool pass_stop(struct supervisor *s)
{
	if (s->serving_ns || s->device < 0)
		return !kill(s->pid, s->stop_signal);
	if (!s->waiting_ns)
		s->waiting_ns = clock_mono_ns();
	return is_overdue(s) && !kill(s->pid, SIGKILL);
}

/* Whether the predecessor had better go on with the mount. */
static bool gives_back(const struct supervisor *s)
{
	return s->predecessor >= 0 &&
	       (s->stop_signal ||
		clock_mono_ns() - s->inherited_ns > SUCCESSION_S * UINT64_C(1000000000));
}

static int await_worker(struct supervisor *s)
{
	for (bool runs = s->pid > 0, told = false; runs;) {
		struct pollfd p[] = {{s->socket, POLLIN, 0},
				     {s->signals, POLLIN, 0},
				     {s->listener, POLLIN, 0}};
		struct signalfd_siginfo info;

		reap_earlier(s);
		if (gives_back(s))
			kill(s->pid, SIGKILL);
		else if (s->stop_signal && !told)
			told = pass_stop(s);
		(void)poll(p, 3,
			   (s->stop_signal && !told) || s->predecessor >= 0 ? STOPPING_POLL_MS
									    : -1);
		if (p[2].revents)
			accept_successor(s);
		if (p[1].revents && read(s->signals, &info, sizeof info) > 0 &&
		    info.ssi_signo != SIGCHLD) {
			s->stop_signal = (int)info.ssi_signo;
			told = false;
		}
		runs = !p[0].revents || receive(s);
	}
	close(s->socket);
	return s->pid > 0 ? reap(s) : W_EXITCODE(EXIT_CANNOT_START, 0);
}

/* --- after its end --- */

static bool is_unmounted(const struct supervisor *s)
{
	return poll(&(struct pollfd){.fd = s->device}, 1, 0) > 0;
}

static _Noreturn void finish(const struct supervisor *s, int status)
{
	struct mountinfo m;

	if (s->stop_signal && s->device >= 0 && !is_unmounted(s) &&
	    mountinfo_veristore(s->shared->mountpoint, &m) && m.minor == s->minor)
		(void)s->config->unmount(m.point);
	if (status)
		watchdog_abort(s->watchdog);
	else
		watchdog_stop(s->watchdog);
	_exit(status);
}

/* Returns if another worker is to follow. */
static void note_end(struct supervisor *s, int status)
{
	const bool exited = WIFEXITED(status);
	const int code = exited ? WEXITSTATUS(status) : WTERMSIG(status);
	char how[64], text[200];

	snprintf(how, sizeof how, "the worker %s %d",
		 exited ? "exited with status" : "was killed by signal", code);
	if (!exited || s->pid < 0 || s->predecessor >= 0)
		s->config->failed(how);
	if (s->predecessor >= 0)
		_exit(EXIT_CANNOT_START);
	/* A worker that has served exits only for a cause that it has logged, such as its disk. */
	if (s->device < 0 || (exited && s->serving_ns))
		finish(s, exited ? code : EXIT_GAVE_UP);
	if (!s->serving_ns && is_unmounted(s))
		finish(s, EXIT_GAVE_UP);
	if (is_overdue(s)) {
		say(s, LOG_ID_STOP_FAILED,
		    "no worker took over in time for the stop; unsaved data is lost");
		finish(s, EXIT_GAVE_UP);
	}
	s->shared->crashes++;
	if (s->serving_ns && (code == SIGKILL || clock_mono_ns() - s->serving_ns > STABLE_NS))
		s->failures = 0;
	else if (++s->failures == FAILURES_MAX) {
		snprintf(text, sizeof text,
			 "%s; after %u failures in a row the mount ends: remove the cause and "
			 "mount again",
			 how, FAILURES_MAX);
		say(s, LOG_ID_CRASH_LOOP, text);
		finish(s, EXIT_GAVE_UP);
	}
	snprintf(text, sizeof text, "%s; starting another", how);
	say(s, LOG_ID_WORKER_ENDED, text);
	usleep(s->failures ? (s->failures - 1) * BACKOFF_US : 0);
}

/* Have the program of the last worker write the list.  False: that program has to go on. */
static bool write_list(struct supervisor *s)
{
	int status;

	if (fork_worker(s))
		execute(s, false, SUPERVISION_WRITE_LIST);
	status = await_worker(s);
	if (s->has_written)
		s->shared->version = 0;
	else
		note_end(s, status);
	return s->has_written;
}

/* After the list is written.  Returns if there is no successor, or it has failed. */
static void pass_on(struct supervisor *s)
{
	const struct succession_fds fds = {s->device, s->memory, s->list, s->listener, s->presence};
	struct supervision_options *o = &s->shared->options;

	accept_successor(s);
	if (s->successor < 0 || s->stop_signal || o->proposed)
		return;
	if (!o->working) {
		snprintf(o->text[0], sizeof o->text[0], "%s", s->config->options);
		o->working = 1;
	}
	if (!succession_pass(s->successor, &fds))
		return;
	say(s, LOG_ID_STOPPED, "another supervisor has taken over");
	watchdog_stop(s->watchdog);
	_exit(EXIT_SUCCESS);
}

/* The first worker has been started. */
static _Noreturn void supervise(struct supervisor *s, uint32_t restarts)
{
	for (;;) {
		const int status = await_worker(s);
		const bool was_killed = WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL;
		bool planned = s->shared->restarts != restarts && s->device >= 0;

		restarts = s->shared->restarts;
		if (planned) {
			s->failures = 0;
			planned = write_list(s);
		} else {
			note_end(s, status);
		}
		if (planned)
			pass_on(s);
		close_if_open(&s->successor);
		if (fork_worker(s))
			execute(s, planned,
				was_killed ? SUPERVISION_HAS_LIST SUPERVISION_KILLED
					   : SUPERVISION_HAS_LIST);
	}
}

static _Noreturn void cannot_start(const struct supervisor *s, const char *why)
{
	char text[200];

	snprintf(text, sizeof text, "cannot start the supervisor: %s", why);
	s->config->failed(text);
	_exit(EXIT_CANNOT_START);
}

static void prepare(struct supervisor *s, const struct supervisor_config *config)
{
	sigset_t set;

	*s = (struct supervisor){.config = config,
				 .device = -1,
				 .program = -1,
				 .presence = -1,
				 .listener = -1,
				 .successor = -1,
				 .predecessor = -1};
	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGHUP);
	sigaddset(&set, SIGCHLD);
	sigprocmask(SIG_BLOCK, &set, &s->old_mask);
	signal(SIGCHLD, SIG_DFL);
	signal(SIGPIPE, SIG_IGN);
	signal(SIGUSR1, SIG_IGN);
	if (!getcwd(s->directory, sizeof s->directory))
		*s->directory = 0;
	s->signals = signalfd(-1, &set, SFD_CLOEXEC);
	if (s->signals < 0 ||
	    mountinfo_absolute((const char *)getauxval(AT_EXECFN), s->installed) ||
	    setenv(SUPERVISION_PROGRAM, s->installed, 1))
		cannot_start(s, strerror(errno));
}

void supervisor_run(const struct supervisor_config *config)
{
	struct supervisor s;

	prepare(&s, config);
	s.memory = memfd_create("veristore-supervision", MFD_CLOEXEC);
	s.list = memfd_create("veristore-mount-state", MFD_CLOEXEC);
	if (s.memory < 0 || s.list < 0 || ftruncate(s.memory, sizeof *s.shared) ||
	    !(s.shared = supervised_map(s.memory)))
		cannot_start(&s, strerror(errno));
	s.shared->version = SUPERVISION_VERSION;
	if (!fork_worker(&s))
		supervise(&s, 0);
	sigprocmask(SIG_SETMASK, &s.old_mask, NULL);
	close(s.signals);
	close(s.memory);
	close(s.list);
	supervised_begin(s.shared, s.socket);
}

void supervisor_take_over(const struct supervisor_config *config, const char *mountpoint,
			  bool (*restart)(const struct mountinfo *m))
{
	struct succession_fds fds;
	struct supervisor s;
	struct mountinfo m;
	uint32_t restarts;

	prepare(&s, config);
	if (!mountinfo_veristore(mountpoint, &m))
		cannot_start(&s, "there is no mount to take over");
	s.predecessor = succession_connect(m.point, m.minor);
	if (s.predecessor < 0)
		cannot_start(&s, "the mount has no supervisor that passes it on");
	if (!restart(&m))
		_exit(EXIT_CANNOT_START);
	if (!succession_receive(s.predecessor, &fds))
		cannot_start(&s, "the present one has kept the mount");
	s.device = fds.device;
	s.memory = fds.memory;
	s.list = fds.list;
	s.listener = fds.listener;
	s.presence = fds.presence;
	s.inherited_ns = clock_mono_ns();
	s.shared = supervised_map(s.memory);
	if (!s.shared)
		cannot_start(&s, strerror(errno));
	restarts = s.shared->restarts;
	if (fork_worker(&s))
		execute(&s, true, SUPERVISION_HAS_LIST);
	supervise(&s, restarts);
}
