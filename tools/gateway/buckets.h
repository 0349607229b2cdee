/*
 * buckets: the directories in the root, and the settings that their owners have given them.
 *
 * A setting is the attribute trusted.veristore.cors, .policy, .acl or .tags of the directory:
 *
 *   u8 version (1) | u32 uid | u32 gid | u64 directory | document
 *
 * The ids are those of the key that set it.  Anonymous readers act as that user, so a grant exposes
 * nothing that its author cannot read.  A grant counts only on the directory that it was made for,
 * so restoring a snapshot does not bring back one that was revoked.
 *
 * The ACL public-read covers only files that others may read, and does not use the privileges of
 * root.  No policy says the same, so it is never shown as one, which tools would copy.
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_BUCKETS_H
#define VS_TOOLS_BUCKETS_H

#include "tools/gateway/actor.h"
#include "tools/gateway/wire/policy.h"

#define BUCKET_SETTING_MAX (60u << 10)   /* bytes of a document */
#define BUCKET_PUBLIC_READ "public-read" /* the only document of BUCKET_ACL */

enum bucket_setting { BUCKET_CORS, BUCKET_POLICY, BUCKET_ACL, BUCKET_TAGS };

static inline bool buckets_is_grant(enum bucket_setting which)
{
	return which == BUCKET_POLICY || which == BUCKET_ACL;
}

struct bucket_grant {
	struct vfs_call author;
	bool heeds_modes; /* it covers only files that others may read */
};

static inline void buckets_act_as_author(struct actor *a, const struct bucket_grant *grant)
{
	a->call = grant->author;
	a->is_ordinary = grant->heeds_modes;
}

/* Change name, at first "", to that of the next bucket with the prefix.  VS_ERR_END. */
enum vs_err VS_MUST_USE buckets_next(struct fs *fs, const char *prefix, char name[KEY_NAME_MAX + 1],
				     struct vfs_attr *attr);
/* Without a check of permissions.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE buckets_find(struct fs *fs, const char *name, struct vfs_attr *out);

/* Append the document, if there is one.  grant may be NULL. */
enum vs_err VS_MUST_USE buckets_get(struct fs *fs, uint64_t bucket, enum bucket_setting which,
				    struct text *document, struct bucket_grant *grant);
/*
 * An empty document removes the setting.  Removing the policy also removes the ACL, because
 * MinIO's tools know no other grant, and report the bucket as private afterwards.
 * Root keeps the author of a grant that it replaces: tools write back what they do not edit.
 * VS_ERR_CHANGED: the bucket has lost that name.
 */
enum vs_err VS_MUST_USE buckets_set(struct actor *a, uint64_t bucket, const char *name,
				    enum bucket_setting which, struct bytes document);

/* Find the grant that allows q to everyone.  VS_ERR_ACCES: there is none. */
enum vs_err VS_MUST_USE buckets_find_grant(struct fs *fs, uint64_t bucket,
					   const struct policy_query *q, struct bucket_grant *out);
/* Whether the bucket has the ACL public-read. */
enum vs_err VS_MUST_USE buckets_has_public_acl(struct fs *fs, uint64_t bucket, bool *out);
/* Whether a grant is in effect.  A policy is not once its bucket has another name. */
enum vs_err VS_MUST_USE buckets_is_public(struct fs *fs, uint64_t bucket, const char *name,
					  bool *out);

/*
 * Lists of names for people, with spaces between them; one that is incomplete ends in "...".  They
 * have the buckets that may have a public grant, or those to whose directories the key has that
 * access.
 */
struct credential;
void buckets_list_public(struct fs *fs, struct text *names);
void buckets_list_reach(struct fs *fs, const struct credential *key, uint32_t access,
			struct text *names);

#endif
