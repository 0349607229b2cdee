/*
 * objstore: all that the tier needs from an object store.  Names are relative to a prefix.
 *
 * Each call is one attempt, and blocks.  Errors, with a sentence in why:
 *   VS_ERR_TIER_DOWN     a later attempt may succeed; this one may have taken effect
 *   VS_ERR_TIER_REFUSED  credentials, bucket or endpoint are wrong, or the object is protected
 *
 * Thread rule: thread-safe, except close.
 */
#ifndef VS_ENGINE_OBJSTORE_H
#define VS_ENGINE_OBJSTORE_H

#include "engine/base/bytes.h"
#include "engine/base/err.h"

#include <stdatomic.h>

#define OBJSTORE_WHY_MAX 200u
#define OBJSTORE_FAILING_AFTER 3u /* transient failures in a row */
#define OBJSTORE_URL_MAX 512u
#define OBJSTORE_TOKEN_MAX 2048u
#define OBJSTORE_BULK_BYTES 1024u   /* smaller transfers are markers and probes */
#define OBJSTORE_PACKET_BYTES 9216u /* a transfer of this size fills a packet of any network */

/* Strings; without credentials, since this is replicated. */
struct objstore_address {
	char url[OBJSTORE_URL_MAX];      /* s3://BUCKET/PREFIX */
	char endpoint[OBJSTORE_URL_MAX]; /* http[s]://HOST[:PORT][/PATH] */
	char region[64];
	uint32_t virtual_host; /* 1: the bucket is part of the host name */
};

struct objstore_listing {
	const char *prefix;
	char token[OBJSTORE_TOKEN_MAX]; /* empty before the first page and after the last */
	void (*each)(void *arg, const char *name, uint64_t len);
	void *arg;
	/* Of the object that each is called for, if the store says so. */
	bool is_archived;  /* it cannot be read without a request to bring it back */
	uint64_t stored_s; /* the server's Unix time of its upload */
};

struct objstore {
	/* *confirmed: the server is known to have compared what it stored with a checksum. */
	enum vs_err (*put)(struct objstore *o, const char *name, struct bytes data, bool *confirmed,
			   char *why);
	/* Exactly len bytes.  VS_ERR_NOENT: the server says that the object is missing or too
	 * short. */
	enum vs_err (*get)(struct objstore *o, const char *name, uint32_t off, void *buf,
			   uint32_t len, char *why);
	/* A missing object is no error. */
	enum vs_err (*remove)(struct objstore *o, const char *name, char *why);
	/* One page.  each may be NULL, and is called only if the request succeeds. */
	enum vs_err (*list)(struct objstore *o, struct objstore_listing *listing, char *why);
	void (*close)(struct objstore *o);
	/* An upload has shown that the bucket keeps deleted objects as old versions. */
	atomic_bool versioned;
	/* These grow while bulk transfers make progress. */
	_Atomic uint64_t sent, received;
};

/* Sends nothing yet.  A request ends within timeout_ms of silence, or once *stop is set. */
typedef enum vs_err objstore_open_fn(void *arg, const struct objstore_address *address,
				     uint32_t timeout_ms, const atomic_bool *stop,
				     struct objstore **out);

#endif
