/* The operations on CORS rules, policies and ACLs. */
#include "tools/gateway/api.h"

#include "consensus/replica_host.h"
#include "fs/state/acl.h"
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
	const bool may_withdraw =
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

static enum fault set_policy(struct api_call *c, struct bytes json)
{
	c->reply.status = 204;
	return api_set(c, BUCKET_POLICY, json);
}

enum fault api_put_policy(struct api_call *c)
{
	const struct bytes json = text_bytes(&c->document);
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
		err = buckets_is_public(c->actor.fs, c->bucket.id, c->request.bucket, &is_public);
	if (err)
		return api_fault(c, err);
	text_xml_bool(api_xml_begin(c, "PolicyStatus"), "IsPublic", is_public);
	return api_xml_end(c, "PolicyStatus");
}

/* --- ACLs; that of an object is the permission of others to read its file --- */

bool api_asks_public(const struct api_call *c)
{
	const char *acl = request_header(&c->request, API_ACL_HEADER);

	return acl && !strcmp(acl, BUCKET_PUBLIC_READ);
}

static enum fault read_acl(const struct api_call *c, uint32_t owner, bool *is_public)
{
	const char *acl = request_header(&c->request, API_ACL_HEADER);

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

/* An unsigned request for one key. */
struct visit {
	struct bucket_grant grant;
	struct actor reader;
	struct path path;
	bool is_granted;
};

/* VS_ERR_ACCES: the author of v->grant cannot search the way. */
static enum vs_err VS_MUST_USE visit_path(uint64_t bucket, const char *name, const char *key,
					  struct visit *v)
{
	enum vs_err err;

	buckets_act_as_author(&v->reader, &v->grant);
	err = path_resolve(&v->reader, OBJECT_ROOT, bytes_text(name), &v->path);
	return err ? err : path_resolve(&v->reader, bucket, bytes_text(key), &v->path);
}

/* VS_ERR_ACCES also if no grant covers the key. */
static enum vs_err VS_MUST_USE visit_key(const struct api_call *c, uint64_t bucket,
					 const char *name, const char *key, struct visit *v)
{
	const struct policy_query q = {name, POLICY_GET, key};
	enum vs_err err;

	*v = (struct visit){.reader = c->actor};
	err = buckets_find_grant(c->actor.fs, bucket, &q, &v->grant);
	v->is_granted = !err;
	return err ? err : visit_path(bucket, name, key, v);
}

static enum vs_err VS_MUST_USE visit_own_key(const struct api_call *c, struct visit *v)
{
	return visit_key(c, c->bucket.id, c->request.bucket, c->request.key, v);
}

enum vs_err api_find_private_mark(struct actor *a, uint64_t id, bool *found)
{
	const enum vs_err err =
		meta_get(a, id, META_HEADER_PREFIX META_PRIVATE, NULL, 0, &(size_t){0});

	*found = !err || err == VS_ERR_RANGE;
	if (*found || err == VS_ERR_NODATA)
		return VS_OK;
	return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
}

enum vs_err api_check_covered(struct actor *a, const struct bucket_grant *grant,
			      const struct vfs_attr *file)
{
	bool is_private = !(file->mode & S_IROTH);
	enum vs_err err = VS_OK;

	if (!grant->heeds_modes)
		return VS_OK;
	if (!is_private && file->id)
		err = api_find_private_mark(a, file->id, &is_private);
	return !err && is_private ? VS_ERR_ACCES : err;
}

static enum vs_err VS_MUST_USE visit_file(struct visit *v, const struct vfs_attr *file)
{
	const enum vs_err err = api_check_covered(&v->reader, &v->grant, file);

	return err ? err : actor_may(&v->reader, file, VFS_MAY_READ);
}

/* What the user would make in dir, apart from a default ACL. */
static struct vfs_attr new_attr(const struct vfs_call *user, const struct vfs_attr *dir,
				uint32_t mode)
{
	return (struct vfs_attr){.uid = user->uid,
				 .gid = dir->mode & S_ISGID ? dir->gid : user->gid,
				 .mode = mode & ~user->umask};
}

static bool is_group_of(const void *user, uint32_t gid)
{
	return ((const struct vfs_call *)user)->gid == gid;
}

/* Visit the file as if it had the bit for others.  One without an id is yet to be made. */
static enum vs_err VS_MUST_USE visit_published(struct visit *v, struct vfs_attr file)
{
	const struct vfs_call *user = &v->reader.call;
	uint8_t value[ACL_BYTES_MAX];
	struct acl acl;
	size_t len = 0;
	enum vs_err err = vfs_getxattr(v->reader.fs, file.id ? file.id : v->path.dir.id,
				       bytes_text(file.id ? ACL_ACCESS : ACL_DEFAULT), value,
				       sizeof value, &len);

	file.mode |= S_IROTH;
	file.id = 0;
	/* As for vfs_access, the mode alone decides in these cases. */
	if (err == VS_ERR_NODATA || !user->uid || user->uid == file.uid || !(file.mode & S_IRWXG))
		return visit_file(v, &file);
	if (err || (err = acl_decode(bytes_of(value, len), &acl)))
		return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
	acl_chmod(&acl, (acl_mode(&acl, &(bool){false}) & file.mode) | S_IROTH);
	return acl_permits(&acl, &(struct acl_user){user->uid, is_group_of, user}, file.gid,
			   VFS_MAY_READ)
		       ? VS_OK
		       : VS_ERR_ACCES;
}

/* Refuse public-read unless it makes the key public.  file is NULL for an upload. */
static enum fault check_can_publish(struct api_call *c, const struct vfs_attr *file)
{
	struct visit v;
	enum vs_err err = visit_own_key(c, &v);
	const struct vfs_attr dir = new_attr(&c->actor.call, &v.path.dir, S_IFDIR | 0777);
	const uint32_t mode = S_IFREG | (0666 & ~c->sink.denied);

	if (!err && !v.path.has_parent)
		err = actor_may(&v.reader, &dir, VFS_MAY_SEARCH);
	if (!err)
		err = visit_published(&v,
				      file ? *file : new_attr(&c->actor.call, &v.path.dir, mode));
	/* An upload may keep the permissions of the file that it replaces. */
	if (!err && !file && v.path.found)
		err = visit_published(&v, v.path.attr);
	if (err != VS_ERR_ACCES)
		return api_fault(c, err);
	return v.is_granted ? FAULT_HIDDEN_FROM_GRANT : FAULT_OBJECT_ACL;
}

enum fault api_check_new_acl(struct api_call *c, const char *acl)
{
	return acl && !strcmp(acl, BUCKET_PUBLIC_READ) ? check_can_publish(c, NULL) : FAULT_NONE;
}

enum fault api_acl_mode(struct api_call *c, const char *acl, uint32_t denied,
			struct vfs_mode_change *out)
{
	bool hides = false;
	enum vs_err err = VS_OK;

	*out = (struct vfs_mode_change){0};
	if (acl && !strcmp(acl, BUCKET_PUBLIC_READ))
		out->set = S_IROTH;
	else if ((acl && *acl) || (denied & S_IROTH))
		err = buckets_has_public_acl(c->actor.fs, c->bucket.id, &hides);
	if (hides)
		out->clear = S_IROTH;
	return api_fault(c, err);
}

/* Tools send `private` by default, so without a grant it leaves the mode to other users. */
enum fault api_mark_private(struct api_call *c, const char *acl, struct vfs_mode_change change)
{
	const bool is_asked = (acl && *acl) || meta_header(&c->headers, META_PRIVATE);

	meta_headers_remove(&c->headers, META_PRIVATE);
	if (!is_asked || change.set || change.clear ||
	    !change_has_acl(path_names_dir(bytes_text(c->request.key)), c->sink.size))
		return FAULT_NONE;
	return meta_headers_add(&c->headers, META_PRIVATE, bytes_text("1")) ? FAULT_NONE
									    : FAULT_METADATA;
}

/* Whether the source's group is kept out by its POSIX ACL, and the copy inherits none. */
static enum vs_err VS_MUST_USE would_open_to_group(struct api_call *c, bool *out)
{
	const struct vfs_attr *source = &c->source.version.attr;
	const struct vfs_call member = {.uid = UINT32_MAX, .gid = source->gid};
	struct path p;
	enum vs_err err = source->mode & S_IRGRP
				  ? vfs_access(c->actor.fs, &member, source, VFS_MAY_READ)
				  : VS_OK;

	*out = false;
	if (err != VS_ERR_ACCES)
		return err;
	err = path_resolve(&c->actor, c->bucket.id, bytes_text(c->request.key), &p);
	if (!err)
		err = vfs_getxattr(c->actor.fs, p.dir.id, bytes_text(ACL_DEFAULT), NULL, 0,
				   &(size_t){0});
	*out = err == VS_ERR_NODATA;
	return *out ? VS_OK : err;
}

enum vs_err api_narrow_copy(struct api_call *c, uint64_t bucket, const char *name, const char *key,
			    bool *is_private)
{
	bool opens_to_group, heeds_modes = false;
	struct visit v = {.reader = c->actor,
			  .grant = {{.uid = c->bucket.uid, .gid = c->bucket.gid}, true}};
	enum vs_err err = would_open_to_group(c, &opens_to_group);

	if (opens_to_group)
		c->sink.denied |= S_IRWXG;
	if (!err)
		err = buckets_has_public_acl(c->actor.fs, c->bucket.id, &heeds_modes);
	if (err)
		return err;
	/* The owner's later public-read would cover a source in the same bucket too. */
	err = !heeds_modes && bucket == c->bucket.id ? visit_path(bucket, name, key, &v)
						     : visit_key(c, bucket, name, key, &v);
	if (!err)
		err = visit_file(&v, &c->source.version.attr);
	if (err != VS_ERR_ACCES)
		return err;
	c->sink.denied |= heeds_modes ? S_IRWXO : 0;
	*is_private = true;
	return VS_OK;
}

enum fault api_get_object_acl(struct api_call *c)
{
	const struct vfs_attr *attr = &c->source.version.attr;
	const enum fault fault = api_open_object(c);
	struct visit v;
	enum vs_err err;

	if (fault)
		return fault;
	err = visit_own_key(c, &v);
	if (!err)
		err = visit_file(&v, attr);
	return err && err != VS_ERR_ACCES ? api_fault(c, err) : put_acl(c, attr->uid, !err);
}

/* s3cmd repeats the ACL of a source for its copy, and goes on only after the status 501. */
static enum fault check_can_hide(struct api_call *c)
{
	struct vfs_attr hidden = c->source.version.attr;
	struct visit v;
	enum vs_err err = visit_own_key(c, &v);

	hidden.mode &= ~(uint32_t)S_IROTH;
	if (!err)
		err = visit_file(&v, &hidden);
	if (!err)
		return FAULT_PUBLIC_BY_POLICY;
	return err == VS_ERR_ACCES ? FAULT_NONE : api_fault(c, err);
}

static enum fault change_acl(struct api_call *c, struct vfs_mode_change change)
{
	const struct vfs_attr *attr = &c->source.version.attr;
	const bool changes_mode =
		vfs_changed_mode(c->source.file_mode, change) != c->source.file_mode ||
		(change.set & ~attr->mode);
	bool unmarks = false;
	enum vs_err err = change.set ? api_find_private_mark(&c->actor, attr->id, &unmarks) : VS_OK;

	if (err || (!changes_mode && !unmarks))
		return api_fault(c, err);
	if (S_ISREG(attr->mode) && attr->nlink > 1)
		return FAULT_LINKED;
	if (api_check_owner(c, attr))
		return FAULT_DENIED;
	err = actor_change_mode(&c->actor, attr->id, c->request.bucket, c->request.key, change);
	if (!err && unmarks)
		err = actor_set_xattr(&c->actor, attr->id, c->request.bucket, c->request.key,
				      META_HEADER_PREFIX META_PRIVATE, bytes_text(""));
	return api_fault_or_repeat(c, err);
}

enum fault api_put_object_acl(struct api_call *c)
{
	const struct vfs_attr *attr = &c->source.version.attr;
	const char *canned = request_header(&c->request, API_ACL_HEADER);
	struct vfs_mode_change change;
	bool is_public;
	enum fault fault = api_open_object(c);

	if (!fault && api_check_owner(c, attr))
		fault = api_fault(c, actor_may(&c->actor, attr, VFS_MAY_WRITE));
	if (fault || (fault = read_acl(c, attr->uid, &is_public)) ||
	    !change_has_acl(S_ISDIR(attr->mode), attr->size) ||
	    (fault = is_public ? check_can_publish(c, attr) : check_can_hide(c)) ||
	    (fault = api_acl_mode(c, is_public ? BUCKET_PUBLIC_READ : "private", 0, &change)))
		return fault;
	/*
	 * This prepares for a later grant.  An upload's header does not, because tools send it by
	 * default; nor does a document, which s3cmd repeats for each copy.
	 */
	if (canned && *canned && !is_public)
		change.clear = S_IROTH;
	return change_acl(c, change);
}
