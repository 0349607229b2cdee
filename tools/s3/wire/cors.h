/*
 * cors: a CORSConfiguration, and the headers that it gives to a request from another origin.
 *
 * Thread rule: no shared state; hostile input is fine.
 */
#ifndef VS_TOOLS_CORS_H
#define VS_TOOLS_CORS_H

#include "tools/s3/wire/request.h"
#include "tools/s3/wire/text.h"

struct cors_query {
	const char *origin, *method;
	const char *headers; /* a list with commas, which may be empty */
};

enum fault cors_check(struct bytes xml);
/* Fill the empty text with the headers (text_header) of the first rule that allows q, if any. */
void cors_answer(struct bytes xml, const struct cors_query *q, struct text *headers);

#endif
