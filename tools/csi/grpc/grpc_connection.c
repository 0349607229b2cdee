/*
 * One HTTP/2 connection.  Its thread owns the session and the streams.  A call that may wait gets
 * a thread, which hands its stream back through a pipe.
 */
#include "engine/base/array.h"
#include "engine/base/assert.h"
#include "tools/common/words.h"
#include "tools/csi/grpc/grpc.h"

#include <curl/curl.h>
#include <errno.h>
#include <fcntl.h>
#include <nghttp2/nghttp2.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <unistd.h>

#define THREADS_MAX 1024u             /* of all connections; the pipe has room for as many */
#define STREAMS_MAX (2 * THREADS_MAX) /* so that waiting calls leave streams for instant ones */

struct stream {
	LIST_ENTRY(stream) link;
	int32_t id;
	int returns; /* the pipe */
	const struct grpc_method *method;
	uint8_t *request;
	size_t request_len, request_cap, sent_len;
	bool is_too_large, is_running, is_closed;
	pthread_t thread;
	enum grpc_code code;
	struct grpc_call call;
};

struct connection {
	int fd, returns[2];
	const struct grpc_service *services;
	nghttp2_session *session;
	LIST_HEAD(stream_list, stream) streams;
};

static atomic_uint threads;

static void free_stream(struct stream *s)
{
	LIST_REMOVE(s, link);
	free(s->request);
	free(s->call.response);
	free(s);
}

/* --- the response --- */

static nghttp2_nv header(const char *name, const char *value)
{
	return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value, strlen(name),
			    strlen(value), NGHTTP2_NV_FLAG_NONE};
}

static ssize_t read_response(nghttp2_session *session, int32_t id, uint8_t *buf, size_t cap,
			     uint32_t *flags, nghttp2_data_source *source, void *arg)
{
	static const uint8_t empty[5];
	struct stream *s = source->ptr;
	const struct bytes frame = s->call.response
					   ? bytes_of(s->call.response, s->call.response_len)
					   : bytes_of(empty, sizeof empty);
	const size_t len = frame.len - s->sent_len < cap ? frame.len - s->sent_len : cap;
	const nghttp2_nv status = header("grpc-status", "0");

	(void)arg;
	memcpy(buf, (const uint8_t *)frame.p + s->sent_len, len);
	s->sent_len += len;
	if (s->sent_len < frame.len)
		return (ssize_t)len;
	*flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
	return nghttp2_submit_trailer(session, id, &status, 1) ? NGHTTP2_ERR_CALLBACK_FAILURE
							       : (ssize_t)len;
}

/* False: out of memory. */
static bool respond(const struct connection *c, struct stream *s)
{
	const nghttp2_data_provider body = {.source.ptr = s, .read_callback = read_response};
	nghttp2_nv headers[4] = {header(":status", "200"),
				 header("content-type", "application/grpc")};
	char code[12], *message;
	int failed;

	if (!s->code)
		return !nghttp2_submit_response(c->session, s->id, headers, 2, &body);
	message = curl_easy_escape(NULL, s->call.why, 0);
	if (!message)
		return false;
	snprintf(code, sizeof code, "%d", (int)s->code);
	headers[2] = header("grpc-status", code);
	headers[3] = header("grpc-message", message);
	failed = nghttp2_submit_response(c->session, s->id, headers, 4, NULL);
	curl_free(message);
	return !failed;
}

/* --- the call --- */

/* Most requests begin with the name of what they concern. */
static const char *subject(const ProtobufCMessage *request)
{
	const ProtobufCFieldDescriptor *first =
		request ? protobuf_c_message_descriptor_get_field(request->descriptor, 1) : NULL;

	if (!first || first->type != PROTOBUF_C_TYPE_STRING)
		return "";
	return *(const char *const *)((const char *)request + first->offset);
}

static void run(struct stream *s)
{
	const struct grpc_method *m = s->method;
	const char *name = strrchr(m->path, '/') + 1;
	ProtobufCMessage *request = NULL;

	s->code = grpc_decode(bytes_of(s->request, s->request_len), m->request, &request,
			      s->call.why);
	if (!s->code)
		s->code = m->handle(&s->call, request);
	if (s->code || m->kind == GRPC_CHANGE)
		words_line(stderr, "%s(%.200s): %s", name, subject(request),
			   s->code ? s->call.why : "done");
	protobuf_c_message_free_unpacked(request, NULL);
}

static void *run_in_thread(void *arg)
{
	struct stream *s = arg;

	run(s);
	atomic_fetch_sub(&threads, 1);
	vs_assert(write(s->returns, &s, sizeof s) == sizeof s);
	return NULL;
}

static bool start_thread(struct stream *s)
{
	s->is_running = atomic_fetch_add(&threads, 1) < THREADS_MAX &&
			!pthread_create(&s->thread, NULL, run_in_thread, s);
	if (!s->is_running)
		atomic_fetch_sub(&threads, 1);
	return s->is_running;
}

static bool dispatch(const struct connection *c, struct stream *s)
{
	if (!s->method)
		s->code = grpc_fail(s->call.why, GRPC_UNIMPLEMENTED, "unknown method");
	else if (s->is_too_large)
		s->code = grpc_fail(s->call.why, GRPC_RESOURCE_EXHAUSTED,
				    "the request has more than %u bytes", GRPC_REQUEST_MAX);
	else if (s->method->kind == GRPC_INSTANT)
		run(s);
	else if (start_thread(s))
		return true;
	else
		s->code = grpc_fail(s->call.why, GRPC_UNAVAILABLE, "too many calls are under way");
	return respond(c, s);
}

static bool finish_call(const struct connection *c)
{
	struct stream *s;

	vs_assert(read(c->returns[0], &s, sizeof s) == sizeof s);
	vs_assert(!pthread_join(s->thread, NULL));
	s->is_running = false;
	if (!s->is_closed)
		return respond(c, s);
	free_stream(s);
	return true;
}

/* --- the request --- */

static int on_begin(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
	struct connection *c = arg;
	struct stream *s;

	if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST)
		return 0;
	s = calloc(1, sizeof *s);
	if (!s)
		return NGHTTP2_ERR_CALLBACK_FAILURE;
	s->id = frame->hd.stream_id;
	s->returns = c->returns[1];
	LIST_INSERT_HEAD(&c->streams, s, link);
	return nghttp2_session_set_stream_user_data(session, s->id, s)
		       ? NGHTTP2_ERR_CALLBACK_FAILURE
		       : 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
		     size_t name_len, const uint8_t *value, size_t value_len, uint8_t flags,
		     void *arg)
{
	const struct connection *c = arg;
	struct stream *s = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);

	(void)flags;
	if (!s || s->method || name_len != strlen(":path") || memcmp(name, ":path", name_len) != 0)
		return 0;
	for (const struct grpc_service *service = c->services; service->methods; service++)
		for (const struct grpc_method *m = service->methods; m->path; m++)
			if (!bytes_cmp(bytes_of(value, value_len), bytes_text(m->path))) {
				s->method = m;
				s->call.arg = service->arg;
			}
	return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data,
		   size_t len, void *arg)
{
	struct stream *s = nghttp2_session_get_stream_user_data(session, id);

	(void)flags;
	(void)arg;
	if (!s || !len)
		return 0;
	vs_assert(!s->is_running);
	s->is_too_large |= s->request_len + len > GRPC_REQUEST_MAX;
	if (s->is_too_large)
		return 0;
	if (!array_reserve(s->request, s->request_cap, s->request_len + len))
		return NGHTTP2_ERR_CALLBACK_FAILURE;
	memcpy(s->request + s->request_len, data, len);
	s->request_len += len;
	return 0;
}

/* nghttp2 passes on no frame with data or headers after the one that has ended a request. */
static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
	struct stream *s = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);

	if (!s || (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) ||
	    !(frame->hd.flags & NGHTTP2_FLAG_END_STREAM))
		return 0;
	return dispatch(arg, s) ? 0 : NGHTTP2_ERR_CALLBACK_FAILURE;
}

/* A call that its client has cancelled runs to its end, and its repetition finds the result. */
static int on_close(nghttp2_session *session, int32_t id, uint32_t error, void *arg)
{
	struct stream *s = nghttp2_session_get_stream_user_data(session, id);

	(void)error;
	(void)arg;
	if (s && s->is_running)
		s->is_closed = true;
	else if (s)
		free_stream(s);
	return 0;
}

/* --- the connection --- */

static ssize_t on_send(nghttp2_session *session, const uint8_t *data, size_t len, int flags,
		       void *arg)
{
	const struct connection *c = arg;
	const ssize_t sent = TEMP_FAILURE_RETRY(send(c->fd, data, len, MSG_NOSIGNAL));

	(void)session;
	(void)flags;
	return sent < 0 ? NGHTTP2_ERR_CALLBACK_FAILURE : sent;
}

static bool begin_session(struct connection *c)
{
	const nghttp2_settings_entry limit = {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, STREAMS_MAX};
	nghttp2_session_callbacks *callbacks = NULL;
	nghttp2_option *option = NULL;
	bool ok = !nghttp2_session_callbacks_new(&callbacks) && !nghttp2_option_new(&option);

	if (ok) {
		nghttp2_session_callbacks_set_send_callback(callbacks, on_send);
		nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin);
		nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
		nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
		nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
		nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
		/* Some kubelets send the socket's path as :authority, which HTTP forbids. */
		nghttp2_option_set_no_http_messaging(option, 1);
		ok = !nghttp2_session_server_new2(&c->session, callbacks, c, option) &&
		     !nghttp2_submit_settings(c->session, NGHTTP2_FLAG_NONE, &limit, 1);
	}
	nghttp2_option_del(option);
	nghttp2_session_callbacks_del(callbacks);
	return ok;
}

static bool receive(const struct connection *c)
{
	uint8_t buf[16384];
	const ssize_t len = TEMP_FAILURE_RETRY(read(c->fd, buf, sizeof buf));

	return len > 0 && nghttp2_session_mem_recv(c->session, buf, (size_t)len) >= 0;
}

/* False: the connection has ended. */
static bool step(const struct connection *c)
{
	struct pollfd p[] = {{c->fd, POLLIN, 0}, {c->returns[0], POLLIN, 0}};

	return !nghttp2_session_send(c->session) && nghttp2_session_want_read(c->session) &&
	       TEMP_FAILURE_RETRY(poll(p, 2, -1)) > 0 && (!p[1].revents || finish_call(c)) &&
	       (!p[0].revents || receive(c));
}

void grpc_serve_connection(int fd, const struct grpc_service *services)
{
	struct connection c = {.fd = fd, .services = services};

	if (pipe2(c.returns, O_CLOEXEC))
		return;
	for (bool is_open = begin_session(&c); is_open;)
		is_open = step(&c);
	(void)shutdown(fd, SHUT_RDWR);
	nghttp2_session_del(c.session);
	for (struct stream *s = LIST_FIRST(&c.streams), *next; s; s = next) {
		next = LIST_NEXT(s, link);
		if (s->is_running)
			vs_assert(!pthread_join(s->thread, NULL));
		free_stream(s);
	}
	close(c.returns[0]);
	close(c.returns[1]);
}
