#include "tools/control/wire/admin_io.h"

#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "tools/config/config_client.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#define CLIENT_PREFIX "veristore/%u/"
#define PREFIX_MAX 64u

/* --- addresses ---------------------------------------------------------------- */

static enum vs_err err_of(int eno)
{
	switch (eno) {
	case ENOENT:
	case ENOTDIR:
	case ECONNREFUSED:
		return VS_ERR_NOENT;
	case EACCES:
	case EPERM:
		return VS_ERR_ACCES;
	case EAGAIN:
		return VS_ERR_TIMEOUT;
	case ENOSPC:
	case EDQUOT:
		return VS_ERR_NOSPC;
	case EMFILE:
	case ENFILE:
		return VS_ERR_MFILE;
	case ENOMEM:
		return VS_ERR_NOMEM;
	default:
		return VS_ERR_IO_OPEN;
	}
}

/* The address of the socket, good while *dir_fd is open. */
static enum vs_err address(const char *data_dir, struct sockaddr_un *a, int *dir_fd)
{
	memset(a, 0, sizeof *a);
	*dir_fd = open(data_dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
	if (*dir_fd < 0)
		return err_of(errno);
	a->sun_family = AF_UNIX;
	snprintf(a->sun_path, sizeof a->sun_path, "/proc/self/fd/%d/" ADMIN_SOCKET, *dir_fd);
	return VS_OK;
}

enum vs_err admin_listen(const char *data_dir, int backlog, int *fd)
{
	struct sockaddr_un a;
	int dir_fd, s = -1;
	enum vs_err err = address(data_dir, &a, &dir_fd);

	if (err)
		return err;
	s = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (s < 0)
		goto fail;
	if (unlinkat(dir_fd, ADMIN_SOCKET, 0) < 0 && errno != ENOENT)
		goto fail;
	/* the mode must be right before anybody can connect: bound, not yet listening */
	if (bind(s, (struct sockaddr *)&a, sizeof a) < 0 ||
	    fchmodat(dir_fd, ADMIN_SOCKET, 0600, 0) < 0 || listen(s, backlog) < 0)
		goto fail;
	close(dir_fd);
	*fd = s;
	return VS_OK;
fail:
	err = err_of(errno);
	if (s >= 0)
		close(s);
	close(dir_fd);
	return err;
}

static int open_pid_file(const char *data_dir)
{
	char path[MOUNTINFO_PATH_MAX + sizeof ADMIN_PID_FILE];

	snprintf(path, sizeof path, "%s/" ADMIN_PID_FILE, data_dir);
	return open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
}

/* A lock needs no space, and ends with the daemon. */
int admin_announce_pause(const char *data_dir)
{
	const int fd = open_pid_file(data_dir);

	if (fd >= 0)
		(void)fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_RDLCK});
	return fd;
}

bool admin_is_paused(const char *data_dir)
{
	const int fd = open_pid_file(data_dir);
	struct flock lock = {.l_type = F_WRLCK};
	const bool paused = fd >= 0 && !fcntl(fd, F_OFD_GETLK, &lock) && lock.l_type != F_UNLCK;

	if (fd >= 0)
		close(fd);
	return paused;
}

void admin_unlisten(const char *data_dir)
{
	struct sockaddr_un a;
	int dir_fd;

	if (address(data_dir, &a, &dir_fd))
		return;
	unlinkat(dir_fd, ADMIN_SOCKET, 0);
	close(dir_fd);
}

/* With the daemon's queue full, connect waits for up to ms. */
static enum vs_err connect_to(const struct sockaddr_un *a, socklen_t len, uint32_t ms, int *fd)
{
	struct timeval limit = {ms / 1000, (ms % 1000) * 1000};
	int s = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0), rc;
	enum vs_err err;

	if (s < 0)
		return err_of(errno);
	setsockopt(s, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
	do
		rc = connect(s, (const struct sockaddr *)a, len);
	while (rc < 0 && errno == EINTR);
	if (rc == 0) {
		*fd = s;
		return VS_OK;
	}
	err = err_of(errno);
	close(s);
	return err;
}

/* Returns the length of the address. */
static socklen_t abstract_address(const char *name, struct sockaddr_un *a)
{
	size_t len = strnlen(name, sizeof a->sun_path - 1);

	*a = (struct sockaddr_un){.sun_family = AF_UNIX};
	memcpy(a->sun_path + 1, name, len);
	return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + len);
}

/* Where a daemon listens without a file, and as which user unless it is root. */
struct abstract_place {
	char prefix[PREFIX_MAX];
	uint32_t owner;
};

static struct abstract_place place_of_client(const struct mountinfo *m)
{
	struct abstract_place place = {.owner = m->owner};

	snprintf(place.prefix, sizeof place.prefix, CLIENT_PREFIX, m->minor);
	return place;
}

static bool place_of_store(const char *data_dir, struct abstract_place *out)
{
	char path[MOUNTINFO_PATH_MAX + sizeof "/lock"];
	struct stat st;

	snprintf(path, sizeof path, "%s/lock", data_dir);
	if (stat(path, &st))
		return false;
	snprintf(out->prefix, sizeof out->prefix, "veristore/%jx:%jx/", (uintmax_t)st.st_dev,
		 (uintmax_t)st.st_ino);
	out->owner = st.st_uid;
	return true;
}

static enum vs_err listen_abstract(struct abstract_place place, int backlog, int *fd)
{
	char name[PREFIX_MAX + 16];
	struct sockaddr_un a;
	uint64_t random;
	enum vs_err err;
	int s;

	if (getrandom(&random, sizeof random, 0) != sizeof random)
		return err_of(errno);
	snprintf(name, sizeof name, "%s%016" PRIx64, place.prefix, random);
	s = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (s < 0)
		return err_of(errno);
	if (!bind(s, (struct sockaddr *)&a, abstract_address(name, &a)) && !listen(s, backlog)) {
		*fd = s;
		return VS_OK;
	}
	err = err_of(errno);
	close(s);
	return err;
}

enum vs_err admin_listen_client(const struct mountinfo *m, int backlog, int *fd)
{
	return listen_abstract(place_of_client(m), backlog, fd);
}

enum vs_err admin_listen_spare(const char *data_dir, int backlog, int *fd)
{
	struct abstract_place place;

	return place_of_store(data_dir, &place) ? listen_abstract(place, backlog, fd)
						: err_of(errno);
}

static enum vs_err connect_to_owner(const char *name, uint32_t owner, uint32_t ms, int *fd)
{
	struct sockaddr_un a;
	uint32_t uid;
	int s = -1, pid;
	enum vs_err err = connect_to(&a, abstract_address(name, &a), ms, &s);

	if (err)
		return err;
	if (admin_peer(s, &uid, &pid) && (uid == owner || uid == 0)) {
		*fd = s;
		return VS_OK;
	}
	close(s);
	return VS_ERR_NOENT;
}

static enum vs_err connect_abstract(struct abstract_place place, uint32_t ms, int *fd)
{
	FILE *sockets = fopen("/proc/self/net/unix", "re");
	char line[256], prefix[PREFIX_MAX + 2];
	enum vs_err err = VS_ERR_NOENT;

	if (!sockets)
		return err_of(errno);
	snprintf(prefix, sizeof prefix, " @%s", place.prefix);
	while (err && fgets(line, sizeof line, sockets)) {
		char *found = strstr(line, prefix);
		enum vs_err attempt;

		if (!found)
			continue;
		found[strcspn(found, "\n")] = 0;
		/* Waiting connections are listed under the same name, so wait in full only once. */
		attempt = connect_to_owner(found + 2, place.owner, err == VS_ERR_TIMEOUT ? 1 : ms,
					   fd);
		if (attempt != VS_ERR_NOENT)
			err = attempt;
	}
	fclose(sockets);
	return err;
}

enum vs_err admin_connect(const char *data_dir, uint32_t ms, int *fd)
{
	struct abstract_place place;
	struct sockaddr_un a;
	int dir_fd;
	enum vs_err err = address(data_dir, &a, &dir_fd);

	if (err)
		return err;
	err = connect_to(&a, sizeof a, ms, fd);
	close(dir_fd);
	if (err == VS_ERR_NOENT && place_of_store(data_dir, &place) &&
	    !connect_abstract(place, ms, fd))
		return VS_OK;
	return err;
}

enum vs_err admin_connect_mount(const struct mountinfo *m, uint32_t ms, int *fd)
{
	return config_is_client_source(m->source) ? connect_abstract(place_of_client(m), ms, fd)
						  : admin_connect(m->source, ms, fd);
}

bool admin_peer(int fd, uint32_t *uid, int *pid)
{
	struct ucred c;
	socklen_t len = sizeof c;

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &c, &len) < 0 || len != sizeof c)
		return false;
	*uid = c.uid;
	*pid = c.pid;
	return true;
}

/* --- frames -------------------------------------------------------------------- */

/* Wait for events until end.  VS_ERR_TIMEOUT, VS_ERR_INTR. */
static enum vs_err ready(int fd, short events, uint64_t end, const atomic_int *stop)
{
	for (;;) {
		struct pollfd p = {.fd = fd, .events = events};
		uint64_t now = clock_mono_ms();
		/* short waits: a signal may come between the look at stop and poll */
		uint64_t left = now < end ? end - now : 0;
		int rc = poll(&p, 1, left < 250 ? (int)left : 250);

		if (stop && atomic_load(stop))
			return VS_ERR_INTR;
		if (rc > 0)
			return VS_OK;
		if (rc < 0 && errno != EINTR)
			return VS_ERR_IO_READ;
		if (rc == 0 && clock_mono_ms() >= end)
			return VS_ERR_TIMEOUT;
	}
}

enum vs_err admin_send_until(int fd, enum admin_type type, struct bytes payload, uint32_t ms,
			     const atomic_int *stop)
{
	uint8_t buf[ADMIN_HEADER + ADMIN_PAYLOAD_MAX];
	struct admin_header h = {ADMIN_VERSION, (uint16_t)type, (uint32_t)payload.len};
	size_t len = ADMIN_HEADER + payload.len, put = 0;
	uint64_t end = clock_mono_ms() + ms;

	vs_assert(payload.len <= ADMIN_PAYLOAD_MAX);
	admin_header_encode(&h, buf);
	if (payload.len)
		memcpy(buf + ADMIN_HEADER, payload.p, payload.len);
	while (put < len) {
		enum vs_err err = ready(fd, POLLOUT, end, stop);
		ssize_t n;

		if (err)
			return err;
		n = send(fd, buf + put, len - put, MSG_NOSIGNAL | MSG_DONTWAIT);
		if (n < 0 && (errno == EINTR || errno == EAGAIN))
			continue;
		if (n < 0)
			return VS_ERR_END;
		put += (size_t)n;
	}
	return VS_OK;
}

enum vs_err admin_send(int fd, enum admin_type type, struct bytes payload, uint32_t ms)
{
	return admin_send_until(fd, type, payload, ms, NULL);
}

/* Exactly len bytes. */
static enum vs_err receive(int fd, void *buf, size_t len, uint64_t end, const atomic_int *stop)
{
	size_t got = 0;

	while (got < len) {
		enum vs_err err = ready(fd, POLLIN, end, stop);
		ssize_t n;

		if (err)
			return err;
		n = recv(fd, (char *)buf + got, len - got, MSG_DONTWAIT);
		if (n < 0 && (errno == EINTR || errno == EAGAIN))
			continue;
		if (n <= 0)
			return VS_ERR_END;
		got += (size_t)n;
	}
	return VS_OK;
}

enum vs_err admin_receive(int fd, uint32_t ms, const atomic_int *stop, struct admin_frame *out)
{
	uint64_t end = clock_mono_ms() + ms;
	uint8_t head[ADMIN_HEADER];
	struct admin_header h;
	enum vs_err err;

	vs_assert(out);
	out->version = ADMIN_VERSION;
	err = receive(fd, head, sizeof head, end, stop);
	if (err)
		return err;
	err = admin_header_decode(head, &h);
	if (err == VS_ERR_NOTSUP)
		out->version = h.version;
	if (err)
		return err;
	err = receive(fd, out->buf, h.len, end, stop);
	if (err)
		return err;
	out->type = h.type;
	out->len = h.len;
	return h.type == ADMIN_DATA ? VS_OK : admin_check(bytes_of(out->buf, out->len));
}

bool admin_hung_up(int fd, uint32_t ms)
{
	struct pollfd p = {.fd = fd, .events = POLLRDHUP};

	if (poll(&p, 1, (int)ms) <= 0)
		return false;
	return p.revents & (POLLRDHUP | POLLHUP | POLLERR | POLLNVAL);
}
