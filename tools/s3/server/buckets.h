/*
 * buckets: the directories in the root, and the settings that their owners have given them.
 *
 * A setting is an attribute trusted.veristore.* of the directory:
 *
 *   u8 version (1) | u32 uid | u32 gid | u64 directory | document
 *
 * The ids are those of its author, the user of the key that set it.  Version 2 has that user's
 * groups (groups.h) before the document, and is used only if there are any.
 *
 * Anonymous readers and lifecycle rules act as the author, so they reach nothing that the author
 * cannot.  Such a setting counts only on the directory that it was made for, so restoring a
 * snapshot does not bring back one that was revoked.
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_BUCKETS_H
#define VS_TOOLS_BUCKETS_H

#include "tools/s3/server/actor.h"
#include "tools/s3/wire/text.h"

#define BUCKET_SETTING_MAX (60u << 10) /* bytes of a document */

enum bucket_setting {
	BUCKET_CORS,
	BUCKET_POLICY,
	BUCKET_ACL,
	BUCKET_TAGS,
	BUCKET_LIFECYCLE,
	BUCKET_ACCESS_BLOCK,
};

static inline bool buckets_is_grant(enum bucket_setting which)
{
	return which == BUCKET_POLICY || which == BUCKET_ACL;
}

struct bucket_author {
	uint32_t uid, gid;
	struct groups groups;
};

/* Change name, at first "", to that of the next bucket with the prefix.  VS_ERR_END. */
enum vs_err VS_MUST_USE buckets_next(struct fs *fs, const char *prefix, char name[KEY_NAME_MAX + 1],
				     struct files_attr *attr);
/* Without a check of permissions.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE buckets_find(struct fs *fs, const char *name, struct files_attr *out);

/* Append the document, if there is one.  author may be NULL. */
enum vs_err VS_MUST_USE buckets_get(struct fs *fs, uint64_t bucket, enum bucket_setting which,
				    struct text *document, struct bucket_author *author);
/*
 * An empty document removes the setting.  Removing the policy also removes the ACL, because
 * MinIO's tools know no other grant, and report the bucket as private afterwards.
 * Root keeps the author of a grant that it replaces: tools write back what they do not edit.
 * VS_ERR_CHANGED: the bucket has lost that name.
 */
enum vs_err VS_MUST_USE buckets_set(struct actor *a, uint64_t bucket, const char *name,
				    enum bucket_setting which, struct bytes document);

/* Append the names of the buckets that pass the test, for people.  An incomplete list ends in
 * "...". */
typedef bool buckets_test_fn(struct fs *fs, const char *name, const struct files_attr *dir,
			     const void *arg);
void buckets_list(struct fs *fs, buckets_test_fn *test, const void *arg, struct text *names);
/* Those to whose directories the key has that access. */
struct credential;
void buckets_list_reach(struct fs *fs, const struct credential *key, uint32_t access,
			struct text *names);

#endif
