/*
 * grpc: unary gRPC calls over Unix sockets, without compression.
 *
 * The protocol is "gRPC over HTTP2" (doc/PROTOCOL-HTTP2.md of gRPC).  The body of a request or a
 * response is one frame: u8 compressed | u32 length, big-endian | a protobuf message.
 *
 * A function that returns a code other than GRPC_OK has written the reason to `why`, which has
 * GRPC_WHY_MAX bytes.
 *
 * Thread rule: thread-safe; hostile input is fine.
 */
#ifndef VS_TOOLS_GRPC_H
#define VS_TOOLS_GRPC_H

#include "engine/base/bytes.h"

#include <protobuf-c/protobuf-c.h>

#define GRPC_WHY_MAX 1024u            /* bytes with the NUL */
#define GRPC_REQUEST_MAX (256u << 10) /* bytes of a frame */

enum grpc_code {
	GRPC_OK = 0,
	GRPC_UNKNOWN = 2,
	GRPC_INVALID_ARGUMENT = 3,
	GRPC_DEADLINE_EXCEEDED = 4,
	GRPC_NOT_FOUND = 5,
	GRPC_ALREADY_EXISTS = 6,
	GRPC_PERMISSION_DENIED = 7,
	GRPC_RESOURCE_EXHAUSTED = 8,
	GRPC_FAILED_PRECONDITION = 9,
	GRPC_ABORTED = 10,
	GRPC_OUT_OF_RANGE = 11,
	GRPC_UNIMPLEMENTED = 12,
	GRPC_INTERNAL = 13,
	GRPC_UNAVAILABLE = 14,
};

/* What a handler gets besides its request. */
struct grpc_call {
	void *arg;         /* of its service */
	uint8_t *response; /* a frame, on the heap; NULL: the empty message */
	size_t response_len;
	char why[GRPC_WHY_MAX];
};

enum grpc_kind {
	GRPC_INSTANT, /* never waits, so it needs no thread and is answered under any load */
	GRPC_QUERY,   /* may wait; a failure is logged */
	GRPC_CHANGE,  /* may wait; every result is logged */
};

struct grpc_method {
	const char *path; /* /SERVICE/METHOD; NULL ends a table */
	enum grpc_kind kind;
	const ProtobufCMessageDescriptor *request;
	enum grpc_code (*handle)(struct grpc_call *call, const void *request);
};

struct grpc_service {
	const struct grpc_method *methods; /* NULL ends a list */
	void *arg;
};

/* --- grpc_message.c --- */

/* The text is valid UTF-8, also where it was cut. */
void grpc_explain(char *why, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Write the reason, and yield the code. */
#define grpc_fail(why, code, ...) (grpc_explain(why, __VA_ARGS__), (enum grpc_code)(code))
#define grpc_no_memory(why) grpc_fail(why, GRPC_RESOURCE_EXHAUSTED, "out of memory")

/* Make message the response.  The call keeps no pointer into it. */
enum grpc_code grpc_reply(struct grpc_call *call, const ProtobufCMessage *message);

/* The frame of a message, which the caller frees.  NULL: out of memory. */
uint8_t *grpc_encode(const ProtobufCMessage *message, size_t *len);

/*
 * The message of a frame, for protobuf_c_message_free_unpacked.  Its strings are UTF-8, and none
 * was cut at a NUL.
 */
enum grpc_code grpc_decode(struct bytes frame, const ProtobufCMessageDescriptor *type,
			   ProtobufCMessage **out, char *why);

/* --- grpc_connection.c --- */

/* Answer the calls on a socket until it ends and they have all returned.  It stays open. */
void grpc_serve_connection(int fd, const struct grpc_service *services);

/* --- grpc_server.c --- */

struct grpc_server;

/*
 * Serve a socket, in threads that last as long as the process.  It replaces a socket at that path.
 * The path and the services are borrowed for that time.
 */
enum grpc_code grpc_server_start(const char *path, const struct grpc_service *services,
				 struct grpc_server **out, char *why);
/* Remove the socket, unless a successor has replaced it.  s may be NULL. */
void grpc_server_unlink(const struct grpc_server *s);
/* Whether its path still leads to it.  s may be NULL. */
bool grpc_server_is_linked(const struct grpc_server *s);

/* --- grpc_client.c --- */

/*
 * Make a call and return its status; the response is dropped.  GRPC_UNAVAILABLE: no answer came.
 * A timeout of 0 is none.  The program must have called curl_global_init.
 */
enum grpc_code grpc_ask(const char *socket, const char *method, const ProtobufCMessage *request,
			uint32_t timeout_ms, char *why);

#endif
