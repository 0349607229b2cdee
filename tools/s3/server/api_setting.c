/* Reading and changing a bucket's settings, and the operations on CORS rules and policies. */
#include "tools/s3/server/api.h"

#include "consensus/replica/replica_host.h"
#include "tools/s3/wire/cors.h"

#define BACKUP_WAIT_NS UINT64_C(5000000000)

enum fault api_check_owner(const struct api_call *c, const struct files_attr *attr)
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
	return clock_mono_ns() < *(const uint64_t *)deadline_ns;
}

/* A long backup goes on after the reply, and health reports one that fails. */
static enum vs_err set_access(struct api_call *c, enum bucket_setting which, struct bytes document)
{
	uint64_t deadline_ns = clock_mono_ns() + BACKUP_WAIT_NS;
	struct text old = {0};
	const bool may_withdraw =
		(which == BUCKET_ACCESS_BLOCK && document.len) ||
		buckets_get(c->actor.fs, c->bucket.id, which, &old, NULL) ||
		(which == BUCKET_POLICY && !document.len &&
		 buckets_get(c->actor.fs, c->bucket.id, BUCKET_ACL, &old, NULL)) ||
		(old.len && bytes_cmp(text_bytes(&old), document) != 0);
	const enum vs_err err =
		buckets_set(&c->actor, c->bucket.id, c->request.bucket, which, document);

	text_fini(&old);
	if (!err && may_withdraw)
		(void)!replica_back_up_access(actor_replica(&c->actor),
					      &(struct vs_progress){is_before, &deadline_ns});
	return err;
}

static enum fault check_may_set(struct api_call *c, enum bucket_setting which)
{
	if (buckets_is_grant(which) && !c->serves_public)
		return FAULT_PUBLIC_IS_OFF;
	if (buckets_is_grant(which))
		return api_check_block(c, which == BUCKET_ACL ? PUBLIC_BLOCK_ACLS
							      : PUBLIC_BLOCK_POLICY);
	return FAULT_NONE;
}

enum fault api_set(struct api_call *c, enum bucket_setting which, struct bytes document)
{
	enum fault fault;

	if (api_check_owner(c, &c->bucket))
		return FAULT_NOT_OWNER;
	if (document.len > BUCKET_SETTING_MAX)
		return FAULT_SETTING_TOO_LARGE;
	if (document.len && (fault = check_may_set(c, which)))
		return fault;
	return api_fault_or_repeat(c, buckets_is_grant(which) || which == BUCKET_ACCESS_BLOCK
					      ? set_access(c, which, document)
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

static enum fault set_policy(struct api_call *c, struct bytes json)
{
	c->reply.status = 204;
	return api_set(c, BUCKET_POLICY, json);
}

enum fault api_put_policy(struct api_call *c)
{
	const struct bytes json = text_without_mark(text_bytes(&c->document));
	const enum fault fault = json.len > BUCKET_SETTING_MAX
					 ? FAULT_SETTING_TOO_LARGE
					 : policy_check(json, c->request.bucket, &c->detail);

	return fault ? fault : set_policy(c, json);
}

enum fault api_delete_policy(struct api_call *c)
{
	return set_policy(c, bytes_text(""));
}

enum fault api_get_policy_status(struct api_call *c)
{
	bool is_public;
	enum vs_err err = actor_may(&c->actor, &c->bucket, VFS_MAY_READ);

	if (!err)
		err = public_has_grant(c->actor.fs, c->bucket.id, c->request.bucket, &is_public);
	if (err)
		return api_fault(c, err);
	text_xml_bool(api_xml_begin(c, "PolicyStatus"), "IsPublic", is_public);
	return api_xml_end(c, "PolicyStatus");
}
