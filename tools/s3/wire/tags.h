/*
 * tags: a set of tags, as XML and as the query string of x-amz-tagging, which is the stored form.
 *
 * Thread rule: no shared state; hostile input is fine.
 */
#ifndef VS_TOOLS_TAGS_H
#define VS_TOOLS_TAGS_H

#include "tools/s3/wire/request.h"
#include "tools/s3/wire/text.h"

#define TAGS_OF_OBJECT 10u
#define TAGS_OF_BUCKET 50u
#define TAG_KEY_MAX 128u /* characters */
#define TAG_VALUE_MAX 256u

/* Sorted by key. */
struct tags {
	uint32_t count;
	struct tag {
		char key[4 * TAG_KEY_MAX + 1], value[4 * TAG_VALUE_MAX + 1];
	} tag[TAGS_OF_BUCKET];
};

enum fault tags_from_query(const char *query, struct tags *out);
/* A Tagging document. */
enum fault tags_from_xml(struct bytes xml, struct tags *out);
void tags_put_query(const struct tags *tags, struct text *t);
/* A TagSet element. */
void tags_put_xml(const struct tags *tags, struct text *t);

#endif
