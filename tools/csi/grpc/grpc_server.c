/* The listening socket, and a thread for each connection. */
#include "tools/csi/grpc/grpc.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define CONNECTIONS_MAX 2048u /* kubelet opens one for each call */
#define SHORTAGE_PAUSE_US 100000u

struct grpc_server {
	int fd;
	const char *path;
	ino_t inode;
	const struct grpc_service *services;
	atomic_uint connections;
};

struct accepted {
	struct grpc_server *server;
	int fd;
};

static void *serve(void *arg)
{
	struct accepted *a = arg;

	grpc_serve_connection(a->fd, a->server->services);
	close(a->fd);
	atomic_fetch_sub(&a->server->connections, 1);
	free(a);
	return NULL;
}

static bool start_connection(struct grpc_server *s, int fd)
{
	struct accepted *a = malloc(sizeof *a);
	pthread_t thread;

	if (!a)
		return false;
	*a = (struct accepted){s, fd};
	if (atomic_fetch_add(&s->connections, 1) < CONNECTIONS_MAX &&
	    !pthread_create(&thread, NULL, serve, a)) {
		pthread_detach(thread);
		return true;
	}
	atomic_fetch_sub(&s->connections, 1);
	free(a);
	return false;
}

static void *accept_connections(void *arg)
{
	struct grpc_server *s = arg;

	for (;;) {
		const int fd = accept4(s->fd, NULL, NULL, SOCK_CLOEXEC);

		if (fd < 0)
			usleep(SHORTAGE_PAUSE_US);
		else if (!start_connection(s, fd))
			close(fd);
	}
	return NULL;
}

/* False: see errno. */
static bool listen_at(struct grpc_server *s)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	struct stat st;

	errno = ENAMETOOLONG;
	if (strlen(s->path) >= sizeof address.sun_path)
		return false;
	memcpy(address.sun_path, s->path, strlen(s->path));
	if (!lstat(s->path, &st) && S_ISSOCK(st.st_mode) && unlink(s->path))
		return false;
	s->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (s->fd < 0 || bind(s->fd, (const struct sockaddr *)&address, sizeof address) ||
	    chmod(s->path, 0660) || listen(s->fd, SOMAXCONN) || lstat(s->path, &st))
		return false;
	s->inode = st.st_ino;
	return true;
}

enum grpc_code grpc_server_start(const char *path, const struct grpc_service *services,
				 struct grpc_server **out, char *why)
{
	struct grpc_server *s = malloc(sizeof *s);
	pthread_t thread;

	if (!s)
		return grpc_no_memory(why);
	*s = (struct grpc_server){.fd = -1, .path = path, .services = services};
	if (listen_at(s) && !(errno = pthread_create(&thread, NULL, accept_connections, s))) {
		pthread_detach(thread);
		*out = s;
		return GRPC_OK;
	}
	grpc_explain(why, "cannot listen on %s: %m", path);
	if (s->fd >= 0)
		close(s->fd);
	free(s);
	return GRPC_INTERNAL;
}

bool grpc_server_is_linked(const struct grpc_server *s)
{
	struct stat st;

	return s && !lstat(s->path, &st) && st.st_ino == s->inode;
}

void grpc_server_unlink(const struct grpc_server *s)
{
	if (grpc_server_is_linked(s))
		(void)unlink(s->path);
}
