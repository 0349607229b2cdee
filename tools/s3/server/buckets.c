#include "tools/s3/server/buckets.h"

#include "tools/s3/server/credential.h"

#include <stdio.h>
#include <stdlib.h>

#define RECORD_FIXED 17u
#define LIST_MAX 4096u /* bytes */

static const char *const xattrs[] = {
	[BUCKET_CORS] = VFS_XATTR_CORS,           [BUCKET_POLICY] = VFS_XATTR_POLICY,
	[BUCKET_ACL] = VFS_XATTR_PUBLIC,          [BUCKET_TAGS] = VFS_XATTR_TAGS,
	[BUCKET_LIFECYCLE] = VFS_XATTR_LIFECYCLE, [BUCKET_ACCESS_BLOCK] = VFS_XATTR_ACCESS_BLOCK,
};

_Static_assert(RECORD_FIXED + GROUPS_BYTES_MAX + BUCKET_SETTING_MAX <= OBJECT_XATTR_MAX,
	       "a setting is one attribute");

enum vs_err buckets_next(struct fs *fs, const char *prefix, char name[KEY_NAME_MAX + 1],
			 struct files_attr *attr)
{
	for (;;) {
		struct bytes from = bytes_of(name, strlen(name) + 1);
		struct vfs_name next;
		enum vs_err err =
			files_next_name(fs, OBJECT_ROOT,
					strcmp(name, prefix) < 0 ? bytes_text(prefix) : from,
					&next);

		if (err || !bytes_starts(bytes_of(next.text, next.len), bytes_text(prefix)))
			return err ? err : VS_ERR_END;
		snprintf(name, KEY_NAME_MAX + 1, "%.*s", (int)next.len, next.text);
		err = next.is_dir ? buckets_find(fs, name, attr) : VS_ERR_NOENT;
		if (err != VS_ERR_NOENT)
			return err;
	}
}

enum vs_err buckets_find(struct fs *fs, const char *name, struct files_attr *out)
{
	enum vs_err err = credential_is_name(name, KEY_NAME_MAX)
				  ? files_find(fs, OBJECT_ROOT, bytes_text(name), out)
				  : VS_ERR_NOENT;

	return err || S_ISDIR(out->mode) ? err : VS_ERR_NOENT;
}

static bool acts_as_author(enum bucket_setting which)
{
	return buckets_is_grant(which) || which == BUCKET_LIFECYCLE;
}

/* That of a later release counts as absent, and so allows nothing. */
static void decode(struct bytes record, uint64_t bucket, enum bucket_setting which,
		   struct text *document, struct bucket_author *out)
{
	struct reader r = reader_of(record.p, record.len);
	const uint8_t version = reader_u8(&r);
	struct bucket_author author = {.uid = reader_le32(&r)};
	uint64_t made_for;

	author.gid = reader_le32(&r);
	made_for = reader_le64(&r);
	if (version == 2)
		groups_read(&r, &author.groups);
	if (r.bad || (version != 1 && version != 2) ||
	    (acts_as_author(which) && made_for != bucket))
		return;
	text_add(document, bytes_of(r.p + r.off, r.len - r.off));
	if (out)
		*out = author;
}

enum vs_err buckets_get(struct fs *fs, uint64_t bucket, enum bucket_setting which,
			struct text *document, struct bucket_author *author)
{
	uint8_t *record = malloc(OBJECT_XATTR_MAX);
	size_t len = 0;
	const enum vs_err err = record ? vfs_getxattr(fs, bucket, bytes_text(xattrs[which]), record,
						      OBJECT_XATTR_MAX, &len)
				       : VS_ERR_NOMEM;

	if (!err)
		decode(bytes_of(record, len), bucket, which, document, author);
	free(record);
	if (document->bad)
		return VS_ERR_NOMEM;
	return err == VS_ERR_NODATA || err == VS_ERR_NOENT ? VS_OK : err;
}

static void encode(const struct bucket_author *author, uint64_t bucket, struct bytes document,
		   struct text *record)
{
	uint8_t head[RECORD_FIXED + GROUPS_BYTES_MAX];
	struct writer w = writer_of(head, sizeof head);

	writer_u8(&w, author->groups.count ? 2 : 1);
	writer_le32(&w, author->uid);
	writer_le32(&w, author->gid);
	writer_le64(&w, bucket);
	if (author->groups.count)
		groups_write(&author->groups, &w);
	text_add(record, bytes_of(head, w.len));
	text_add(record, document);
}

static enum vs_err check_same_bucket(void *bucket, const struct vfs_target *t)
{
	return t && t->attr.id == *(const uint64_t *)bucket ? VS_OK : VS_ERR_CHANGED;
}

enum vs_err buckets_set(struct actor *a, uint64_t bucket, const char *name,
			enum bucket_setting which, struct bytes document)
{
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
	struct bucket_author author = {a->call.uid, a->call.gid, a->groups};
	enum vs_err err = buckets_is_grant(which) && !a->call.uid
				  ? buckets_get(a->fs, bucket, which, &record, &author)
				  : VS_OK;

	record.len = 0;
	if (document.len) {
		encode(&author, bucket, document, &record);
		changes->value = text_bytes(&record);
	}
	if (!err)
		err = record.bad ? VS_ERR_NOMEM : actor_place(a, &p);
	text_fini(&record);
	return err == VS_ERR_NOTDIR ? VS_ERR_CHANGED : err;
}

static void add_name(struct text *names, const char *name)
{
	text_printf(names, "%s%s", names->len ? " " : "", name);
}

void buckets_list(struct fs *fs, buckets_test_fn *test, const void *arg, struct text *names)
{
	char name[KEY_NAME_MAX + 1] = "";
	struct files_attr dir;
	enum vs_err err;

	while (!(err = names->len < LIST_MAX ? buckets_next(fs, "", name, &dir) : VS_ERR_RANGE))
		if (test(fs, name, &dir, arg))
			add_name(names, name);
	if (err != VS_ERR_END)
		add_name(names, "...");
}

struct reach {
	const struct credential *key;
	struct actor user;
	uint32_t access;
};

static bool is_in_reach(struct fs *fs, const char *name, const struct files_attr *dir,
			const void *arg)
{
	const struct reach *r = arg;

	(void)fs;
	return credential_allows(r->key, name, dir->id) && !actor_may(&r->user, dir, r->access);
}

void buckets_list_reach(struct fs *fs, const struct credential *key, uint32_t access,
			struct text *names)
{
	struct reach r = {key, {.fs = fs}, access};
	struct files_attr root;

	actor_become(&r.user, key->uid, key->gid, &key->groups);
	if ((key->read_only && (access & VFS_MAY_WRITE)) ||
	    (!files_stat(fs, OBJECT_ROOT, &root) &&
	     actor_may(&r.user, &root, VFS_MAY_SEARCH) == VS_ERR_ACCES))
		return;
	buckets_list(fs, is_in_reach, &r, names);
}
