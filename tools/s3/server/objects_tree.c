/* The objects of a plain bucket, which are the files below its directory. */
#include "tools/s3/server/objects.h"

static bool is_id(const char *id)
{
	return !strcmp(id, META_NULL_ID);
}

static enum vs_err find(const struct objects *o, struct bytes key, const char *id,
			struct version *out)
{
	struct path p;
	enum vs_err err = path_resolve(o->actor, o->dir.id, key, &p);

	(void)id;
	if (err == VS_ERR_NOTDIR ||
	    (!err && (!p.found || S_ISDIR(p.attr.mode) != path_names_dir(key))))
		return VS_ERR_NOENT;
	if (!err)
		err = meta_version_load(o->actor, &p.attr, out);
	return err ? err : meta_version_named(o->actor, out, p.dir.id, p.rest, p.moved_ns);
}

static enum vs_err open_file(const struct objects *o, struct bytes key, const char *id,
			     enum objects_use use, struct source *out)
{
	(void)id;
	return use == OBJECTS_METADATA ? source_open(o->actor, o->dir.id, key, out)
				       : source_open_content(o->actor, o->dir.id, key,
							     use == OBJECTS_WHOLE_CONTENT, out);
}

static enum vs_err list(const struct objects *o, const struct listing_query *q, bool *more)
{
	return listing_run(o->actor, q, more);
}

static enum vs_err check_put(const struct objects *o, const struct change *c, uint64_t *dir)
{
	return change_check_put(o->actor, c, dir);
}

static enum vs_err put(const struct objects *o, const struct change *c, struct sink *content,
		       struct version *out)
{
	return change_put(o->actor, c, content, out);
}

static enum vs_err remove_one(const struct objects *o, const struct change *c,
			      struct version_note *note)
{
	*note = (struct version_note){.number = 0};
	return change_delete(o->actor, c);
}

static enum vs_err remove_many(const struct objects *o, const struct change *changes,
			       uint32_t count, enum vs_err *outcomes, struct version_note *notes)
{
	memset(notes, 0, count * sizeof *notes);
	return change_delete_many(o->actor, changes, count, outcomes);
}

static enum vs_err annotate(const struct objects *o, const char *key, const struct version *v,
			    struct annotation what)
{
	return what.xattr
		       ? actor_set_xattr(o->actor, v->attr.id, o->name, key, what.xattr, what.value)
		       : actor_change_mode(o->actor, v->attr.id, o->name, key, what.mode);
}

static enum vs_err clear(const struct objects *o)
{
	return change_prune_bucket(o->actor, o->name, &o->dir);
}

const struct objects_ops objects_in_tree = {.check_key = path_check_key,
					    .is_id = is_id,
					    .find = find,
					    .open = open_file,
					    .list = list,
					    .check_put = check_put,
					    .put = put,
					    .remove = remove_one,
					    .remove_many = remove_many,
					    .annotate = annotate,
					    .clear = clear};
