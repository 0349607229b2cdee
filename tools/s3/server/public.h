/*
 * public: what may be read without a signature.  Nothing is, unless one of these three grants it:
 *
 *   1. The bucket's policy, for what it names and its author may read.
 *   2. The bucket's ACL, for listings only.
 *   3. An object's own mark, for that object.
 *
 * The bucket's public access block can suspend each of them.
 *
 * The mark is the attribute VFS_XATTR_MARK, which mounts neither list nor set:
 *
 *   u8 version (1) | u64 bucket | u64 XXH3 of the key | i64 date of the content | u64 object id
 *
 * It counts only while all of these match, and while others may read the file.  So whatever
 * happens to a file, be it an edit, a move, a copy or a restore, can end a grant but never make
 * one.
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_PUBLIC_H
#define VS_TOOLS_PUBLIC_H

#include "tools/s3/server/buckets.h"
#include "tools/s3/server/meta.h"
#include "tools/s3/wire/policy.h"

/* The document of BUCKET_ACL.  Release 0.4.0 grants nothing for it. */
#define PUBLIC_ACL_LIST "public-list"
/* What that release stored instead, and took for a grant of the objects too. */
#define PUBLIC_ACL_OLD "public-read"

#define PUBLIC_MARK_LEN 25u /* without the object's id */

/* The document of BUCKET_ACCESS_BLOCK is one byte of these. */
enum public_block {
	PUBLIC_BLOCK_ACLS = 1,    /* new ones are refused */
	PUBLIC_IGNORE_ACLS = 2,   /* those that exist grant nothing */
	PUBLIC_BLOCK_POLICY = 4,  /* a new one is refused */
	PUBLIC_IGNORE_POLICY = 8, /* S3's RestrictPublicBuckets */
};

enum vs_err VS_MUST_USE public_load_block(struct fs *fs, uint64_t bucket, uint32_t *flags);
enum vs_err VS_MUST_USE public_has_acl(struct fs *fs, uint64_t bucket, bool *out);
/* Whether the policy names it, whatever its author may read. */
enum vs_err VS_MUST_USE public_policy_covers(struct fs *fs, uint64_t bucket,
					     const struct policy_query *q, bool *out);

/* The value for vfs_placement.bound, in buf. */
struct bytes public_mark_encode(uint64_t bucket, struct bytes key, int64_t date_ns,
				uint8_t buf[PUBLIC_MARK_LEN]);
/* Whether the object has a mark that counts, apart from the block. */
enum vs_err VS_MUST_USE public_is_marked(const struct actor *a, uint64_t bucket, const char *key,
					 const struct version *v, bool *out);
/* Mark that version, or remove its mark.  Errors are those of actor_set_xattr. */
enum vs_err VS_MUST_USE public_set_mark(struct actor *a, uint64_t bucket, const char *name,
					const char *key, const struct version *v, bool is_public);

/*
 * Let the actor act under the grant that allows q.  With *needs_mark it passes all permissions, so
 * the caller must check public_is_marked for the version that it opens.
 * VS_ERR_ACCES: there is no grant.  VS_ERR_NOENT: the object is missing, as a public listing shows.
 */
enum vs_err VS_MUST_USE public_admit(struct actor *a, uint64_t bucket, const struct policy_query *q,
				     bool *needs_mark);

/* Whether a policy or the ACL is in effect.  A policy is not once its bucket has another name. */
enum vs_err VS_MUST_USE public_has_grant(struct fs *fs, uint64_t bucket, const char *name,
					 bool *out);
/* As buckets_list: those that may have such a grant. */
void public_list_buckets(struct fs *fs, struct text *names);
/* Those whose objects were public through PUBLIC_ACL_OLD, and that no policy covers as a whole. */
void public_list_needing_policy(struct fs *fs, struct text *names);

#endif
