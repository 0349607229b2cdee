/*
 * gateway: the S3 endpoint of a daemon.
 *
 * Each connection has a thread, which serves one request at a time and blocks while it does.  At
 * the limit of connections, a new one takes the place of the one that has been idle longest.  If
 * none is idle, it gets one of a few spare threads, so that its request can be answered with 503
 * (admission.h).  One that takes too long to present an admitted request is closed.  Further
 * threads sync while large bodies arrive, delete the multipart uploads that have ended or expired,
 * and apply lifecycle rules.
 *
 * Thread rule: start, renew, stop and free by one thread at a time; the statistics from any.
 */
#ifndef VS_TOOLS_GATEWAY_H
#define VS_TOOLS_GATEWAY_H

#include "fs/api/files.h"

#include <stdatomic.h>

struct activity;

struct gateway_config {
	struct fs *fs;
	int socket; /* it listens, and becomes the gateway's even if that does not start */
	const char *cert, *key;        /* PEM text, read at the start; NULL: no TLS */
	const char *domain;            /* a host BUCKET.domain names a bucket */
	bool serves_public;            /* the grants of buckets count */
	struct access_log *access_log; /* or NULL */
	struct activity *activity;     /* likewise */
	uint64_t memory_bytes;         /* for the buffers of requests */
	uint32_t connections;
	uint32_t idle_s;     /* for the head of a request, and between two bytes after that */
	uint32_t timeout_ms; /* for the end of a pause of the file system, and for memory */
	uint32_t upload_expiry_s;
	uint32_t lock_max_s; /* the longest retention; 0: no bucket can get a lock */
};

struct gateway_stats {
	_Atomic uint64_t requests, request_ns;
	_Atomic uint64_t denied, client_errors,
		server_errors; /* a request is at most one of them */
	_Atomic uint64_t received_bytes, sent_bytes;
	_Atomic uint64_t connections, refused_connections;
	_Atomic uint64_t expired_uploads;
};

struct gateway;

/* What config points to outlives it.  VS_ERR_NOMEM; VS_ERR_CONFIG: why has the library's reason. */
enum vs_err VS_MUST_USE gateway_start(const struct gateway_config *config, struct gateway **out,
				      char *why, size_t why_cap);
/* Present this certificate to new connections.  Errors as above; the old one stays then. */
enum vs_err VS_MUST_USE gateway_renew(struct gateway *g, const char *cert, const char *key,
				      char *why, size_t why_cap);
/*
 * Refuse new requests, give those under way a few seconds, and break off the rest.  On return the
 * file system is not in use.  It may be repeated, and g may be NULL here and in gateway_free.
 */
void gateway_stop(struct gateway *g);
void gateway_free(struct gateway *g);

const struct gateway_stats *gateway_stats(const struct gateway *g);

#endif
