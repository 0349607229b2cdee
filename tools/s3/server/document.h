/*
 * document: the XML bodies of requests.
 *
 * Thread rule: no shared state; hostile input is fine.
 */
#ifndef VS_TOOLS_DOCUMENT_H
#define VS_TOOLS_DOCUMENT_H

#include "tools/s3/server/sum.h"
#include "tools/s3/wire/fault.h"

#define DOCUMENT_MAX (2u << 20) /* bytes */
#define DOCUMENT_KEYS_MAX 1000u
#define DOCUMENT_LOCATION_MAX 64u

/* CreateBucketConfiguration, or nothing at all. */
enum fault document_location(struct bytes xml, char out[DOCUMENT_LOCATION_MAX]);

/* Delete.  For each object, `strings` has these fields, each with a NUL. */
enum { FIELD_KEY, FIELD_VERSION, FIELD_ETAG, FIELD_SIZE, FIELD_DATE, KEY_FIELDS };

struct document_keys {
	bool quiet;
	uint32_t count;
	struct text strings; /* the caller ends it, also after a fault */
};
enum fault document_keys(struct bytes xml, struct document_keys *out);

/* CompleteMultipartUpload: at least one part, in ascending order. */
struct document_parts {
	uint32_t count;
	struct document_part {
		uint32_t number;
		bool malformed; /* its ETag or its checksum */
		uint8_t md5[META_MD5_LEN];
		struct sum sum;
	} * part; /* the caller frees it, also after a fault */
};
enum fault document_parts(struct bytes xml, struct document_parts *out);

#define DOCUMENT_ALL_USERS "http://acs.amazonaws.com/groups/global/AllUsers"

/* AccessControlPolicy: full control for the owner, and perhaps reading for everyone. */
enum fault document_acl(struct bytes xml, uint32_t owner, bool *is_public);

/* An element that a document may have once. */
struct document_field {
	uint32_t depth;
	const char *name;
	bool is_parent; /* of others, and so without a text */
	bool is_given;  /* out */
	char text[48];  /* out; without the spaces around it */
};
/* A document of those elements.  why gets another that it has. */
enum fault document_fields(struct bytes xml, const char *root, struct document_field *fields,
			   uint32_t count, struct text *why);

/* PublicAccessBlockConfiguration: a bit for each of these that is true, as in enum public_block. */
#define DOCUMENT_BLOCK_FLAGS 4u
extern const char *const document_block_names[DOCUMENT_BLOCK_FLAGS];
enum fault document_access_block(struct bytes xml, uint8_t *flags);

#endif
