#include "tools/daemon/http.h"

#include "consensus/net/socket.h"
#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/base/thread.h"
#include "tools/common/logfile.h"
#include "tools/control/serve_status.h"
#include "tools/daemon/http_page.h"
#include "tools/supervise/supervised.h"

#include <errno.h>
#include <microhttpd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CONNECTIONS_MAX 64u
#define CONNECTION_BYTES ((size_t)32 << 10) /* bounds the request line and headers */
#define CONNECTION_NS UINT64_C(10000000000)
#define POLL_MS 200
#define RETRY_S 1u
#define NO_RESOURCES "cannot start the HTTP server: out of memory, threads or descriptors"

struct client {
	struct MHD_Connection *connection; /* NULL: a free slot */
	uint64_t accepted_ns;
};

struct http_server {
	const char *address;
	struct MHD_Daemon *daemon; /* set under lock; NULL: it does not listen yet */
	pthread_t thread;
	atomic_bool stop;
	struct mutex lock;
	struct admin_commands *source; /* under lock */
	/* The rest belongs to the thread. */
	struct client clients[CONNECTIONS_MAX];
	uint8_t status[ADMIN_PAYLOAD_MAX], ops[ADMIN_PAYLOAD_MAX];
};

/* --- requests --- */

static enum MHD_Result respond(struct MHD_Connection *connection, unsigned code, const char *type,
			       char *body)
{
	const char *const headers[][2] = {
		{"Content-Type", type},
		{"Allow", "GET, HEAD"},
		{"Cache-Control", "no-store"},
		{"Connection", "close"},
		{"X-Content-Type-Options", "nosniff"},
		{"Content-Security-Policy",
		 "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; "
		 "connect-src 'self'; img-src data:"},
	};
	struct MHD_Response *response =
		MHD_create_response_from_buffer(strlen(body), body, MHD_RESPMEM_MUST_COPY);
	enum MHD_Result result = MHD_YES;

	if (!response)
		return MHD_NO;
	for (size_t i = 0; i < sizeof headers / sizeof *headers && result == MHD_YES; i++)
		result = MHD_add_response_header(response, headers[i][0], headers[i][1]);
	if (result == MHD_YES)
		result = MHD_queue_response(connection, code, response);
	MHD_destroy_response(response);
	return result;
}

static unsigned write_page(struct http_server *s, const struct http_page *page, FILE *out)
{
	struct writer status = writer_of(s->status, sizeof s->status);
	struct writer ops = writer_of(s->ops, sizeof s->ops);
	unsigned code;

	/* Held throughout, so that http_attach waits before the store is closed. */
	mutex_lock(&s->lock);
	if (page->needs_status)
		serve_put_public_status(s->source, &status);
	if (page->needs_status && s->source)
		serve_put_ops(s->source, &ops);
	code = page->write(out, &(struct http_report){bytes_of(s->status, status.len),
						      bytes_of(s->ops, ops.len), s->source});
	mutex_unlock(&s->lock);
	return code;
}

static enum MHD_Result serve_page(struct http_server *s, struct MHD_Connection *connection,
				  const struct http_page *page)
{
	enum MHD_Result result = MHD_NO;
	char *body = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&body, &len);
	unsigned code;

	if (!out)
		return MHD_NO;
	code = write_page(s, page, out);
	if (!fclose(out) && body)
		result = respond(connection, code, page->content_type, body);
	free(body);
	return result;
}

/* Responds as soon as the headers are in, so a request body is never read. */
static enum MHD_Result on_request(void *arg, struct MHD_Connection *connection, const char *path,
				  const char *method, const char *version, const char *upload,
				  size_t *upload_len, void **context)
{
	const struct http_page *page = http_page_find(path);

	(void)version;
	(void)upload;
	(void)upload_len;
	(void)context;
	if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
		return respond(connection, MHD_HTTP_METHOD_NOT_ALLOWED, "text/plain",
			       "this server is read-only\n");
	if (!page)
		return respond(connection, MHD_HTTP_NOT_FOUND, "text/plain",
			       "not found; try /, /health, /metrics or /status.json\n");
	return serve_page(arg, connection, page);
}

/* --- connections --- */

/* The library sees the end of the stream and closes the descriptor. */
static void disconnect(struct client *client)
{
	shutdown(MHD_get_connection_info(client->connection, MHD_CONNECTION_INFO_CONNECTION_FD)
			 ->connect_fd,
		 SHUT_RDWR);
	*client = (struct client){NULL, 0};
}

static void on_connection(void *arg, struct MHD_Connection *connection, void **context,
			  enum MHD_ConnectionNotificationCode event)
{
	struct http_server *s = arg;
	struct client *slot = *context;

	if (event == MHD_CONNECTION_NOTIFY_CLOSED) {
		if (slot && slot->connection == connection)
			*slot = (struct client){NULL, 0};
		return;
	}
	/* A free slot counts as the oldest. */
	slot = s->clients;
	for (unsigned i = 1; i < CONNECTIONS_MAX; i++)
		if (s->clients[i].accepted_ns < slot->accepted_ns)
			slot = &s->clients[i];
	if (slot->connection)
		disconnect(slot);
	*slot = (struct client){connection, clock_mono_ns()};
	*context = slot;
}

static enum vs_err open_daemon(struct http_server *s, char *why)
{
	int fd = -1;

	if (http_listen("http", s->address, &fd, why))
		return VS_ERR_CONFIG;
	mutex_lock(&s->lock);
	/* The library owns fd.  Its limit leaves room for connections that are being closed. */
	s->daemon =
		MHD_start_daemon(MHD_USE_EPOLL, 0, NULL, NULL, on_request, s,
				 MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_CONNECTION_LIMIT,
				 2 * CONNECTIONS_MAX, MHD_OPTION_CONNECTION_MEMORY_LIMIT,
				 CONNECTION_BYTES, MHD_OPTION_CONNECTION_TIMEOUT,
				 (unsigned)(CONNECTION_NS / 1000000000),
				 MHD_OPTION_NOTIFY_CONNECTION, on_connection, s, MHD_OPTION_END);
	if (s->source)
		s->source->http_is_down = !s->daemon;
	mutex_unlock(&s->lock);
	return s->daemon ? VS_OK : config_error(why, NO_RESOURCES);
}

/* The library's own timeout restarts with every byte, so the deadline is enforced here. */
static void *run(void *arg)
{
	struct http_server *s = arg;
	char why[CONFIG_WHY_MAX];

	while (!s->daemon && !atomic_load(&s->stop) && open_daemon(s, why))
		sleep(RETRY_S);
	while (!atomic_load(&s->stop)) {
		if (MHD_run_wait(s->daemon, POLL_MS) != MHD_YES)
			usleep(POLL_MS * 1000);
		for (struct client *c = s->clients; c < s->clients + CONNECTIONS_MAX; c++)
			if (c->connection && clock_mono_ns() - c->accepted_ns > CONNECTION_NS)
				disconnect(c);
	}
	return NULL;
}

/* --- the server --- */

/* Returns 0 or an errno value. */
static int listen_on(const struct addrinfo *ai, int *out)
{
	int fd = socket(ai->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), on = 1,
	    error;

	if (fd < 0)
		return errno;
	if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) ||
	    bind(fd, ai->ai_addr, ai->ai_addrlen) || listen(fd, SOMAXCONN)) {
		error = errno;
		close(fd);
		return error;
	}
	*out = fd;
	return 0;
}

/* Not socket_listen, which widens a host name to every interface. */
enum vs_err http_listen(const char *option, const char *address, int *fd, char *why)
{
	char host[SOCKET_HOST_MAX];
	struct addrinfo *list;
	int error = EADDRNOTAVAIL;
	uint16_t port;
	enum vs_err err;

	if (socket_split(address, host, &port))
		return config_error(why, "invalid option %s=%s: expected HOST:PORT or [IPV6]:PORT",
				    option, address);
	err = socket_resolve(strcmp(host, "localhost") != 0 ? host : "127.0.0.1", port, &list);
	if (err)
		return config_error(why, "option %s=%s: %s", option, address, socket_error(err));
	for (const struct addrinfo *ai = list; ai && error && error != EADDRINUSE; ai = ai->ai_next)
		error = listen_on(ai, fd);
	freeaddrinfo(list);
	return error ? config_error(why, "option %s=: cannot listen on %s: %s", option, address,
				    strerror(error))
		     : VS_OK;
}

static void server_free(struct http_server *s)
{
	if (s->daemon)
		MHD_stop_daemon(s->daemon);
	mutex_fini(&s->lock);
	free(s);
}

enum vs_err http_start(const char *address, struct http_server **out, char *why)
{
	struct http_server *s = calloc(1, sizeof *s);
	enum vs_err err;

	if (!s)
		return config_error(why, "cannot start the HTTP server: out of memory");
	mutex_init(&s->lock);
	s->address = address;
	err = open_daemon(s, why);
	if (err && supervised_keeps_trying()) {
		logfile(LOG_ID_SERVICE_DOWN, "%s; trying again", why);
		err = VS_OK;
	}
	if (!err && pthread_create(&s->thread, NULL, run, s))
		err = config_error(why, NO_RESOURCES);
	if (err) {
		server_free(s);
		return err;
	}
	*out = s;
	return VS_OK;
}

void http_attach(struct http_server *s, struct admin_commands *source)
{
	if (!s)
		return;
	mutex_lock(&s->lock);
	s->source = source;
	if (source)
		source->http_is_down = !s->daemon;
	mutex_unlock(&s->lock);
}

void http_stop(struct http_server *s)
{
	if (!s)
		return;
	atomic_store(&s->stop, true);
	vs_assert(!pthread_join(s->thread, NULL));
	server_free(s);
}
