/*
 * endpoint: from the s3 options to a running gateway, whose certificate follows its files.
 *
 * Each function does nothing without the option s3=.  why has CONFIG_WHY_MAX bytes, and names the
 * cause of VS_ERR_CONFIG.
 *
 * Thread rule: one thread at a time.
 */
#ifndef VS_TOOLS_ENDPOINT_H
#define VS_TOOLS_ENDPOINT_H

#include "engine/base/worker.h"
#include "tools/config/config.h"
#include "tools/s3/server/gateway.h"

struct endpoint_pem {
	char *cert, *key;
};

/* Zeroed, it is closed. */
struct endpoint {
	bool listens; /* on socket, which no gateway has yet */
	int socket;
	const struct config_s3 *config; /* NULL: there is no reloader */
	struct worker reloader;
	struct endpoint_pem pem;        /* at the start */
	uint64_t loaded, seen, refused; /* hashes of the TLS files */
	char url[MEMBER_ADDR_MAX + 16];
	struct access_log *access_log; /* or NULL */
	struct gateway *gateway;
};

/* Read the TLS files and take the address.  Call endpoint_close in any case. */
enum vs_err VS_MUST_USE endpoint_open(struct endpoint *e, const struct config *c, char *why);
/* c, fs and activity outlive the gateway. */
enum vs_err VS_MUST_USE endpoint_start(struct endpoint *e, const struct config *c, struct fs *fs,
				       struct activity *activity, char *why);
/* As gateway_stop. */
void endpoint_stop(struct endpoint *e);
void endpoint_close(struct endpoint *e);

#endif
