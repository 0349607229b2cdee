#include "tools/s3/server/upload.h"

#include "engine/object/object_versions.h"
#include "tools/s3/server/inspect.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define XATTR_UPLOAD "trusted.veristore.upload"
#define XATTR_ORIGIN "trusted.veristore.origin"
#define XATTR_AUDIENCE "trusted.veristore.audience"
#define ORIGIN_FIXED 8u
#define RECORD_VERSION 1u
#define RECORD_FIXED 3u
#define BUCKET_DIGITS 16u
#define NAME_LEN (BUCKET_DIGITS + UPLOAD_ID_LEN)
#define PART_NAME_MAX 12u

static struct bytes dir_name(uint64_t bucket, const char *id, char name[NAME_LEN + 1])
{
	snprintf(name, NAME_LEN + 1, "%016" PRIx64 "%s", bucket, id);
	return bytes_text(name);
}

static struct bytes part_name(uint32_t number, char name[PART_NAME_MAX])
{
	snprintf(name, PART_NAME_MAX, "%05" PRIu32, number);
	return bytes_text(name);
}

/* --- uploads --- */

/* The directory that has the uploads to a bucket. */
static uint64_t root_of(struct actor *a, uint64_t bucket)
{
	return object_hidden_root_of(replica_keyspace(actor_replica(a)), bucket);
}

enum vs_err upload_create(struct actor *a, struct upload *u, const struct meta_headers *headers)
{
	uint8_t record[RECORD_FIXED + PATH_KEY_MAX] = {RECORD_VERSION, (uint8_t)u->sum.kind,
						       u->sum.composite};
	struct vfs_xattr xattrs[META_HEADERS_MAX + META_OWN_XATTRS];
	const size_t key_len = strlen(u->key);
	char name[NAME_LEN + 1];
	struct vfs_placement p = {.dir = root_of(a, u->bucket),
				  .path = dir_name(u->bucket, u->id, name),
				  .mode = S_IFDIR | 0700,
				  .xattrs = xattrs,
				  .xattr_count = meta_headers_list(headers, xattrs)};
	enum vs_err err = files_make_hidden_root(a->fs, &a->call, p.dir);

	memcpy(record + RECORD_FIXED, u->key, key_len);
	xattrs[p.xattr_count++] = (struct vfs_xattr){bytes_text(XATTR_UPLOAD),
						     bytes_of(record, RECORD_FIXED + key_len)};
	if (!err)
		err = actor_place(a, &p);
	u->dir = p.attr;
	return err;
}

/* Read the upload whose directory has this name.  VS_ERR_NODATA: it has ended; out->dir is set. */
static enum vs_err VS_MUST_USE load(struct actor *a, uint64_t root, const char *name,
				    struct upload *out)
{
	uint8_t record[RECORD_FIXED + PATH_KEY_MAX];
	char digits[BUCKET_DIGITS + 1];
	size_t len;
	enum vs_err err = files_find(a->fs, root, bytes_text(name), &out->dir);

	if (!err)
		err = vfs_getxattr(a->fs, out->dir.id, bytes_text(XATTR_UPLOAD), record,
				   sizeof record, &len);
	if (err)
		return err;
	/* It may be that of a later release, which must not be swept away. */
	if (len <= RECORD_FIXED || record[0] != RECORD_VERSION || record[1] >= SUM_KINDS)
		return VS_ERR_NOENT;
	snprintf(digits, sizeof digits, "%.*s", (int)BUCKET_DIGITS, name);
	out->bucket = strtoull(digits, NULL, 16);
	snprintf(out->id, sizeof out->id, "%.*s", (int)UPLOAD_ID_LEN, name + BUCKET_DIGITS);
	snprintf(out->key, sizeof out->key, "%.*s", (int)(len - RECORD_FIXED),
		 (const char *)record + RECORD_FIXED);
	out->sum = (struct sum){.kind = record[1], .composite = record[2]};
	return VS_OK;
}

static enum vs_err VS_MUST_USE load_running(struct actor *a, uint64_t root, const char *name,
					    struct upload *out)
{
	const enum vs_err err = load(a, root, name, out);

	return err == VS_ERR_NODATA ? VS_ERR_NOENT : err;
}

enum vs_err upload_open(struct actor *a, uint64_t bucket, const char *id, struct upload *out)
{
	char name[NAME_LEN + 1];

	if (strlen(id) != UPLOAD_ID_LEN)
		return VS_ERR_NOENT;
	(void)dir_name(bucket, id, name);
	return load_running(a, root_of(a, bucket), name, out);
}

/* Change name, which may be a prefix of one, to that of the next upload.  VS_ERR_END. */
static enum vs_err VS_MUST_USE next_name(struct actor *a, uint64_t root, char name[NAME_LEN + 1])
{
	struct vfs_name next;
	enum vs_err err = files_next_name(a->fs, root, bytes_of(name, strlen(name) + 1), &next);

	if (err || next.len != NAME_LEN)
		return err ? err : VS_ERR_CORRUPT_VALUE;
	memcpy(name, next.text, NAME_LEN);
	name[NAME_LEN] = 0;
	return VS_OK;
}

enum vs_err upload_each(struct actor *a, uint64_t bucket,
			void (*each)(void *arg, const struct upload *u), void *arg)
{
	char name[NAME_LEN + 1], first[NAME_LEN + 1];
	const struct bytes prefix = dir_name(bucket, "", first);
	const uint64_t root = root_of(a, bucket);
	struct upload u;
	enum vs_err err;

	(void)dir_name(bucket, "", name);
	while (!(err = next_name(a, root, name)) && bytes_starts(bytes_text(name), prefix)) {
		err = load_running(a, root, name, &u);
		if (!err)
			each(arg, &u);
		else if (err != VS_ERR_NOENT)
			return err;
	}
	return err == VS_ERR_END ? VS_OK : err;
}

/* The directory that holds key, or the one that a completion would make for it. */
static enum vs_err VS_MUST_USE find_parent(struct actor *a, const struct upload *u,
					   struct bytes key, struct files_attr *out)
{
	char umask[8] = "022";
	struct path p;
	struct versioning versioning;
	enum vs_err err =
		object_versioning_get(replica_keyspace(actor_replica(a)), u->bucket, &versioning);

	if (err || versioning.state)
		return err ? err : files_stat(a->fs, u->bucket, out);
	err = path_resolve(a, u->bucket, key, &p);
	if (err && err != VS_ERR_NOTDIR && err != VS_ERR_ILSEQ)
		return err;
	*out = p.has_parent ? p.dir : u->dir;
	if (p.has_parent)
		return VS_OK;
	err = vfs_getxattr(a->fs, u->dir.id, bytes_text(META_HEADER_PREFIX UPLOAD_UMASK_HEADER),
			   umask, sizeof umask - 1, &(size_t){0});
	out->mode = S_IFDIR | (0777 & ~(uint32_t)strtoul(umask, NULL, 8));
	if (p.dir.mode & S_ISGID)
		out->gid = p.dir.gid;
	return err == VS_ERR_NODATA ? VS_OK : err;
}

enum vs_err upload_may_continue(struct actor *a, const struct upload *u)
{
	return actor_may(a, &u->dir, VFS_MAY_READ | VFS_MAY_WRITE);
}

enum vs_err upload_may_list(struct actor *a, const struct upload *u, const char *prefix)
{
	const char *slash = strrchr(prefix, '/');
	const size_t known = slash ? (size_t)(slash + 1 - prefix) : 0;
	enum vs_err err = VS_OK;
	struct files_attr dir;

	if (!upload_may_continue(a, u))
		return VS_OK;
	for (struct bytes key = bytes_text(u->key); !err && key.len > known; key = path_parent(key))
		if (!(err = find_parent(a, u, key, &dir)))
			err = actor_may(a, &dir, VFS_MAY_READ);
	return err;
}

enum vs_err upload_may_list_parts(struct actor *a, const struct upload *u)
{
	return upload_may_list(a, u, u->key);
}

enum vs_err upload_may_abort(struct actor *a, const struct upload *u)
{
	struct files_attr dir;
	enum vs_err err;

	if (!upload_may_continue(a, u))
		return VS_OK;
	err = find_parent(a, u, bytes_text(u->key), &dir);
	return err ? err : actor_may_rename(a, &dir, &u->dir);
}

void upload_keep_alive(struct actor *a, uint64_t dir)
{
	(void)!files_set_mtime(a->fs, &a->call, dir, actor_now_ns(a));
}

struct vfs_token upload_token(const struct upload *u)
{
	return (struct vfs_token){u->dir.id, bytes_text(XATTR_UPLOAD)};
}

enum vs_err upload_end(struct actor *a, const struct upload *u)
{
	enum vs_err err = vfs_removexattr(a->fs, &a->call, u->dir.id, bytes_text(XATTR_UPLOAD));

	return err == VS_ERR_NODATA ? VS_ERR_NOENT : err;
}

/* --- parts --- */

enum vs_err upload_part_origin(struct actor *a, uint64_t part, struct upload_origin *out)
{
	uint8_t value[ORIGIN_FIXED + META_ETAG_MAX] = {0};
	size_t len;
	const enum vs_err err =
		vfs_getxattr(a->fs, part, bytes_text(XATTR_ORIGIN), value, sizeof value - 1, &len);

	out->off = get_le64(value);
	memcpy(out->etag, value + ORIGIN_FIXED, META_ETAG_MAX);
	return err == VS_ERR_NODATA ? VS_OK : err;
}

enum vs_err upload_part_audience(struct actor *a, uint64_t part, struct audience *audience)
{
	uint8_t value[AUDIENCE_BYTES_MAX];
	size_t len;
	const enum vs_err err =
		vfs_getxattr(a->fs, part, bytes_text(XATTR_AUDIENCE), value, sizeof value, &len);

	if (!err)
		audience_intersect(audience, bytes_of(value, len));
	return err == VS_ERR_NODATA ? VS_OK : err;
}

enum vs_err upload_put_part(struct actor *a, const struct upload *u, uint32_t number,
			    struct sink *content, const struct digest *digest,
			    const struct upload_origin *origin, struct version *out)
{
	uint8_t buf[META_DIGEST_MAX], from[ORIGIN_FIXED + META_ETAG_MAX] = {0};
	char name[PART_NAME_MAX];
	const int64_t now_ns = actor_now_ns(a);
	struct vfs_xattr xattrs[3] = {{bytes_text(VFS_XATTR_DIGEST),
				       meta_digest_encode(digest, content->size, now_ns, buf)}};
	struct vfs_placement p = {.dir = u->dir.id,
				  .path = part_name(number, name),
				  .mode = S_IFREG | 0644, /* the directory protects it */
				  .mode_change.clear = content->denied,
				  .mtime_ns = now_ns,
				  .xattrs = xattrs,
				  .xattr_count = 1};
	size_t len;
	enum vs_err err = sink_content(content, &p);

	if (content->audience.len)
		xattrs[p.xattr_count++] = (struct vfs_xattr){bytes_text(XATTR_AUDIENCE),
							     audience_bytes(&content->audience)};
	put_le64(from, origin->off);
	memcpy(from + ORIGIN_FIXED, origin->etag, META_ETAG_MAX);
	if (*origin->etag)
		xattrs[p.xattr_count++] =
			(struct vfs_xattr){bytes_text(XATTR_ORIGIN),
					   bytes_of(from, ORIGIN_FIXED + strlen(origin->etag))};
	if (!err)
		err = actor_place(a, &p);
	/* A part that came after the end is swept away with the others. */
	if (!err)
		err = vfs_getxattr(a->fs, u->dir.id, bytes_text(XATTR_UPLOAD), NULL, 0, &len);
	if (!err)
		meta_version_of(&p.attr, xattrs[0].value, out);
	return err == VS_ERR_NODATA ? VS_ERR_NOENT : err;
}

enum vs_err upload_open_part(struct actor *a, const struct upload *u, uint32_t number,
			     struct source *out)
{
	char name[PART_NAME_MAX];
	enum vs_err err = source_open(a, u->dir.id, part_name(number, name), out);

	return err == VS_ERR_NXIO ? VS_ERR_NOENT : err;
}

enum vs_err upload_next_part(struct actor *a, const struct upload *u, uint32_t *number,
			     struct version *out)
{
	char name[PART_NAME_MAX];
	struct vfs_name next;
	struct files_attr attr;
	enum vs_err err;

	do {
		err = *number < UPLOAD_PARTS_MAX
			      ? files_next_name(a->fs, u->dir.id, part_name(*number + 1, name),
						&next)
			      : VS_ERR_END;
		if (err)
			return err;
		snprintf(name, sizeof name, "%.*s", (int)next.len, next.text);
		*number = (uint32_t)strtoul(name, NULL, 10);
		err = files_find(a->fs, u->dir.id, bytes_text(name), &attr);
		if (!err)
			err = meta_version_load(a, &attr, out);
	} while (err == VS_ERR_NOENT);
	return err;
}

/* --- the sweep --- */

static bool is_stopping(const struct actor *a)
{
	return a->gate && atomic_load(&a->gate->closed);
}

/* Other nodes may be deleting it, too, and a late part may arrive. */
static enum vs_err VS_MUST_USE delete_upload(struct actor *a, uint64_t root, const char *name,
					     uint64_t dir)
{
	const struct vfs_condition always = {0};
	struct vfs_name part;
	enum vs_err err;

	while (!(err = files_next_name(a->fs, dir, bytes_text(""), &part))) {
		err = is_stopping(a)
			      ? VS_ERR_INTR
			      : actor_remove(a, dir, bytes_of(part.text, part.len), false, always);
		if (err && err != VS_ERR_NOENT)
			return err;
	}
	if (err == VS_ERR_END)
		err = actor_remove(a, root, bytes_text(name), true, always);
	return err == VS_ERR_NOTEMPTY ? VS_OK : err;
}

void upload_release(struct actor *a, const struct upload *u)
{
	const uint64_t root = root_of(a, u->bucket);
	char name[NAME_LEN + 1];

	(void)dir_name(u->bucket, u->id, name);
	if (root != OBJECT_HIDDEN_ROOT)
		(void)!delete_upload(a, root, name, u->dir.id);
}

static bool is_abandoned(struct actor *a, const struct upload *u, int64_t expiry_ns)
{
	struct files_attr bucket;

	return keyspace_has_expired(replica_keyspace(actor_replica(a)), EXPIRY_UPLOAD, u->dir.id,
				    (uint64_t)u->dir.mtime_ns, (uint64_t)expiry_ns) ||
	       files_stat(a->fs, u->bucket, &bucket) == VS_ERR_NOENT;
}

static enum vs_err VS_MUST_USE sweep_root(struct actor *a, uint64_t root, int64_t expiry_ns,
					  uint64_t *expired)
{
	char name[NAME_LEN + 1] = "0"; /* after "." */
	struct upload u;
	enum vs_err err;

	while (!(err = next_name(a, root, name))) {
		err = load(a, root, name, &u);
		if (!err && is_abandoned(a, &u, expiry_ns) && !(err = upload_end(a, &u))) {
			++*expired;
			err = VS_ERR_NODATA;
		}
		if (err == VS_ERR_NODATA)
			err = delete_upload(a, root, name, u.dir.id);
		if (err && err != VS_ERR_NOENT)
			return err;
	}
	return err == VS_ERR_END ? VS_OK : err;
}

struct sweep {
	struct actor *actor;
	int64_t expiry_ns;
	uint64_t expired;
	enum vs_err err; /* the first one */
};

/* What a confined client has done to its volume must not keep the others from being swept. */
static enum vs_err sweep_volume(void *arg, const struct volume *v)
{
	struct sweep *s = arg;
	const enum vs_err err = v->state == VOLUME_READY
					? sweep_root(s->actor, v->id + OBJECT_HIDDEN_ROOT,
						     s->expiry_ns, &s->expired)
					: VS_OK;

	s->err = s->err ? s->err : err;
	return vs_err_class(err) == VS_CLASS_RETRY ? err : VS_OK;
}

enum vs_err upload_sweep(struct actor *a, int64_t expiry_ns, uint64_t *expired)
{
	struct sweep s = {a, expiry_ns, 0, VS_OK};
	enum vs_err err = sweep_root(a, OBJECT_HIDDEN_ROOT, expiry_ns, expired);

	if (!err)
		err = volume_each(replica_keyspace(actor_replica(a)), sweep_volume, &s);
	*expired += s.expired;
	return err ? err : s.err;
}
