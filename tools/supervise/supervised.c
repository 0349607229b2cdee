#include "tools/supervise/supervised.h"

#include "engine/base/assert.h"
#include "engine/base/checksum.h"
#include "engine/base/signal_mask.h"
#include "engine/base/worker.h"
#include "fs/state/redo.h"
#include "tools/supervise/mount_state.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define POLL_MS 50u
#define HEAD_BYTES 16384u

enum course { RUNNING, RESTARTING, ENDING };

static struct supervision *shared;
static int to_supervisor;
static FILE *list; /* or NULL */
static bool resumes;
static atomic_bool serves;
static _Atomic enum course course;
static struct worker stand_in;
static uint64_t wait_left_ms;

struct supervision *supervised_map(int fd)
{
	void *p = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

	if (p == MAP_FAILED)
		return NULL;
	(void)madvise(p, sizeof *shared, MADV_DONTDUMP); /* a dump would allocate all of it */
	return p;
}

void supervised_begin(struct supervision *memory, int socket)
{
	shared = memory;
	to_supervisor = socket;
	handle_table_open(&shared->handles);
	redo_open(shared->handles.block);
}

/* Looks after the mount while this worker waits for its cluster. */
static uint32_t stand_in_step(void *unused, bool timed_out)
{
	sigset_t pending;

	(void)unused;
	(void)timed_out;
	if (!sigpending(&pending) &&
	    (sigismember(&pending, SIGTERM) || sigismember(&pending, SIGINT) ||
	     sigismember(&pending, SIGHUP)))
		supervised_note_signal();
	if (wait_left_ms >= POLL_MS) {
		wait_left_ms -= POLL_MS;
		return POLL_MS;
	}
	if (poll(&(struct pollfd){.fd = SUPERVISION_FD_DEVICE}, 1, 0) > 0)
		_exit(EXIT_FAILURE); /* it was unmounted */
	inflight_refuse(POLL_MS);
	return 0;
}

static bool start_stand_in(void)
{
	const sigset_t old = signal_mask_block();
	enum vs_err err;

	worker_init(&stand_in);
	err = worker_start(&stand_in, stand_in_step, NULL);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	return !err;
}

/* A hash of its size and its first bytes, which in a program include the build id.  0: unknown. */
static uint64_t identify_file(const char *path)
{
	const int fd = path ? open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;
	uint8_t head[HEAD_BYTES];
	struct stat st;
	const ssize_t len = fd < 0 || fstat(fd, &st) ? -1 : read(fd, head, sizeof head);

	if (fd >= 0)
		close(fd);
	return len < 0 ? 0 : checksum_xxh3(head, (size_t)len) + (uint64_t)st.st_size;
}

static void tell(enum supervision_event event)
{
	const struct supervision_message message = {.event = (char)event};

	if (shared)
		(void)!send(to_supervisor, &message, sizeof message, MSG_NOSIGNAL);
}

/* Unlike a version, it tells builds apart without anybody's care. */
static uint32_t own_stamp(void)
{
	return (uint32_t)identify_file("/proc/self/exe") | 1u << 31;
}

static bool has_own_layout(const struct supervision *memory)
{
	struct stat st;

	return !fstat(SUPERVISION_FD_MEMORY, &st) && st.st_size == sizeof *memory &&
	       (memory->version == SUPERVISION_VERSION || memory->version == own_stamp());
}

static _Noreturn void write_list(struct supervision *memory)
{
	FILE *f = has_own_layout(memory) ? fdopen(SUPERVISION_FD_LIST, "w") : NULL;

	if (!f || fseek(f, 0, SEEK_SET) || ftruncate(SUPERVISION_FD_LIST, 0) ||
	    !mount_state_write(&memory->inflight, &memory->handles, f))
		_exit(EXIT_FAILURE);
	shared = memory;
	to_supervisor = SUPERVISION_FD_SOCKET;
	tell(SUPERVISION_WRITTEN);
	_exit(EXIT_SUCCESS);
}

static bool read_list(struct supervision *memory)
{
	if (!list || fseek(list, 0, SEEK_END) || ftell(list) <= 0)
		return false;
	rewind(list);
	memory->version = 0;
	if (ftruncate(SUPERVISION_FD_MEMORY, SUPERVISION_HEAD_BYTES) ||
	    ftruncate(SUPERVISION_FD_MEMORY, sizeof *memory) ||
	    !mount_state_read(list, &memory->inflight, &memory->handles))
		return false;
	memory->version = own_stamp();
	return true;
}

/* Call before the first request is served, which outdates it. */
static void discard_list(void)
{
	if (!list)
		return;
	vs_assert(!ftruncate(SUPERVISION_FD_LIST, 0));
	fclose(list);
	list = NULL;
}

bool supervised_attach(void)
{
	const char *order = getenv(SUPERVISION_VARIABLE);
	struct supervision *memory;

	if (!order)
		return true;
	memory = supervised_map(SUPERVISION_FD_MEMORY);
	if (!memory)
		return false;
	if (strstr(order, SUPERVISION_WRITE_LIST))
		write_list(memory);
	if (strstr(order, SUPERVISION_HAS_LIST) &&
	    (fcntl(SUPERVISION_FD_LIST, F_SETFD, FD_CLOEXEC) ||
	     !(list = fdopen(SUPERVISION_FD_LIST, "r"))))
		return false;
	if (!has_own_layout(memory) && !read_list(memory))
		return false;
	if (strstr(order, SUPERVISION_KILLED))
		inflight_reset_repeats(&memory->inflight);
	unsetenv(SUPERVISION_VARIABLE);
	if (memory->crashes != memory->crashes_before)
		memory->options.proposed = 0;
	supervised_begin(memory, SUPERVISION_FD_SOCKET);
	resumes = true;
	return true;
}

const char *supervised_options(void)
{
	const struct supervision_options *o = resumes ? &shared->options : NULL;
	const uint32_t slot = !o ? 0 : o->proposed ? o->proposed : o->working;

	return slot ? o->text[slot - 1] : NULL;
}

bool supervised_succeed(struct config *config)
{
	vs_assert(resumes);
	for (int fd = SUPERVISION_FD_DEVICE; fd <= SUPERVISION_FD_SOCKET; fd++)
		(void)fcntl(fd, F_SETFD, FD_CLOEXEC);
	(void)fcntl(SUPERVISION_FD_DEVICE, F_SETFL, 0); /* see inflight_refuse */
	(void)prctl(PR_SET_NAME, "veristore");          /* fexecve names it after a descriptor */
	inflight_open(&shared->inflight, SUPERVISION_FD_DEVICE);
	config->mount_flags = shared->mount_flags;
	config->read_only = config->mount_flags & MS_RDONLY;
	/* This worker could not recall what the last one has let the kernel cache (grant.h). */
	if (config->cluster.node || config->client.seed_count)
		usleep(config->lease_ms / 3 * 1000);
	wait_left_ms = config->cluster.timeout_s * UINT64_C(1000);
	return start_stand_in();
}

void supervised_stand_down(void)
{
	if (resumes)
		(void)worker_stop(&stand_in);
}

struct supervision *supervised_memory(void)
{
	return shared;
}

const char *supervised_program(void)
{
	return supervised_memory() ? getenv(SUPERVISION_PROGRAM) : NULL;
}

bool supervised_program_has_failed(void)
{
	const uint64_t installed = identify_file(supervised_program());
	const uint64_t own = identify_file("/proc/self/exe");

	return installed && installed == shared->tried_program && own && own != installed;
}

bool supervised_resumes(void)
{
	return resumes;
}

bool supervised_keeps_trying(void)
{
	return resumes && !shared->options.proposed;
}

bool supervised_is_taking_over(void)
{
	return resumes && !serves;
}

void supervised_serve(int device)
{
	_Alignas(struct cmsghdr) char control[CMSG_SPACE(2 * sizeof(int))] = {0};
	struct supervision_message message = {.event = SUPERVISION_SERVING};
	struct msghdr m = {.msg_iov = &(struct iovec){&message, sizeof message},
			   .msg_iovlen = 1,
			   .msg_control = control,
			   .msg_controllen = sizeof control};
	struct cmsghdr *c = CMSG_FIRSTHDR(&m);
	int fds[2] = {device};

	if (!shared)
		return;
	message.minor = minor(shared->inflight.device);
	fds[1] = open("/proc/self/exe", O_PATH | O_CLOEXEC);
	c->cmsg_level = SOL_SOCKET;
	c->cmsg_type = SCM_RIGHTS;
	c->cmsg_len = CMSG_LEN(fds[1] < 0 ? sizeof device : sizeof fds);
	memcpy(CMSG_DATA(c), fds, sizeof fds);
	if (sendmsg(to_supervisor, &m, MSG_NOSIGNAL) < 0)
		_exit(EXIT_FAILURE);
	if (fds[1] >= 0)
		close(fds[1]);
	discard_list();
	if (shared->crashes == shared->crashes_before)
		shared->tried_program = 0;
	if (shared->options.proposed)
		shared->options.working = shared->options.proposed;
	shared->options.proposed = 0;
	serves = true;
}

void supervised_note_signal(void)
{
	tell(SUPERVISION_SIGNALLED);
}

/* Returns the course so far, which stays unless it is RUNNING. */
static enum course take_course(enum course next)
{
	enum course was = RUNNING;

	atomic_compare_exchange_strong(&course, &was, next);
	return was;
}

void supervised_end(void)
{
	while (take_course(ENDING) == RESTARTING)
		usleep(POLL_MS * 1000);
	tell(SUPERVISION_ENDING);
}

bool supervised_begin_restart(void)
{
	return take_course(RESTARTING) == RUNNING;
}

void supervised_cancel_restart(void)
{
	course = RUNNING;
}

void supervised_restart(const char *options)
{
	struct supervision_options *o = &shared->options;

	if (options) {
		o->proposed = o->working == 1 ? 2 : 1;
		snprintf(o->text[o->proposed - 1], CONFIG_GIVEN_MAX, "%s", options);
	}
	shared->tried_program = identify_file(supervised_program());
	shared->crashes_before = shared->crashes;
	shared->restarts++;
	_exit(EXIT_SUCCESS);
}
