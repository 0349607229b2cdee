/* Changing a versioned bucket: its settings, and adding, annotating and deleting versions. */
#include "tools/s3/server/versions_int.h"

#include <openssl/rand.h>
#include <stdlib.h>

#define MS_NS INT64_C(1000000)
#define CLOCKS_DIFFER_NS (2000 * MS_NS)

static struct keyspace *keys_of(const struct objects *o)
{
	return replica_keyspace(actor_replica(o->actor));
}

/* --- the bucket --- */

static enum vs_err check_same_bucket(void *arg, const struct vfs_target *t)
{
	const struct objects *o = arg;
	uint8_t was[VERSIONING_LEN], is[VERSIONING_LEN];
	struct versioning now;
	const enum vs_err err = t && t->attr.id == o->dir.id && t->attr.uid == o->dir.uid
					? object_versioning_get(keys_of(o), o->dir.id, &now)
					: VS_ERR_CHANGED;

	if (err || bytes_cmp(versioning_encode(&now, is), versioning_encode(&o->versioning, was)))
		return err ? err : VS_ERR_CHANGED;
	return t->attr.size && !now.state ? VS_ERR_NOTEMPTY : VS_OK;
}

/* An earlier attempt may have left it. */
static enum vs_err VS_MUST_USE make_top(const struct objects *o, uint64_t *id)
{
	struct actor *a = o->actor;
	char name[VERSIONS_TOP_LEN + 1];
	struct vfs_placement p = {.dir = object_hidden_root_of(keys_of(o), o->dir.id),
				  .path = object_versions_name(o->dir.id, name),
				  .mode = S_IFDIR | 0700,
				  .condition = actor_if_free};
	enum vs_err err = files_make_hidden_root(a->fs, &a->call, p.dir);

	if (!err)
		err = actor_place(a, &p);
	if (err == VS_ERR_EXIST)
		err = files_find(a->fs, p.dir, p.path, &p.attr);
	*id = p.attr.id;
	return err == VS_ERR_NOENT ? VS_ERR_CHANGED : err;
}

enum vs_err versions_configure(const struct objects *o, struct versioning wanted)
{
	uint8_t value[VERSIONING_LEN];
	struct objects loaded = *o;
	struct vfs_xattr x = {.name = bytes_text(VERSIONING_XATTR)};
	struct vfs_placement p = {.dir = OBJECT_ROOT,
				  .path = bytes_text(o->name),
				  .mode = S_IFDIR,
				  .xattrs = &x,
				  .xattr_count = 1,
				  .keeps_file = true,
				  .condition = {.check = check_same_bucket, .arg = &loaded}};
	enum vs_err err;

	vs_assert(wanted.state == VERSIONING_ENABLED || (wanted.state && !wanted.has_lock));
	vs_assert(wanted.has_lock || !o->versioning.has_lock);
	wanted.top = o->versioning.top;
	if (o->versioning.state)
		err = versions_top(o, &(struct files_attr){0});
	else
		err = o->dir.size ? VS_ERR_NOTEMPTY : make_top(o, &wanted.top);
	x.value = versioning_encode(&wanted, value);
	if (!err)
		err = actor_place(o->actor, &p);
	return err == VS_ERR_NOTDIR ? VS_ERR_CHANGED : err;
}

/* Remove a directory that has only directories below it, as a crash can leave them. */
static enum vs_err VS_MUST_USE remove_empty(struct actor *a, uint64_t parent, struct bytes name,
					    uint64_t id, uint32_t depth)
{
	struct vfs_name next;
	enum vs_err err;

	while (!(err = files_next_name(a->fs, id, bytes_text(""), &next))) {
		err = next.is_dir && depth < VERSIONS_DEPTH_MAX
			      ? remove_empty(a, id, bytes_of(next.text, next.len), next.id,
					     depth + 1)
			      : VS_ERR_NOTEMPTY;
		if (err)
			return err;
	}
	if (err == VS_ERR_END)
		err = actor_remove(a, parent, name, true, (struct vfs_condition){0});
	return err == VS_ERR_NOENT ? VS_OK : err;
}

/* From here on no put succeeds, and the bucket's directory can be removed. */
static enum vs_err clear(const struct objects *o)
{
	char name[VERSIONS_TOP_LEN + 1];
	struct files_attr top;
	const enum vs_err err = versions_top(o, &top);

	if (err)
		return err == VS_ERR_NXIO ? VS_OK : err;
	return remove_empty(o->actor, object_hidden_root_of(keys_of(o), o->dir.id),
			    object_versions_name(o->dir.id, name), top.id, 0);
}

/* --- locks --- */

bool versions_is_retained(const struct objects *o, const struct version_lock *lock, bool bypasses)
{
	if (lock->mode == RETENTION_GOVERNANCE && bypasses && versions_is_owner(o))
		return false;
	return lock->mode && lock->until_ms > actor_now_ns(o->actor) / MS_NS;
}

static enum vs_err check_same_version(void *arg, const struct vfs_target *t)
{
	const struct files_attr *was = arg;

	return t && t->attr.id == was->id && t->attr.change == was->change ? VS_OK : VS_ERR_CHANGED;
}

static enum vs_err annotate(const struct objects *o, const char *key, const struct version *v,
			    struct annotation what)
{
	const struct vfs_xattr x = {bytes_text(what.xattr ? what.xattr : ""),
				    what.value.len ? what.value : bytes_of(NULL, 0)};
	char name[VERSIONS_NAME_MAX];
	struct files_attr was = v->attr;
	struct vfs_placement p = {.path = versions_name(&v->note, name),
				  .mode = S_IFREG,
				  .xattrs = &x,
				  .xattr_count = what.xattr != NULL,
				  .mode_change = what.mode,
				  .keeps_file = true,
				  .condition = {.check = check_same_version, .arg = &was}};
	struct key_way way;
	enum vs_err err = versions_locate(o, bytes_text(key), &way);

	if (err || !versions_has_dir(&way))
		return err ? err : VS_ERR_CHANGED;
	p.dir = way.dir.id;
	err = actor_place(o->actor, &p);
	return err == VS_ERR_NOENT ? VS_ERR_CHANGED : err;
}

enum vs_err versions_set_lock(const struct objects *o, const char *key, const struct version *v,
			      struct version_lock lock)
{
	uint8_t value[VERSIONS_NOTE_LEN];
	struct version_note note = v->note;

	note.lock = lock;
	return annotate(o, key, v,
			(struct annotation){.xattr = VERSIONS_XATTR,
					    .value = versions_encode(&note, value)});
}

/* --- adding a version --- */

/* One attempt of a put or a delete. */
struct attempt {
	const struct objects *objects;
	const struct change *change;
	struct key_way way;
	bool has_version;
	struct version version; /* the latest one, or that which is to be deleted */
	char name[VERSIONS_NAME_MAX];
};

/* Find the version with that id, if there is one. */
static enum vs_err VS_MUST_USE look(struct attempt *t, const char *id)
{
	const struct objects *o = t->objects;
	enum vs_err err = versions_locate(o, t->change->key, &t->way);

	if (!err)
		err = versions_has_dir(&t->way)
			      ? versions_find_in(o->actor, t->way.dir.id, id, &t->version)
			      : VS_ERR_NOENT;
	t->has_version = !err;
	return err == VS_ERR_NOENT ? VS_OK : err;
}

static enum vs_err VS_MUST_USE check_may_add(struct attempt *t)
{
	const struct objects *o = t->objects;
	const struct change *c = t->change;
	enum vs_err err = look(t, NULL);
	const bool has_object = t->has_version && !t->version.note.is_marker;

	if (!err)
		err = actor_may_rename(o->actor, &o->dir, has_object ? &t->version.attr : NULL);
	if (err || !has_object)
		return err ? err : c->if_match ? VS_ERR_NOENT : VS_OK;
	return change_conditions_hold(c, &t->version) ? VS_OK : VS_ERR_EXIST;
}

static enum vs_err check_put(const struct objects *o, const struct change *c, uint64_t *dir)
{
	*dir = o->dir.id;
	return check_may_add(&(struct attempt){.objects = o, .change = c});
}

/* Only a bucket without a lock can be suspended, but that may have changed since it was loaded. */
static enum vs_err check_replaces_null(void *arg, const struct vfs_target *target)
{
	const struct objects *o = ((const struct attempt *)arg)->objects;
	struct version v;
	const enum vs_err err = target ? versions_describe(o->actor, &target->attr, &v) : VS_OK;

	if (err || !target || v.note.is_marker)
		return err;
	if (v.note.lock.is_held || versions_is_retained(o, &v.note.lock, false))
		return VS_ERR_LOCKED;
	return versions_is_owner(o) ? VS_OK : actor_may(o->actor, &target->attr, VFS_MAY_WRITE);
}

/* Tools order versions by their dates, so a slightly slower clock must not set those back. */
static int64_t date_of(const struct attempt *t)
{
	const int64_t now_ns = actor_now_ns(t->objects->actor);
	const int64_t last_ns = t->has_version ? t->version.modified_ns : 0;

	return (last_ns > now_ns && last_ns - now_ns < CLOCKS_DIFFER_NS ? last_ns : now_ns) /
	       OBJECT_DATE_TICK_NS * OBJECT_DATE_TICK_NS;
}

/* A plain put keeps the permissions of the object, so a version gets no further readers. */
static enum vs_err VS_MUST_USE limit_readers(const struct attempt *t, struct audience *audience)
{
	const enum vs_err err =
		t->has_version && !t->version.note.is_marker
			? files_restrict_audience(t->objects->actor->fs, &t->version.attr,
						  VFS_MAY_READ, audience)
			: VS_OK;

	return err == VS_ERR_NOENT ? VS_ERR_CHANGED : err;
}

/* `what` has the content and the headers, and space for two more attributes in xattrs. */
static enum vs_err VS_MUST_USE try_add(struct attempt *t, struct vfs_placement what,
				       struct vfs_xattr *xattrs, uint64_t size, struct version *out)
{
	const struct versioning *settings = &t->objects->versioning;
	const struct change *c = t->change;
	uint8_t digest_buf[META_DIGEST_MAX], note_buf[VERSIONS_NOTE_LEN];
	struct version_note note = out->note;
	struct key_way *way = &t->way;
	struct bytes digest = {"", 1}, name; /* the digest is unknown */
	struct audience audience = {.len = 0};
	enum vs_err err = check_may_add(t);

	if (!err && !note.is_marker)
		err = limit_readers(t, &audience);
	if (err)
		return err;
	audience_intersect(&audience, what.audience);
	what.audience = audience_bytes(&audience);
	what.mtime_ns = date_of(t);
	note.number = t->has_version ? t->version.note.number + 1 : 1;
	if (!note.is_marker && !note.lock.mode && settings->mode) {
		note.lock.mode = settings->mode;
		note.lock.until_ms = what.mtime_ns / MS_NS + versions_period_s(settings) * 1000;
	}
	if (c->digest)
		digest = meta_digest_encode(c->digest, size, what.mtime_ns, digest_buf);
	xattrs[what.xattr_count++] = (struct vfs_xattr){bytes_text(VFS_XATTR_DIGEST), digest};
	xattrs[what.xattr_count++] =
		(struct vfs_xattr){bytes_text(VERSIONS_XATTR), versions_encode(&note, note_buf)};
	name = versions_name(&note, t->name);
	memcpy(way->path + way->len, name.p, name.len);
	what.dir = way->dir.id;
	what.path = bytes_of(way->path + way->found_len, way->len + name.len - way->found_len);
	what.like_in = t->objects->dir.id;
	what.condition = note.is_null
				 ? (struct vfs_condition){.check = check_replaces_null, .arg = t}
				 : actor_if_free;
	/* A free name is not enough: the version that met the conditions may have been deleted. */
	what.condition.same_dir = versions_has_dir(way) ? &way->dir : NULL;
	err = actor_place(t->objects->actor, &what);
	if (err)
		return err == VS_ERR_NOENT || err == VS_ERR_EXIST ? VS_ERR_CHANGED : err;
	meta_version_of(&what.attr, digest, out);
	out->note = note;
	return VS_OK;
}

/* content is NULL for a delete marker. */
static enum vs_err put(const struct objects *o, const struct change *c, struct sink *content,
		       struct version *out)
{
	struct vfs_xattr xattrs[META_HEADERS_MAX + META_OWN_XATTRS];
	struct attempt t = {.objects = o, .change = c};
	struct vfs_placement p = {.mode = S_IFREG | 0666,
				  .xattrs = xattrs,
				  .mode_change = c->mode,
				  .token = c->upload};
	uint8_t nonce[sizeof out->note.nonce];
	enum vs_err err = content ? sink_content(content, &p) : VS_OK;

	vs_assert(!c->public_in && !c->source_etag);
	if (err || RAND_bytes(nonce, sizeof nonce) != 1)
		return err ? err : VS_ERR_INTERNAL;
	out->note = (struct version_note){.nonce = get_le64(nonce),
					  .is_null = o->versioning.state == VERSIONING_SUSPENDED,
					  .is_marker = !content};
	if (content) {
		out->note.lock = c->lock;
		p.xattr_count = meta_headers_list(c->headers, xattrs);
		p.audience = audience_bytes(&content->audience);
	}
	err = VS_ERR_CHANGED;
	for (uint32_t n = 0; n < CHANGE_ATTEMPTS && err == VS_ERR_CHANGED; n++)
		err = try_add(&t, p, xattrs, content ? content->size : 0, out);
	return err;
}

/* --- deleting a version --- */

static enum vs_err check_unlocked(void *arg, const struct vfs_target *target)
{
	const struct attempt *t = arg;
	const struct objects *o = t->objects;
	struct version v;
	const enum vs_err err = target->attr.id == t->version.attr.id
					? versions_describe(o->actor, &target->attr, &v)
					: VS_ERR_CHANGED;

	if (err)
		return err;
	return v.note.lock.is_held || versions_is_retained(o, &v.note.lock, t->change->bypasses)
		       ? VS_ERR_LOCKED
		       : VS_OK;
}

/* VS_ERR_NOENT: there is no such version. */
static enum vs_err VS_MUST_USE plan_removal(struct attempt *t, struct vfs_removal *out)
{
	const struct objects *o = t->objects;
	const struct change *c = t->change;
	enum vs_err err =
		versions_is_owner(o) ? actor_may_rename(o->actor, &o->dir, NULL) : VS_ERR_PERM;

	if (err || (err = look(t, c->version)) || !t->has_version)
		return err ? err : VS_ERR_NOENT;
	if (!change_conditions_hold(c, &t->version) ||
	    (c->if_noncurrent && !t->version.is_noncurrent))
		return VS_ERR_EXIST;
	*out = (struct vfs_removal){.dir = t->way.dir.id,
				    .name = versions_name(&t->version.note, t->name),
				    .id = t->version.attr.id,
				    .condition = {.check = check_unlocked,
						  .arg = t,
						  .same_dir =
							  c->if_noncurrent ? &t->way.dir : NULL}};
	return VS_OK;
}

/* Remove the directories of the key as far as they are empty.  One that stays does no harm. */
static void prune(const struct attempt *t)
{
	struct actor *a = t->objects->actor;
	uint64_t id = t->way.dir.id;

	for (uint32_t level = t->way.depth; level-- > 0; id = t->way.parent[level]) {
		struct files_attr dir;
		enum vs_err err =
			a->gate && !a->entered ? VS_ERR_TIMEOUT : files_stat(a->fs, id, &dir);

		if (!err)
			err = dir.size ? VS_ERR_NOTEMPTY
				       : actor_remove(a, t->way.parent[level],
						      versions_way_name(&t->way, level), true,
						      (struct vfs_condition){0});
		if (err && err != VS_ERR_NOENT)
			return;
	}
}

static enum vs_err VS_MUST_USE remove_version(struct attempt *t, struct version_note *note)
{
	enum vs_err err = VS_ERR_CHANGED;
	struct vfs_removal r;

	for (uint32_t n = 0; n < CHANGE_ATTEMPTS && err == VS_ERR_CHANGED; n++)
		if (!(err = plan_removal(t, &r)))
			err = actor_remove(t->objects->actor, r.dir, r.name, false, r.condition);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	*note = t->version.note;
	prune(t);
	return actor_enter(t->objects->actor);
}

static enum vs_err remove_one(const struct objects *o, const struct change *c,
			      struct version_note *note)
{
	struct version marker;
	enum vs_err err;

	*note = (struct version_note){.number = 0};
	if (c->version)
		return remove_version(&(struct attempt){.objects = o, .change = c}, note);
	err = text_is_utf8(c->key.p) ? put(o, c, NULL, &marker) : VS_ERR_INVAL;
	if (!err)
		*note = marker.note;
	return err;
}

/* Versions that go in one transaction, and then the directories that they leave empty. */
struct batch {
	struct attempt attempt[VFS_REMOVALS_MAX];
	struct vfs_removal file[VFS_REMOVALS_MAX], dir[VFS_REMOVALS_MAX];
};

static enum vs_err VS_MUST_USE remove_batch(const struct objects *o, const struct change *changes,
					    uint32_t count, struct batch *b)
{
	struct vfs_removal *round[VFS_REMOVALS_MAX];
	uint32_t planned = 0;
	enum vs_err err;

	for (uint32_t n = 0; n < count; n++) {
		b->attempt[n] = (struct attempt){.objects = o, .change = &changes[n]};
		b->file[n].done = false;
		if (changes[n].version && !plan_removal(&b->attempt[n], &b->file[n]))
			round[planned++] = &b->file[n];
	}
	err = actor_remove_many(o->actor, round, planned);
	planned = 0;
	for (uint32_t n = 0; n < count && !err; n++) {
		const struct key_way *way = &b->attempt[n].way;

		if (!b->file[n].done)
			continue;
		b->dir[n] = (struct vfs_removal){.dir = way->parent[way->depth - 1],
						 .name = versions_way_name(way, way->depth - 1),
						 .is_dir = true,
						 .id = way->dir.id};
		round[planned++] = &b->dir[n];
	}
	return err ? err : actor_remove_many(o->actor, round, planned);
}

static enum vs_err remove_many(const struct objects *o, const struct change *changes,
			       uint32_t count, enum vs_err *outcomes, struct version_note *notes)
{
	struct batch *b = malloc(sizeof *b);
	enum vs_err err = b ? VS_OK : VS_ERR_NOMEM;

	for (uint32_t n = 0; n < count && !err; n++) {
		const uint32_t at = n % VFS_REMOVALS_MAX, left = count - n;

		if (!at &&
		    (err = remove_batch(o, changes + n,
					left < VFS_REMOVALS_MAX ? left : VFS_REMOVALS_MAX, b)))
			break;
		if (b->file[at].done) {
			notes[n] = b->attempt[at].version.note;
			prune(&b->attempt[at]);
			outcomes[n] = actor_enter(o->actor);
		} else {
			outcomes[n] = remove_one(o, &changes[n], &notes[n]);
		}
		if (outcomes[n] && vs_err_class(outcomes[n]) == VS_CLASS_RETRY)
			err = outcomes[n];
	}
	free(b);
	return err;
}

static bool is_id(const char *id)
{
	return versions_parse_id(id, &(struct version_note){.number = 0});
}

const struct objects_ops objects_as_versions = {.check_key = versions_check_key,
						.is_id = is_id,
						.find = versions_find,
						.open = versions_open,
						.list = versions_list,
						.check_put = check_put,
						.put = put,
						.remove = remove_one,
						.remove_many = remove_many,
						.annotate = annotate,
						.clear = clear};
