#include "tools/s3/server/route.h"

#include <ctype.h>
#include <strings.h>

#define LISTING "prefix delimiter encoding-type "

/* The first that fits counts. */
/* clang-format off */
static const struct route routes[] = {
	{"ListBuckets", "GET", ROUTE_SERVICE, 0, NULL, "prefix max-buckets continuation-token ", api_list_buckets, NULL},

	{"GetBucketLocation", "GET", ROUTE_BUCKET, ROUTE_PUBLIC_LOCATE | ROUTE_ANY_PREFIX, "location", "", api_get_location, NULL},
	{"GetBucketCors", "GET", ROUTE_BUCKET, 0, "cors", "", api_get_cors, NULL},
	{"PutBucketCors", "PUT", ROUTE_BUCKET, 0, "cors", "", api_put_cors, NULL},
	{"DeleteBucketCors", "DELETE", ROUTE_BUCKET, 0, "cors", "", api_delete_cors, NULL},
	{"GetBucketPolicy", "GET", ROUTE_BUCKET, 0, "policy", "", api_get_policy, NULL},
	{"PutBucketPolicy", "PUT", ROUTE_BUCKET, 0, "policy", "", api_put_policy, NULL},
	{"DeleteBucketPolicy", "DELETE", ROUTE_BUCKET, 0, "policy", "", api_delete_policy, NULL},
	{"GetBucketPolicyStatus", "GET", ROUTE_BUCKET, 0, "policyStatus", "", api_get_policy_status, NULL},
	{"GetBucketAcl", "GET", ROUTE_BUCKET, 0, "acl", "", api_get_bucket_acl, NULL},
	{"PutBucketAcl", "PUT", ROUTE_BUCKET, 0, "acl", "", api_put_bucket_acl, NULL},
	{"GetBucketTagging", "GET", ROUTE_BUCKET, 0, "tagging", "", api_get_bucket_tags, NULL},
	{"PutBucketTagging", "PUT", ROUTE_BUCKET, 0, "tagging", "", api_put_bucket_tags, NULL},
	{"DeleteBucketTagging", "DELETE", ROUTE_BUCKET, 0, "tagging", "", api_delete_bucket_tags, NULL},
	{"GetBucketLifecycle", "GET", ROUTE_BUCKET, 0, "lifecycle", "", api_get_lifecycle, NULL},
	{"PutBucketLifecycle", "PUT", ROUTE_BUCKET, 0, "lifecycle", "", api_put_lifecycle, NULL},
	{"DeleteBucketLifecycle", "DELETE", ROUTE_BUCKET, 0, "lifecycle", "", api_delete_lifecycle, NULL},
	{"GetPublicAccessBlock", "GET", ROUTE_BUCKET, 0, "publicAccessBlock", "", api_get_access_block, NULL},
	{"PutPublicAccessBlock", "PUT", ROUTE_BUCKET, 0, "publicAccessBlock", "", api_put_access_block, NULL},
	{"DeletePublicAccessBlock", "DELETE", ROUTE_BUCKET, 0, "publicAccessBlock", "", api_delete_access_block, NULL},
	{"GetBucketVersioning", "GET", ROUTE_BUCKET, ROUTE_ANY_PREFIX, "versioning", "", api_get_versioning, NULL},
	{"PutBucketVersioning", "PUT", ROUTE_BUCKET, 0, "versioning", "", api_put_versioning, NULL},
	{"GetObjectLockConfiguration", "GET", ROUTE_BUCKET, ROUTE_ANY_PREFIX, "object-lock", "", api_get_lock, NULL},
	{"PutObjectLockConfiguration", "PUT", ROUTE_BUCKET, 0, "object-lock", "", api_put_lock, NULL},
	{"GetBucketConfiguration", "GET", ROUTE_BUCKET, ROUTE_ABSENT | ROUTE_ANY_PREFIX, NULL, "", api_get_absent, NULL},
	{"DeleteBucketConfiguration", "DELETE", ROUTE_BUCKET, ROUTE_ABSENT, NULL, "", api_delete_absent, NULL},
	{"ListMultipartUploads", "GET", ROUTE_BUCKET, ROUTE_LISTS, "uploads", LISTING "max-uploads key-marker upload-id-marker ", api_list_uploads, NULL},
	{"ListObjectVersions", "GET", ROUTE_BUCKET, ROUTE_LISTS, "versions", LISTING "max-keys key-marker version-id-marker ", api_list_versions, NULL},
	{"ListObjectsV2", "GET", ROUTE_BUCKET, ROUTE_PUBLIC_LIST | ROUTE_LISTS, "list-type", LISTING "max-keys start-after continuation-token fetch-owner ", api_list_objects_v2, NULL},
	{"ListObjects", "GET", ROUTE_BUCKET, ROUTE_PUBLIC_LIST | ROUTE_LISTS, NULL, LISTING "max-keys marker ", api_list_objects, NULL},
	{"HeadBucket", "HEAD", ROUTE_BUCKET, ROUTE_PUBLIC_LIST | ROUTE_ANY_PREFIX, NULL, "", api_head_bucket, NULL},
	{"CreateBucket", "PUT", ROUTE_BUCKET, ROUTE_NEW_BUCKET | ROUTE_ANY_PREFIX, NULL, "", api_create_bucket, NULL},
	{"DeleteBucket", "DELETE", ROUTE_BUCKET, 0, NULL, "", api_delete_bucket, NULL},
	{"DeleteObjects", "POST", ROUTE_BUCKET, ROUTE_SLOW | ROUTE_ANY_PREFIX, "delete", "", api_delete_objects, NULL},

	{"ListParts", "GET", ROUTE_OBJECT, 0, "uploadId", "max-parts part-number-marker ", api_list_parts, NULL},
	{"GetObjectAttributes", "GET", ROUTE_OBJECT, 0, "attributes", "versionId ", api_get_attributes, NULL},
	{"GetObjectTagging", "GET", ROUTE_OBJECT, 0, "tagging", "versionId ", api_get_tags, NULL},
	{"PutObjectTagging", "PUT", ROUTE_OBJECT, 0, "tagging", "versionId ", api_put_tags, NULL},
	{"DeleteObjectTagging", "DELETE", ROUTE_OBJECT, 0, "tagging", "versionId ", api_delete_tags, NULL},
	{"GetObjectAcl", "GET", ROUTE_OBJECT, 0, "acl", "versionId ", api_get_object_acl, NULL},
	{"PutObjectAcl", "PUT", ROUTE_OBJECT, 0, "acl", "versionId ", api_put_object_acl, NULL},
	{"GetObjectRetention", "GET", ROUTE_OBJECT, 0, "retention", "versionId ", api_get_retention, NULL},
	{"GetObjectLegalHold", "GET", ROUTE_OBJECT, 0, "legal-hold", "versionId ", api_get_hold, NULL},
	{"PutObjectRetention", "PUT", ROUTE_OBJECT, 0, "retention", "versionId ", api_put_retention, NULL},
	{"PutObjectLegalHold", "PUT", ROUTE_OBJECT, 0, "legal-hold", "versionId ", api_put_hold, NULL},
	{"GetObject", "GET", ROUTE_OBJECT, ROUTE_PUBLIC_GET, NULL, "", api_get_object, NULL},
	{"HeadObject", "HEAD", ROUTE_OBJECT, ROUTE_PUBLIC_GET, NULL, "", api_get_object, NULL},
	{"UploadPartCopy", "PUT", ROUTE_OBJECT, ROUTE_COPY | ROUTE_SLOW, "uploadId", "partNumber ", api_copy_part, NULL},
	{"UploadPart", "PUT", ROUTE_OBJECT, ROUTE_CONTENT, "uploadId", "partNumber ", api_put_part, api_begin_part},
	{"CopyObject", "PUT", ROUTE_OBJECT, ROUTE_COPY | ROUTE_SLOW, NULL, "", api_copy_object, NULL},
	{"PutObject", "PUT", ROUTE_OBJECT, ROUTE_CONTENT, NULL, "", api_put_object, api_begin_put},
	{"PostObject", "POST", ROUTE_OBJECT, ROUTE_CONTENT | ROUTE_FORM, NULL, "", api_post_object, api_begin_put},
	{"CreateMultipartUpload", "POST", ROUTE_OBJECT, 0, "uploads", "", api_create_upload, NULL},
	{"CompleteMultipartUpload", "POST", ROUTE_OBJECT, ROUTE_FOREIGN_SUM | ROUTE_SLOW, "uploadId", "", api_complete_upload, NULL},
	{"AbortMultipartUpload", "DELETE", ROUTE_OBJECT, 0, "uploadId", "", api_abort_upload, NULL},
	{"DeleteObject", "DELETE", ROUTE_OBJECT, 0, NULL, "versionId ", api_delete_object, NULL},
};
/* clang-format on */

/* Without "x-amz-".  These are evaluated, or do not ask for anything. */
static const char known_headers[] =
	"date content-sha256 decoded-content-length trailer sdk-checksum-algorithm copy-source "
	"copy-source-range copy-source-if-match copy-source-if-none-match "
	"copy-source-if-modified-since copy-source-if-unmodified-since expected-bucket-owner "
	"source-expected-bucket-owner mp-object-size object-attributes max-parts "
	"part-number-marker user-agent api-version te request-payer bypass-governance-retention "
	"optional-object-attributes tagging confirm-remove-self-bucket-access cf-id "
	"tagging-count mp-parts-count website-redirect-location "
	"transition-default-minimum-object-size ";

/* These are accepted with the values that describe what happens anyway, or that are implemented. */
static const struct s3_header restricted_headers[] = {
	{"acl", " private public-read bucket-owner-read bucket-owner-full-control "
		"public-read-write authenticated-read "}, /* see api_check_canned_acl */
	{"storage-class", " STANDARD STANDARD_IA REDUCED_REDUNDANCY "},
	{"bucket-object-lock-enabled", "false False "},
	{"object-lock-legal-hold", "OFF "},
	{"server-side-encryption-bucket-key-enabled", "false False "},
	{"object-ownership", "BucketOwnerEnforced ObjectWriter BucketOwnerPreferred "},
	{"security-token", " "}, /* a leading space allows the empty value */
	{"tagging-directive", "COPY REPLACE "},
	{"metadata-directive", "COPY REPLACE "},
	{"object-annotation-directive", "COPY EXCLUDE "},
	{"checksum-mode", "ENABLED enabled "},
	{"checksum-type", "COMPOSITE FULL_OBJECT "},
};

/* Without "x-minio-".  These read inside an archive, or set an object's date and ETag. */
static bool asks_for_minio_feature(const struct request *r, const char *name, const char *value)
{
	const char *prefix = request_param(r, "prefix");

	if (!strcmp(name, "extract"))
		return !strcmp(value, "true") &&
		       strstr(*r->key || !prefix ? r->key : prefix, ".zip/");
	return *value && request_word_in("source-mtime source-etag ", name);
}

static bool takes_lock(const struct route *route)
{
	return route->begin == api_begin_put || route->run == api_copy_object ||
	       route->run == api_create_upload;
}

static bool is_supported(const struct route *route, const struct request *r,
			 const struct s3_header *h)
{
	const char *name = h->name;

	if (request_word_in("if-modified-since if-unmodified-since ", name))
		return request_word_in("GET HEAD ", route->method);
	if (!strncmp(name, "x-minio-", 8))
		return !asks_for_minio_feature(r, name + 8, h->value);
	if (strncmp(name, "x-amz-", 6) != 0)
		return strcmp(name, "content-range") != 0;
	name += 6;
	if (route->run == api_get_object && !strcmp(name, "tagging-directive"))
		return true; /* MinIO's value ACCESS asks for the tags */
	if (request_word_in("if-match-size if-match-last-modified-time ", name))
		return route->run == api_delete_object;
	if (route->run == api_create_bucket && !strcmp(name, "bucket-object-lock-enabled"))
		return request_word_in("true True false False ", h->value);
	if (takes_lock(route) && !strcmp(name, "object-lock-legal-hold"))
		return request_word_in("ON OFF ", h->value);
	if (request_word_in("object-lock-mode object-lock-retain-until-date ", name))
		return takes_lock(route);
	if (route->run == api_put_object && !strcmp(name, "meta-snowball-auto-extract"))
		return strcmp(h->value, "true") != 0; /* it asks to unpack an archive */
	for (size_t n = 0; n < sizeof restricted_headers / sizeof *restricted_headers; n++)
		if (!strcmp(name, restricted_headers[n].name))
			return request_word_in(restricted_headers[n].value, h->value);
	if (!strcmp(name, "checksum-algorithm"))
		return sum_kind_of(h->value) != SUM_NONE;
	return !strncmp(name, "meta-", 5) || request_word_in(known_headers, name) ||
	       sum_kind_of(h->name) != SUM_NONE;
}

static bool fits(const struct route *route, const struct request *r)
{
	const enum route_scope scope = *r->key      ? ROUTE_OBJECT
				       : *r->bucket ? ROUTE_BUCKET
						    : ROUTE_SERVICE;

	return route->scope == scope && !strcmp(route->method, r->method) &&
	       (!route->selector || request_param(r, route->selector)) &&
	       (!(route->flags & ROUTE_ABSENT) || api_absent_feature(r)) &&
	       !(route->flags & ROUTE_FORM) == !r->is_form &&
	       !(route->flags & ROUTE_COPY) == !request_header(r, "x-amz-copy-source");
}

/* These select an operation or a version in S3, as do those of api_absent_feature. */
static const char s3_params[] =
	"abac acl annotation attributes cors delete events legal-hold lifecycle location "
	"metadataConfiguration metadataTable partNumber policy policyStatus publicAccessBlock "
	"renameObject restore retention select session tagging torrent uploadId uploads versionId "
	"versions versioning object-lock ";

/* In upper or lower case, or a misspelt abort of an upload would delete the object. */
static bool is_s3_param(const char *name)
{
	for (const char *word = s3_params; *word; word += strcspn(word, " ") + 1)
		if (strcspn(word, " ") == strlen(name) && !strncasecmp(word, name, strlen(name)))
			return true;
	return false;
}

/* A parameter without a value may name a newer operation, which must not run as a put or delete. */
static bool takes(const struct route *route, const struct request *r, const struct s3_header *p)
{
	const char *absent = api_absent_feature(r);

	/* Pages add any parameter to a link.  These select operations that have no route. */
	if (route->run == api_get_object)
		return !request_word_in("annotation lambdaArn torrent ", p->name);
	if (absent && !strcmp(p->name, absent))
		return route->flags & ROUTE_ABSENT;
	if (request_word_in(route->params, p->name) ||
	    (route->selector && !strcmp(p->name, route->selector)))
		return true;
	return !is_s3_param(p->name) && strncmp(p->name, "response-", 9) != 0 &&
	       (*p->value || !strncmp(p->name, "x-", 2) ||
		request_word_in("GET HEAD ", route->method));
}

const char *route_resource(const struct route *route, const struct request *r,
			   char buf[ROUTE_RESOURCE_MAX])
{
	static const struct s3_header names[] = {{"uploadId", "UPLOAD"},
						 {"delete", "MULTI_OBJECT_DELETE"},
						 {"list-type", "BUCKET"},
						 {"policy", "BUCKETPOLICY"},
						 {"versions", "BUCKETVERSIONS"},
						 {"publicAccessBlock", "PUBLIC_ACCESS_BLOCK"}};
	const char *selector = route ? route->selector : NULL;
	size_t len = 0;

	if (route && (route->flags & ROUTE_ABSENT))
		selector = api_absent_feature(r);
	if (!selector)
		return *r->key ? "OBJECT" : *r->bucket ? "BUCKET" : "SERVICE";
	if (request_param(r, "partNumber"))
		return "PART";
	if (*r->key && !strcmp(selector, "tagging"))
		return "OBJECT_TAGGING";
	for (size_t n = 0; n < sizeof names / sizeof *names; n++)
		if (!strcmp(selector, names[n].name))
			return names[n].value;
	for (; selector[len] && len + 1 < ROUTE_RESOURCE_MAX; len++)
		buf[len] =
			(char)(selector[len] == '-' ? '_' : toupper((unsigned char)selector[len]));
	buf[len] = 0;
	return buf;
}

enum fault route_find(const struct request *r, const struct route **out, const char **culprit)
{
	const struct route *route = routes, *end = routes + sizeof routes / sizeof *routes;

	while (route < end && !fits(route, r))
		route++;
	if (route == end)
		return FAULT_NOT_IMPLEMENTED;
	for (const struct s3_header *p = r->param; p < r->param + r->param_count; p++) {
		*culprit = p->name;
		if (!takes(route, r, p))
			return FAULT_NOT_IMPLEMENTED;
	}
	for (const struct s3_header *h = r->header; h < r->header + r->header_count; h++) {
		*culprit = h->name;
		if (!is_supported(route, r, h))
			return FAULT_NOT_IMPLEMENTED;
	}
	*culprit = NULL;
	*out = route;
	return FAULT_NONE;
}
