/* The operations on CORS rules, policies and ACLs. */
#include "tools/gateway/api.h"

#include "consensus/replica_host.h"
#include "tools/gateway/document.h"
#include "tools/gateway/wire/cors.h"

#define BACKUP_WAIT_NS UINT64_C(5000000000)
#define GRANT "<Grant><Grantee xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type="

enum fault api_check_owner(const struct api_call *c, const struct vfs_attr *attr)
{
	return !c->actor.call.uid || c->actor.call.uid == attr->uid ? FAULT_NONE : FAULT_NOT_OWNER;
}

enum fault api_get(struct api_call *c, enum bucket_setting which, enum fault absent,
		   struct text *document)
{
	enum vs_err err = actor_may(&c->actor, &c->bucket, VFS_MAY_READ);

	if (!err)
		err = buckets_get(c->actor.fs, c->bucket.id, which, document, NULL);
	return err || document->len ? api_fault(c, err) : absent;
}

static bool is_before(void *deadline_ns, uint64_t done, uint64_t total)
{
	(void)done;
	(void)total;
	return opstats_now_ns() < *(const uint64_t *)deadline_ns;
}

/* A long backup goes on after the reply, and health reports one that fails. */
static enum vs_err set_grant(struct api_call *c, enum bucket_setting which, struct bytes document)
{
	uint64_t deadline_ns = opstats_now_ns() + BACKUP_WAIT_NS;
	struct text old = {0};
	const bool may_withdraw = buckets_get(c->actor.fs, c->bucket.id, which, &old, NULL) ||
				  (old.len && bytes_cmp(text_bytes(&old), document) != 0);
	const enum vs_err err =
		buckets_set(&c->actor, c->bucket.id, c->request.bucket, which, document);

	text_fini(&old);
	if (!err && may_withdraw)
		(void)!replica_back_up_access(actor_replica(&c->actor),
					      &(struct vs_progress){is_before, &deadline_ns});
	return err;
}

enum fault api_set(struct api_call *c, enum bucket_setting which, struct bytes document)
{
	if (api_check_owner(c, &c->bucket))
		return FAULT_NOT_OWNER;
	if (document.len > BUCKET_SETTING_MAX)
		return FAULT_SETTING_TOO_LARGE;
	if (document.len && buckets_is_grant(which) && !c->serves_public)
		return FAULT_PUBLIC_IS_OFF;
	return api_fault_or_repeat(c, buckets_is_grant(which)
					      ? set_grant(c, which, document)
					      : buckets_set(&c->actor, c->bucket.id,
							    c->request.bucket, which, document));
}

/* --- CORS rules and policies, which are stored as they were sent --- */

enum fault api_get_cors(struct api_call *c)
{
	api_header(c, "Content-Type", "application/xml");
	return api_get(c, BUCKET_CORS, FAULT_NO_CORS, &c->reply.body);
}

enum fault api_put_cors(struct api_call *c)
{
	const enum fault fault = cors_check(text_bytes(&c->document));

	return fault ? fault : api_set(c, BUCKET_CORS, text_bytes(&c->document));
}

enum fault api_delete_cors(struct api_call *c)
{
	c->reply.status = 204;
	return api_set(c, BUCKET_CORS, bytes_text(""));
}

enum fault api_get_policy(struct api_call *c)
{
	api_header(c, "Content-Type", "application/json");
	return api_get(c, BUCKET_POLICY, FAULT_NO_POLICY, &c->reply.body);
}

enum fault api_put_policy(struct api_call *c)
{
	const struct bytes json = text_bytes(&c->document);
	const enum fault fault = json.len > BUCKET_SETTING_MAX
					 ? FAULT_SETTING_TOO_LARGE
					 : policy_check(json, c->request.bucket, &c->detail);

	c->reply.status = 204;
	return fault ? fault : api_set(c, BUCKET_POLICY, json);
}

enum fault api_delete_policy(struct api_call *c)
{
	c->reply.status = 204;
	return api_set(c, BUCKET_POLICY, bytes_text(""));
}

enum fault api_get_policy_status(struct api_call *c)
{
	bool is_public;
	enum vs_err err = actor_may(&c->actor, &c->bucket, VFS_MAY_READ);

	if (!err)
		err = buckets_is_public(c->actor.fs, c->bucket.id, c->request.bucket, &is_public);
	if (err)
		return api_fault(c, err);
	text_xml_bool(api_xml_begin(c, "PolicyStatus"), "IsPublic", is_public);
	return api_xml_end(c, "PolicyStatus");
}

/* --- ACLs; that of an object only reflects the settings of its bucket --- */

bool api_asks_public(const struct api_call *c)
{
	const char *acl = request_header(&c->request, "x-amz-acl");

	return acl && !strcmp(acl, BUCKET_PUBLIC_READ);
}

static enum fault read_acl(const struct api_call *c, uint32_t owner, bool *is_public)
{
	const char *acl = request_header(&c->request, "x-amz-acl");

	*is_public = api_asks_public(c);
	if (acl && *acl)
		return c->document.len ? FAULT_XML : FAULT_NONE;
	return document_acl(text_bytes(&c->document), owner, is_public);
}

static enum fault put_acl(struct api_call *c, uint32_t owner, bool is_public)
{
	struct text *t = api_xml_begin(c, "AccessControlPolicy");

	api_xml_user(c, "Owner", owner);
	text_put(t, "<AccessControlList>");
	if (is_public)
		text_put(t, GRANT "\"Group\"><URI>" DOCUMENT_ALL_USERS
				  "</URI></Grantee><Permission>READ</Permission></Grant>");
	text_put(t, GRANT "\"CanonicalUser\">");
	text_xml_number(t, "ID", owner);
	text_xml_number(t, "DisplayName", owner);
	text_put(t, "</Grantee><Permission>FULL_CONTROL</Permission></Grant></AccessControlList>");
	return api_xml_end(c, "AccessControlPolicy");
}

enum fault api_get_bucket_acl(struct api_call *c)
{
	struct text acl = {0};
	enum fault fault = api_get(c, BUCKET_ACL, FAULT_NONE, &acl);

	if (!fault)
		fault = put_acl(c, c->bucket.uid, acl.len);
	text_fini(&acl);
	return fault;
}

enum fault api_put_bucket_acl(struct api_call *c)
{
	bool is_public;
	const enum fault fault = read_acl(c, c->bucket.uid, &is_public);

	return fault ? fault
		     : api_set(c, BUCKET_ACL, bytes_text(is_public ? BUCKET_PUBLIC_READ : ""));
}

static enum fault is_key_public(struct api_call *c, bool *is_public)
{
	const struct policy_query q = {c->request.bucket, POLICY_GET, c->request.key};
	const enum vs_err err = buckets_find_grant(c->actor.fs, c->bucket.id, &q, NULL);

	*is_public = !err;
	return err == VS_ERR_ACCES ? FAULT_NONE : api_fault(c, err);
}

static enum fault require_acl(struct api_call *c, bool wanted)
{
	bool is_public;
	const enum fault fault = is_key_public(c, &is_public);

	return fault || is_public == wanted ? fault : FAULT_OBJECT_ACL;
}

enum fault api_check_new_acl(struct api_call *c)
{
	return api_asks_public(c) ? require_acl(c, true) : FAULT_NONE;
}

enum fault api_get_object_acl(struct api_call *c)
{
	bool is_public;
	enum fault fault = api_open_object(c);

	if (fault || (fault = is_key_public(c, &is_public)))
		return fault;
	return put_acl(c, c->source.version.attr.uid, is_public);
}

enum fault api_put_object_acl(struct api_call *c)
{
	const struct vfs_attr *attr = &c->source.version.attr;
	bool is_public;
	enum fault fault = api_open_object(c);

	if (!fault)
		fault = api_fault(c, actor_may(&c->actor, attr, VFS_MAY_WRITE));
	if (fault || (fault = read_acl(c, attr->uid, &is_public)))
		return fault;
	return require_acl(c, is_public);
}
