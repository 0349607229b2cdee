#include "tools/s3/server/public.h"

#include "engine/base/checksum.h"
#include "tools/s3/server/path.h"

#define MARK_VERSION 1u
#define MARK_BOUND_LEN (PUBLIC_MARK_LEN + 8u)
#define NOBODY 65534u
#define ANY_KEY "\x01" /* only a pattern for all keys matches it */

/* --- the settings of a bucket --- */

enum vs_err public_load_block(struct fs *fs, uint64_t bucket, uint32_t *flags)
{
	struct text block = {0};
	const enum vs_err err = buckets_get(fs, bucket, BUCKET_ACCESS_BLOCK, &block, NULL);

	*flags = (uint8_t)*text_string(&block);
	text_fini(&block);
	return err;
}

static enum vs_err VS_MUST_USE load_acl(struct fs *fs, uint64_t bucket, const char *documents,
					struct bucket_author *author, bool *found)
{
	struct text acl = {0};
	const enum vs_err err = buckets_get(fs, bucket, BUCKET_ACL, &acl, author);

	*found = !err && request_word_in(documents, text_string(&acl));
	text_fini(&acl);
	return err;
}

static enum vs_err VS_MUST_USE find_acl(struct fs *fs, uint64_t bucket,
					struct bucket_author *author, bool *found)
{
	return load_acl(fs, bucket, PUBLIC_ACL_LIST " " PUBLIC_ACL_OLD " ", author, found);
}

enum vs_err public_has_acl(struct fs *fs, uint64_t bucket, bool *out)
{
	return find_acl(fs, bucket, NULL, out);
}

static enum vs_err VS_MUST_USE find_policy(struct fs *fs, uint64_t bucket,
					   const struct policy_query *q,
					   struct bucket_author *author, bool *found)
{
	struct text policy = {0};
	const enum vs_err err = buckets_get(fs, bucket, BUCKET_POLICY, &policy, author);

	*found = !err && policy.len && policy_allows(text_bytes(&policy), q);
	text_fini(&policy);
	return err;
}

enum vs_err public_policy_covers(struct fs *fs, uint64_t bucket, const struct policy_query *q,
				 bool *out)
{
	return find_policy(fs, bucket, q, NULL, out);
}

/* --- the mark of an object --- */

struct bytes public_mark_encode(uint64_t bucket, struct bytes key, int64_t date_ns,
				uint8_t buf[PUBLIC_MARK_LEN])
{
	buf[0] = MARK_VERSION;
	put_le64(buf + 1, bucket);
	put_le64(buf + 9, checksum_xxh3(key.p, key.len));
	put_le64(buf + 17, (uint64_t)date_ns);
	return bytes_of(buf, PUBLIC_MARK_LEN);
}

static struct bytes mark_of(uint64_t bucket, const char *key, const struct files_attr *object,
			    uint8_t buf[MARK_BOUND_LEN])
{
	/* The version of a folder object has the time of its put as its mtime. */
	(void)public_mark_encode(bucket, bytes_text(key),
				 S_ISDIR(object->mode) ? object->mtime_ns : object->date.time_ns,
				 buf);
	put_le64(buf + PUBLIC_MARK_LEN, object->id);
	return bytes_of(buf, MARK_BOUND_LEN);
}

enum vs_err public_is_marked(const struct actor *a, uint64_t bucket, const char *key,
			     const struct version *v, bool *out)
{
	uint8_t stored[MARK_BOUND_LEN], wanted[MARK_BOUND_LEN];
	size_t len = 0;
	const enum vs_err err = vfs_getxattr(a->fs, v->attr.id, bytes_text(VFS_XATTR_MARK), stored,
					     sizeof stored, &len);

	*out = !err && (S_ISDIR(v->attr.mode) || (v->attr.mode & S_IROTH)) &&
	       !bytes_cmp(bytes_of(stored, len), mark_of(bucket, key, &v->attr, wanted));
	if (err == VS_ERR_NODATA || err == VS_ERR_RANGE)
		return VS_OK;
	return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
}

enum vs_err public_set_mark(struct actor *a, uint64_t bucket, const char *name, const char *key,
			    const struct version *v, bool is_public)
{
	uint8_t buf[MARK_BOUND_LEN];

	return actor_set_xattr(a, v->attr.id, name, key, VFS_XATTR_MARK,
			       is_public ? mark_of(bucket, key, &v->attr, buf) : bytes_text(""));
}

/* --- admitting a reader --- */

/* The policy, or for anything but an object the ACL, which lends none of root's privileges. */
static enum vs_err VS_MUST_USE admit_by_setting(struct actor *a, uint64_t bucket,
						const struct policy_query *q, uint32_t block)
{
	struct bucket_author author;
	bool by_policy = false, by_acl = false;
	enum vs_err err = VS_OK;

	if (!(block & PUBLIC_IGNORE_POLICY))
		err = find_policy(a->fs, bucket, q, &author, &by_policy);
	if (!err && !by_policy && (q->action & (POLICY_LIST | POLICY_LOCATE)) &&
	    !(block & PUBLIC_IGNORE_ACLS))
		err = find_acl(a->fs, bucket, &author, &by_acl);
	if (err || (!by_policy && !by_acl))
		return err ? err : VS_ERR_ACCES;
	actor_become(a, author.uid, author.gid, &author.groups);
	a->is_ordinary = by_acl;
	a->is_public = true;
	return VS_OK;
}

/* What is wrong with a key is as private as its object. */
static enum vs_err VS_MUST_USE unless_about_key(enum vs_err err)
{
	return vs_err_class(err) == VS_CLASS_USER ? VS_OK : err;
}

/* Without a check of permissions. */
static enum vs_err VS_MUST_USE find_mark(struct actor *a, uint64_t bucket, const char *key,
					 bool *found)
{
	enum vs_err err = VS_ERR_STALE;

	*found = false;
	a->privileged = true;
	/* A put that replaces a public object must not make it private for a moment. */
	for (uint64_t last_id = 0; err == VS_ERR_STALE || (!err && !*found);) {
		struct version v;
		struct path p;

		err = path_resolve(a, bucket, bytes_text(key), &p);
		if (err || !p.found || p.attr.id == last_id)
			break;
		last_id = p.attr.id;
		err = meta_version_load(a, &p.attr, &v);
		if (!err)
			err = public_is_marked(a, bucket, key, &v, found);
		if (err == VS_ERR_NOENT)
			err = VS_ERR_STALE;
	}
	a->privileged = false;
	return unless_about_key(err);
}

/* As on AWS, only who may list a key learns that it is missing. */
static enum vs_err VS_MUST_USE refusal_of(struct actor *a, uint64_t bucket,
					  const struct policy_query *get, uint32_t block)
{
	const struct policy_query list = {get->bucket, POLICY_LIST, get->subject};
	struct path p;
	enum vs_err err = admit_by_setting(a, bucket, &list, block);

	if (!err)
		err = path_resolve(a, bucket, bytes_text(get->subject), &p);
	if (!err && !p.found && !(err = actor_may(a, &p.dir, VFS_MAY_READ)))
		return VS_ERR_NOENT;
	return unless_about_key(err) ? err : VS_ERR_ACCES;
}

enum vs_err public_admit(struct actor *a, uint64_t bucket, const struct policy_query *q,
			 bool *needs_mark)
{
	uint32_t block;
	enum vs_err err = public_load_block(a->fs, bucket, &block);

	*needs_mark = false;
	/* The mark comes first, because the author of a policy may be unable to read its object. */
	if (!err && q->action == POLICY_GET && !(block & PUBLIC_IGNORE_ACLS))
		err = find_mark(a, bucket, q->subject, needs_mark);
	if (err)
		return err;
	if (*needs_mark) {
		actor_become(a, NOBODY, NOBODY, &(struct groups){.count = 0});
		a->privileged = true;
		return VS_OK;
	}
	err = admit_by_setting(a, bucket, q, block);
	return err == VS_ERR_ACCES && q->action == POLICY_GET ? refusal_of(a, bucket, q, block)
							      : err;
}

/* --- for people --- */

enum vs_err public_has_grant(struct fs *fs, uint64_t bucket, const char *name, bool *out)
{
	struct text policy = {0}, why = {0};
	uint32_t block;
	enum vs_err err = public_load_block(fs, bucket, &block);

	*out = false;
	if (!err && !(block & PUBLIC_IGNORE_ACLS))
		err = public_has_acl(fs, bucket, out);
	if (!err && !(block & PUBLIC_IGNORE_POLICY))
		err = buckets_get(fs, bucket, BUCKET_POLICY, &policy, NULL);
	*out |= policy.len && !policy_check(text_bytes(&policy), name, &why);
	text_fini(&policy);
	text_fini(&why);
	return err;
}

static bool may_have_grant(struct fs *fs, const char *name, const struct files_attr *dir,
			   const void *arg)
{
	bool has_grant;

	(void)arg;
	return public_has_grant(fs, dir->id, name, &has_grant) || has_grant;
}

void public_list_buckets(struct fs *fs, struct text *names)
{
	buckets_list(fs, may_have_grant, NULL, names);
}

static bool needs_policy(struct fs *fs, const char *name, const struct files_attr *dir,
			 const void *arg)
{
	const struct policy_query q = {name, POLICY_GET, ANY_KEY};
	bool is_old, is_covered;

	(void)arg;
	return !load_acl(fs, dir->id, PUBLIC_ACL_OLD " ", NULL, &is_old) && is_old &&
	       !public_policy_covers(fs, dir->id, &q, &is_covered) && !is_covered;
}

void public_list_needing_policy(struct fs *fs, struct text *names)
{
	buckets_list(fs, needs_policy, NULL, names);
}
