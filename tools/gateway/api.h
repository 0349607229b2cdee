/*
 * api: the operations of S3, and what they share.
 *
 * An operation sees a request that is authenticated or public, whose key may use the bucket, and
 * whose actor has entered.  Its `begin` runs before the body and refuses what it can; its `run`
 * follows the verified body and fills in the reply.  exchange.c syncs, and turns a fault into a
 * reply.
 *
 * Thread rule: one thread per call.
 */
#ifndef VS_TOOLS_API_H
#define VS_TOOLS_API_H

#include "tools/gateway/buckets.h"
#include "tools/gateway/change.h"
#include "tools/gateway/credential.h"
#include "tools/gateway/inspect.h"
#include "tools/gateway/upload.h"
#include "tools/gateway/wire/form.h"
#include "tools/gateway/wire/request.h"

#define API_CONTENT_MAX (UINT64_C(5) << 30) /* of one request */
#define API_TAGS_HEADER "x-amz-tagging"     /* it is stored like the others, but not sent */
#define API_ACL_HEADER "x-amz-acl"          /* only an unfinished upload stores it */
#define API_DEFAULT_TYPE "binary/octet-stream"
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
	struct bucket_grant grant; /* of an anonymous reader */
	struct sink sink;          /* the body, if it is content */
	struct text document;      /* the body otherwise */
	struct digest digest;      /* of the body */
	struct source source;
	struct reply reply;
	enum vs_err cause;          /* of the fault, for the log */
	const char *culprit;        /* the header or parameter that the fault is about, or NULL */
	struct text detail;         /* for the message of the fault */
	bool is_tls, serves_public; /* of the endpoint */
	struct form *form;          /* the body of PostObject, or NULL */
	struct form_limits form_limits;
	_Atomic uint64_t
		*growing_upload; /* gets the directory of one that receives a part; or NULL */
	bool ended_upload;
	bool repeats; /* see api_fault_or_repeat */
	/* The rest is large, and is not cleared. */
	struct request request;
	struct credential credential; /* its id is empty for an anonymous reader */
	struct upload upload;
	struct meta_headers headers;
};

typedef enum fault api_fn(struct api_call *c);

/* api_bucket.c */
api_fn api_list_buckets, api_create_bucket, api_delete_bucket, api_head_bucket, api_get_location,
	api_get_absent, api_delete_absent;
/* The parameter that names a feature which those two answer for, or NULL. */
const char *api_absent_feature(const struct request *r);
/* api_setting.c */
api_fn api_get_cors, api_put_cors, api_delete_cors, api_get_policy, api_put_policy,
	api_delete_policy, api_get_policy_status, api_get_bucket_acl, api_put_bucket_acl,
	api_get_object_acl, api_put_object_acl;
/* Refuse x-amz-acl: public-read for a key that it would not make public. */
enum fault api_check_new_acl(struct api_call *c, const char *acl);
/*
 * What that value of x-amz-acl, which may be NULL, does to an object's mode in c->bucket.  Without
 * one, an object is private if `denied` (see struct sink) excludes others.
 */
enum fault api_acl_mode(struct api_call *c, const char *acl, uint32_t denied,
			struct vfs_mode_change *out);
/* Keep in c->headers what a private ACL asks for, unless that change of the mode does. */
enum fault api_mark_private(struct api_call *c, const char *acl, struct vfs_mode_change change);
enum vs_err VS_MUST_USE api_find_private_mark(struct actor *a, uint64_t id, bool *found);
/* VS_ERR_ACCES: the file's mode or that mark hides it from the grant.  Its id may be 0. */
enum vs_err VS_MUST_USE api_check_covered(struct actor *a, const struct bucket_grant *grant,
					  const struct vfs_attr *file);
/*
 * Close the copy of c->source, which has that key, to those whom more than its mode keeps out.
 * Sets *is_private if a public-read of c->bucket, now or later, must not cover the copy.
 */
enum vs_err VS_MUST_USE api_narrow_copy(struct api_call *c, uint64_t bucket, const char *name,
					const char *key, bool *is_private);
bool api_asks_public(const struct api_call *c);
enum fault api_check_owner(const struct api_call *c, const struct vfs_attr *attr);
/* buckets_get and buckets_set for the user.  `absent` is the fault if there is no document. */
enum fault api_get(struct api_call *c, enum bucket_setting which, enum fault absent,
		   struct text *document);
enum fault api_set(struct api_call *c, enum bucket_setting which, struct bytes document);
/* api_tags.c */
api_fn api_get_tags, api_put_tags, api_delete_tags, api_get_bucket_tags, api_put_bucket_tags,
	api_delete_bucket_tags;
/* Replace the tags in c->headers with those of the request, or with those of c->source. */
api_fn api_take_tags, api_copy_tags;
/* Tags that do not parse are omitted. */
void api_tag_headers(struct api_call *c, const char *stored);
void api_xml_tags(struct api_call *c, const char *stored);
/* api_list.c */
api_fn api_list_objects, api_list_objects_v2, api_list_versions, api_list_uploads;
/* api_get.c */
api_fn api_get_object, api_get_attributes, api_get_retention;
api_fn api_open_object; /* as c->source */
/* api_put.c */
api_fn api_begin_put, api_put_object, api_copy_object, api_delete_object, api_delete_objects;
api_fn api_begin_part, api_put_part, api_copy_part;
/* For a form; the first checks the policy, and gives the request the form's key and headers. */
api_fn api_take_form, api_post_object;
/* api_upload.c */
api_fn api_create_upload, api_complete_upload, api_abort_upload, api_list_parts;

/* --- api.c: reading the request --- */

/* fault_of, which also notes the cause. */
enum fault api_fault(struct api_call *c, enum vs_err err);
/* The same, but after VS_ERR_CHANGED the bucket is found again, and `run` is repeated. */
enum fault api_fault_or_repeat(struct api_call *c, enum vs_err err);
/* Note the culprit, and return the fault. */
enum fault api_refuse(struct api_call *c, enum fault fault, const char *name);
/* Find a bucket that the access key may use. */
enum fault api_find_bucket(struct api_call *c, const char *name, struct vfs_attr *out);
/* Whether that header names a user who does not own the bucket. */
bool api_expects_other_owner(const struct api_call *c, const char *header,
			     const struct vfs_attr *bucket);
/* Set c->upload to that of the parameter uploadId. */
enum fault api_find_upload(struct api_call *c, upload_may_fn *may);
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
