/*
 * upload: multipart uploads that are under way.
 *
 * An upload is a directory below OBJECT_HIDDEN_ROOT, named by its bucket's id and its own in
 * hexadecimal.  Its parts are the files in it, named by five digits.  So they are replicated, are
 * in backups and survive a crash like any file, but no mount shows them.  A volume has such a root
 * of its own, so that its uploads count towards its quota.
 *
 * The directory has the object's stored headers (meta.h), its x-amz-acl and the octal umask of a
 * private key as two more, and trusted.veristore.upload: u8 version (1) | u8 checksum kind | u8
 * composite | key.  The upload ends when that attribute is removed; upload_sweep deletes the rest.
 *
 * A part that was copied from the upload's own key has trusted.veristore.origin: u64 offset | ETag.
 * One that not everybody could read has trusted.veristore.audience (fs/state/audience.h).
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_UPLOAD_H
#define VS_TOOLS_UPLOAD_H

#include "tools/s3/server/path.h"
#include "tools/s3/server/sink.h"

#define UPLOAD_UMASK_HEADER "umask"
#define UPLOAD_PARTS_MAX 10000u
#define UPLOAD_ID_LEN (2 * META_UPLOAD_LEN)

struct upload {
	uint64_t bucket;
	char id[UPLOAD_ID_LEN + 1]; /* lower-case hexadecimal */
	char key[PATH_KEY_MAX + 1];
	struct sum sum;        /* the kind of checksum, and whether it is to be composite */
	struct files_attr dir; /* owner: who began it; btime: when; mtime: its last part */
};

/* Set all but u->dir, which this fills in. */
enum vs_err VS_MUST_USE upload_create(struct actor *a, struct upload *u,
				      const struct meta_headers *headers);
/* id is untrusted.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE upload_open(struct actor *a, uint64_t bucket, const char *id,
				    struct upload *out);
/* Call each for all uploads to the bucket, in the order of their ids. */
enum vs_err VS_MUST_USE upload_each(struct actor *a, uint64_t bucket,
				    void (*each)(void *arg, const struct upload *u), void *arg);

/*
 * Only its user and root may continue an upload.  They may list and abort it, and so may whoever
 * could list or delete the completed object.  VS_ERR_ACCES, _PERM; VS_ERR_NOENT: it has ended.
 */
typedef enum vs_err upload_may_fn(struct actor *a, const struct upload *u);
enum vs_err VS_MUST_USE upload_may_continue(struct actor *a, const struct upload *u);
enum vs_err VS_MUST_USE upload_may_list(struct actor *a, const struct upload *u,
					const char *prefix);
enum vs_err VS_MUST_USE upload_may_list_parts(struct actor *a, const struct upload *u);
enum vs_err VS_MUST_USE upload_may_abort(struct actor *a, const struct upload *u);

/* Restart the expiry of the upload with this directory.  A failure only leaves it as it was. */
void upload_keep_alive(struct actor *a, uint64_t dir);
/* For the put that ends it instead.  That fails with VS_ERR_NODATA if it has ended already. */
struct vfs_token upload_token(const struct upload *u);
/* VS_ERR_NOENT: it has ended already. */
enum vs_err VS_MUST_USE upload_end(struct actor *a, const struct upload *u);
/*
 * Call between its end and the reply.  In a volume, this deletes it, so that the client's next
 * request has the room.  upload_sweep deletes all others, and what a failure leaves.
 */
void upload_release(struct actor *a, const struct upload *u);

/* Where a part is in the object that the upload will replace. */
struct upload_origin {
	uint64_t off;
	char etag[META_ETAG_MAX]; /* empty: it is not from there */
};

enum vs_err VS_MUST_USE upload_part_origin(struct actor *a, uint64_t part,
					   struct upload_origin *out);
/* Restrict an audience by that of the part. */
enum vs_err VS_MUST_USE upload_part_audience(struct actor *a, uint64_t part,
					     struct audience *audience);
/* Add or replace a part.  VS_ERR_NOENT: the upload has ended. */
enum vs_err VS_MUST_USE upload_put_part(struct actor *a, const struct upload *u, uint32_t number,
					struct sink *content, const struct digest *digest,
					const struct upload_origin *origin, struct version *out);
/* VS_ERR_NOENT. */
enum vs_err VS_MUST_USE upload_open_part(struct actor *a, const struct upload *u, uint32_t number,
					 struct source *out);
/* Raise *number to that of the next part.  VS_ERR_END. */
enum vs_err VS_MUST_USE upload_next_part(struct actor *a, const struct upload *u, uint32_t *number,
					 struct version *out);

/*
 * Delete the uploads that have ended, whose bucket is gone, or that got no part for expiry_ns.
 * *expired is raised by the count of the last two.  a is privileged; this stops when its gate
 * closes.
 */
enum vs_err VS_MUST_USE upload_sweep(struct actor *a, int64_t expiry_ns, uint64_t *expired);

#endif
