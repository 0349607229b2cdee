/*
 * route: which operation a request asks for.
 *
 * A parameter or an x-amz header that asks for something which the operation does not do makes the
 * request NotImplemented.  The parameters that applications add for themselves are ignored.
 *
 * Thread rule: pure.
 */
#ifndef VS_TOOLS_ROUTE_H
#define VS_TOOLS_ROUTE_H

#include "tools/s3/server/api.h"

#define ROUTE_RESOURCE_MAX 32u

enum route_scope { ROUTE_SERVICE, ROUTE_BUCKET, ROUTE_OBJECT };

enum route_flags {
	ROUTE_COPY = 1,         /* it has x-amz-copy-source */
	ROUTE_CONTENT = 2,      /* the body goes to the sink, which `begin` sets up */
	ROUTE_NEW_BUCKET = 4,   /* the bucket need not exist */
	ROUTE_FOREIGN_SUM = 8,  /* a checksum header is not about the body */
	ROUTE_FORM = 16,        /* the request has come from a form */
	ROUTE_ABSENT = 32,      /* its selector is api_absent_feature */
	ROUTE_SLOW = 64,        /* it may take long, and its reply is XML (slow.h) */
	ROUTE_PUBLIC_GET = 128, /* a bucket can allow it to everyone, as POLICY_GET */
	ROUTE_PUBLIC_LIST = 256,
	ROUTE_PUBLIC_LOCATE = 512,
	ROUTE_LISTS = 1024, /* it shows only the keys that have its parameter `prefix` */
	ROUTE_ANY_PREFIX =
		2048, /* of a bucket: an access key that is limited to a prefix may ask */
};

struct route {
	const char *name, *method;
	enum route_scope scope;
	uint32_t flags;
	const char *selector; /* a parameter that it must have, or NULL */
	const char *params;   /* those that it may have, each followed by a space */
	api_fn *run, *begin;  /* begin may be NULL */
};

/* Its name in an access log, such as OBJECT or LIFECYCLE.  route may be NULL. */
const char *route_resource(const struct route *route, const struct request *r,
			   char buf[ROUTE_RESOURCE_MAX]);

/* *culprit: the header or parameter that is refused, if that is the cause. */
enum fault route_find(const struct request *r, const struct route **out, const char **culprit);

#endif
