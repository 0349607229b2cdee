/* The operations on ACLs and on the public access block.  public.h has the rules of reading. */
#include "tools/s3/server/api.h"

#include "tools/s3/server/document.h"

#define GRANT "<Grant><Grantee xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type="
#define BLOCK_ROOT "PublicAccessBlockConfiguration"
#define PUBLIC_READ "public-read"

/* --- the header x-amz-acl --- */

static bool is_public_read(const char *acl)
{
	return acl && !strcmp(acl, PUBLIC_READ);
}

bool api_asks_public(const struct api_call *c)
{
	return is_public_read(request_header(&c->request, API_ACL_HEADER));
}

enum fault api_check_block(struct api_call *c, enum public_block flag)
{
	uint32_t block = 0;
	const enum vs_err err =
		c->bucket.id ? public_load_block(c->actor.fs, c->bucket.id, &block) : VS_OK;

	return !err && (block & flag) ? FAULT_PUBLIC_IS_BLOCKED : api_fault(c, err);
}

enum fault api_check_canned_acl(struct api_call *c)
{
	const char *acl = request_header(&c->request, API_ACL_HEADER);
	enum fault fault;

	if (!acl || !request_word_in("public-read-write authenticated-read ", acl))
		return FAULT_NONE;
	fault = api_check_block(c, PUBLIC_BLOCK_ACLS);
	return fault ? fault : api_refuse(c, FAULT_ACL, API_ACL_HEADER);
}

static enum fault check_may_publish(struct api_call *c)
{
	if (!objects_are_files(&c->objects))
		return api_refuse(c, FAULT_PUBLIC_VERSION, API_ACL_HEADER);
	return c->serves_public ? api_check_block(c, PUBLIC_BLOCK_ACLS) : FAULT_PUBLIC_IS_OFF;
}

enum fault api_check_new_acl(struct api_call *c, const char *acl)
{
	return is_public_read(acl) ? check_may_publish(c) : FAULT_NONE;
}

/* The mode of a folder object governs the keys below it, so no ACL changes it. */
static bool has_own_mode(const struct api_call *c)
{
	return !objects_is_folder(&c->objects, bytes_text(c->request.key));
}

enum fault api_apply_acl(struct api_call *c, const char *acl, struct change *change)
{
	const bool is_public = is_public_read(acl);
	enum fault fault = api_check_new_acl(c, acl);
	bool hides = false;

	/* Tools send `private` by default, so in other buckets the umask decides about other users.
	 */
	if (!fault && !is_public && acl && *acl)
		fault = api_fault(c, public_has_acl(c->actor.fs, c->bucket.id, &hides));
	if (has_own_mode(c))
		change->mode =
			(struct vfs_mode_change){is_public ? S_IROTH : 0, hides ? S_IROTH : 0};
	change->public_in = is_public ? c->bucket.id : 0;
	meta_headers_remove(&c->headers, META_PRIVATE);
	return fault;
}

enum fault api_withdraw_mark(struct api_call *c, struct change *change)
{
	bool is_marked = false;
	const enum vs_err err = change->mode.set
					? VS_OK
					: public_is_marked(&c->actor, c->bucket.id, c->request.key,
							   &c->source.version, &is_marked);

	if (is_marked)
		change->mode.clear |= S_IROTH;
	return api_fault(c, err);
}

/* --- reading and setting an ACL --- */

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
	bool is_public = false;
	enum vs_err err = actor_may(&c->actor, &c->bucket, VFS_MAY_READ);

	if (!err)
		err = public_has_acl(c->actor.fs, c->bucket.id, &is_public);
	return err ? api_fault(c, err) : put_acl(c, c->bucket.uid, is_public);
}

enum fault api_put_bucket_acl(struct api_call *c)
{
	bool is_public;
	const enum fault fault = read_acl(c, c->bucket.uid, &is_public);

	return fault ? fault : api_set(c, BUCKET_ACL, bytes_text(is_public ? PUBLIC_ACL_LIST : ""));
}

static enum fault open_and_find_mark(struct api_call *c, bool *is_marked)
{
	const enum fault fault = api_open_object(c);

	return fault ? fault
		     : api_fault(c, public_is_marked(&c->actor, c->bucket.id, c->request.key,
						     &c->source.version, is_marked));
}

/* A policy does not show here, or the tools that copy ACLs would make marks of it. */
enum fault api_get_object_acl(struct api_call *c)
{
	bool is_marked = false;
	const enum fault fault = open_and_find_mark(c, &is_marked);

	return fault ? fault : put_acl(c, c->source.version.attr.uid, is_marked);
}

/* The mark comes last and goes first, so that a failure in between leaves the object private. */
static enum vs_err VS_MUST_USE store_object_acl(struct api_call *c, bool is_public,
						struct vfs_mode_change mode)
{
	const char *bucket = c->request.bucket, *key = c->request.key;
	const struct version *v = &c->source.version;
	struct actor *a = &c->actor;
	enum vs_err err = is_public || !objects_are_files(&c->objects)
				  ? VS_OK
				  : public_set_mark(a, c->bucket.id, bucket, key, v, false);

	if (!err && (mode.set | mode.clear))
		err = c->objects.ops->annotate(&c->objects, key, v,
					       (struct annotation){.mode = mode});
	if (err || !is_public)
		return err;
	return public_set_mark(a, c->bucket.id, bucket, key, v, true);
}

/*
 * A document that only repeats `private`, as s3cmd sends for each copy, leaves the file to other
 * users.  But under the bucket's ACL, release 0.4.0 serves every file that they may read.
 */
static enum fault choose_mode(struct api_call *c, bool is_public, bool is_marked,
			      struct vfs_mode_change *out)
{
	const char *canned = request_header(&c->request, API_ACL_HEADER);
	bool hides = is_marked || (canned && *canned);
	const enum vs_err err = hides ? VS_OK : public_has_acl(c->actor.fs, c->bucket.id, &hides);

	*out = (struct vfs_mode_change){0};
	if (has_own_mode(c) && is_public)
		out->set = S_IROTH & ~c->source.version.attr.mode;
	else if (has_own_mode(c) && hides)
		out->clear = S_IROTH & c->source.file_mode;
	return api_fault(c, err);
}

enum fault api_put_object_acl(struct api_call *c)
{
	const struct files_attr *attr = &c->source.version.attr;
	bool is_public = false, is_marked = false;
	struct vfs_mode_change mode;
	enum fault fault = open_and_find_mark(c, &is_marked);

	if (!fault && api_check_owner(c, attr))
		fault = api_fault(c, actor_may(&c->actor, attr, VFS_MAY_WRITE));
	if (fault || (fault = read_acl(c, attr->uid, &is_public)) ||
	    (is_public && (fault = check_may_publish(c))) ||
	    (fault = choose_mode(c, is_public, is_marked, &mode)))
		return fault;
	if (is_public != is_marked || mode.set || mode.clear) {
		/* Closing a public object must work although the file has other names. */
		if (S_ISREG(attr->mode) && attr->nlink > 1 && (is_public || !is_marked))
			return FAULT_LINKED;
		if (api_check_owner(c, attr))
			return FAULT_DENIED;
	} else if (is_public || api_check_owner(c, attr)) {
		return FAULT_NONE;
	}
	/* This also removes a mark that a chmod has only suspended. */
	return api_fault_or_repeat(c, store_object_acl(c, is_public, mode));
}

/* --- the public access block --- */

enum fault api_get_access_block(struct api_call *c)
{
	struct text block = {0};
	const enum fault fault = api_get(c, BUCKET_ACCESS_BLOCK, FAULT_NO_ACCESS_BLOCK, &block);
	const uint8_t flags = (uint8_t)*text_string(&block);
	struct text *t = api_xml_begin(c, BLOCK_ROOT);

	text_fini(&block);
	for (uint32_t bit = 0; bit < DOCUMENT_BLOCK_FLAGS; bit++)
		text_xml_bool(t, document_block_names[bit], flags >> bit & 1);
	return fault ? fault : api_xml_end(c, BLOCK_ROOT);
}

enum fault api_put_access_block(struct api_call *c)
{
	uint8_t flags;
	const enum fault fault = document_access_block(text_bytes(&c->document), &flags);

	return fault ? fault : api_set(c, BUCKET_ACCESS_BLOCK, bytes_of(&flags, 1));
}

enum fault api_delete_access_block(struct api_call *c)
{
	c->reply.status = 204;
	return api_set(c, BUCKET_ACCESS_BLOCK, bytes_text(""));
}
