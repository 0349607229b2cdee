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

#include "tools/s3/server/credential.h"
#include "tools/s3/server/inspect.h"
#include "tools/s3/server/objects.h"
#include "tools/s3/server/public.h"
#include "tools/s3/server/upload.h"
#include "tools/s3/wire/form.h"
#include "tools/s3/wire/request.h"

#define API_CONTENT_MAX (UINT64_C(5) << 30) /* of one request */
#define API_TAGS_HEADER META_TAGS
#define API_ACL_HEADER "x-amz-acl" /* only an unfinished upload stores it */
#define API_DEFAULT_TYPE "binary/octet-stream"
#define API_XML_NAMESPACE "http://s3.amazonaws.com/doc/2006-03-01/"
/* It is about transitions, so it has no effect here. */
#define API_TRANSITION_HEADER "x-amz-transition-default-minimum-object-size"
#define API_TRANSITION_DEFAULT "all_storage_classes_128K"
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
	struct files_attr bucket;
	struct objects objects;   /* of that bucket */
	struct version_note note; /* of the version that the request has read, made or deleted */
	struct version_lock lock; /* that a put asks for */
	struct text touched;      /* see api_touch */
	uint32_t lock_max_s;      /* of the endpoint: the longest retention; 0: no locks */
	bool needs_mark;          /* of an anonymous reader: see public_admit */
	bool is_type_open;    /* somebody else than the signer may have chosen the Content-Type */
	struct sink sink;     /* the body, if it is content */
	struct text document; /* the body otherwise */
	struct digest digest; /* of the body */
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
/* api_acl.c */
api_fn api_get_bucket_acl, api_put_bucket_acl, api_get_object_acl, api_put_object_acl,
	api_get_access_block, api_put_access_block, api_delete_access_block;
bool api_asks_public(const struct api_call *c);
/* Refuse the request if c->bucket has that flag. */
enum fault api_check_block(struct api_call *c, enum public_block flag);
/* Refuse the values of x-amz-acl that would let others write, or all keys read. */
api_fn api_check_canned_acl;
/* Refuse that value of x-amz-acl, which may be NULL, if the request's key cannot get it. */
enum fault api_check_new_acl(struct api_call *c, const char *acl);
/* The same, and set what it means for the put and for c->headers. */
enum fault api_apply_acl(struct api_call *c, const char *acl, struct change *change);
/* After that, for a copy of c->source onto itself: other users lose their access with the mark. */
enum fault api_withdraw_mark(struct api_call *c, struct change *change);
/* api_lifecycle.c */
api_fn api_get_lifecycle, api_put_lifecycle, api_delete_lifecycle;
/* Send x-amz-expiration for the request's object.  tags are in their stored form, or NULL. */
void api_note_expiry(struct api_call *c, const struct version *v, const char *tags,
		     bool has_changed);
/* Send x-amz-abort-date and its rule for c->upload. */
void api_abort_headers(struct api_call *c);
/* api_setting.c */
api_fn api_get_cors, api_put_cors, api_delete_cors, api_get_policy, api_put_policy,
	api_delete_policy, api_get_policy_status;
enum fault api_check_owner(const struct api_call *c, const struct files_attr *attr);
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
api_fn api_get_object, api_get_attributes;
api_fn api_open_object; /* as c->source */
/* api_put.c */
/* Refuse a put of len bytes before its body, if the volume could not take it. */
enum fault api_check_room(struct api_call *c, uint64_t len);
api_fn api_begin_put, api_put_object, api_copy_object;
void api_put_version_headers(struct api_call *c, const struct version *v);
api_fn api_begin_part, api_put_part, api_copy_part;
/* For a form; the first checks the policy, and gives the request the form's key and headers. */
api_fn api_take_form, api_post_object;
/* api_delete.c */
api_fn api_delete_object, api_delete_objects;
/* api_version.c */
api_fn api_get_versioning, api_put_versioning, api_get_lock, api_put_lock, api_get_retention,
	api_put_retention, api_get_hold, api_put_hold;
/* Whether the endpoint allows these settings for c->objects, and the change itself. */
enum fault api_check_versioning(struct api_call *c, const struct versioning *wanted);
enum fault api_set_versioning(struct api_call *c, struct versioning wanted);
/* The parameter versionId, or NULL. */
const char *api_version_id(const struct api_call *c);
bool api_bypasses(const struct api_call *c);
/* Set c->lock from the request; keep that in c->headers for an upload; take it from there. */
api_fn api_take_lock, api_keep_lock, api_take_kept_lock;
/* The first also sets c->note. */
void api_version_headers(struct api_call *c, const struct version_note *n);
void api_lock_headers(struct api_call *c, const struct version_lock *lock);
/* api_upload.c */
api_fn api_create_upload, api_complete_upload, api_abort_upload, api_list_parts;

/* --- api.c: reading the request --- */

/* fault_of, which also notes the cause. */
enum fault api_fault(struct api_call *c, enum vs_err err);
/* The same, but after VS_ERR_CHANGED the bucket is found again, and `run` is repeated. */
enum fault api_fault_or_repeat(struct api_call *c, enum vs_err err);
/* api_fault for a search for that version id, which has met that delete marker.  Both may be NULL.
 */
enum fault api_miss(struct api_call *c, enum vs_err err, const struct version *marker,
		    const char *id);
/* Note the culprit, and return the fault. */
enum fault api_refuse(struct api_call *c, enum fault fault, const char *name);
/* Find a bucket that the access key may use. */
enum fault api_find_bucket(struct api_call *c, const char *name, struct files_attr *out);
/* Whether that header names a user who does not own the bucket. */
bool api_expects_other_owner(const struct api_call *c, const char *header,
			     const struct files_attr *bucket);
/* Set c->upload to that of the parameter uploadId. */
enum fault api_find_upload(struct api_call *c, upload_may_fn *may);
/* value is that of the header or parameter `name`.  If it is NULL, *out stays as it is. */
enum fault api_number(struct api_call *c, const char *name, const char *value, uint64_t *out);
/* The same for the size of a page, which is at most API_PAGE_MAX, and is that by default. */
enum fault api_page_size(struct api_call *c, const char *name, const char *value, uint32_t *out);
/* Set c->headers to those of the request that are stored. */
enum fault api_take_headers(struct api_call *c);
/* Give c->headers the storage class of the request, and no other. */
enum fault api_take_class(struct api_call *c);
/* The request's key and conditions, with c->headers. */
struct change api_change(const struct api_call *c);

enum api_verdict { API_PROCEED, API_NOT_MODIFIED, API_FAILED };
/* Evaluate if-match and its like, with this before their names, as RFC 9110 does. */
enum api_verdict api_preconditions(const struct api_call *c, const char *prefix,
				   const struct version *v);

/* --- api.c: writing the reply --- */

/* An object besides the request's own that gets a line in the access log. */
struct api_touched {
	const char *operation; /* a constant */
	enum fault fault;
	size_t len; /* of what follows in c->touched: bucket, key and version id, each with a NUL */
};
void api_touch(struct api_call *c, const char *operation, const char *bucket, const char *key,
	       const char *id, enum fault fault);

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
