/*
 * xattr: extended attributes and the ACLs among them.
 *
 * The record's flags say whether an object can have any, so that the common
 * question (getxattr of something that is not there) costs one look at the
 * record.
 */
#include "engine/base/checksum.h"
#include "engine/object/object_versions.h"
#include "engine/object/stored_digest.h"
#include "fs/coherence/cached_uid.h"
#include "fs/coherence/lock_loss.h"
#include "fs/draft/metadata.h"
#include "fs/ops/ops.h"
#include "fs/state/acl.h"

static bool is(struct bytes name, const char *what)
{
	return name.len == strlen(what) && !memcmp(name.p, what, name.len);
}

static bool starts(struct bytes name, const char *what)
{
	return bytes_starts(name, bytes_text(what));
}

/* Whether the name space is one we keep. */
static enum vs_err VS_MUST_USE check_name(struct bytes name)
{
	if (name.len > KEY_NAME_MAX)
		return VS_ERR_RANGE;
	if (is(name, ACL_ACCESS) || is(name, ACL_DEFAULT))
		return VS_OK;
	if (is(name, "user.") || is(name, "trusted.") || is(name, "security."))
		return VS_ERR_INVAL;
	if (starts(name, "user.") || starts(name, "trusted.") || starts(name, "security."))
		return VS_OK;
	return VS_ERR_NOTSUP;
}

static bool may_have(struct bytes name, const struct object *o)
{
	if (is(name, ACL_ACCESS))
		return o->flags & OBJECT_HAS_ACL;
	if (is(name, ACL_DEFAULT))
		return o->flags & OBJECT_HAS_DEFACL;
	return o->flags & OBJECT_HAS_XATTR;
}

/* --- reading */

enum vs_err vfs_getxattr(struct fs *fs, uint64_t id, struct bytes name, void *buf, size_t cap,
			 size_t *len)
{
	struct object o;
	uint8_t none;
	enum vs_err err = check_name(name);

	if (!err)
		err = record_get(fs, id, NULL, &o);
	if (err || !may_have(name, &o))
		return err ? err : VS_ERR_NODATA;
	err = object_xattr_get(fs->keys, id, name, cap ? buf : &none, cap, len);
	if (!err)
		err = metadata_check_current(fs->keys, id, name);
	if (!err && cap && *len > cap)
		err = VS_ERR_RANGE;
	return err;
}

struct listing {
	char *buf;
	size_t cap, len;
	bool privileged, old, is_dir;
};

/*
 * Editors and rsync -X copy every listed attribute, and rsync removes those that its source lacks.
 * The digest of a directory is listed, because it makes the directory an object.
 */
static bool is_unlisted(struct bytes name, bool is_dir)
{
	return metadata_is_header(name) || is(name, VFS_XATTR_PARTS) ||
	       (!is_dir && is(name, VFS_XATTR_DIGEST)) || is(name, OBJECT_XATTR_LINKS) ||
	       is(name, VFS_XATTR_POLICY) || is(name, VFS_XATTR_PUBLIC) ||
	       is(name, VFS_XATTR_MARK) || is(name, VFS_XATTR_LIFECYCLE) ||
	       is(name, VFS_XATTR_ACCESS_BLOCK) || is(name, VFS_XATTR_CORS) ||
	       is(name, VFS_XATTR_TAGS) || is(name, VFS_XATTR_EARLY) ||
	       is(name, VFS_XATTR_FORMER) || is(name, OBJECT_XATTR_MAPPABLE) ||
	       is(name, VERSIONING_XATTR);
}

static bool list_one(void *arg, struct bytes key, struct bytes value)
{
	struct listing *l = arg;
	struct bytes name = key_name(key);

	(void)value;
	if ((!l->privileged && starts(name, "trusted.")) || (l->old && is(name, XATTR_CAPS)) ||
	    is_unlisted(name, l->is_dir))
		return true;
	if (l->len + name.len + 1 <= l->cap) {
		memcpy(l->buf + l->len, name.p, name.len);
		l->buf[l->len + name.len] = 0;
	}
	l->len += name.len + 1;
	return true;
}

enum vs_err xattr_list(struct keyspace *ks, uint64_t id, const struct object *o, bool privileged,
		       bool old, void *buf, size_t cap, size_t *len)
{
	struct listing l = {buf, cap, 0, privileged, old, S_ISDIR(o->mode)};
	struct key k;
	enum vs_err err;

	key_u64(&k, KEY_XATTR, id);
	err = keyspace_scan(ks, &k, &k, list_one, &l);
	*len = l.len;
	return !err && cap && l.len > cap ? VS_ERR_RANGE : err;
}

enum vs_err vfs_listxattr(struct fs *fs, uint64_t id, bool privileged, void *buf, size_t cap,
			  size_t *len)
{
	struct object o;
	enum vs_err err = record_get(fs, id, NULL, &o);

	*len = 0;
	if (err || !(o.flags & (OBJECT_HAS_XATTR | OBJECT_HAS_ACL | OBJECT_HAS_DEFACL)))
		return err;
	return xattr_list(fs->keys, id, &o, privileged, false, buf, cap, len);
}

struct header_walk {
	struct fs *fs;
	uint64_t id;
	vfs_header_fn *each;
	void *arg;
};

static enum vs_err visit_header(void *arg, struct bytes key, struct bytes stored)
{
	const struct header_walk *w = arg;
	const struct bytes name = key_name(key);
	uint8_t value[VFS_PLACE_XATTR_MAX];
	size_t len = 0;
	enum vs_err err = object_xattr_get(w->fs->keys, w->id, name, value, sizeof value, &len);

	(void)stored;
	if (!err)
		err = metadata_check_current(w->fs->keys, w->id, name);
	if (!err && len <= sizeof value && !is(name, METADATA_OUTDATED))
		w->each(w->arg, name, bytes_of(value, len));
	return err == VS_ERR_NODATA ? VS_OK : err;
}

enum vs_err files_each_header(struct fs *fs, uint64_t id, vfs_header_fn *each, void *arg)
{
	struct object o;
	struct key k;
	const enum vs_err err = record_get(fs, id, NULL, &o);

	if (err || !(o.flags & OBJECT_HAS_XATTR))
		return err;
	key_u64_name(&k, KEY_XATTR, id, bytes_text(METADATA_PREFIX));
	return keyspace_walk(fs->keys, &k, &k, visit_header,
			     &(struct header_walk){fs, id, each, arg});
}

/* --- ACLs */

enum vs_err xattr_load_acl(struct fs *fs, uint64_t id, const char *name, struct acl *out)
{
	uint8_t value[ACL_BYTES_MAX];
	size_t len;
	const enum vs_err err = vfs_getxattr(fs, id, bytes_text(name), value, sizeof value, &len);

	return err ? err : acl_decode(bytes_of(value, len), out);
}

static enum vs_err VS_MUST_USE acl_store(struct fs *fs, struct txn *t, uint64_t id,
					 const char *name, const struct acl *a)
{
	uint8_t b[ACL_BYTES_MAX];
	size_t len = acl_encode(a, b);

	return object_txn_xattr(fs->keys, t, id, bytes_text(name), bytes_of(b, len));
}

enum vs_err xattr_inherit(struct fs *fs, struct txn *t, uint64_t dir, const struct object *dir_o,
			  uint64_t id, uint32_t umask, uint32_t granted, struct object *o)
{
	struct acl a;
	bool minimal;
	enum vs_err err;

	if (!(dir_o->flags & OBJECT_HAS_DEFACL)) {
		o->mode = (o->mode & ~(umask & 0777)) | granted;
		return VS_OK;
	}
	err = xattr_load_acl(fs, dir, ACL_DEFAULT, &a);
	if (err)
		return err == VS_ERR_NODATA || err == VS_ERR_NOENT ? VS_ERR_COND : err;
	if (S_ISDIR(o->mode)) {
		err = acl_store(fs, t, id, ACL_DEFAULT, &a);
		if (err)
			return err;
		o->flags |= OBJECT_HAS_DEFACL;
	}
	o->mode = (o->mode & ~0777u) | acl_create(&a, o->mode & 0777, &minimal) | granted;
	if (minimal)
		return VS_OK;
	acl_chmod(&a, o->mode);
	o->flags |= OBJECT_HAS_ACL;
	return acl_store(fs, t, id, ACL_ACCESS, &a);
}

enum vs_err xattr_txn_copy_acl(struct fs *fs, struct txn *t, uint64_t from, uint64_t to,
			       uint32_t mode)
{
	struct acl a;
	enum vs_err err;

	if (!from)
		return object_txn_xattr(fs->keys, t, to, bytes_text(ACL_ACCESS), bytes_of(NULL, 0));
	err = xattr_load_acl(fs, from, ACL_ACCESS, &a);
	if (err)
		return err == VS_ERR_NODATA || err == VS_ERR_NOENT ? VS_ERR_COND : err;
	acl_chmod(&a, mode);
	return acl_store(fs, t, to, ACL_ACCESS, &a);
}

/* --- attributes that another change removes */

/* VS_ERR_NODATA: there is none. */
static enum vs_err VS_MUST_USE value_len(struct fs *fs, uint64_t id, const struct object *o,
					 struct bytes name, size_t *len)
{
	return may_have(name, o) ? object_xattr_get(fs->keys, id, name, &(uint8_t){0}, 0, len)
				 : VS_ERR_NODATA;
}

enum vs_err xattr_find_caps(struct fs *fs, uint64_t id, const struct object *o, bool *found)
{
	const enum vs_err err = value_len(fs, id, o, bytes_text(XATTR_CAPS), &(size_t){0});

	*found = !err;
	return err == VS_ERR_NODATA ? VS_OK : err;
}

enum vs_err xattr_txn_adopt_dir(struct fs *fs, struct txn *t, uint64_t id, const struct object *o)
{
	size_t len;
	enum vs_err err = value_len(fs, id, o, bytes_text(VFS_XATTR_MADE), &len);

	if (err)
		return err == VS_ERR_NODATA ? VS_OK : err;
	/* An unknown digest shows that no mkdir has taken its key. */
	err = value_len(fs, id, o, bytes_text(VFS_XATTR_DIGEST), &len);
	if (err == VS_ERR_NODATA)
		err = object_txn_xattr(fs->keys, t, id, bytes_text(VFS_XATTR_DIGEST),
				       bytes_of("", 1));
	return err ? err
		   : object_txn_xattr(fs->keys, t, id, bytes_text(VFS_XATTR_MADE),
				      bytes_of(NULL, 0));
}

enum vs_err xattr_txn_drop_description(struct fs *fs, struct txn *t, struct inode *i,
				       const struct object *o)
{
	const struct draft *d = inode_draft(i);
	size_t len;
	enum vs_err err = value_len(fs, i->id, o, bytes_text(VFS_XATTR_DIGEST), &len);

	/* A program such as tar sets the attributes of a content before it writes that. */
	if (!err || !d || !d->changed || i->only_reserved)
		i->old_metadata = !err || ((o->flags & OBJECT_HAS_XATTR) && o->size && !o->session);
	i->only_reserved = false;
	if (err || !len)
		return err == VS_ERR_NODATA ? VS_OK : err;
	t->use_reserve = true; /* a full disk must not prevent a truncation */
	return object_txn_xattr(fs->keys, t, i->id, bytes_text(VFS_XATTR_DIGEST), bytes_of("", 0));
}

/* --- changing */

static enum vs_err VS_MUST_USE check_place(struct vfs_call *c, struct bytes name,
					   const struct object *o)
{
	bool file = S_ISREG(o->mode), dir = S_ISDIR(o->mode);

	if (o->flags & OBJECT_PROTECTED)
		return VS_ERR_PERM;
	if (starts(name, "user.")) {
		if (!file && !dir)
			return VS_ERR_PERM;
		if (dir && (o->mode & S_ISVTX) && c->uid && c->uid != o->uid &&
		    c->uid != VFS_UNKNOWN_ID)
			return VS_ERR_PERM;
	}
	if (is(name, ACL_DEFAULT) && !dir)
		return VS_ERR_ACCES;
	return is(name, ACL_ACCESS) && S_ISLNK(o->mode) ? VS_ERR_NOTSUP : VS_OK;
}

/* An access ACL becomes mode bits; one that says no more than they do is not kept. */
static enum vs_err VS_MUST_USE set_acl(struct fs *fs, struct txn *t, uint64_t id, struct bytes name,
				       struct bytes value, uint32_t flags, struct object *o)
{
	bool access = is(name, ACL_ACCESS), minimal = false;
	uint32_t flag = access ? OBJECT_HAS_ACL : OBJECT_HAS_DEFACL;
	bool had = o->flags & flag;
	struct acl a = {.count = 0};
	enum vs_err err = VS_OK;

	if (value.p && value.len > 4)
		err = acl_decode(value, &a);
	else
		value = bytes_of(NULL, 0);
	if (err)
		return err;
	if (access && value.p) {
		o->mode = (o->mode & ~0777u) | acl_mode(&a, &minimal);
		if (flags & VFS_XATTR_KILL_SGID)
			o->mode &= ~(uint32_t)S_ISGID;
	}
	if (minimal)
		value = bytes_of(NULL, 0);
	o->flags &= ~flag;
	if (value.p)
		o->flags |= flag;
	return value.p || had ? object_txn_xattr(fs->keys, t, id, name, value) : VS_OK;
}

/*
 * What the S3 endpoint has recorded about one object need not hold for another, or at a later time.
 * The digest of a directory describes an attribute that is copied with it.
 */
static bool is_copyable(struct bytes name, const struct object *o)
{
	if (is(name, VFS_XATTR_DIGEST))
		return S_ISDIR(o->mode);
	return !is(name, VFS_XATTR_MADE) && !is(name, VFS_XATTR_POLICY) &&
	       !is(name, VFS_XATTR_PUBLIC) && !is(name, VFS_XATTR_MARK) &&
	       !is(name, VFS_XATTR_LIFECYCLE) && !is(name, OBJECT_XATTR_LINKS) &&
	       !is(name, VFS_XATTR_PARTS) && !is(name, VFS_XATTR_FORMER);
}

/* One that is absent or too long is empty. */
static enum vs_err VS_MUST_USE read_short(struct fs *fs, uint64_t id, const char *name,
					  uint8_t *buf, size_t cap, struct bytes *out)
{
	size_t len = 0;
	const enum vs_err err = object_xattr_get(fs->keys, id, bytes_text(name), buf, cap, &len);

	*out = bytes_of(buf, err || len > cap ? 0 : len);
	return err == VS_ERR_NODATA ? VS_OK : err;
}

static bool has_acl(struct fs *fs, uint64_t id, struct bytes value)
{
	uint8_t buf[ACL_BYTES_MAX];
	struct bytes stored;

	return value.p && value.len && !read_short(fs, id, ACL_ACCESS, buf, sizeof buf, &stored) &&
	       !bytes_cmp(stored, value);
}

/* A program sets a folder's digest, as root's rsync -X does.  It gets the present date, unless
 * nothing else changes. */
static struct bytes folder_digest_copied(struct fs *fs, struct bytes present, struct bytes copied,
					 uint8_t buf[STORED_DIGEST_MAX])
{
	struct stored_digest d, old;

	if (!stored_digest_decode(copied, &d))
		return copied;
	if (stored_digest_decode(present, &old))
		d.time_ns = old.time_ns;
	if (bytes_cmp(present, stored_digest_encode(&d, buf)) != 0)
		d.time_ns = (int64_t)keyspace_date_ns(fs->keys);
	return stored_digest_encode(&d, buf);
}

/* A program sets or removes the body.  A NULL result: the digest stays. */
static struct bytes folder_digest_of_body(struct fs *fs, struct bytes present,
					  struct bytes old_body, struct bytes body,
					  uint8_t buf[STORED_DIGEST_MAX])
{
	struct stored_digest d;

	if (!stored_digest_decode(present, &d) || !bytes_cmp(old_body, body))
		return bytes_of(NULL, 0);
	/* As for a file that a mount has written, the ETag ends in "-1" and is no MD5. */
	d = (struct stored_digest){.size = body.len,
				   .time_ns = (int64_t)keyspace_date_ns(fs->keys),
				   .parts = 1,
				   .sum = bytes_text("")};
	put_le64(d.md5, checksum_xxh3(body.len ? body.p : "", body.len));
	return stored_digest_encode(&d, buf);
}

/* A program changes an attribute of a directory.  What validates its body changes with that. */
static enum vs_err VS_MUST_USE txn_folder_xattr(struct fs *fs, struct txn *t, uint64_t id,
						struct bytes name, struct bytes value)
{
	uint8_t old_digest[STORED_DIGEST_MAX], buf[STORED_DIGEST_MAX],
		old_body[VFS_PLACE_XATTR_MAX];
	struct bytes digest, body;
	enum vs_err err;

	if (!is(name, VFS_XATTR_DIGEST) && !is(name, VFS_XATTR_BODY))
		return object_txn_xattr(fs->keys, t, id, name, value);
	err = read_short(fs, id, VFS_XATTR_DIGEST, old_digest, sizeof old_digest, &digest);
	if (err)
		return err;
	if (is(name, VFS_XATTR_DIGEST))
		return object_txn_xattr(fs->keys, t, id, name,
					folder_digest_copied(fs, digest, value, buf));
	err = read_short(fs, id, VFS_XATTR_BODY, old_body, sizeof old_body, &body);
	if (err)
		return err;
	digest = folder_digest_of_body(fs, digest, body, value, buf);
	if (digest.p)
		err = object_txn_xattr(fs->keys, t, id, bytes_text(VFS_XATTR_DIGEST), digest);
	return err ? err : object_txn_xattr(fs->keys, t, id, name, value);
}

static enum vs_err VS_MUST_USE change_build(struct fs *fs, struct vfs_call *c, struct inode *i,
					    struct bytes name, struct bytes value, uint32_t flags,
					    struct txn *t)
{
	bool acl = is(name, ACL_ACCESS) || is(name, ACL_DEFAULT), present;
	bool may_skip = !value.p && cache_is_current(fs, i->id);
	struct object_raw raw;
	struct object o;
	enum vs_err err = record_get(fs, i->id, &raw, &o);

	if (!err)
		err = check_place(c, name, &o);
	if (!err && acl)
		err = cached_uid_check(fs, c, i->id, &o);
	if (err)
		return err;
	if (is(name, VERSIONING_XATTR) || is(name, VERSIONS_XATTR))
		return VS_ERR_PERM;
	if (value.p && c->of_program && !is_copyable(name, &o))
		return VS_OK; /* an error would make cp fail */
	err = value_len(fs, i->id, &o, name, &(size_t){0});
	if (err && err != VS_ERR_NODATA)
		return err;
	present = !err;
	if (value.p && (flags & VFS_XATTR_CREATE) && present)
		return VS_ERR_EXIST;
	/* rsync -X removes what it has listed, and its earlier changes may have removed this. */
	if (!present && !value.p && is(name, VFS_XATTR_MADE))
		return VS_OK;
	if (!present && (value.p ? flags & VFS_XATTR_REPLACE : !acl))
		return VS_ERR_NODATA;
	/* cp -a removes the default ACL of every directory that it has made. */
	if (!present && may_skip)
		return VS_OK;
	if (S_ISDIR(o.mode) && !is(name, VFS_XATTR_MADE) &&
	    (err = xattr_txn_adopt_dir(fs, t, i->id, &o)))
		return err;
	if (acl) {
		const struct object was = o;

		err = set_acl(fs, t, i->id, name, value, flags, &o);
		if (!err)
			err = former_access_txn_change(fs, t, i, &was, &o,
						       ((was.flags | o.flags) & OBJECT_HAS_ACL) &&
							       !has_acl(fs, i->id, value));
	} else {
		o.flags |= OBJECT_HAS_XATTR;
		err = S_ISDIR(o.mode) && c->of_program
			      ? txn_folder_xattr(fs, t, i->id, name, value)
			      : object_txn_xattr(fs->keys, t, i->id, name, value);
	}
	if (err)
		return err;
	o.ctime_ns = fs_now(fs);
	record_txn_put(t, i->id, &o, &raw);
	return VS_OK;
}

/* Set (value.p not NULL) or remove. */
static enum vs_err VS_MUST_USE change(struct fs *fs, struct vfs_call *c, uint64_t id,
				      struct bytes name, struct bytes value, uint32_t flags,
				      struct vfs_condition path)
{
	struct inode *i;
	struct update u;
	enum vs_err err = value.len > OBJECT_XATTR_MAX ? VS_ERR_TOOBIG : check_name(name);

	if (!err)
		err = inode_take(&fs->table, id, &i);
	if (err)
		return err;
	if (value.p && metadata_needs_commit(i, name) && !(err = commit_draft(fs, i, c)))
		i->old_metadata = false;
	if (!err && value.p)
		err = metadata_before_set(fs, c, i, name);
	if (!err) {
		update_begin(&u, fs, c, i);
		do {
			u.txn.use_reserve = !value.p;
			err = change_build(fs, c, i, name, value, flags, &u.txn);
			err = dir_txn_require_path(fs, &u.txn, path, id, err);
		} while (update_again(&u, &err));
	}
	/* So the CSI driver can ask whether the mount accepts changes, without making one. */
	if (err == VS_ERR_NODATA && c->of_program && lock_require(fs, NULL, id) == VS_ERR_LOST)
		err = VS_ERR_LOST;
	if (!err && is(name, XATTR_CAPS))
		i->drops_caps = false;
	if (!err && is(name, ACL_ACCESS))
		attr_after_permissions(fs, i);
	inode_give(&fs->table, i);
	return err;
}

enum vs_err vfs_setxattr(struct fs *fs, struct vfs_call *c, uint64_t id, struct bytes name,
			 struct bytes value, uint32_t flags)
{
	if (!value.p)
		value.p = "";
	return change(fs, c, id, name, value, flags, (struct vfs_condition){0});
}

enum vs_err vfs_removexattr(struct fs *fs, struct vfs_call *c, uint64_t id, struct bytes name)
{
	return change(fs, c, id, name, bytes_of(NULL, 0), 0, (struct vfs_condition){0});
}

enum vs_err files_change_xattr_at(struct fs *fs, struct vfs_call *c, uint64_t id, struct bytes top,
				  struct bytes below, struct vfs_xattr x)
{
	return change(fs, c, id, x.name, x.value, 0,
		      (struct vfs_condition){.top = top, .below = below});
}
