/*
 * form: the multipart/form-data body (RFC 7578) of an upload from a browser, and its policy.
 *
 * The fields precede the one named "file", which is streamed.  What follows that is ignored.
 *
 * Thread rule: no shared state; hostile input is fine.
 */
#ifndef VS_TOOLS_FORM_H
#define VS_TOOLS_FORM_H

#include "tools/s3/wire/request.h"
#include "tools/s3/wire/text.h"

#define FORM_HEAD_MAX 32768u /* bytes before the file's content */
#define FORM_FIELDS_MAX 64u
#define FORM_BOUNDARY_MAX 70u

enum form_state { FORM_IN_VALUE, FORM_IN_HEADERS, FORM_IN_FILE, FORM_COMPLETE };

/* Not to be copied. */
struct form {
	enum form_state state;
	char delimiter[FORM_BOUNDARY_MAX + 5];
	struct text input;
	size_t used;        /* of the input */
	const char *name;   /* of the field at hand; NULL before the first */
	struct text values; /* once the file has begun, with its name in place of ${filename} */
	uint32_t count;
	struct s3_header field[FORM_FIELDS_MAX];
	char head[FORM_HEAD_MAX]; /* their strings, at their offsets in the input */
};

bool form_is_type(const char *content_type);
/* Call form_fini in any case. */
enum fault form_init(struct form *f, const char *content_type);
void form_fini(struct form *f);
/*
 * Take a piece of the body.  The fields are complete once the state is at least FORM_IN_FILE.
 * *content is the next piece of the file; it may be empty, and is valid until the next call.
 */
enum fault form_feed(struct form *f, struct bytes body, struct bytes *content);
/* name in any case.  "": it is absent. */
const char *form_field(const struct form *f, const char *name);

struct form_limits {
	uint64_t min_len, max_len;
	bool allows_page; /* the policy itself names a Content-Type that media_type_is_page */
};
/* Check the fields against the field "policy", which narrows *limits.  why names a field. */
enum fault form_check_policy(const struct form *f, const char *bucket, int64_t now_s,
			     struct form_limits *limits, struct text *why);

#endif
