/* The HTTP server (libmicrohttpd), its connections, and the threads beside them. */
#include "tools/gateway/gateway.h"

#include "fs/state/worker.h"
#include "tools/common/logfile.h"
#include "tools/gateway/exchange.h"

#include <microhttpd.h>
#include <stdlib.h>
#include <unistd.h>

#define CONNECTION_BYTES ((size_t)128 << 10) /* half of it receives the body */
#define SEND_BYTES ((size_t)256 << 10)
#define STACK_BYTES ((size_t)2 << 20)
#define DISCARD_MAX (UINT64_C(64) << 20) /* of a refused body, so that the client hears why */
#define SYNC_BYTES (UINT64_C(4) << 20)
#define DRAIN_MS 5000u
#define POLL_MS 10u
#define WATCH_MS 500u
#define SWEEP_MS 60000u
#define SWEEP_RETRY_MS 5000u
#define SECOND_NS UINT64_C(1000000000)
#define TLS_PRIORITIES "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2"

struct client {
	struct client *prev, *next;
	int fd;
	_Atomic uint64_t deadline_ns; /* 0: it is serving an authenticated request */
};

struct gateway {
	struct gateway_config config;
	struct exchange_host host;
	struct MHD_Daemon *daemon;
	struct worker watcher, sweeper, syncer;
	_Atomic uint32_t busy; /* clients without a deadline */
	struct mutex lock;
	struct client *clients GUARDED_BY(lock);
	bool starting GUARDED_BY(lock);
	char why[200] GUARDED_BY(lock); /* the library's first complaint during the start */
};

/* --- connections --- */

static struct client *client_of(struct MHD_Connection *connection)
{
	return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)
		->socket_context;
}

/* Returns the deadline; set_deadline follows. */
static uint64_t suspend_deadline(struct gateway *g, struct MHD_Connection *connection)
{
	atomic_fetch_add(&g->busy, 1);
	return atomic_exchange(&client_of(connection)->deadline_ns, 0);
}

static void set_deadline(struct gateway *g, struct MHD_Connection *connection, uint64_t deadline_ns)
{
	atomic_store(&client_of(connection)->deadline_ns, deadline_ns);
	atomic_fetch_sub(&g->busy, 1);
}

static enum MHD_Result on_accept(void *arg, const struct sockaddr *address, socklen_t len)
{
	struct gateway *g = arg;

	(void)address;
	(void)len;
	if (atomic_load(&g->host.stats.connections) < g->config.connections)
		return MHD_YES;
	atomic_fetch_add(&g->host.stats.refused_connections, 1);
	logfile(LOG_ID_S3_BUSY, "refusing a connection: %u are open; see the option s3-connections",
		g->config.connections);
	return MHD_NO;
}

static struct client *add_client(struct gateway *g, int fd)
{
	struct client *c = calloc(1, sizeof *c);

	if (!c) {
		shutdown(fd, SHUT_RDWR);
		return NULL;
	}
	c->fd = fd;
	c->deadline_ns = opstats_now_ns() + g->config.idle_s * SECOND_NS;
	atomic_fetch_add(&g->host.stats.connections, 1);
	mutex_lock(&g->lock);
	c->next = g->clients;
	if (c->next)
		c->next->prev = c;
	g->clients = c;
	mutex_unlock(&g->lock);
	return c;
}

static void remove_client(struct gateway *g, struct client *c)
{
	mutex_lock(&g->lock);
	*(c->prev ? &c->prev->next : &g->clients) = c->next;
	if (c->next)
		c->next->prev = c->prev;
	mutex_unlock(&g->lock);
	atomic_fetch_sub(&g->host.stats.connections, 1);
	free(c);
}

/* The library closes the descriptor after this has removed the client. */
static void on_connection(void *arg, struct MHD_Connection *connection, void **context,
			  enum MHD_ConnectionNotificationCode event)
{
	if (event == MHD_CONNECTION_NOTIFY_STARTED)
		*context =
			add_client(arg, MHD_get_connection_info(connection,
								MHD_CONNECTION_INFO_CONNECTION_FD)
						->connect_fd);
	else if (*context)
		remove_client(arg, *context);
}

/* The library's own timeout restarts with every byte, so the deadlines are enforced here. */
static uint32_t watch(void *arg, bool timed_out)
{
	struct gateway *g = arg;
	const uint64_t now_ns = opstats_now_ns();

	(void)timed_out;
	mutex_lock(&g->lock);
	for (const struct client *c = g->clients; c; c = c->next) {
		const uint64_t deadline_ns = atomic_load(&c->deadline_ns);

		if (deadline_ns && deadline_ns < now_ns)
			shutdown(c->fd, SHUT_RDWR);
	}
	mutex_unlock(&g->lock);
	return WATCH_MS;
}

/* --- requests --- */

/* This is the only place where the library shows the URI as it was sent. */
static void *on_uri(void *arg, const char *uri, struct MHD_Connection *connection)
{
	struct gateway *g = arg;

	(void)connection;
	return exchange_new(&g->host, uri ? uri : "");
}

static enum MHD_Result on_header(void *request, enum MHD_ValueKind kind, const char *name,
				 const char *value)
{
	(void)kind;
	request_add_header(request, name, value ? value : "");
	return MHD_YES;
}

static ssize_t on_read(void *arg, uint64_t at, char *buf, size_t max)
{
	struct exchange *x = arg;
	const uint64_t left = x->call.reply.len - at;
	const size_t len = left < max ? (size_t)left : max;

	return exchange_read(x, at, buf, len) ? (ssize_t)len : MHD_CONTENT_READER_END_WITH_ERROR;
}

/* The exchange outlives the response. */
static enum MHD_Result respond(struct gateway *g, struct MHD_Connection *connection,
			       struct exchange *x)
{
	const struct reply *reply = &x->call.reply;
	struct MHD_Response *response;
	enum MHD_Result result = MHD_YES;

	exchange_finish(x);
	if (x->call.ended_upload)
		worker_wake(&g->sweeper);
	if (reply->headers.bad || reply->body.bad)
		return MHD_NO;
	response =
		reply->is_range
			? MHD_create_response_from_callback(reply->len,
							    strcmp(x->call.request.method, "HEAD")
								    ? SEND_BYTES
								    : 1,
							    on_read, x, NULL)
			: MHD_create_response_from_buffer(reply->body.len, reply->body.p,
							  MHD_RESPMEM_PERSISTENT);
	if (!response)
		return MHD_NO;
	for (size_t at = 0; at < reply->headers.len && result == MHD_YES;) {
		const char *name = reply->headers.p + at, *value = name + strlen(name) + 1;

		/* The library refuses an empty value, and clients strip the space. */
		result = MHD_add_response_header(response, name, *value ? value : " ");
		at += strlen(name) + strlen(value) + 2;
	}
	if (result == MHD_YES)
		result = MHD_queue_response(connection, reply->status, response);
	MHD_destroy_response(response);
	return result;
}

/* A reply before the body closes the connection, and a client that is still sending may miss it. */
static bool refuses_at_once(const struct exchange *x, struct MHD_Connection *connection)
{
	const char *len =
		MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Content-Length");

	return x->fault && (MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Expect") ||
			    (len && !text_number(len, DISCARD_MAX, &(uint64_t){0})));
}

/* While a large body arrives, the disk works beside the client instead of after it. */
static uint32_t sync_ahead(void *arg, bool timed_out)
{
	struct gateway *g = arg;
	struct actor a = {.fs = g->config.fs, .gate = &g->host.gate};

	(void)timed_out;
	if (!actor_enter(&a))
		(void)!actor_sync(&a); /* the request's own sync reports a failure */
	actor_leave(&a);
	return WORKER_IDLE;
}

static void feed(struct gateway *g, struct exchange *x, struct bytes body)
{
	const uint64_t before = x->call.sink.size;

	exchange_feed(x, body);
	if (x->call.sink.size / SYNC_BYTES > before / SYNC_BYTES)
		worker_wake(&g->syncer);
}

/* It is called for the head, for each piece of the body, and at the end. */
static enum MHD_Result on_request(void *arg, struct MHD_Connection *connection, const char *path,
				  const char *method, const char *version, const char *body,
				  size_t *body_len, void **context)
{
	struct exchange *x = *context;
	struct gateway *g = arg;

	(void)path;
	(void)version;
	if (!x || !client_of(connection))
		return MHD_NO;
	if (!x->begun) {
		/* The time that authentication takes, as without a majority, is not the client's.
		 */
		const uint64_t deadline_ns = suspend_deadline(g, connection);

		MHD_get_connection_values(connection, MHD_HEADER_KIND, on_header, &x->call.request);
		exchange_begin(x, method);
		if (!x->authenticated)
			set_deadline(g, connection, deadline_ns + opstats_now_ns() - x->started_ns);
		return refuses_at_once(x, connection) ? respond(g, connection, x) : MHD_YES;
	}
	if (!*body_len)
		return respond(g, connection, x);
	feed(g, x, bytes_of(body, *body_len));
	*body_len = 0;
	return MHD_YES;
}

/* Only an authenticated request earns the connection more time. */
static void on_completed(void *arg, struct MHD_Connection *connection, void **context,
			 enum MHD_RequestTerminationCode how)
{
	struct exchange *x = *context;
	struct gateway *g = arg;

	(void)how;
	if (!x)
		return;
	if (x->authenticated)
		set_deadline(g, connection, opstats_now_ns() + g->config.idle_s * SECOND_NS);
	exchange_free(x);
	*context = NULL;
}

/* --- uploads --- */

static uint32_t sweep(void *arg, bool timed_out)
{
	struct gateway *g = arg;
	struct actor a = {.fs = g->config.fs, .gate = &g->host.gate, .privileged = true};
	const uint64_t expiry_ms = g->config.upload_expiry_s * UINT64_C(1000);
	const uint32_t wait_ms = expiry_ms / 2 < SWEEP_MS ? (uint32_t)(expiry_ms / 2) : SWEEP_MS;
	uint64_t expired = 0;
	enum vs_err err = actor_enter(&a);

	(void)timed_out;
	if (!err)
		err = fs_has_leader(a.fs) ? vfs_fresh(a.fs) : VS_ERR_NO_QUORUM;
	if (!err && replica_may_discard(actor_replica(&a)))
		err = upload_sweep(&a, (int64_t)expiry_ms * 1000000, &expired);
	actor_leave(&a);
	atomic_fetch_add(&g->host.stats.expired_uploads, expired);
	if (expired)
		logfile(LOG_ID_S3_EXPIRED, "abandoned multipart uploads deleted: %llu",
			(unsigned long long)expired);
	return err && wait_ms > SWEEP_RETRY_MS ? SWEEP_RETRY_MS : wait_ms;
}

/* --- life cycle --- */

/* Later messages are about single connections, and may quote a request. */
static void __attribute__((format(printf, 2, 0))) on_log(void *arg, const char *format, va_list ap)
{
	struct gateway *g = arg;

	mutex_lock(&g->lock);
	if (g->starting && !*g->why)
		vsnprintf(g->why, sizeof g->why, format, ap);
	mutex_unlock(&g->lock);
}

/* The library's own limit leaves room for connections that are being closed. */
static struct MHD_Daemon *start_daemon(struct gateway *g)
{
	const struct gateway_config *c = &g->config;
	const struct MHD_OptionItem tls[] = {{c->cert ? MHD_OPTION_HTTPS_MEM_CERT : MHD_OPTION_END,
					      0, (void *)(uintptr_t)c->cert},
					     {MHD_OPTION_HTTPS_MEM_KEY, 0,
					      (void *)(uintptr_t)c->key},
					     {MHD_OPTION_HTTPS_PRIORITIES, 0,
					      (void *)(uintptr_t)TLS_PRIORITIES},
					     {MHD_OPTION_END, 0, NULL}};

	return MHD_start_daemon(MHD_USE_THREAD_PER_CONNECTION | MHD_USE_POLL_INTERNAL_THREAD |
					MHD_USE_ITC | MHD_USE_ERROR_LOG |
					(c->cert ? MHD_USE_TLS : 0),
				0, on_accept, g, on_request, g, MHD_OPTION_EXTERNAL_LOGGER, on_log,
				g, MHD_OPTION_LISTEN_SOCKET, c->socket, MHD_OPTION_CONNECTION_LIMIT,
				2 * c->connections + 16, MHD_OPTION_CONNECTION_MEMORY_LIMIT,
				CONNECTION_BYTES, MHD_OPTION_CONNECTION_TIMEOUT, c->idle_s,
				MHD_OPTION_THREAD_STACK_SIZE, STACK_BYTES,
				MHD_OPTION_NOTIFY_CONNECTION, on_connection, g,
				MHD_OPTION_URI_LOG_CALLBACK, on_uri, g, MHD_OPTION_NOTIFY_COMPLETED,
				on_completed, g, MHD_OPTION_ARRAY, tls, MHD_OPTION_END);
}

enum vs_err gateway_start(const struct gateway_config *config, struct gateway **out, char *why,
			  size_t why_cap)
{
	struct gateway *g = calloc(1, sizeof *g);
	enum vs_err err;

	if (!g)
		return VS_ERR_NOMEM;
	g->config = *config;
	g->host.fs = config->fs;
	g->host.is_tls = config->cert;
	g->host.domain = config->domain;
	g->host.gate.timeout_ms = config->timeout_ms;
	g->host.next_id = keyspace_now_ns(replica_keyspace(fs_config(config->fs)->replica));
	g->starting = true;
	mutex_init(&g->lock);
	worker_init(&g->watcher);
	worker_init(&g->sweeper);
	worker_init(&g->syncer);
	g->daemon = start_daemon(g);
	mutex_lock(&g->lock);
	g->starting = false;
	snprintf(why, why_cap, "%.*s", (int)strcspn(g->why, "\n"), g->why);
	mutex_unlock(&g->lock);
	err = g->daemon ? worker_start(&g->watcher, watch, g) : VS_ERR_CONFIG;
	if (!err)
		err = worker_start(&g->sweeper, sweep, g);
	if (!err)
		err = worker_start(&g->syncer, sync_ahead, g);
	if (err) {
		gateway_free(g);
		return err;
	}
	*out = g;
	return VS_OK;
}

void gateway_stop(struct gateway *g)
{
	if (!g)
		return;
	atomic_store(&g->host.gate.closed, true);
	for (uint32_t ms = 0; ms < DRAIN_MS && atomic_load(&g->busy); ms += POLL_MS)
		usleep(POLL_MS * 1000);
	if (g->daemon)
		MHD_stop_daemon(g->daemon);
	g->daemon = NULL;
	(void)worker_stop(&g->watcher);
	(void)worker_stop(&g->sweeper);
	(void)worker_stop(&g->syncer);
}

void gateway_free(struct gateway *g)
{
	if (!g)
		return;
	gateway_stop(g);
	worker_fini(&g->watcher);
	worker_fini(&g->sweeper);
	worker_fini(&g->syncer);
	mutex_fini(&g->lock);
	free(g);
}

const struct gateway_stats *gateway_stats(const struct gateway *g)
{
	return &g->host.stats;
}
