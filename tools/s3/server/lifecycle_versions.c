#include "tools/s3/server/lifecycle_versions.h"

#include "tools/s3/server/versions.h"

#define SECOND_NS INT64_C(1000000000)

/* Whether that time has come.  If not, the key is looked at again then. */
static bool has_come(struct key_expiry *e, int64_t due_s)
{
	if (due_s > e->limit_s && due_s < e->due_s)
		e->due_s = due_s;
	return due_s <= e->limit_s;
}

/* Delete v, or with `hides` put a marker on it.  *is_done: no change and no refusal came first. */
static enum vs_err VS_MUST_USE expire(struct key_expiry *e, const struct version *v, bool hides,
				      bool *is_done)
{
	const struct objects *o = e->objects;
	char id[VERSIONS_ID_MAX];
	const struct change c = {.bucket = bytes_text(o->name),
				 .key = bytes_text(e->key),
				 .version = hides ? NULL : versions_id(&v->note, id),
				 .if_match = v->etag,
				 .if_same = &v->attr,
				 .if_noncurrent = v->is_noncurrent};
	struct version_note note;
	const enum vs_err err = o->ops->remove(o, &c, &note);

	*is_done = !err && note.number;
	e->deleted += *is_done;
	if (*is_done)
		lifecycle_log(e->log, o, hides ? "S3.CREATE.DELETEMARKER" : "S3.EXPIRE.OBJECT",
			      e->key, versions_id(&note, id));
	if (err == VS_ERR_ACCES || err == VS_ERR_PERM)
		e->refused++;
	else if (err == VS_ERR_EXIST || err == VS_ERR_NOENT || err == VS_ERR_LOCKED ||
		 vs_err_class(err) == VS_CLASS_SPACE)
		(void)has_come(e, lifecycle_period_end_s(e->limit_s, 0));
	else
		return err;
	return VS_OK;
}

/* *is_alone: no version is left below the latest one. */
static enum vs_err VS_MUST_USE expire_noncurrent(struct key_expiry *e, struct version v,
						 bool *is_alone)
{
	struct actor *a = e->objects->actor;
	uint64_t newer = 0;

	for (*is_alone = true;;) {
		char tags[VFS_PLACE_XATTR_MAX + 1];
		struct lifecycle_object object = {e->key, tags, 0, v.modified_ns / SECOND_NS};
		bool is_gone = false;
		int64_t due_s;
		enum vs_err err =
			versions_find_older(e->objects, bytes_text(e->key), v.note.number, &v);

		if (err)
			return err == VS_ERR_NOENT ? VS_OK : err;
		err = meta_load_tags(a, v.attr.id, tags);
		object.size = v.attr.size;
		v.is_noncurrent = true;
		due_s = v.note.lock.is_held
				? LIFECYCLE_NEVER
				: lifecycle_rules_noncurrent_s(e->rules, &object, newer);
		if (v.note.lock.mode && due_s <= v.note.lock.until_ms / 1000)
			due_s = lifecycle_period_end_s(v.note.lock.until_ms / 1000, 0);
		if (!err && has_come(e, due_s))
			err = expire(e, &v, false, &is_gone);
		if (err || (err = actor_yield(a)))
			return err;
		*is_alone &= is_gone;
		newer += !is_gone && !v.note.is_marker;
	}
}

static enum vs_err VS_MUST_USE expire_key(struct key_expiry *e)
{
	const struct objects *o = e->objects;
	const struct lifecycle_rule *first;
	char tags[VFS_PLACE_XATTR_MAX + 1];
	struct lifecycle_object object;
	struct version v;
	bool is_done = false, is_alone;
	enum vs_err err = o->ops->find(o, bytes_text(e->key), NULL, &v);

	if (err || (err = meta_load_tags(o->actor, v.attr.id, tags)))
		return err;
	object = lifecycle_object_of(e->key, tags, &v);
	if (!v.note.is_marker && has_come(e, lifecycle_rules_expiry_s(e->rules, &object, &first)))
		err = expire(e, &v, true, &is_done);
	if (!err && is_done)
		err = o->ops->find(o, bytes_text(e->key), NULL, &v);
	if (err || (err = expire_noncurrent(e, v, &is_alone)))
		return err;
	object = lifecycle_object_of(e->key, "", &v);
	return v.note.is_marker && is_alone &&
			       has_come(e, lifecycle_rules_marker_s(e->rules, &object))
		       ? expire(e, &v, false, &is_done)
		       : VS_OK;
}

enum vs_err lifecycle_versions_expire(struct key_expiry *e)
{
	enum vs_err err;

	e->due_s = LIFECYCLE_NEVER;
	err = expire_key(e);
	e->refused += err == VS_ERR_ACCES;
	return err == VS_ERR_NOENT || err == VS_ERR_ACCES ? VS_OK : err;
}
