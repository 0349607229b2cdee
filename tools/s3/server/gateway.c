/* The HTTP server (libmicrohttpd), its connections, and the threads beside them. */
#include "tools/s3/server/gateway.h"

#include "engine/base/descriptors.h"
#include "engine/base/worker.h"
#include "engine/object/object_lifetime.h"
#include "tools/common/logfile.h"
#include "tools/s3/server/lifecycle.h"
#include "tools/s3/server/slow.h"
#include "tools/s3/wire/handshake.h"

#include <fcntl.h>
#include <microhttpd.h>
#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>

#define CONNECTION_BYTES ((size_t)128 << 10) /* half of it receives the body */
#define SLOW_BYTES 4096u
#define STACK_BYTES ((size_t)2 << 20)
#define DISCARD_MAX (UINT64_C(64) << 20) /* of a refused body, so that the client hears why */
#define SYNC_BYTES (UINT64_C(4) << 20)
#define DRAIN_MS 5000u
#define REPLY_DELAY_MS 5000u             /* before the reply of a slow operation begins */
#define REPLY_DELAY_MAX_MS 45000u        /* clients and proxies usually wait for a minute */
#define FIRST_REQUEST_NS (2 * SECOND_NS) /* to get admitted, before it counts as idle */
#define SPARE_CONNECTIONS_MIN 8u
#define POLL_MS 10u
#define WATCH_MS 500u
#define SWEEP_MS 60000u
#define SWEEP_RETRY_MS 5000u
#define SECOND_NS UINT64_C(1000000000)

struct client {
	struct client *prev, *next;
	const struct MHD_Daemon *daemon;
	int fd;
	bool evicted;
	_Atomic uint64_t deadline_ns; /* 0: it is serving an admitted request */
	_Atomic uint64_t idle_ns;     /* since when it has been waiting for a request */
	_Atomic uint64_t upload;      /* the directory of the one that it adds a part to; or 0 */
};

/* The library cannot change its certificate, so each has a server until its connections end. */
struct server {
	struct server *older;
	struct MHD_Daemon *daemon;
	int retired_socket; /* -1 while it accepts connections */
};

struct gateway {
	struct gateway_config config;
	struct exchange_host host;
	struct server *server;
	struct lifecycle_worker lifecycle;
	struct worker watcher, sweeper, syncer, expirer;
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

/*
 * Clients expect an idle connection to be closed, and open another.  One that may be about to send
 * its request is closed only when the spare threads are taken too.  False: all are being served.
 */
static bool make_room(struct gateway *g)
{
	const uint32_t limit = g->config.connections;
	const uint32_t hard_limit = limit + limit / 4 + SPARE_CONNECTIONS_MIN;
	uint64_t oldest_ns = UINT64_MAX;
	struct client *oldest = NULL;
	uint32_t count = 0;

	mutex_lock(&g->lock);
	for (struct client *c = g->clients; c; c = c->next) {
		const uint64_t idle_ns = atomic_load(&c->idle_ns);

		count += !c->evicted;
		if (!c->evicted && idle_ns <= oldest_ns && atomic_load(&c->deadline_ns)) {
			oldest = c;
			oldest_ns = idle_ns;
		}
	}
	if (oldest && count >= (oldest_ns <= clock_mono_ns() ? limit : hard_limit)) {
		oldest->evicted = true;
		shutdown(oldest->fd, SHUT_RDWR);
	}
	mutex_unlock(&g->lock);
	return oldest || count < hard_limit;
}

static enum MHD_Result on_accept(void *arg, const struct sockaddr *address, socklen_t len)
{
	struct gateway *g = arg;

	(void)address;
	(void)len;
	if ((atomic_load(&g->host.stats.connections) < g->config.connections || make_room(g)) &&
	    descriptors_admit(DESCRIPTOR_FOR_HTTP, g->config.socket))
		return MHD_YES;
	atomic_fetch_add(&g->host.stats.refused_connections, 1);
	logfile(LOG_ID_S3_BUSY,
		"refusing a connection: %u are open; see the option s3-connections and the limit "
		"of open files",
		(unsigned)atomic_load(&g->host.stats.connections));
	return MHD_NO;
}

static struct client *add_client(struct gateway *g, struct MHD_Connection *connection)
{
	const int fd =
		MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
	struct client *c = calloc(1, sizeof *c);

	if (!c) {
		shutdown(fd, SHUT_RDWR);
		return NULL;
	}
	c->fd = fd;
	c->daemon = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_DAEMON)->daemon;
	c->idle_ns = clock_mono_ns() + FIRST_REQUEST_NS;
	c->deadline_ns = clock_mono_ns() + g->config.idle_s * SECOND_NS;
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
		*context = add_client(arg, connection);
	else if (*context)
		remove_client(arg, *context);
}

/* The library's own timeout restarts with every byte, so the deadlines are enforced here. */
static uint32_t watch(void *arg, bool timed_out)
{
	struct gateway *g = arg;
	const uint64_t now_ns = clock_mono_ns();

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

	if (client_of(connection))
		atomic_store(&client_of(connection)->idle_ns, clock_mono_ns() + FIRST_REQUEST_NS);
	return exchange_new(&g->host, uri ? uri : "");
}

/*
 * libmicrohttpd 0.9.75 appends a folded line to the name of its header instead of the value, so
 * "Content-: 5" and " Length" give it a length that no proxy sees.  It moves such a name behind the
 * other text of the head, which is the only trace.
 */
static enum MHD_Result on_header(void *exchange, enum MHD_ValueKind kind, const char *name,
				 const char *value)
{
	struct exchange *x = exchange;

	(void)kind;
	x->is_unframed |= value && *value && (uintptr_t)value < (uintptr_t)name;
	request_add_header(&x->call.request, name, value ? value : "");
	return MHD_YES;
}

static ssize_t on_read(void *arg, uint64_t at, char *buf, size_t max)
{
	struct exchange *x = arg;
	const uint64_t left = x->call.reply.len - at;
	const size_t len = left < max ? (size_t)left : max;

	return exchange_read(x, at, buf, len) ? (ssize_t)len : MHD_CONTENT_READER_END_WITH_ERROR;
}

static ssize_t on_slow_read(void *arg, uint64_t at, char *buf, size_t max)
{
	const size_t len = slow_read(arg, at, buf, max);

	return len ? (ssize_t)len : MHD_CONTENT_READER_END_WITH_ERROR;
}

static bool add_headers(struct MHD_Response *response, const struct text *headers)
{
	bool added = !headers->bad;

	for (size_t at = 0; at < headers->len && added;) {
		const char *name = headers->p + at, *value = name + strlen(name) + 1;

		/* The library refuses an empty value, and clients strip the space. */
		added = MHD_add_response_header(response, name, *value ? value : " ") == MHD_YES;
		at += strlen(name) + strlen(value) + 2;
	}
	return added;
}

static struct MHD_Response *response_of(struct exchange *x)
{
	const struct reply *reply = &x->call.reply;
	const bool has_body = strcmp(x->call.request.method, "HEAD") != 0 && reply->status != 304;
	const size_t piece = has_body ? EXCHANGE_SEND_BYTES : 1;

	if (reply->is_range)
		return MHD_create_response_from_callback(reply->len, piece, on_read, x, NULL);
	return reply->body.bad ? NULL
			       : MHD_create_response_from_buffer(reply->body.len, reply->body.p,
								 MHD_RESPMEM_PERSISTENT);
}

/*
 * After status 200, a failure can only break the connection, which hides its cause.  So an outage
 * gets its real status first, and HTTP/1.0 always does.
 */
static uint32_t reply_delay_ms(const struct exchange *x, const char *version)
{
	const uint64_t outage_ms = 2 * (uint64_t)x->host->gate.timeout_ms;

	if (!strcmp(version, MHD_HTTP_VERSION_1_0))
		return SLOW_FOREVER;
	if (outage_ms < REPLY_DELAY_MS)
		return REPLY_DELAY_MS;
	return outage_ms < REPLY_DELAY_MAX_MS ? (uint32_t)outage_ms : REPLY_DELAY_MAX_MS;
}

static bool ends_connection(const struct exchange *x)
{
	return x->is_unframed || x->fault == FAULT_OVERLOAD;
}

/* The exchange outlives the response. */
static enum MHD_Result respond(struct MHD_Connection *connection, struct exchange *x,
			       const char *version)
{
	const bool finished = slow_finish(x, reply_delay_ms(x, version));
	struct MHD_Response *response =
		finished ? response_of(x)
			 : MHD_create_response_from_callback(slow_len(x), SLOW_BYTES, on_slow_read,
							     x, NULL);
	const int64_t now_ns = x->date_offset_ns + (int64_t)clock_mono_ns();
	enum MHD_Result result = MHD_NO;
	char date[TEXT_TIME_MAX];

	if (!response)
		return MHD_NO;
	if (MHD_add_response_header(response, "Date", text_http_time(now_ns / 1000000000, date)) ==
		    MHD_YES &&
	    (!finished || !ends_connection(x) ||
	     MHD_add_response_header(response, "Connection", "close") == MHD_YES) &&
	    add_headers(response, &x->common_headers) &&
	    (finished ? add_headers(response, &x->call.reply.headers)
		      : MHD_add_response_header(response, "Content-Type", "application/xml") ==
				MHD_YES))
		result = MHD_queue_response(connection, finished ? x->call.reply.status : 200,
					    response);
	MHD_destroy_response(response);
	return result;
}

/* A reply before the body closes the connection, and a client that is still sending may miss it. */
static bool refuses_at_once(const struct exchange *x, struct MHD_Connection *connection)
{
	const char *len =
		MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Content-Length");

	return x->fault && (x->is_unframed ||
			    MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Expect") ||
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

/* The library restarts its timer when a timeout is set where there was none. */
static void restart_timeout(const struct gateway *g, struct MHD_Connection *connection)
{
	MHD_set_connection_option(connection, MHD_CONNECTION_OPTION_TIMEOUT, 0u);
	MHD_set_connection_option(connection, MHD_CONNECTION_OPTION_TIMEOUT, g->config.idle_s);
}

static void note_address(struct exchange *x, struct MHD_Connection *connection)
{
	const struct sockaddr *peer =
		MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)
			->client_addr;
	const socklen_t len = peer->sa_family == AF_INET ? sizeof(struct sockaddr_in)
							 : sizeof(struct sockaddr_in6);

	if (getnameinfo(peer, len, x->address, sizeof x->address, NULL, 0, NI_NUMERICHOST))
		*x->address = 0;
}

/* It is called for the head, for each piece of the body, and at the end. */
static enum MHD_Result on_request(void *arg, struct MHD_Connection *connection, const char *path,
				  const char *method, const char *version, const char *body,
				  size_t *body_len, void **context)
{
	struct exchange *x = *context;
	struct gateway *g = arg;
	const uint64_t start_ns = clock_mono_ns();
	enum MHD_Result result = MHD_YES;
	uint64_t deadline_ns = 0;

	(void)path;
	if (!x || !client_of(connection))
		return MHD_NO;
	if (!x->admitted)
		deadline_ns = suspend_deadline(g, connection);
	if (!x->begun) {
		MHD_get_connection_values(connection, MHD_HEADER_KIND, on_header, x);
		x->call.growing_upload = &client_of(connection)->upload;
		x->socket = client_of(connection)->fd;
		x->version = version;
		if (g->host.access_log)
			note_address(x, connection);
		exchange_begin(x, method);
		if (refuses_at_once(x, connection))
			result = respond(connection, x, version);
	} else if (*body_len) {
		feed(g, x, bytes_of(body, *body_len));
		*body_len = 0;
	} else {
		result = respond(connection, x, version);
	}
	/* The time spent here, as without a majority, is not the client's. */
	if (!x->admitted)
		set_deadline(g, connection, deadline_ns + clock_mono_ns() - start_ns);
	if (clock_mono_ns() - start_ns > SECOND_NS / 2)
		restart_timeout(g, connection);
	return result;
}

/* Only an admitted request earns the connection more time. */
static void on_completed(void *arg, struct MHD_Connection *connection, void **context,
			 enum MHD_RequestTerminationCode how)
{
	struct exchange *x = *context;
	struct gateway *g = arg;

	(void)how;
	if (!x)
		return;
	slow_end(x);
	if (x->call.growing_upload)
		*x->call.growing_upload = 0;
	if (x->call.ended_upload)
		worker_wake(&g->sweeper);
	if (client_of(connection))
		atomic_store(&client_of(connection)->idle_ns, clock_mono_ns());
	if (x->admitted)
		set_deadline(g, connection, clock_mono_ns() + g->config.idle_s * SECOND_NS);
	exchange_free(x);
	*context = NULL;
}

/* --- uploads --- */

/* The lowest directory above `after` of an upload that is receiving a part here; or 0. */
static uint64_t next_growing_upload(struct gateway *g, uint64_t after)
{
	uint64_t next = 0;

	mutex_lock(&g->lock);
	for (const struct client *c = g->clients; c; c = c->next) {
		const uint64_t dir = c->upload;

		if (dir > after && (!next || dir < next))
			next = dir;
	}
	mutex_unlock(&g->lock);
	return next;
}

static uint32_t sweep(void *arg, bool timed_out)
{
	struct gateway *g = arg;
	struct actor a = {.fs = g->config.fs, .gate = &g->host.gate, .privileged = true};
	const uint64_t expiry_ms = g->config.upload_expiry_s * UINT64_C(1000);
	const uint32_t wait_ms = expiry_ms / 2 < SWEEP_MS ? (uint32_t)(expiry_ms / 2) : SWEEP_MS;
	uint32_t longest_s = g->config.upload_expiry_s;
	uint64_t expired = 0;
	enum vs_err err = actor_enter(&a);

	(void)timed_out;
	if (!err)
		err = fs_has_leader(a.fs) ? files_catch_up(a.fs) : VS_ERR_NO_QUORUM;
	/* In the store, because the other endpoints expire uploads too. */
	for (uint64_t dir = 0; !err && (dir = next_growing_upload(g, dir));)
		upload_keep_alive(&a, dir);
	if (!err)
		err = lifetime_extend(replica_keyspace(actor_replica(&a)), LIFETIMES_UPLOAD,
				      &longest_s);
	if (!err && replica_may_discard(actor_replica(&a)))
		err = upload_sweep(&a, (int64_t)(longest_s * SECOND_NS), &expired);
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
static struct MHD_Daemon *start_daemon(struct gateway *g, int socket, const char *cert,
				       const char *key)
{
	const struct gateway_config *c = &g->config;
	const struct MHD_OptionItem tls[] = {{cert ? MHD_OPTION_HTTPS_MEM_CERT : MHD_OPTION_END, 0,
					      (void *)(uintptr_t)cert},
					     {MHD_OPTION_HTTPS_MEM_KEY, 0, (void *)(uintptr_t)key},
					     {MHD_OPTION_HTTPS_PRIORITIES, 0,
					      (void *)(uintptr_t)HANDSHAKE_PRIORITIES},
					     {MHD_OPTION_END, 0, NULL}};

	/* Unless it is strict, the library takes a length from a folded header, unlike a proxy. */
	return MHD_start_daemon(MHD_USE_THREAD_PER_CONNECTION | MHD_USE_POLL_INTERNAL_THREAD |
					MHD_USE_ITC | MHD_USE_ERROR_LOG | (cert ? MHD_USE_TLS : 0),
				0, on_accept, g, on_request, g, MHD_OPTION_EXTERNAL_LOGGER, on_log,
				g, MHD_OPTION_LISTEN_SOCKET, socket, MHD_OPTION_CONNECTION_LIMIT,
				2 * c->connections + 4 * SPARE_CONNECTIONS_MIN,
				MHD_OPTION_CONNECTION_MEMORY_LIMIT, CONNECTION_BYTES,
				MHD_OPTION_CONNECTION_TIMEOUT, c->idle_s,
				MHD_OPTION_THREAD_STACK_SIZE, STACK_BYTES,
				MHD_OPTION_STRICT_FOR_CLIENT, 1, MHD_OPTION_NOTIFY_CONNECTION,
				on_connection, g, MHD_OPTION_URI_LOG_CALLBACK, on_uri, g,
				MHD_OPTION_NOTIFY_COMPLETED, on_completed, g, MHD_OPTION_ARRAY, tls,
				MHD_OPTION_END);
}

static bool has_clients(struct gateway *g, const struct server *s)
{
	bool found = false;

	mutex_lock(&g->lock);
	for (const struct client *c = g->clients; c; c = c->next)
		found |= c->daemon == s->daemon;
	mutex_unlock(&g->lock);
	return found;
}

static void stop_server(struct server **link)
{
	struct server *s = *link;

	*link = s->older;
	MHD_stop_daemon(s->daemon);
	if (s->retired_socket >= 0)
		close(s->retired_socket);
	free(s);
}

/* s stops accepting.  It may have accepted just now, so only the older ones can be stopped. */
static void retire(struct gateway *g, struct server *s)
{
	s->retired_socket = MHD_quiesce_daemon(s->daemon);
	while (s->older) {
		if (has_clients(g, s->older))
			s = s->older;
		else
			stop_server(&s->older);
	}
}

enum vs_err gateway_renew(struct gateway *g, const char *cert, const char *key, char *why,
			  size_t why_cap)
{
	struct server *s = malloc(sizeof *s);
	const int socket = s ? fcntl(g->config.socket, F_DUPFD_CLOEXEC, 0) : -1;

	if (socket < 0) {
		free(s);
		return VS_ERR_NOMEM;
	}
	mutex_lock(&g->lock);
	g->starting = true;
	*g->why = 0;
	mutex_unlock(&g->lock);
	*s = (struct server){g->server, start_daemon(g, socket, cert, key), -1};
	mutex_lock(&g->lock);
	g->starting = false;
	snprintf(why, why_cap, "%.*s", (int)strcspn(g->why, "\n"), g->why);
	mutex_unlock(&g->lock);
	if (!s->daemon) {
		free(s);
		return VS_ERR_CONFIG;
	}
	if (s->older)
		retire(g, s->older);
	g->server = s;
	return VS_OK;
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
	g->host.next_id = keyspace_now_ns(replica_keyspace(files_replica(config->fs)));
	exchange_note_date(&g->host, (int64_t)g->host.next_id); /* until the first request */
	g->host.serves_public = config->serves_public;
	g->host.access_log = config->access_log;
	g->host.activity = config->activity;
	g->host.lock_max_s = config->lock_max_s;
	g->lifecycle = (struct lifecycle_worker){.actor = {.fs = config->fs, .gate = &g->host.gate},
						 .log = config->access_log};
	admission_init(&g->host.admission, config->connections, config->memory_bytes);
	mutex_init(&g->lock);
	worker_init(&g->watcher);
	worker_init(&g->sweeper);
	worker_init(&g->syncer);
	worker_init(&g->expirer);
	err = gateway_renew(g, config->cert, config->key, why, why_cap);
	if (!err)
		err = worker_start(&g->watcher, watch, g);
	if (!err)
		err = worker_start(&g->sweeper, sweep, g);
	if (!err)
		err = worker_start(&g->syncer, sync_ahead, g);
	if (!err)
		err = worker_start(&g->expirer, lifecycle_step, &g->lifecycle);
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
	while (g->server)
		stop_server(&g->server);
	if (g->config.socket >= 0)
		close(g->config.socket);
	g->config.socket = -1;
	(void)worker_stop(&g->watcher);
	(void)worker_stop(&g->sweeper);
	(void)worker_stop(&g->syncer);
	(void)worker_stop(&g->expirer);
}

void gateway_free(struct gateway *g)
{
	if (!g)
		return;
	gateway_stop(g);
	worker_fini(&g->watcher);
	worker_fini(&g->sweeper);
	worker_fini(&g->syncer);
	worker_fini(&g->expirer);
	mutex_fini(&g->lock);
	admission_fini(&g->host.admission);
	free(g);
}

const struct gateway_stats *gateway_stats(const struct gateway *g)
{
	return &g->host.stats;
}
