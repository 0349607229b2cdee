/*
 * route: which operation a request asks for.
 *
 * A parameter or an x-amz header that the operation would ignore makes the request NotImplemented.
 *
 * Thread rule: pure.
 */
#ifndef VS_TOOLS_ROUTE_H
#define VS_TOOLS_ROUTE_H

#include "tools/gateway/api.h"

enum route_scope { ROUTE_SERVICE, ROUTE_BUCKET, ROUTE_OBJECT };

enum route_flags {
	ROUTE_COPY = 1,        /* it has x-amz-copy-source */
	ROUTE_CONTENT = 2,     /* the body goes to the sink, which `begin` sets up */
	ROUTE_NEW_BUCKET = 4,  /* the bucket need not exist */
	ROUTE_FOREIGN_SUM = 8, /* a checksum header is not about the body */
};

struct route {
	const char *name, *method;
	enum route_scope scope;
	uint32_t flags;
	const char *selector; /* a parameter that it must have, or NULL */
	const char *params;   /* those that it may have, each followed by a space */
	api_fn *run, *begin;  /* begin may be NULL */
};

/* *culprit: the header or parameter that is refused, if that is the cause. */
enum fault route_find(const struct request *r, const struct route **out, const char **culprit);

#endif
