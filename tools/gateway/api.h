/*
 * api: the operations of S3, and what they share.
 *
 * An operation sees a request that is authenticated, whose key may use the bucket, and whose actor
 * has entered.  Its `begin` runs before the body and refuses what it can; its `run` follows the
 * verified body and fills in the reply.  exchange.c syncs, and turns a fault into a reply.
 *
 * Thread rule: one thread per call.
 */
#ifndef VS_TOOLS_API_H
#define VS_TOOLS_API_H

#include "tools/gateway/change.h"
#include "tools/gateway/credential.h"
#include "tools/gateway/sum.h"
#include "tools/gateway/upload.h"
#include "tools/gateway/wire/request.h"

#define API_CONTENT_MAX (UINT64_C(5) << 30) /* of one request */
#define API_PAGE_MAX 1000u
#define API_PIECE_BYTES (1u << 20) /* a longer body is read while it is sent */

struct reply {
	unsigned status;
	struct text headers; /* name, NUL, value, NUL, ... */
	struct text body;
	bool is_range; /* the body is this range of the call's source instead */
	uint64_t off, len;
};

struct api_call {
	struct actor actor;
	struct vfs_attr bucket;
	struct sink sink;     /* the body, if it is content */
	struct text document; /* the body otherwise */
	struct digest digest; /* of the body */
	struct source source;
	struct reply reply;
	enum vs_err cause;   /* of the fault, for the log */
	const char *culprit; /* the header or parameter that the fault is about, or NULL */
	struct text detail;  /* for the message of the fault */
	bool is_tls;
	bool ended_upload;
	/* The rest is large, and is not cleared. */
	struct request request;
	struct credential credential;
	struct upload upload;
	struct meta_headers headers;
};

typedef enum fault api_fn(struct api_call *c);

/* api_bucket.c */
api_fn api_list_buckets, api_create_bucket, api_delete_bucket, api_head_bucket, api_get_location,
	api_get_versioning;
/* api_list.c */
api_fn api_list_objects, api_list_objects_v2, api_list_versions, api_list_uploads;
/* api_get.c */
api_fn api_get_object, api_get_attributes, api_get_tagging;
/* api_put.c */
api_fn api_begin_put, api_put_object, api_copy_object, api_delete_object, api_delete_objects;
api_fn api_begin_part, api_put_part, api_copy_part;
/* api_upload.c */
api_fn api_create_upload, api_complete_upload, api_abort_upload, api_list_parts;

/* --- api.c: reading the request --- */

/* fault_of, which also notes the cause. */
enum fault api_fault(struct api_call *c, enum vs_err err);
/* Note the culprit, and return the fault. */
enum fault api_refuse(struct api_call *c, enum fault fault, const char *name);
/* Find a bucket that the access key may use. */
enum fault api_find_bucket(struct api_call *c, const char *name, struct vfs_attr *out);
/* Set c->upload to that of the parameter uploadId. */
enum fault api_find_upload(struct api_call *c);
/* value is that of the header or parameter `name`.  If it is NULL, *out stays as it is. */
enum fault api_number(struct api_call *c, const char *name, const char *value, uint64_t *out);
/* The same for the size of a page, which is at most API_PAGE_MAX, and is that by default. */
enum fault api_page_size(struct api_call *c, const char *name, const char *value, uint32_t *out);
/* Set c->headers to those of the request that are stored. */
enum fault api_take_headers(struct api_call *c);
/* The request's key and conditions, with c->headers. */
struct change api_change(const struct api_call *c);

enum api_verdict { API_PROCEED, API_NOT_MODIFIED, API_FAILED };
/* Evaluate if-match and its like, with this before their names, as RFC 9110 does. */
enum api_verdict api_preconditions(const struct api_call *c, const char *prefix,
				   const struct version *v);

/* --- api.c: writing the reply --- */

/* Whether it can be a header as it is, and is one of those that are stored. */
bool api_is_stored_header(const char *name, const char *value);
bool api_is_header_value(const char *value);
void api_header(struct api_call *c, const char *name, const char *value);
/* Append the absolute URL of the request's object. */
void api_put_location(const struct api_call *c, struct text *t);
/* Nothing for SUM_NONE. */
void api_sum_header(struct api_call *c, const struct sum *sum, uint32_t parts);
void api_xml_sum(struct api_call *c, const struct sum *sum, uint32_t parts);
/* Begin the body, which is returned, and end it. */
struct text *api_xml_begin(struct api_call *c, const char *root);
enum fault api_xml_end(struct api_call *c, const char *root);
void api_xml_user(struct api_call *c, const char *element, uint32_t uid);

#endif
