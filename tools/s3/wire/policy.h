/*
 * policy: the bucket policies that let everyone read.
 *
 * Each statement allows the principal "*" some of the actions below, on the bucket or on a pattern
 * of its keys.  A listing may have a condition on s3:prefix.  A policy with anything else is
 * invalid as a whole, because ignoring a part could expose what its author meant to protect.
 *
 * Thread rule: no shared state; hostile input is fine.
 */
#ifndef VS_TOOLS_POLICY_H
#define VS_TOOLS_POLICY_H

#include "tools/s3/wire/request.h"
#include "tools/s3/wire/text.h"

enum policy_action { POLICY_GET = 1, POLICY_LIST = 2, POLICY_LOCATE = 4, POLICY_GET_VERSION = 8 };

struct policy_query {
	const char *bucket;
	enum policy_action action;
	const char *subject; /* the key, or the prefix of a listing */
};

/* why gets the element that is refused, or what is wrong with the JSON. */
enum fault policy_check(struct bytes json, const char *bucket, struct text *why);
/* An invalid policy allows nothing. */
bool policy_allows(struct bytes json, const struct policy_query *q);

#endif
