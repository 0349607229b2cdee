#include "tools/gateway/buckets.h"

#include "tools/gateway/credential.h"

#include <stdio.h>
#include <stdlib.h>

#define RECORD_VERSION 1u
#define RECORD_FIXED 17u
#define LIST_MAX 4096u /* bytes */

static const char *const xattrs[] = {
	[BUCKET_CORS] = VFS_XATTR_CORS,
	[BUCKET_POLICY] = VFS_XATTR_POLICY,
	[BUCKET_ACL] = VFS_XATTR_PUBLIC,
	[BUCKET_TAGS] = VFS_XATTR_TAGS,
};

enum vs_err buckets_next(struct fs *fs, const char *prefix, char name[KEY_NAME_MAX + 1],
			 struct vfs_attr *attr)
{
	for (;;) {
		struct bytes from = bytes_of(name, strlen(name) + 1);
		struct vfs_name next;
		enum vs_err err =
			vfs_next_name(fs, OBJECT_ROOT,
				      strcmp(name, prefix) < 0 ? bytes_text(prefix) : from, &next);

		if (err || !bytes_starts(bytes_of(next.text, next.len), bytes_text(prefix)))
			return err ? err : VS_ERR_END;
		snprintf(name, KEY_NAME_MAX + 1, "%.*s", (int)next.len, next.text);
		err = next.is_dir ? buckets_find(fs, name, attr) : VS_ERR_NOENT;
		if (err != VS_ERR_NOENT)
			return err;
	}
}

enum vs_err buckets_find(struct fs *fs, const char *name, struct vfs_attr *out)
{
	enum vs_err err = credential_is_name(name, KEY_NAME_MAX)
				  ? vfs_find(fs, OBJECT_ROOT, bytes_text(name), out)
				  : VS_ERR_NOENT;

	return err || S_ISDIR(out->mode) ? err : VS_ERR_NOENT;
}

enum vs_err buckets_get(struct fs *fs, uint64_t bucket, enum bucket_setting which,
			struct text *document, struct bucket_grant *grant)
{
	uint8_t *record = malloc(OBJECT_XATTR_MAX);
	size_t len = 0;
	enum vs_err err = record ? vfs_getxattr(fs, bucket, bytes_text(xattrs[which]), record,
						OBJECT_XATTR_MAX, &len)
				 : VS_ERR_NOMEM;

	/* That of a later release counts as absent, and so allows nothing. */
	if (!err && len > RECORD_FIXED && *record == RECORD_VERSION &&
	    (!buckets_is_grant(which) || get_le64(record + 9) == bucket)) {
		text_add(document, bytes_of(record + RECORD_FIXED, len - RECORD_FIXED));
		if (grant)
			*grant = (struct bucket_grant){{.uid = get_le32(record + 1),
							.gid = get_le32(record + 5)},
						       which == BUCKET_ACL};
	}
	free(record);
	if (document->bad)
		return VS_ERR_NOMEM;
	return err == VS_ERR_NODATA || err == VS_ERR_NOENT ? VS_OK : err;
}

enum vs_err buckets_has_public_acl(struct fs *fs, uint64_t bucket, bool *out)
{
	struct text acl = {0};
	const enum vs_err err = buckets_get(fs, bucket, BUCKET_ACL, &acl, NULL);

	*out = acl.len;
	text_fini(&acl);
	return err;
}

static enum vs_err check_same_bucket(void *bucket, const struct vfs_target *t)
{
	return t && t->attr.id == *(const uint64_t *)bucket ? VS_OK : VS_ERR_CHANGED;
}

enum vs_err buckets_set(struct actor *a, uint64_t bucket, const char *name,
			enum bucket_setting which, struct bytes document)
{
	uint8_t fixed[RECORD_FIXED] = {RECORD_VERSION};
	struct text record = {0};
	struct vfs_xattr changes[] = {{.name = bytes_text(xattrs[which])},
				      {.name = bytes_text(xattrs[BUCKET_ACL])}};
	struct vfs_placement p = {.dir = OBJECT_ROOT,
				  .path = bytes_text(name),
				  .mode = S_IFDIR,
				  .xattrs = changes,
				  .xattr_count = which == BUCKET_POLICY && !document.len ? 2 : 1,
				  .keeps_file = true,
				  .condition = {.check = check_same_bucket, .arg = &bucket}};
	struct bucket_grant grant = {.author = a->call};
	enum vs_err err = buckets_is_grant(which) && !a->call.uid
				  ? buckets_get(a->fs, bucket, which, &record, &grant)
				  : VS_OK;

	record.len = 0;
	put_le32(fixed + 1, grant.author.uid);
	put_le32(fixed + 5, grant.author.gid);
	put_le64(fixed + 9, bucket);
	if (document.len) {
		text_add(&record, bytes_of(fixed, sizeof fixed));
		text_add(&record, document);
		changes->value = text_bytes(&record);
	}
	if (!err)
		err = record.bad ? VS_ERR_NOMEM : actor_place(a, &p);
	text_fini(&record);
	return err == VS_ERR_NOTDIR ? VS_ERR_CHANGED : err;
}

enum vs_err buckets_find_grant(struct fs *fs, uint64_t bucket, const struct policy_query *q,
			       struct bucket_grant *out)
{
	struct text policy = {0}, acl = {0};
	enum vs_err err = buckets_get(fs, bucket, BUCKET_POLICY, &policy, out);

	if (!err && !policy_allows(text_bytes(&policy), q)) {
		err = buckets_get(fs, bucket, BUCKET_ACL, &acl, out);
		if (!err && strcmp(text_string(&acl), BUCKET_PUBLIC_READ) != 0)
			err = VS_ERR_ACCES;
	}
	text_fini(&policy);
	text_fini(&acl);
	return err;
}

enum vs_err buckets_is_public(struct fs *fs, uint64_t bucket, const char *name, bool *out)
{
	struct text policy = {0}, acl = {0}, why = {0};
	enum vs_err err = buckets_get(fs, bucket, BUCKET_POLICY, &policy, NULL);

	if (!err)
		err = buckets_get(fs, bucket, BUCKET_ACL, &acl, NULL);
	*out = acl.len || (policy.len && !policy_check(text_bytes(&policy), name, &why));
	text_fini(&policy);
	text_fini(&acl);
	text_fini(&why);
	return err;
}

static void add_name(struct text *names, const char *name)
{
	text_printf(names, "%s%s", names->len ? " " : "", name);
}

static bool list_goes_on(struct fs *fs, char name[KEY_NAME_MAX + 1], struct vfs_attr *attr,
			 struct text *names)
{
	const enum vs_err err =
		names->len < LIST_MAX ? buckets_next(fs, "", name, attr) : VS_ERR_RANGE;

	if (err && err != VS_ERR_END)
		add_name(names, "...");
	return !err;
}

void buckets_list_public(struct fs *fs, struct text *names)
{
	char name[KEY_NAME_MAX + 1] = "";
	struct vfs_attr attr;
	bool is_public;

	while (list_goes_on(fs, name, &attr, names)) {
		const enum vs_err err = buckets_is_public(fs, attr.id, name, &is_public);

		if (err ? err != VS_ERR_NOENT : is_public)
			add_name(names, name);
	}
}

void buckets_list_reach(struct fs *fs, const struct credential *key, uint32_t access,
			struct text *names)
{
	const struct vfs_call user = {.uid = key->uid, .gid = key->gid};
	char name[KEY_NAME_MAX + 1] = "";
	struct vfs_attr attr;

	if ((key->read_only && (access & VFS_MAY_WRITE)) ||
	    (!vfs_stat_committed(fs, OBJECT_ROOT, &attr) &&
	     vfs_access(fs, &user, &attr, VFS_MAY_SEARCH) == VS_ERR_ACCES))
		return;
	while (list_goes_on(fs, name, &attr, names))
		if (credential_allows(key, name) && !vfs_access(fs, &user, &attr, access))
			add_name(names, name);
}
