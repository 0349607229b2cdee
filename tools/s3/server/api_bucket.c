/* The operations on buckets, which are the directories in the root. */
#include "tools/s3/server/api.h"

#include "tools/s3/server/document.h"
#include "tools/s3/server/versions.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <strings.h>

#define XATTR_LOCATION "trusted.veristore.location"
#define BUCKETS_MAX 10000u /* in one reply */
#define EMPTY_LIST "<IsTruncated>false</IsTruncated>"
#define NAME_MIN 3u
#define NAME_MAX_NEW 63u

/* Change name to that of the next bucket that the access key may use.  VS_ERR_END. */
static enum vs_err VS_MUST_USE next_bucket(struct api_call *c, const char *prefix,
					   char name[KEY_NAME_MAX + 1], struct files_attr *attr)
{
	enum vs_err err;

	do
		err = buckets_next(c->actor.fs, prefix, name, attr);
	while (!err && !credential_allows(&c->credential, name, attr->id));
	return err;
}

enum fault api_list_buckets(struct api_call *c)
{
	const char *prefix = request_param(&c->request, "prefix");
	const char *token = request_param(&c->request, "continuation-token");
	char name[KEY_NAME_MAX + 1], last[KEY_NAME_MAX + 1] = "";
	uint64_t max = BUCKETS_MAX;
	struct files_attr attr;
	struct text *t;
	enum vs_err err = files_stat(c->actor.fs, OBJECT_ROOT, &attr);

	if (api_number(c, "max-buckets", request_param(&c->request, "max-buckets"), &max) || !max ||
	    max > BUCKETS_MAX)
		return api_refuse(c, FAULT_ARGUMENT, "max-buckets");
	if (!err)
		err = actor_may(&c->actor, &attr, VFS_MAY_READ | VFS_MAY_SEARCH);
	snprintf(name, sizeof name, "%s", token ? token : "");
	t = api_xml_begin(c, "ListAllMyBucketsResult");
	api_xml_user(c, "Owner", c->credential.uid);
	text_put(t, "<Buckets>");
	while (!err && !(err = next_bucket(c, prefix ? prefix : "", name, &attr)) && max--) {
		text_put(t, "<Bucket>");
		text_xml(t, "Name", name);
		text_xml_time(t, "CreationDate", attr.btime_ns);
		text_put(t, "</Bucket>");
		memcpy(last, name, sizeof last);
	}
	text_put(t, "</Buckets>");
	if (!err)
		text_xml(t, "ContinuationToken", last);
	if (prefix)
		text_xml(t, "Prefix", prefix);
	return err && err != VS_ERR_END ? api_fault(c, err)
					: api_xml_end(c, "ListAllMyBucketsResult");
}

/* The rules of S3, which keep it usable in a host name. */
static bool is_new_name(const char *name)
{
	const size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789.-");
	struct in_addr address;

	return !name[len] && len >= NAME_MIN && len <= NAME_MAX_NEW && !strchr(".-", *name) &&
	       !strchr(".-", name[len - 1]) && !strstr(name, "..") && !strstr(name, ".-") &&
	       !strstr(name, "-.") && inet_pton(AF_INET, name, &address) != 1;
}

/* It is private, as on AWS.  A key that was given another umask can share it with its group. */
static enum vs_err VS_MUST_USE make_bucket(struct api_call *c, const char *location)
{
	const struct vfs_xattr xattr = {bytes_text(XATTR_LOCATION), bytes_text(location)};
	struct vfs_placement p = {.dir = OBJECT_ROOT,
				  .path = bytes_text(c->request.bucket),
				  .mode = S_IFDIR |
					  (c->actor.call.umask == CREDENTIAL_UMASK ? 0700 : 0770),
				  .xattrs = &xattr,
				  .xattr_count = *location != 0,
				  .condition = actor_if_free};
	struct files_attr root;
	enum vs_err err = files_stat(c->actor.fs, OBJECT_ROOT, &root);

	if (!err)
		err = actor_may_rename(&c->actor, &root, NULL);
	return err ? err : actor_place(&c->actor, &p);
}

/* rclone creates the bucket before an upload, with the ACL that is meant for the object. */
static enum fault require_same_acl(struct api_call *c)
{
	bool is_public;
	const enum vs_err err = public_has_acl(c->actor.fs, c->bucket.id, &is_public);

	return err || is_public == api_asks_public(c) ? api_fault(c, err) : FAULT_BUCKET_OWNED;
}

static const struct versioning with_lock = {.state = VERSIONING_ENABLED, .has_lock = true};

static bool asks_for_lock(const struct api_call *c)
{
	const char *value = request_header(&c->request, "x-amz-bucket-object-lock-enabled");

	return value && !strcasecmp(value, "true");
}

/* An earlier request may have ended before this step, so the bucket need only be empty. */
static enum fault settle_versioning(struct api_call *c)
{
	struct objects *o = &c->objects;
	enum vs_err err = objects_load(&c->actor, c->request.bucket, &c->bucket, o);

	if (!err && o->versioning.state)
		err = versions_top(o, &(struct files_attr){0});
	if (err || !asks_for_lock(c) || o->versioning.has_lock)
		return err == VS_ERR_NXIO ? FAULT_BEING_DELETED : api_fault(c, err);
	if (*c->credential.prefixes)
		return FAULT_OTHER_PREFIX;
	return o->versioning.state ? FAULT_BUCKET_OWNED : api_set_versioning(c, with_lock);
}

/* As in the region us-east-1, it is no error to create a bucket again that one can write to. */
enum fault api_create_bucket(struct api_call *c)
{
	char location[DOCUMENT_LOCATION_MAX], path[KEY_NAME_MAX + 2];
	enum fault fault = document_location(bytes_of(c->document.p, c->document.len), location);
	bool is_new = false;

	if (!fault && api_asks_public(c) && !c->serves_public)
		fault = FAULT_PUBLIC_IS_OFF;
	if (!fault && asks_for_lock(c))
		fault = api_check_versioning(c, &with_lock);
	if (!fault)
		fault = api_find_bucket(c, c->request.bucket, &c->bucket);
	if (fault == FAULT_NO_BUCKET) {
		enum vs_err err;

		if (*c->credential.prefixes)
			return FAULT_OTHER_PREFIX;
		if (!is_new_name(c->request.bucket))
			return FAULT_BUCKET_NAME;
		err = make_bucket(c, location);
		is_new = !err;
		if (err && err != VS_ERR_EXIST && err != VS_ERR_NOTDIR)
			return api_fault(c, err);
		fault = api_find_bucket(c, c->request.bucket, &c->bucket);
	}
	if (fault == FAULT_NO_BUCKET ||
	    (!fault && !*c->credential.prefixes && actor_may_rename(&c->actor, &c->bucket, NULL)))
		return FAULT_BUCKET_EXISTS;
	if (!fault && is_new && api_asks_public(c))
		fault = api_set(c, BUCKET_ACL, bytes_text(PUBLIC_ACL_LIST));
	else if (!fault && !is_new && request_header(&c->request, API_ACL_HEADER))
		fault = require_same_acl(c);
	if (fault || (fault = settle_versioning(c)))
		return fault;
	snprintf(path, sizeof path, "/%s", c->request.bucket);
	api_header(c, "Location", path);
	return FAULT_NONE;
}

static enum vs_err check_removal(void *arg, const struct vfs_target *t)
{
	const struct api_call *c = arg;
	const struct actor *a = &c->actor;
	struct files_attr root;
	enum vs_err err =
		t->attr.id == c->bucket.id ? files_stat(a->fs, OBJECT_ROOT, &root) : VS_ERR_CHANGED;

	/* The removal would be refused too, but only after the bucket was pruned. */
	if (!err && volume_has_at(replica_keyspace(files_replica(a->fs)), t->attr.id, 0))
		return VS_ERR_PERM;
	return err ? err : actor_may_rename(a, &root, &t->attr);
}

enum fault api_delete_bucket(struct api_call *c)
{
	enum vs_err err = check_removal(c, &(struct vfs_target){.attr = c->bucket});

	if (!err)
		err = c->objects.ops->clear(&c->objects);
	if (!err)
		err = actor_remove(&c->actor, OBJECT_ROOT, bytes_text(c->request.bucket), true,
				   (struct vfs_condition){.check = check_removal, .arg = c});
	c->reply.status = 204;
	c->ended_upload = !err; /* its uploads go with it */
	return err == VS_ERR_NOENT || err == VS_ERR_NOTDIR ? FAULT_NO_BUCKET
							   : api_fault_or_repeat(c, err);
}

/* It is empty for us-east-1. */
static enum fault read_location(struct api_call *c, char out[DOCUMENT_LOCATION_MAX])
{
	size_t len = 0;
	enum vs_err err = actor_may(&c->actor, &c->bucket, VFS_MAY_SEARCH);

	if (!err)
		err = vfs_getxattr(c->actor.fs, c->bucket.id, bytes_text(XATTR_LOCATION), out,
				   DOCUMENT_LOCATION_MAX - 1, &len);
	out[err ? 0 : len] = 0;
	if (!credential_is_name(out, DOCUMENT_LOCATION_MAX) || !strcmp(out, "us-east-1"))
		*out = 0;
	if (err == VS_ERR_NODATA || err == VS_ERR_RANGE)
		return FAULT_NONE;
	return err == VS_ERR_NOENT ? FAULT_NO_BUCKET : api_fault(c, err);
}

enum fault api_head_bucket(struct api_call *c)
{
	char location[DOCUMENT_LOCATION_MAX];
	enum fault fault = read_location(c, location);

	api_header(c, "x-amz-bucket-region", *location ? location : "us-east-1");
	return fault;
}

enum fault api_get_location(struct api_call *c)
{
	char location[DOCUMENT_LOCATION_MAX];
	enum fault fault = read_location(c, location);

	text_put(api_xml_begin(c, "LocationConstraint"), location);
	return fault ? fault : api_xml_end(c, "LocationConstraint");
}

/* --- absent features: tools read them all, and get the answer of S3 for a bucket without --- */

static const struct absent_feature {
	const char *param;
	const char *root, *content; /* of the reply, or else */
	enum fault fault;
} absent_features[] = {
	{"accelerate", "AccelerateConfiguration", "", FAULT_NONE},
	{"logging", "BucketLoggingStatus", "", FAULT_NONE},
	{"notification", "NotificationConfiguration", "", FAULT_NONE},
	{"requestPayment", "RequestPaymentConfiguration", "<Payer>BucketOwner</Payer>", FAULT_NONE},
	{"analytics", "ListBucketAnalyticsConfigurationResult", EMPTY_LIST, FAULT_NONE},
	{"intelligent-tiering", "ListBucketIntelligentTieringConfigurationsOutput", EMPTY_LIST,
	 FAULT_NONE},
	{"inventory", "ListInventoryConfigurationsResult", EMPTY_LIST, FAULT_NONE},
	{"metrics", "ListMetricsConfigurationsResult", EMPTY_LIST, FAULT_NONE},
	{"encryption", NULL, NULL, FAULT_NO_ENCRYPTION},
	{"replication", NULL, NULL, FAULT_NO_REPLICATION},
	{"website", NULL, NULL, FAULT_NO_WEBSITE},
	{"ownershipControls", NULL, NULL, FAULT_NO_OWNERSHIP},
	{NULL, NULL, NULL, FAULT_NOT_IMPLEMENTED},
};

static const struct absent_feature *find_absent(const struct request *r)
{
	const struct absent_feature *f = absent_features;

	while (f->param && !request_param(r, f->param))
		f++;
	return f;
}

const char *api_absent_feature(const struct request *r)
{
	return find_absent(r)->param;
}

enum fault api_get_absent(struct api_call *c)
{
	const struct absent_feature *f = find_absent(&c->request);
	const enum fault denied = api_fault(c, actor_may(&c->actor, &c->bucket, VFS_MAY_SEARCH));

	if (denied)
		return denied;
	if (f->fault || request_param(&c->request, "id"))
		return f->fault ? f->fault : FAULT_NO_CONFIGURATION;
	text_put(api_xml_begin(c, f->root), f->content);
	return api_xml_end(c, f->root);
}

enum fault api_delete_absent(struct api_call *c)
{
	c->reply.status = 204;
	return api_check_owner(c, &c->bucket);
}
