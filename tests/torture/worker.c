#include "tests/torture/worker.h"

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SIGNAL_US = 2000, RACE_SPREAD_US = 3000, INCREMENTS = 3 };

static struct side side;
static uint8_t *mapping[SLOTS];
static struct reply *reply;
static sigjmp_buf bus_error;

static void on_signal(int number)
{
	if (number == SIGBUS)
		siglongjmp(bus_error, 1);
}

static int lock_range(int fd, int command, int type, int64_t off, size_t len)
{
	struct flock lock = {.l_type = (short)type, .l_start = off, .l_len = (off_t)len};

	return fcntl(fd, command, &lock);
}

static int64_t close_after(int fd, int64_t result)
{
	return close(fd) ? -1 : result;
}

static int64_t read_file(const char *path)
{
	int fd = open(path, O_RDONLY);
	ssize_t got;

	if (fd < 0)
		return -1;
	while ((got = read(fd, reply->data + reply->len, FILE_MAX - reply->len)) > 0)
		reply->len += (size_t)got;
	return close_after(fd, got ? -1 : (int64_t)reply->len);
}

static int64_t write_file(const char *path, const struct step *s)
{
	struct rnd r = rnd_of(s->random);
	int fd = open(path, O_WRONLY | s->flags, 0644);

	rnd_fill(&r, reply->data, s->len);
	return fd < 0 ? -1 : close_after(fd, write(fd, reply->data, s->len));
}

static int64_t increment(const char *path, int lock)
{
	int command = lock == C_OFD_LOCK ? F_OFD_SETLKW : F_SETLKW;

	for (int n = 0; n < INCREMENTS; n++) {
		int fd = open(path, O_RDWR | O_CREAT, 0644);
		uint64_t count = 0;

		if (fd < 0)
			return -1;
		if ((lock == C_FLOCK ? flock(fd, LOCK_EX)
				     : lock_range(fd, command, F_WRLCK, 0, 0)) ||
		    read(fd, &count, sizeof count) < 0)
			return close_after(fd, -1);
		count++;
		if (close_after(fd, pwrite(fd, &count, sizeof count, 0)) < 0)
			return -1;
	}
	return 0;
}

static int64_t sync_directory(const char *path)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY);

	return fd < 0 ? -1 : close_after(fd, fsync(fd));
}

static int by_name(const FTSENT **a, const FTSENT **b)
{
	return strcmp((*a)->fts_name, (*b)->fts_name);
}

static int describe(const FTSENT *e, FILE *text)
{
	const struct stat *st = e->fts_statp;
	int64_t len = 0;

	reply->len = 0;
	if (e->fts_info == FTS_F)
		len = read_file(e->fts_path);
	else if (e->fts_info == FTS_SL)
		len = readlink(e->fts_path, (char *)reply->data, FILE_MAX);
	if (len < 0)
		return -1;
	fprintf(text, "\n       %s size %lld links %u mode %o content %llx",
		e->fts_path + strlen(side.root), S_ISDIR(st->st_mode) ? 0 : (long long)st->st_size,
		(unsigned)st->st_nlink, st->st_mode,
		(unsigned long long)syscalls_hash(1, reply->data, (size_t)len));
	return 0;
}

/* Describe all names in text, or without it remove them. */
static int walk(char *path, FILE *text)
{
	FTS *tree = fts_open((char *[]){path, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, by_name);
	int error = 0;

	if (!tree)
		return -1;
	for (const FTSENT *e; !error && (e = fts_read(tree));) {
		if (e->fts_errno)
			error = e->fts_errno;
		else if (e->fts_info != FTS_D && (text ? describe(e, text) : remove(e->fts_path)))
			error = errno;
	}
	fts_close(tree);
	errno = error;
	return error ? -1 : 0;
}

static int64_t read_tree(char *path)
{
	char lines[4096] = "";
	FILE *text = fmemopen(lines, sizeof lines, "w");
	const int error = !text || walk(path, text) ? errno : 0;

	if (text)
		fclose(text);
	reply->len = (size_t)snprintf((char *)reply->data, FILE_MAX, "%s", lines);
	errno = error;
	return error ? -1 : 0;
}

static int64_t call_on_slot(const struct step *s)
{
	struct rnd r = rnd_of(s->random);
	int fd = side.fd[s->slot], rc;
	char path[32];

	switch (s->action) {
	case A_POSIX_LOCK:
		return lock_range(fd, F_SETLK, s->flags, s->off, s->len);
	case A_LOCK_AND_RELEASE:
		rc = lock_range(fd, F_SETLKW, F_WRLCK, s->off, s->len);
		return lock_range(fd, F_SETLK, F_UNLCK, 0, 0) ? -1 : rc;
	case A_READAHEAD:
		errno = posix_fadvise(fd, 0, 0, POSIX_FADV_WILLNEED);
		return errno ? -1 : 0;
	case A_READ_AGAIN:
		snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
		return read_file(path);
	case A_MMAP:
		mapping[s->slot] = mmap(NULL, FILE_MAX,
					PROT_READ | (fcntl(fd, F_GETFL) & O_RDWR ? PROT_WRITE : 0),
					MAP_SHARED, fd, 0);
		return mapping[s->slot] == MAP_FAILED ? -1 : 0;
	case A_LOAD:
		memcpy(reply->data, mapping[s->slot] + s->off, s->len);
		reply->len = s->len;
		return 0;
	case A_STORE:
		rnd_fill(&r, mapping[s->slot] + s->off, s->len);
		return 0;
	case A_MSYNC:
		return msync(mapping[s->slot], FILE_MAX, MS_SYNC);
	default:
		return munmap(mapping[s->slot], FILE_MAX);
	}
}

static int64_t call_on_path(const struct step *s)
{
	char path[2 * PATH_CAP];
	struct stat st;

	snprintf(path, sizeof path, "%s%s", side.root, s->path);
	switch (s->action) {
	case A_READ_FILE:
		return read_file(path);
	case A_WRITE_FILE:
		return write_file(path, s);
	case A_INCREMENT:
		return increment(path, s->flags);
	case A_MTIME:
		return stat(path, &st) ? -1
				       : st.st_mtime * INT64_C(1000000000) + st.st_mtim.tv_nsec;
	case A_CHDIR:
		return chdir(path);
	case A_SYNC_DIRECTORY:
		return sync_directory(path);
	case A_READ_TREE:
		return read_tree(path);
	case A_REMOVE_TREE:
		return walk(path, NULL);
	default:
		if (!getcwd(path, sizeof path))
			return -1;
		reply->len = (size_t)snprintf((char *)reply->data, FILE_MAX, "%s",
					      path + strnlen(path, strlen(side.root)));
		return 0;
	}
}

static void call_shared(const struct worker *w, const struct step *s)
{
	struct op o = {.call = (enum call)s->action,
		       .fd = s->slot,
		       .flags = s->flags,
		       .mode = 0644,
		       .off = s->off,
		       .len = s->len,
		       .n = s->random};

	snprintf(o.a, sizeof o.a, "%s", s->path ? s->path : "");
	snprintf(o.b, sizeof o.b, "%s", s->target ? s->target : "");
	if (o.call == C_CHMOD || o.call == C_FCHMOD)
		o.mode = 0600 | (s->random & 077);
	if (o.call == C_OPEN && w->oracle) /* ext4 would demand aligned transfers */
		o.flags &= ~O_DIRECT;
	reply->result = syscalls_perform(&side, &o);
	reply->fd = side.fd[o.fd];
	if ((o.call == C_READ || o.call == C_PREAD) && reply->result.ret > 0) {
		reply->len = (size_t)reply->result.ret;
		memcpy(reply->data, syscalls_last_read(), reply->len);
	} else if ((o.call == C_STAT || o.call == C_FSTAT) && !reply->result.err) {
		const struct stat *st = syscalls_last_stat();

		reply->len = (size_t)snprintf((char *)reply->data, FILE_MAX,
					      "size %lld links %u mode %o", (long long)st->st_size,
					      (unsigned)st->st_nlink, st->st_mode);
	}
}

static void perform(const struct worker *w, const struct step *s)
{
	snprintf(side.root, sizeof side.root, "%s",
		 s->base == IN_ROOT  ? w->root
		 : s->base == IN_CWD ? "."
				     : w->snapshot);
	reply->len = 0;
	if (sigsetjmp(bus_error, 1)) {
		reply->result = (struct result){.ret = -1, .err = EFAULT};
	} else if (s->action < CALLS) {
		call_shared(w, s);
	} else {
		int64_t ret = step_on_slot(s) ? call_on_slot(s) : call_on_path(s);

		reply->result = (struct result){.ret = ret, .err = ret < 0 ? errno : 0};
	}
}

static _Noreturn void serve(const struct worker *w, int socket)
{
	const struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
	struct step s;

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	sigaction(SIGBUS, &action, NULL);
	sigaction(SIGALRM, &action, NULL);
	memset(side.fd, -1, sizeof side.fd);
	reply = w->reply;
	while (read(socket, &s, sizeof s) == sizeof s) {
		struct itimerval timer = {{0, SIGNAL_US}, {0, 1 + (long)(s.random % SIGNAL_US)}};

		if (s.race)
			usleep((s.random >> 8 * s.process) % RACE_SPREAD_US);
		if (w->signals)
			setitimer(ITIMER_REAL, &timer, NULL);
		perform(w, &s);
		setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL);
		if (write(socket, "", 1) != 1)
			break;
	}
	_exit(0);
}

void worker_start(struct worker *w)
{
	const int flags = MAP_SHARED | MAP_ANONYMOUS;
	int pair[2];

	/* cppcheck-suppress invalidFunctionArg ; -1 is no file */
	w->reply = mmap(NULL, sizeof *w->reply, PROT_READ | PROT_WRITE, flags, -1, 0);
	if (w->reply == MAP_FAILED || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) ||
	    (w->pid = fork()) < 0)
		err(2, "cannot start a worker");
	if (!w->pid)
		serve(w, pair[1]);
	close(pair[1]);
	w->socket = pair[0];
}

void worker_send(const struct worker *w, const struct step *s)
{
	if (send(w->socket, s, sizeof *s, MSG_NOSIGNAL) < 0)
		err(2, "cannot reach a worker");
}

bool worker_wait(const struct worker *w, int ms)
{
	struct pollfd ready = {.fd = w->socket, .events = POLLIN};
	char byte;

	if (poll(&ready, 1, ms) != 1)
		return false;
	if (read(w->socket, &byte, 1) != 1)
		errx(2, "a worker has died");
	return true;
}

void worker_stop(struct worker *w)
{
	kill(w->pid, SIGKILL);
	waitpid(w->pid, NULL, 0);
	close(w->socket);
	munmap(w->reply, sizeof *w->reply);
}
